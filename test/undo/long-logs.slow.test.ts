import { expect, test } from 'vitest';
import { findLatestDeletion } from '../../src/undo/latest-deletion.ts';
import { at, object, terminating } from './kube-values.ts';
import type { MemoryCluster } from './memory-cluster.ts';
import { below, objectScope, shopWith } from './shop.ts';

const SLOW = { timeout: 120_000 };
const request = { scope: objectScope('cm/shop/flags'), epoch: undefined };

/** Ten writes a second, in segments of a thousand. */
async function keepBusy(cluster: MemoryCluster, revisions: number): Promise<void> {
  for (let count = 1; count <= revisions; count += 1) {
    cluster.change({ '/busy': '' });
    cluster.wait(0.1);
    if (count % 1_000 === 0) await cluster.archive();
  }
}

test('a recent deletion is found without the old log, and an older one further back', SLOW, async () => {
  const cluster = await shopWith({
    'configmaps/shop/flags': object('flags'),
    'secrets/shop/db': object('db'),
  });
  const old = BigInt(cluster.delete('secrets'));
  await keepBusy(cluster, 42_000);
  const recent = BigInt(cluster.delete('flags'));
  await cluster.archive();

  const remarks: string[] = [];
  const ports = cluster.ports({ remark: (text) => remarks.push(text) });
  const reading = async (scope: typeof request.scope): Promise<readonly [bigint, number]> => {
    let batches = 0;
    const history = { ...ports.history, onBatch: () => (batches += 1) };
    return [(await findLatestDeletion({ ...request, scope }, { ...ports, history })).before, batches];
  };

  const [foundRecent, few] = await reading(request.scope);
  expect([foundRecent, remarks]).toEqual([recent, []]);
  const [foundOld, all] = await reading(objectScope('secret/shop/db'));
  expect([foundOld, remarks]).toEqual([old, [expect.stringContaining('Reading further back')]]);
  expect(few).toBeLessThan(all);
});

test('a deletion that a finalizer has held for long begins with its mark', SLOW, async () => {
  const cluster = await shopWith({ 'configmaps/shop/flags': object('flags') });
  const before = BigInt(cluster.change(below({ 'configmaps/shop/flags': terminating('flags') })));
  await keepBusy(cluster, 42_000);
  cluster.delete('flags');
  await cluster.archive();

  expect(await findLatestDeletion(request, cluster.ports({}))).toMatchObject({ before });
});

test('the dependents of an owner come back, however many revisions their deletion takes', SLOW, async () => {
  const paths = ['configmaps/shop/a', 'configmaps/shop/b'];
  const owned = paths.map((path) => [path, object(path, ['apps/v1 Deployment/web'])]);
  const cluster = await shopWith({ 'deployments/shop/web': object('web'), ...Object.fromEntries(owned) });
  const to = cluster.delete('deployments');
  const until = String(cluster.revision);

  for (const path of paths) {
    for (let count = 0; count < 6_000; count += 1) cluster.change({ '/busy': '' });
    cluster.delete(path);
  }
  await cluster.undo('', { scope: objectScope('deploy/shop/web'), to, until, beforeDeletion: true });

  expect(paths.filter((path) => cluster.entries.has(at(path)))).toEqual(paths);
});

test('every key that was created and deleted after --to is counted', SLOW, async () => {
  const cluster = await shopWith({});
  const to = cluster.change(Object.fromEntries(Array.from({ length: 10_001 }, (_, n) => [`/app/${n}`, ''])));
  cluster.delete('/app/');

  expect((await cluster.undo('/app/', { to })).others.get('created')?.count).toBe(10_001);
});
