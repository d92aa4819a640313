import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { isInPrivateMachine } from '../../scripts/kubernetes/machine.ts';
import { runCli } from '../cli/run-cli.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { SEED } from '../seed.ts';
import { createChance } from '../sim/prng.ts';
import { until } from '../wait.ts';
import { ODD_TEXTS } from './every-kind.ts';
import { runInPrivateMachine, STEP_MS_MAX, startPodTrial } from './pod-trial.ts';
import { answering, archived, createShop } from './shop.ts';
import { startUndoTrial } from './undo-trial.ts';

test('an exported namespace is applied under another name, and serves beside the first', async (context) => {
  if (!isInPrivateMachine) return await runInPrivateMachine(context);
  const trial = await startPodTrial(context, 1);
  await trial.startControlPlane('control-1');
  await trial.startNode('node-1');
  const awaitServing = (namespace: string): Promise<unknown> =>
    until(
      `${namespace} to serve`,
      STEP_MS_MAX,
      async () => (await answering(trial, namespace, 'web')).length > 0,
    );

  await createShop(trial, 'shop', createChance(SEED).stream('shop'));
  await trial.kubectl('-n', 'shop', 'create', 'configmap', 'flags', '--from-literal=sale=no');
  await trial.kubectl(
    '-n',
    'shop',
    'expose',
    'deployment',
    'web',
    '--name=public',
    '--type=NodePort',
    '--port=80',
  );
  await awaitServing('shop');

  const key = ['--encryption-provider-config', join(trial.secrets, 'encryption.key')];
  const words = `backup get --namespace shop --at ${await archived(trial)} -o yaml --export`;
  const { code, stdout, stderr } = await runCli([...words.split(' '), ...key], {
    ETCD_MESOS_ARCHIVE: trial.etcd.archive,
  });
  expect(code, stderr).toBe(0);

  const file = join(trial.etcd.directory, 'shop.yaml');
  writeFileSync(file, stdout);
  await trial.kubectl('create', 'namespace', 'scratch');
  const applied = await trial.kubectl('-n', 'scratch', 'create', '-f', file);
  expect(applied).not.toMatch(
    /^(pod|replicaset|endpoint|event|namespace|persistentvolumeclaim)|kube-root-ca/m,
  );

  await awaitServing('scratch');
  await awaitServing('shop');
  const data = await trial.kubectl(
    '-n',
    'scratch',
    'get',
    'cm/flags',
    'secret/password',
    '-o=jsonpath={..data}',
  );
  expect(data).toBe(`{"sale":"no"} {"value":"${btoa('old')}"}`);
});

test('the manual’s pipe copies odd and large objects exactly, and nothing that acts on the original', async (context) => {
  const trial = await startUndoTrial(context, {
    encrypted: [],
    mediaType: 'vnd.kubernetes.protobuf',
    hasRoles: false,
  });
  const data = { ...ODD_TEXTS, dashboard: '{"panel": 1}\n'.repeat(30_000) };
  const file = join(trial.directory, 'objects');
  writeFileSync(
    file,
    JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'odd' }, data }),
  );

  await trial.shell('kubectl create namespace shop; kubectl create namespace scratch');
  for (const namespace of ['shop', 'scratch'])
    await until('an account', PHASE_MS_MAX, () => trial.shell(`kubectl -n ${namespace} get sa default`));
  await trial.shell(`k='kubectl -n shop'
    $k create -f ${file}
    $k run debugged --image box:1
    $k debug debugged --image box:1
    $k run ended --image box:1 --restart Never
    $k patch pod ended --subresource status --patch '{"status":{"phase":"Succeeded"}}'
    $k create cronjob bill --image box:1 --schedule @yearly
    $k create ingress web --rule 'shop.example.com/*=web:80'
    $k create service nodeport fixed --tcp 80 --node-port 32080
    $k create service nodeport free --tcp 80
    $k create service clusterip headless --clusterip None
    $k create service loadbalancer public --tcp 80`);

  const words = `backup get --namespace shop --at ${await trial.archived()} --export`;
  const key = ['--encryption-provider-config', join(trial.secrets, 'encryption.key')];
  const { code, stdout, stderr } = await runCli([...words.split(' '), ...key], trial.environment);
  expect(code, stderr).toBe(0);
  for (const name of ['ended', 'bill', 'web', 'fixed', 'public']) expect(stderr).toContain(`shop/${name}`);

  writeFileSync(file, stdout);
  const applied = await trial.shell(`kubectl -n scratch create -f - -o name <${file}`);
  expect(applied.trim().split('\n')).toEqual([
    'configmap/odd',
    'pod/debugged',
    'service/free',
    'service/headless',
  ]);
  expect(JSON.parse(await trial.shell('kubectl -n scratch get cm odd -o jsonpath={.data}'))).toEqual(data);
});
