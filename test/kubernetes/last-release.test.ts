import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { isInPrivateMachine } from '../../scripts/kubernetes/machine.ts';
import type { Task } from '../../scripts/kubernetes/marathon.ts';
import { TUNNEL_PROGRAMS } from '../../scripts/package/kubernetes-files.ts';
import { PROGRAM } from '../built-program.ts';
import { LAST_RELEASE, releasedProgram } from '../compatibility/released-program.ts';
import { filesShowing } from '../package/secret-search.ts';
import { until } from '../wait.ts';
import { podOf, runInPrivateMachine, STEP_MS_MAX, startPodTrial } from './pod-trial.ts';

/** The start of a JSON Web Token, such as a service account's. */
const ANY_TOKEN = 'eyJhbGciOi';

test('the apps of the last release are updated one by one, and no sandbox shows a secret', async (context) => {
  const released = await releasedProgram(context, LAST_RELEASE);
  if (!isInPrivateMachine) return await runInPrivateMachine(context, TUNNEL_PROGRAMS);
  const trial = await startPodTrial(context, 1);
  const value = randomBytes(32).toString('hex');
  const withSecret = { envFrom: [{ secretRef: { name: 'kept' } }] };
  const secretIn = (pod: string): Promise<string> =>
    until(`the tunnel to ${pod}`, STEP_MS_MAX, () =>
      trial.kubectl('exec', pod, '--', 'sh', '-c', 'echo $VALUE'),
    );
  const sandboxOf = (task: Task): string =>
    trial.etcd.mesos.tasks(trial.agentOf(task)).find(({ taskId }) => taskId === task.id)?.sandbox ?? '';

  await trial.usePackagesOf(released);
  const [, oldNode] = await Promise.all([trial.startControlPlane('control-1'), trial.startNode('node-1')]);
  await trial.kubectl('create', 'secret', 'generic', 'kept', `--from-literal=VALUE=${value}`);
  await trial.create(podOf('old', 'r1', withSecret));
  const { status } = await trial.serving('old');

  await trial.usePackagesOf(PROGRAM);
  const plane = await trial.startControlPlane('control-1');
  expect(await secretIn('old')).toBe(value);
  expect((await trial.serving('old')).status.containerStatuses).toEqual(status.containerStatuses);

  await oldNode.kill();
  const node = await trial.startNode('node-1');
  await trial.create(podOf('new', 'r1', withSecret));
  await trial.serving('new');
  expect(await secretIn('new')).toBe(value);

  const sandboxes = [plane, node].map(sandboxOf);
  const proxyToken = readFileSync(join(trial.secrets, 'etcd.token'), 'utf8').trim();
  expect(await filesShowing([value, proxyToken, ANY_TOKEN], sandboxes)).toEqual([]);
  // Both sandboxes have logs, so the search has had something to read.
  for (const sandbox of sandboxes) expect(await filesShowing(['kube'], [sandbox])).not.toEqual([]);
});
