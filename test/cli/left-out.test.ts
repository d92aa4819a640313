import { expect, test } from 'vitest';
import type { UndoFlags } from '../../src/cli/history/history-flags.ts';
import { leftOutOf } from '../../src/cli/history/left-out.ts';
import { at, object } from '../undo/kube-values.ts';
import { MemoryCluster } from '../undo/memory-cluster.ts';

test.for([
  [{}, expect.stringContaining('--cascade --prune') as string],
  [{ until: '9' }, null],
] as const)('with %j, a cascade is advised only if it would reach the dependent', async ([more, command]) => {
  const cluster = await MemoryCluster.with({});
  const to = cluster.change({
    [at('clusterroles/a')]: object('a'),
    [at('secrets/shop/s')]: object('s', ['ClusterRole/a']),
  });
  const undo = await cluster.undo(at('clusterroles/'), { to, prune: true });
  const flags = { archive: '/archive', to, prune: true, ...more } as UndoFlags;
  expect(leftOutOf(undo.plan.leftOut, undo, flags)).toMatchObject([{ command }]);
});
