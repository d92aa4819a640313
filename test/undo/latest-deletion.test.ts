import { expect, test } from 'vitest';
import { planPeriodStart } from '../../src/undo/history/archive-start.ts';
import type { GivenScope } from '../../src/undo/history/history.ts';
import { findLatestDeletion } from '../../src/undo/latest-deletion.ts';
import type { LatestDeletion } from '../../src/undo/summary/latest.ts';
import { at, object, terminating } from './kube-values.ts';
import { MemoryCluster } from './memory-cluster.ts';
import { below, objectScope, shopWith } from './shop.ts';

const SHOP = { kind: 'namespace', text: 'shop', etcdPrefix: undefined } as const;
const FLAGS = objectScope('cm/shop/flags');

async function latestOf(cluster: MemoryCluster, scope: GivenScope): Promise<LatestDeletion> {
  await cluster.archive();
  return await findLatestDeletion({ scope, epoch: undefined }, cluster.ports({}));
}

async function undoLatest(cluster: MemoryCluster, scope: GivenScope): Promise<void> {
  const { before, until } = await latestOf(cluster, scope);
  await cluster.undo('', { scope, to: String(before), until: until?.toString(), beforeDeletion: true });
}

test('of two deletions of an object the later one is taken, however close they are', async () => {
  const cluster = await shopWith({ 'configmaps/shop/flags': object('first') });
  cluster.delete('flags');
  cluster.change(below({ 'configmaps/shop/flags': object('second') }));
  cluster.delete('flags');

  await undoLatest(cluster, FLAGS);
  expect(cluster.valueAt(at('configmaps/shop/flags'))).toBe(object('second'));
});

test('in a namespace, the latest accident is taken whole, and neither an earlier one nor a routine deletion', async () => {
  const paths = ['secrets/shop/leaked', 'configmaps/shop/a', 'configmaps/shop/b', 'events/shop/e'];
  const cluster = await shopWith(Object.fromEntries(paths.map((path) => [path, object(path)])));
  for (const [index, path] of paths.entries()) {
    cluster.wait(index === 2 ? 1 : 60);
    cluster.delete(path);
  }

  await undoLatest(cluster, SHOP);
  expect(paths.filter((path) => cluster.entries.has(at(path)))).toEqual(paths.slice(1, 3));
});

test('a deletion that is under way has no end, and one that was stopped stays the latest', async () => {
  const cluster = await shopWith({ 'secrets/shop/leaked': object('leaked') });
  cluster.delete('leaked');
  cluster.wait(60);
  const before = BigInt(cluster.change(below({ 'namespaces/shop': terminating('shop') })));
  expect(await latestOf(cluster, SHOP)).toMatchObject({ before, until: undefined });

  await undoLatest(cluster, SHOP);
  expect(await latestOf(cluster, SHOP)).toMatchObject({ before, until: before + 1n });
});

test('keys that were never deleted are refused, and a gap is named', async () => {
  const cluster = await shopWith({ 'configmaps/shop/flags': object('flags') });
  await expect(latestOf(cluster, FLAGS)).rejects.toThrow(
    /^the archive shows no deletion of these keys since revision \d+ at \S+$/,
  );

  cluster.delete('flags');
  await cluster.archive();
  cluster.change({ '/other': '' });
  cluster.loseUnarchived();
  cluster.change({ '/other': '' });
  const remarks: string[] = [];
  await cluster.archive();
  await findLatestDeletion(
    { scope: FLAGS, epoch: 1 },
    cluster.ports({ remark: (text) => remarks.push(text) }),
  );
  expect(remarks).toEqual([expect.stringMatching(/^There may be a later deletion: revisions/)]);
});

test('an archive that lags does not pass off an earlier deletion as the latest', async () => {
  const cluster = await MemoryCluster.with({ '/app/a': '', '/app/b': '' });
  cluster.delete('/app/a');
  await cluster.archive();
  cluster.isArchiving = false;
  cluster.delete('/app/b');

  const scope = { kind: 'prefix', text: '/app/', etcdPrefix: undefined } as const;
  await expect(latestOf(cluster, scope)).rejects.toMatchObject({ code: 'not-archived' });
});

test('a period that begins before the archive begins with its first backup, and says so', async () => {
  const cluster = await MemoryCluster.with({ '/app/a': 'old' });
  cluster.delete('/first');
  const to = '1970-01-01T00:00:00.000Z';
  const remarks: string[] = [];
  const remark = (text: string): number => remarks.push(text);

  await expect(cluster.undo('/first', { to })).rejects.toMatchObject({ code: 'unreachable' });
  await cluster.undo('/first', { to, beforeDeletion: true }, { remark });
  expect(cluster.entries.has('/first')).toBe(true);
  expect(remarks[0]).toMatch(/^The archive does not reach back to .* at revision 2\.$/);

  const reading = { history: cluster.history, remark };
  await expect(planPeriodStart({ moment: '99', epoch: undefined }, reading)).rejects.toThrow(
    'the archive ends',
  );
});
