import { expect, test } from 'vitest';
import type { Room } from '../../scripts/package/agent-room.ts';
import { type Demand, layOut } from '../../scripts/package/control-plane-layout.ts';

const DEMAND: Demand = {
  plane: { cpus: 2, mem: 2048 },
  node: { cpus: 2, mem: 4096 },
  etcd: [
    { size: { cpus: 1, mem: 3072 }, count: 3 },
    { size: { cpus: 0.5, mem: 1024 }, count: 2 },
  ],
  choosesHosts: true,
  takenPrefixes: [],
};

const siteOf = (cpus: readonly number[]): readonly Room[] =>
  cpus.map((count, at) => ({ host: `h${at + 1}`, cpus: count, mem: 16_384, hasPort: () => true }));

test.for([
  ['has one agent', [16], false, []],
  ['has two large agents', [8, 8], true, []],
  ['has two agents, and the node needs one', [4, 4], false, []],
  ['has three agents', [4, 4, 4], true, ['h1', 'h2']],
  ['has three large agents', [8, 8, 8], true, ['h1', 'h2']],
  ['has four agents', [4, 4, 4, 4], true, ['h1', 'h2']],
  ['has five agents', [4, 4, 4, 4, 4], true, ['h1', 'h2', 'h3']],
  ['has room on its last agents only', [2, 2, 2, 2, 2, 2, 2], true, ['h4', 'h5', 'h6']],
  ['has room on one agent only', [2, 2, 8], false, ['h3', 'h1']],
] as const)('a site that %s', ([, cpus, hasTwo, hosts]) => {
  expect(layOut(siteOf(cpus), DEMAND)).toMatchObject({ hasTwo, hosts });
});

test.for([
  [[2, 2, 2], 'plane'],
  [[2, 2, 4], 'node'],
  [[4, 4], 'successor'],
  [[4, 4, 4], 'successor'],
  [[4, 4, 4, 4], null],
] as const)('agents with %j CPUs lack room for: %s', ([cpus, unplaced]) => {
  expect(layOut(siteOf(cpus), DEMAND).unplaced).toBe(unplaced);
});

test('the ports are free on every host of a control plane, and no other Kubernetes has them', () => {
  const busy = (isFree: (port: number) => boolean): readonly Room[] =>
    siteOf([8, 8, 8]).map((room, at) => (at === 1 ? { ...room, hasPort: isFree } : room));

  expect(layOut(siteOf([4, 4, 4]), DEMAND).portPrefix).toBe(3144);
  expect(
    layOut(
      busy((port) => port !== 31_447),
      { ...DEMAND, takenPrefixes: [3145] },
    ).portPrefix,
  ).toBe(3146);
  expect(
    layOut(
      busy(() => false),
      DEMAND,
    ),
  ).toMatchObject({ hasTwo: true, portPrefix: null });
});
