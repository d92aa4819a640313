import { expect, test } from 'vitest';
import { renderKubernetes } from '../../scripts/package/kubernetes-app.ts';
import { defragmentDefectOf } from '../../src/protocol/etcd-versions.ts';
import { DEFRAGMENTED } from '../../src/protocol/released-sentences.ts';
import { skipUnless } from '../needs.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { startMesosNames } from '../proxy/cluster/mesos-names.ts';
import { acceptedEtcds, scenarioEtcd } from '../real-etcd/binaries.ts';
import { withClient } from '../recovery/clients.ts';
import { startClosedCluster } from '../recovery/trial.ts';
import { until } from '../wait.ts';
import { startConfigMaps } from './config-maps.ts';
import { makeSecretsFor, skipWithoutKubernetes, startControlPlane } from './control-plane.ts';

const MIB = 1024 ** 2;

test('a defragmentation by threshold of all three members fails no request of Kubernetes', async (context) => {
  skipWithoutKubernetes(context);
  const sound = acceptedEtcds().filter(({ version }) => defragmentDefectOf(version.text) === null);
  skipUnless(context, sound.length > 0, 'an etcd whose defragmentation has no known defect');
  const args = ['--etcd-binary', scenarioEtcd(sound).path];
  const trial = await startClosedCluster(context, ...args);
  const [leader] = await trial.members();
  await withClient(leader, async (client, signal) => {
    for (let count = 0; count < 40; count += 1) await client.put('history', 'x'.repeat(MIB), signal);
  });
  const kubernetes = {
    'apiserver-args': '--bind-address=127.0.0.1 --etcd-compaction-interval=15s',
    'etcd-mesos-framework-name': 'etcd',
    'etcd-tls': true,
  };
  const { api } = await startControlPlane(
    context,
    renderKubernetes({ kubernetes, mesos: { master: trial.mesos.masterAddress } }),
    {
      dnsServer: (await startMesosNames(context, trial.mesos)).address,
      directory: trial.directory,
      secrets: makeSecretsFor(trial, 'secrets'),
    },
  );
  const maps = await startConfigMaps(context, () => api);
  const areSmall = async (size: 'dbSizeBytes' | 'dbSizeInUseBytes'): Promise<boolean> =>
    (await trial.scheduler().view()).members.filter((member) => (member[size] ?? Infinity) < 15 * MIB)
      .length === 3;
  await until('Kubernetes to compact', PHASE_MS_MAX, () => areSmall('dbSizeInUseBytes'));

  await trial.scheduler().stop();
  trial.start(...args, '--defragment-threshold=50');
  const lists = new Set<number>();
  await until('the files to shrink', PHASE_MS_MAX, async () => {
    // A consistent list depends on kube-apiserver's watch, which stays on the member that pauses.
    lists.add((await api.request('GET', '/api/v1/namespaces')).status);
    return await areSmall('dbSizeBytes');
  });
  await trial.settled('the round to end', ({ space }) => space === null);
  expect(trial.story().filter((text) => text === DEFRAGMENTED).length).toBeGreaterThanOrEqual(3);
  expect((await maps.check()).lost).toEqual([]);
  expect([maps.failures, [...lists]]).toEqual([[], [200]]);
});
