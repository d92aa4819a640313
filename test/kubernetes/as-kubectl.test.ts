import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { takeSnapshot } from '../archive/lone-etcd.ts';
import { type CliResult, runCli } from '../cli/run-cli.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { until } from '../wait.ts';
import { EVERY_KIND, ODD_TEXTS } from './every-kind.ts';
import { startUndoTrial, type UndoTrial } from './undo-trial.ts';

/* kubectl is the judge of `backup get -o`. */

interface Item {
  readonly kind: string;
  readonly data?: object;
  readonly metadata: { readonly uid: string; readonly name: string; readonly resourceVersion: string };
}

const PLAIN = { encrypted: [], mediaType: 'vnd.kubernetes.protobuf', hasRoles: false };
/** The first is not stored, and the second shows the same objects as `events`. */
const NOT_STORED = ['componentstatuses', 'events.events.k8s.io'];

const itemsIn = (list: string): readonly Item[] => (JSON.parse(list) as { items: Item[] }).items;

function get(trial: UndoTrial, words: string): Promise<CliResult> {
  return runCli(['backup', 'get', ...words.split(' ')], trial.environment);
}

/** Pipes a file through kubectl, so that no argument gets too long. */
async function kubectlOn(trial: UndoTrial, text: string, command: string): Promise<string> {
  writeFileSync(join(trial.directory, 'input'), text);
  return await trial.shell(`kubectl ${command} --filename ${trial.directory}/input`);
}

test('every object of every default kind equals what kubectl gets', async (context) => {
  const trial = await startUndoTrial(context, PLAIN);
  for (const object of EVERY_KIND)
    await until(object.kind, PHASE_MS_MAX, () => kubectlOn(trial, JSON.stringify(object), 'apply'));
  await until('a pod', PHASE_MS_MAX, () => trial.shell('kubectl --namespace shop get pod db-0'));

  const served = (await trial.shell('kubectl api-resources --verbs list --output name')).trim().split('\n');
  const resources = served.filter((name) => !NOT_STORED.includes(name));
  const at = await trial.archived();
  const key = `--encryption-provider-config ${trial.secrets}/encryption.key`;
  const ours = await get(trial, `--prefix /registry/ --at ${at} -o json --show-managed-fields ${key}`);
  expect(ours.code, ours.stderr).toBe(0);
  const byUid = new Map(itemsIn(ours.stdout).map((item) => [item.metadata.uid, item]));

  const empty: string[] = [];
  for (const resource of resources) {
    const list = await trial.shell(`kubectl get ${resource} --all-namespaces -o json --show-managed-fields`);
    const unchanged = itemsIn(list).filter(({ metadata }) => Number(metadata.resourceVersion) <= Number(at));
    if (itemsIn(list).length === 0) empty.push(resource);
    for (const item of unchanged) expect.soft(byUid.get(item.metadata.uid), resource).toEqual(item);
  }
  expect(empty).toEqual([]);

  const { stdout } = await get(trial, '--object deploy/shop/web --object cm/shop/odd -o yaml');
  const read = await kubectlOn(trial, stdout, 'annotate --local a- -o jsonpath="{.data}"');
  expect(JSON.parse(read)).toEqual(ODD_TEXTS);

  writeFileSync(join(trial.directory, 'now.db'), await takeSnapshot(trial.etcd3));
  for (const format of ['json', 'yaml']) {
    const fromFile = await get(
      trial,
      `--snapshot ${trial.directory}/now.db --object sa/shop/robot -o ${format}`,
    );
    const wanted = await trial.shell(`kubectl get serviceaccount robot --namespace shop -o ${format}`);
    expect(fromFile.stdout).toBe(wanted);
  }
});

test('the values of each provider are shown only with kube-apiserver’s keys', async (context) => {
  const trial = await startUndoTrial(context, { ...PLAIN, encrypted: ['limitranges'] });
  const providers = { secrets: 'aescbc', configmaps: 'secretbox', serviceaccounts: 'aesgcm' };
  const withNewKeys = (): object[] =>
    Object.entries(providers).map(([resource, provider]) => {
      const keys = [{ name: 'key:1', secret: randomBytes(32).toString('base64') }];
      return { resources: [resource], providers: [{ [provider]: { keys } }, { identity: {} }] };
    });
  const resources = withNewKeys();
  await trial.restartWith(resources);
  await trial.shell(`kubectl create namespace shop; kubectl --namespace shop create serviceaccount db
    kubectl --namespace shop create secret generic db --from-literal password=hunter2
    kubectl --namespace shop create configmap db --from-literal user=alice`);
  await trial.archived();

  const selection =
    '--object cm/shop/db --object secret/shop/db --object sa/shop/db --object ns/shop -o json';
  const file = join(trial.directory, 'keys.json');
  writeFileSync(file, JSON.stringify({ resources }));
  const opened = await get(trial, `${selection} --encryption-provider-config ${file}`);
  const wanted = await trial.shell('kubectl --namespace shop get cm/db ns/shop secret/db sa/db -o json');
  expect(opened).toMatchObject({ code: 0, stdout: wanted });

  writeFileSync(file, JSON.stringify({ resources: withNewKeys() }));
  for (const words of [selection, `${selection} --encryption-provider-config ${file}`]) {
    const { code, stdout, stderr } = await get(trial, words);
    expect(code).toBe(1);
    expect(itemsIn(stdout).map(({ kind }) => kind)).toEqual(['Namespace']);
    expect(stderr.match(/is encrypted/g)).toHaveLength(3);
  }
});
