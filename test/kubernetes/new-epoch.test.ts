import { expect, test } from 'vitest';
import { renderKubernetes } from '../../scripts/package/kubernetes-app.ts';
import { releaseFrom } from '../operations/releases.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { startMesosNames } from '../proxy/cluster/mesos-names.ts';
import { type RecoveryTrial, startRecoveryTrial } from '../recovery/trial.ts';
import { until } from '../wait.ts';
import { isReported, startConfigMaps } from './config-maps.ts';
import { makeSecrets, makeSecretsFor, skipWithoutKubernetes, startControlPlane } from './control-plane.ts';
import type { KubeClient } from './kube-client.ts';
import { startKubernetes } from './own-control-plane.ts';
import { groupOf, isRunning } from './processes.ts';

const CORE = '/api/v1/namespaces/default';
/** Each object of a chain owns the next. */
const CHAIN = ['ConfigMap', 'Secret', 'ServiceAccount'] as const;
/** Without elections, no controller ends by chance, and those of both control planes are at work. */
const KUBERNETES = {
  'etcd-tls': true,
  'apiserver-args': '--bind-address=127.0.0.1',
  'controller-manager-args': '--controllers=garbage-collector-controller --leader-elect=false',
  'scheduler-args': '--leader-elect=false',
};

interface Stored {
  readonly metadata: { readonly name: string; readonly uid: string; readonly resourceVersion: string };
}

const pathOf = (kind: string): string => `${CORE}/${kind.toLowerCase()}s`;

/** Returns the revision of the last object. */
async function makeChain(api: KubeClient, name: string): Promise<bigint> {
  let ownerReferences: object[] = [];
  let revision = 0n;
  for (const kind of CHAIN) {
    const { metadata } = await api.json<Stored>('POST', pathOf(kind), {
      metadata: { name, ownerReferences },
    });
    ownerReferences = [{ apiVersion: 'v1', kind, name, uid: metadata.uid }];
    revision = BigInt(metadata.resourceVersion);
  }
  return revision;
}

async function uidsOf(api: KubeClient): Promise<readonly string[]> {
  const lists = await Promise.all(CHAIN.map((kind) => api.json<{ items: Stored[] }>('GET', pathOf(kind))));
  return lists.flatMap(({ items }) => items.map(({ metadata }) => metadata.uid));
}

async function deleteChain(api: KubeClient, name: string): Promise<void> {
  await api.json('DELETE', `${pathOf(CHAIN[0])}/${name}`);
  await until(`the garbage collector to delete ${name}`, PHASE_MS_MAX, async () => {
    const { status } = await api.request('GET', `${pathOf(CHAIN[2])}/${name}`);
    return status === 404;
  });
}

async function restore(trial: RecoveryTrial, revision: bigint): Promise<void> {
  await trial.awaitArchived(revision);
  await trial.command('restore', '--into-cluster', `--to=${revision}`, '--yes');
}

test('no program of our control planes reaches restored data before its restart, even on a host that lags', async (context) => {
  skipWithoutKubernetes(context);
  const trial = await startRecoveryTrial(context, { agents: 1 });
  trial.start('--etcd-binary', releaseFrom(context, 5).path, '--archive', trial.archive, '--cluster-size=1');
  await trial.settled('one member');
  const app = renderKubernetes({ kubernetes: KUBERNETES, mesos: { master: trial.mesos.masterAddress } });
  const place = {
    directory: trial.directory,
    secrets: makeSecretsFor(trial, 'secrets'),
    dnsServer: (await startMesosNames(context, trial.mesos)).address,
  };
  const quick = await startControlPlane(context, app, place);
  const slow = await startControlPlane(context, app, place);

  const names = ['a', 'b', 'c', 'd', 'e'];
  let revision = 0n;
  for (const name of names) revision = await makeChain(quick.api, name);
  const uids = await uidsOf(quick.api);
  for (const name of names) await deleteChain(quick.api, name);

  const programsOf = ({ pids }: typeof quick) => [...pids('--etcd-servers'), ...pids('--secure-port=0')];
  const [ofQuick, ofSlow] = [programsOf(quick), programsOf(slow)];
  expect([ofQuick.length, ofSlow.length]).toEqual([3, 3]);
  const script = groupOf(ofSlow[0] ?? Number.NaN);
  process.kill(script, 'SIGSTOP');
  await restore(trial, revision);

  await until('the quick host to end its programs', PHASE_MS_MAX, () => !ofQuick.some(isRunning));
  await until('its API to serve', PHASE_MS_MAX, () => uidsOf(quick.api));
  const restored = `${pathOf(CHAIN[0])}/a?timeout=10s`;
  await quick.api.json('GET', restored);
  await expect(slow.api.json('GET', restored)).rejects.toThrow();
  expect(ofSlow.filter(isRunning)).toEqual(ofSlow);

  process.kill(script, 'SIGCONT');
  await until('the slow host to end its programs', PHASE_MS_MAX, () => !ofSlow.some(isRunning));
  await until('its API to serve', PHASE_MS_MAX, () => uidsOf(slow.api));
  await makeChain(slow.api, 'later');
  await deleteChain(slow.api, 'later');
  expect(await uidsOf(slow.api)).toEqual(uids);
  expect([await slow.stop(), slow.pids('')]).toEqual([0, []]);
});

test('another kube-apiserver serves the restored data without a restart', async (context) => {
  skipWithoutKubernetes(context);
  const trial = await startRecoveryTrial(context, { agents: 1 });
  trial.start('--etcd-binary', releaseFrom(context, 5).path, '--archive', trial.archive, '--cluster-size=1');
  await trial.settled('one member');
  const secrets = makeSecrets(trial.directory, 'secrets');
  const { api } = await startKubernetes(
    context,
    secrets,
    `--etcd-servers=${(await trial.startProxy()).url}`,
    [],
  );
  const maps = await startConfigMaps(context, () => api, 1);
  await maps.awaitWrites(10);

  await restore(trial, maps.acks.at(-1)?.version ?? 0n);

  const report = await trial.recovered(2);
  const { lost, relists } = await maps.check();
  expect(lost.filter((ack) => !isReported(ack, report))).toEqual([]);
  expect(relists).toBeGreaterThan(0);
});

test('a restore asks while a controller manager that is not ours runs, and not once it has stopped', async (context) => {
  skipWithoutKubernetes(context);
  const trial = await startRecoveryTrial(context, { agents: 1 });
  trial.start('--etcd-binary', releaseFrom(context, 5).path, '--archive', trial.archive, '--cluster-size=1');
  await trial.settled('one member');
  const { api, pids } = await startKubernetes(
    context,
    makeSecrets(trial.directory, 'secrets'),
    `--etcd-servers=${(await trial.startProxy()).url} --etcd-prefix=/own`,
    ['kube-controller-manager'],
  );

  const revision = await makeChain(api, 'a');
  const { metadata } = await api.json<Stored>('GET', `${pathOf(CHAIN[2])}/a`);
  await deleteChain(api, 'a');
  await trial.awaitArchived(revision);

  const refused = await trial.cli('restore', '--into-cluster', `--to=${revision}`, '--yes');
  expect([refused.code, trial.record().epoch.number]).toEqual([1, 1]);
  expect(refused.stdout).toContain('/own/leases/kube-system/kube-controller-manager');
  expect(refused.stderr).toContain('--allow-running-controllers');

  process.kill(pids[1] ?? Number.NaN, 'SIGKILL');
  await restore(trial, revision);
  await until('the restored objects', PHASE_MS_MAX, async () => (await uidsOf(api)).includes(metadata.uid));
});
