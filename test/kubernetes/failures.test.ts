import { expect, test } from 'vitest';
import { renderKubernetes } from '../../scripts/package/kubernetes-app.ts';
import type { RecoveryReport } from '../../src/protocol/record/recovery.ts';
import { releaseFrom } from '../operations/releases.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { startMesosNames } from '../proxy/cluster/mesos-names.ts';
import { replaceAllMembers } from '../proxy/cluster/replace-all.ts';
import { type RecoveryTrial, startRecoveryTrial } from '../recovery/trial.ts';
import { clock, until } from '../wait.ts';
import { isReported, startConfigMaps } from './config-maps.ts';
import {
  type ControlPlane,
  makeSecretsFor,
  skipWithoutKubernetes,
  startControlPlane,
} from './control-plane.ts';
import { isRunning } from './processes.ts';

/* One control plane goes through every failure in turn. It is told only the framework's name and the master. */

/** Resolves with the report if the failure leads to a recovery. */
type Failure = () => Promise<RecoveryReport | undefined>;

test('kube-apiserver keeps its objects and its watchers through every failure', async (context) => {
  skipWithoutKubernetes(context);
  const args = ['--etcd-binary', releaseFrom(context, 5).path];
  const trial = await startRecoveryTrial(context, { agents: 6 });
  const startScheduler = () => trial.start(...args, '--archive', trial.archive);
  startScheduler();
  await trial.settled('three members');
  const app = renderKubernetes({
    kubernetes: {
      'etcd-mesos-framework-name': 'etcd',
      'etcd-tls': true,
      'apiserver-args': '--bind-address=127.0.0.1',
    },
    mesos: { master: trial.mesos.masterAddress },
  });
  const place = {
    directory: trial.directory,
    secrets: makeSecretsFor(trial, 'the secrets'),
    dnsServer: (await startMesosNames(context, trial.mesos)).address,
  };
  let plane = await startControlPlane(context, app, place);
  const maps = await startConfigMaps(context, () => plane.api);
  const {
    status: { token },
  } = await until('the controllers to create a service account', PHASE_MS_MAX, () =>
    plane.api.json<{ status: { token: string } }>(
      'POST',
      '/api/v1/namespaces/ledger/serviceaccounts/default/token',
      {},
    ),
  );

  const awaitApiserver = (): Promise<unknown> =>
    until(
      'kube-apiserver',
      PHASE_MS_MAX,
      async () => (await plane.api.request('GET', '/readyz')).status === 200,
    );
  const survive = async (name: string, failure: Failure): Promise<void> => {
    // It takes writes before its start has ended, and is not live until then.
    await awaitApiserver();
    await maps.awaitWrites();
    await trial.awaitArchived(maps.acks.at(-1)?.version ?? 1n);
    const sinceMs = clock.wallMs();
    const report = await failure();
    await maps.awaitWrites();
    await trial.settled('the cluster to be whole again');
    const { lost, relists } = await maps.check();
    const pause = (maps.longestPauseMs(sinceMs) / 1000).toFixed(1);
    console.log(
      `${name}: ${pause} s without writes, ${lost.length} of ${maps.acks.length} lost, ${relists} new lists`,
    );
    expect(lost.filter((ack) => !isReported(ack, report))).toEqual([]);
  };
  const failures = failuresOf(trial, plane, startScheduler, () =>
    plane.api.request('GET', app.healthChecks[0].path, undefined, ''),
  );
  for (const [name, failure] of Object.entries(failures)) {
    const [apiserver, epoch] = [plane.pids('kube-apiserver').join(), trial.record().epoch.number];
    await survive(name, failure);
    const isRestarted = plane.pids('kube-apiserver').join() !== apiserver;
    expect(isRestarted, name).toBe(trial.record().epoch.number > epoch);
  }

  await survive('every program of the control plane is killed while the scheduler is away', async () => {
    await trial.scheduler().kill();
    const programs = ['--listen-client-urls', '--etcd-servers', '--secure-port=0', '--uds-name'].flatMap(
      plane.pids,
    );
    for (const pid of programs) process.kill(pid, 'SIGKILL');
    await until('the programs to end', PHASE_MS_MAX, () => !programs.some(isRunning));
    await awaitApiserver();
    startScheduler();
  });
  await survive('the control plane is killed and started elsewhere', async () => {
    await plane.kill();
    plane = await startControlPlane(context, app, place);
  });
  expect((await plane.api.request('GET', '/api', undefined, token)).status).toBe(200);
  await until('the controllers to work again', PHASE_MS_MAX, async () => {
    await plane.api.request('POST', '/api/v1/namespaces', { metadata: { name: 'later' } });
    return await plane.api.json('GET', '/api/v1/namespaces/later/serviceaccounts/default');
  });
  await plane.api.json('GET', '/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-scheduler');
  expect([await plane.stop(), plane.pids('')]).toEqual([0, []]);
});

function failuresOf(
  trial: RecoveryTrial,
  plane: ControlPlane,
  startScheduler: () => unknown,
  marathonCheck: () => Promise<{ readonly status: number }>,
): Readonly<Record<string, Failure>> {
  const { hosts } = trial;
  const nextEpoch = async (destroy: () => Promise<void>): Promise<RecoveryReport> => {
    const { epoch } = trial.record();
    await destroy();
    return await trial.recovered(epoch.number + 1);
  };
  return {
    'a follower is killed': async () => void hosts.signalEtcd('SIGKILL', (await trial.members())[1]),
    'the leader is killed': async () => void hosts.signalEtcd('SIGKILL', (await trial.members())[0]),
    'an agent is destroyed': async () => {
      const [, follower] = await trial.members();
      await hosts.powerOff(follower);
      await hosts.replace(follower);
      await trial.settled('a replacement', ({ seats }) => seats.every(({ id }) => id !== follower.id));
    },
    'the scheduler is killed': async () => {
      await trial.scheduler().kill();
      startScheduler();
    },
    'the proxy is killed': async () => {
      const [pid, ...others] = plane.pids('--listen-client-urls');
      expect(others).toEqual([]);
      process.kill(pid ?? Number.NaN, 'SIGKILL');
    },
    'all members are replaced in turn': async () => {
      await replaceAllMembers(trial, () => Promise.resolve());
    },
    'the majority is destroyed': () =>
      nextEpoch(async () => {
        const [leader, follower] = await trial.members();
        await hosts.powerOff(leader, follower);
        await hosts.replace(leader, follower);
      }),
    'everything is destroyed': () =>
      nextEpoch(async () => {
        const seats = await trial.members();
        await hosts.powerOff(...seats);
        expect((await marathonCheck()).status, 'Marathon must not kill the control plane').toBe(200);
        await hosts.replace(...seats);
      }),
  };
}
