import { expect, test } from 'vitest';
import { readPin, tarballId, writePin } from '../../../src/protocol/artifact-pin.ts';
import { newRecovery } from '../../../src/reconcile/recovery/new-recovery.ts';
import { RecoveryWorld } from './recovery-world.ts';

const tarballWith = (etcd: string): string =>
  writePin({ id: tarballId(etcd.replaceAll('.', '').padEnd(64, 'a')), etcd, source: { from: 'scheduler' } });

function newCluster(etcd: string): RecoveryWorld {
  const world = new RecoveryWorld({ isNew: true });
  const { cluster } = world.record;
  const request = { kind: 'initial-snapshot', by: '--initial-snapshot' } as const;
  const recovery = newRecovery({ ...request, cluster, epoch: 1, freshId: 'fresh-id', wallMs: world.nowMs });
  world.record = { ...world.record, recovery };
  world.spec = { ...world.spec, artifact: tarballWith(etcd) };
  return world;
}

const codesOf = (world: RecoveryWorld): string[] => world.last?.blocked.map(({ code }) => code) ?? [];
const versionsOf = ({ record }: RecoveryWorld): unknown[] =>
  record.seats.map(({ pinned }) => readPin(pinned.artifact).etcd);

test('an initial snapshot is never loaded into an etcd with a serious defect', () => {
  const world = newCluster('3.6.2');
  world.run(60_000);
  expect(codesOf(world)).toContain('etcd-refused');
  expect(world.story.filter((line) => line.startsWith('build'))).toEqual([]);
  world.spec = { ...world.spec, artifact: tarballWith('3.6.16') };
  world.until(() => world.isWhole());
  expect(versionsOf(world)).toEqual(['3.6.16', '3.6.16', '3.6.16']);
});

test('a rejected initial snapshot is tried again with the version that is configured next', () => {
  const world = newCluster('3.5.30');
  world.faults.set('build etcd-0', 'unusable');
  world.run(60_000);
  expect(codesOf(world)).toContain('recovery-impossible');
  world.faults.clear();
  world.spec = { ...world.spec, artifact: tarballWith('3.6.16') };
  world.until(() => world.isWhole());
  expect(versionsOf(world)).toEqual(['3.6.16', '3.6.16', '3.6.16']);
  expect(world.report).toMatchObject({ kind: 'initial-snapshot', result: { sourceSeat: null } });
});
