import { expect, test } from 'vitest';
import { isInPrivateMachine } from '../../scripts/kubernetes/machine.ts';
import { until } from '../wait.ts';
import {
  curl,
  PODS,
  podOf,
  runInPrivateMachine,
  SERVICE,
  SERVICE_ADDRESS,
  STEP_MS_MAX,
  startPodTrial,
} from './pod-trial.ts';
import { descendantsOf, isRunning } from './processes.ts';

/** Prints one line for each request. */
const VISIT = `while sleep 0.2; do timeout 10 wget -qO- http://${SERVICE_ADDRESS} || echo failed; done`;

test('a pod keeps serving while etcd and the control plane fail', async (context) => {
  if (!isInPrivateMachine) return await runInPrivateMachine(context);
  const trial = await startPodTrial(context, 3);
  const { etcd } = trial;
  const [plane, node] = await Promise.all([
    trial.startControlPlane('control-1'),
    trial.startNode('node-2'),
    trial.startNode('node-1'),
  ]);
  await trial.create(
    podOf('web', 'r2', { readinessProbe: { tcpSocket: { port: 80 }, timeoutSeconds: 10 } }),
    SERVICE,
  );
  const { containerStatuses, conditions } = (await trial.serving('web')).status;
  await until('the Service', STEP_MS_MAX, () => curl('node-1', SERVICE_ADDRESS));
  await trial.create(podOf('visitor', 'r1', { command: ['sh', '-c', VISIT] }));

  let visits = 0;
  const expectMoreVisits = async (): Promise<void> => {
    const lines = await until('more visits', STEP_MS_MAX, async () => {
      const { status, text } = await trial.api().request('GET', `${PODS}/visitor/log`);
      const all = text.split('\n').slice(0, -1);
      return status === 200 && all.length > visits && all;
    });
    expect(lines.filter((line) => line !== 'web')).toEqual([]);
    visits = lines.length;
  };
  const survive = async (name: string, failure: () => Promise<unknown>): Promise<void> => {
    await etcd.awaitArchived(await etcd.heldRevision(...(await etcd.members())));
    await failure();
    await until('kube-apiserver', STEP_MS_MAX, () => trial.api().json('GET', PODS));
    await trial.create(podOf(`${name}-1`, 'r1'), podOf(`${name}-2`, 'r2'));
    for (const pod of [`${name}-1`, `${name}-2`]) await trial.serving(pod);
    expect((await trial.serving('web')).status).toMatchObject({ containerStatuses, conditions });
    await expectMoreVisits();
    console.log(`${name}: ${visits} requests so far, and none has failed`);
  };
  await expectMoreVisits();
  const programs = (name: string): readonly number[] => descendantsOf(trial.pidOf(plane), `${name}\0--`);
  const apiserver = programs('kube-apiserver');
  expect(apiserver).toHaveLength(1);

  await survive('member-lost', async () => {
    const [leader] = await etcd.members();
    await etcd.hosts.powerOff(leader);
    await etcd.hosts.replace(leader);
    await etcd.settled('a replacement', ({ seats }) => seats.every(({ id }) => id !== leader.id));
  });
  expect(programs('kube-apiserver')).toEqual(apiserver);
  await survive('majority-lost', async () => {
    const [leader, follower] = await etcd.members();
    const { epoch } = etcd.record();
    const leaders = [...programs('kube-controller-manager'), ...programs('kube-scheduler')];
    expect(leaders).toHaveLength(2);
    await etcd.hosts.powerOff(leader, follower);
    await until('the controllers to lose their leases', STEP_MS_MAX, () => !leaders.some(isRunning));
    await etcd.hosts.replace(leader, follower);
    await etcd.recovered(epoch.number + 1);
    await until('kube-apiserver to be ended', STEP_MS_MAX, () => !apiserver.some(isRunning));
    await until('its successor to serve', STEP_MS_MAX, () => trial.kubectl('get', '--raw=/readyz'));
  });
  await survive('control-plane-moved', async () => {
    await etcd.mesos.killHost(trial.agentOf(plane));
    await trial.startControlPlane('control-2');
  });
  const runtime = ['containerd\0--config', 'kubelet\0--config', 'kube-proxy\0--'].flatMap((program) =>
    descendantsOf(trial.pidOf(node), program),
  );
  expect(runtime).toHaveLength(3);
  for (const pid of runtime) process.kill(pid, 'SIGKILL');
  await trial.create(podOf('programs-killed', 'r2'));
  await trial.serving('programs-killed');
  expect((await trial.serving('web')).status).toMatchObject({ containerStatuses });
  expect(containerStatuses).toMatchObject([{ restartCount: 0 }]);
});
