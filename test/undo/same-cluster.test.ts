import { expect, test } from 'vitest';
import { beginEpoch } from '../../src/backup/log/archive.ts';
import type { UndoPorts } from '../../src/undo/ports.ts';
import { at, object, terminating } from './kube-values.ts';
import type { MemoryCluster } from './memory-cluster.ts';
import { ALL, below, shopWith } from './shop.ts';

const SECRET = 'secrets/shop/db';
const STAGING = 'f00d';

interface Accident {
  readonly cluster: MemoryCluster;
  readonly to: string;
}

/** The archive has recorded the cluster ID `abc`. */
async function afterAccident(): Promise<Accident> {
  const cluster = await shopWith({ [SECRET]: object('db') });
  cluster.clusterId = STAGING;
  return { cluster, to: cluster.delete(SECRET) };
}

function scheduledElsewhere(cluster: MemoryCluster, earlierClusterIds: string[] = []): Partial<UndoPorts> {
  const archive = { id: 'another', state: 'following', archivedRevision: '0' } as const;
  return { view: async () => ({ ...cluster.view, archive, earlierClusterIds }) };
}

test('a scheduler’s cluster gets the keys of another’s archive only if it is named', async () => {
  const { cluster, to } = await afterAccident();
  const ports = scheduledElsewhere(cluster);

  await expect(cluster.undo(ALL, { to }, ports)).rejects.toMatchObject({
    code: 'wrong-cluster',
    message: `the archive is of cluster abc, but this undo would write to cluster ${STAGING}`,
    hint: expect.stringContaining(`--into-other-cluster ${STAGING}`),
  });
  expect(cluster.story).toEqual([]);

  await cluster.undo(ALL, { to, otherClusterId: STAGING }, ports);
  expect(cluster.valueAt(at(SECRET))).toBe(object('db'));
});

test('the name of another cluster keeps the undo out of the archive’s own', async () => {
  const { cluster, to } = await afterAccident();
  cluster.clusterId = 'abc';

  await expect(cluster.undo(ALL, { to, otherClusterId: STAGING })).rejects.toThrow(
    `names cluster ${STAGING}`,
  );
  expect(cluster.story).toEqual([]);
});

test('no deletion is stopped in another cluster, and none of its volumes is named', async () => {
  const { cluster, to } = await afterAccident();
  cluster.change(below({ 'namespaces/shop': terminating('shop') }));
  const ports = { ...scheduledElsewhere(cluster), protect: () => void cluster.story.push('protect') };

  await expect(cluster.undo(ALL, { to, beforeDeletion: true }, ports)).rejects.toMatchObject({
    code: 'wrong-cluster',
  });
  expect(cluster.story).toEqual([]);
});

test.for<readonly [string, (cluster: MemoryCluster) => Partial<UndoPorts>]>([
  ['has kept the archive through a recovery', () => ({})],
  ['has moved in from the archive’s cluster', (cluster) => scheduledElsewhere(cluster, ['abc'])],
])('a cluster with a new ID is the same if it %s', async ([, portsOf]) => {
  const { cluster, to } = await afterAccident();

  await cluster.undo(ALL, { to }, portsOf(cluster));
  expect(cluster.valueAt(at(SECRET))).toBe(object('db'));
});

test('the cluster of an earlier epoch is the archive’s too', async () => {
  const { cluster, to } = await afterAccident();
  await cluster.archive();
  const { archive, signal } = cluster.history;
  await beginEpoch(archive, { epoch: 2, clusterId: 'def', parent: null, atMs: 3 }, signal);
  cluster.clusterId = 'abc';

  await cluster.undo(ALL, { to, epoch: 1 }, scheduledElsewhere(cluster));
  expect(cluster.valueAt(at(SECRET))).toBe(object('db'));
});
