import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { isInPrivateMachine } from '../../scripts/kubernetes/machine.ts';
import { runCli } from '../cli/run-cli.ts';
import { SEED } from '../seed.ts';
import { createChance } from '../sim/prng.ts';
import { until } from '../wait.ts';
import { runInPrivateMachine, STEP_MS_MAX, startPodTrial } from './pod-trial.ts';
import { answering, archived, createShop } from './shop.ts';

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
  const applied = await trial.kubectl('-n', 'scratch', 'apply', '-f', file);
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
