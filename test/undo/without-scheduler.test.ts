import { expect, test } from 'vitest';
import type { Continuity } from '../../src/undo/archive-guard.ts';
import { fallsShort } from '../../src/undo/check.ts';
import type { UndoPorts } from '../../src/undo/ports.ts';
import { at, object, terminating } from './kube-values.ts';
import { MemoryCluster } from './memory-cluster.ts';
import { below, shopWith, storyOf } from './shop.ts';

const EVERYTHING = { to: '4', overwrite: true, prune: true };
const SAME: Continuity = { kind: 'same' };
const OTHER: Continuity = { kind: 'other', reason: 'it was restored' };
const SHOP = { kind: 'namespace', text: 'shop', etcdPrefix: '/registry' } as const;

function withoutScheduler(cluster: MemoryCluster, verdict: () => Continuity): Partial<UndoPorts> {
  return {
    view: async () => ({ ...cluster.view, archive: null }),
    target: { kind: 'external', checkContinuity: async () => verdict() },
  };
}

async function afterAccident(): Promise<MemoryCluster> {
  const cluster = await MemoryCluster.with({ '/app/edited': 'old', '/app/gone': 'old' });
  cluster.change({ '/app/edited': 'new', '/app/gone': null, '/app/new': 'new' });
  return cluster;
}

test('waits for a follower whose last revision was compacted, and then overwrites', async () => {
  const cluster = await afterAccident();
  cluster.isArchiving = false;
  cluster.onPause = () => {
    cluster.isArchiving = true;
  };
  const ports = withoutScheduler(cluster, () =>
    cluster.isArchiving ? SAME : { kind: 'unchecked', reason: '' },
  );

  expect(fallsShort(await cluster.undo('/app/', EVERYTHING, ports))).toBe(false);
  expect(storyOf(cluster)).toEqual(['0.5 s', '+/app/edited +/app/gone -/app/new']);
});

test('a history that stays unchecked gives back only missing keys', async () => {
  const cluster = await afterAccident();
  const ports = withoutScheduler(cluster, () => ({ kind: 'unchecked', reason: 'compacted' }));
  const report = await cluster.undo('/app/', EVERYTHING, ports);

  expect(report.whyOnlyMissing).toBe(
    'the cluster is not known to continue epoch 1 of this archive: compacted',
  );
  expect([storyOf(cluster), report.done?.inverse, fallsShort(report)]).toEqual([['+/app/gone'], null, true]);
});

test('writes nothing to a cluster that was restored during the question', async () => {
  const cluster = await afterAccident();
  let verdict: Continuity = SAME;
  const confirm = async (): Promise<boolean> => {
    verdict = OTHER;
    return true;
  };

  const undo = cluster.undo('/app/', EVERYTHING, { ...withoutScheduler(cluster, () => verdict), confirm });
  await expect(undo).rejects.toThrow('it was restored');
  expect(cluster.story).toEqual([]);
});

test('stops a deletion only in the archive’s own cluster, and warns of the volumes in any', async () => {
  const cluster = await shopWith({ 'secrets/shop/a': object('a') });
  const to = cluster.change(below({ 'namespaces/shop': terminating('shop') }));
  cluster.delete('secrets/');
  const request = { scope: SHOP, to, beforeDeletion: true };
  const protect = (): void => void cluster.story.push('protect');

  const refused = cluster.undo('', request, { ...withoutScheduler(cluster, () => OTHER), protect });
  await expect(refused).rejects.toThrow(/cannot be stopped: .* it was restored/);
  expect(cluster.story).toEqual(['protect']);

  const { stop } = await cluster.undo(
    '',
    request,
    withoutScheduler(cluster, () => SAME),
  );
  expect(stop).toEqual({ keys: [at('namespaces/shop')], hasLasted: true });
  expect(cluster.valueAt(at('secrets/shop/a'))).toBe(object('a'));
});
