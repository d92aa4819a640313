import { expect, test } from 'vitest';
import { runCli } from '../cli/run-cli.ts';
import { outputOf } from '../production/trial.ts';
import { startUndoTrial } from './undo-trial.ts';

/** Each command, and the row of `backup log --edits --values` that it must leave. */
const CHANGES: readonly (readonly [command: string, row: string])[] = [
  [
    'set image deployment/web box=box:2',
    'deployment shop/web kubectl-set spec.template.spec.containers[0].image: box:1 -> box:2',
  ],
  ['scale deployment/web --replicas 3', 'deployment shop/web kubectl spec.replicas: 1 -> 3'],
  ['scale deployment/web --replicas 2', 'deployment shop/web kubectl spec.replicas: 3 -> 2'],
  [
    `patch cm/flags --patch '{"data":{"sale":"yes"}}'`,
    'configmap shop/flags kubectl-patch data.sale: no -> yes',
  ],
  ['label cm/flags team=a', 'configmap shop/flags kubectl-label metadata.labels.team: (none) -> a'],
  [
    `patch secret/db --patch '{"stringData":{"password":"hunter3"}}'`,
    `secret shop/db kubectl-patch data.password: ${btoa('hunter2')} -> ${btoa('hunter3')}`,
  ],
  ['create configmap more', 'configmap shop/more - created'],
  ['create service clusterip web --tcp 80', 'service shop/web kubectl-create created'],
  ['delete configmap more', 'configmap shop/more - deleted'],
];

test('the log, the summary and diff name the fields of an edit, and nothing that controllers did', async (context) => {
  const options = { encrypted: [], mediaType: 'vnd.kubernetes.protobuf', hasRoles: false };
  const trial = await startUndoTrial(context, options);
  const key = ['--encryption-provider-config', `${trial.secrets}/encryption.key`];
  const backup = async (words: string): Promise<string> =>
    outputOf(await runCli(['backup', ...words.split(' '), '-n', 'shop', ...key], trial.environment));

  await trial.shell(`kubectl create namespace shop; kubectl -n shop create deployment web --image box:1
    kubectl -n shop create configmap flags --from-literal sale=no
    kubectl -n shop create secret generic db --from-literal password=hunter2`);
  const from = await trial.archived();
  for (const [command] of CHANGES) await trial.shell(`kubectl -n shop ${command}`);
  await trial.archived();

  const edits = await backup(`log --edits --values --from ${Number(from) + 1}`);
  const rows = edits.trim().split('\n');
  expect(rows.map((row) => row.split(/ +/).slice(2).join(' '))).toEqual(CHANGES.map(([, row]) => row));

  const diff = await backup(`diff ${from} head`);
  expect(diff).toMatch(
    /deployments\/shop\/web\n +spec.replicas\n +spec.template.spec.containers\[0\].image\n/,
  );
  expect(diff).not.toMatch(/\/events\/|^ +status|managedFields/m);
  expect(await backup(`diff ${from} head --all`)).toContain('/events/');
  expect(await backup(`diff ${from} head --values`)).toContain('data.sale: no -> yes');

  const summary = await backup(`log --summary --verbose --from ${from}`);
  expect(summary).toContain('kubectl-patch changed data.password');

  const unasked = [diff, summary, await backup('log --edits'), await backup('log --edits --json')];
  for (const secret of ['hunter2', 'hunter3']) expect(unasked.join()).not.toContain(btoa(secret));
});
