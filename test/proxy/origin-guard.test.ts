import { expect, test } from 'vitest';
import type { ClusterOrigin } from '../../src/protocol/cluster-origin.ts';
import { MemberTable, type SavedMembers, savedMembersSchema } from '../../src/proxy/members/member-table.ts';
import { OriginGuard } from '../../src/proxy/members/origin-guard.ts';
import { pickMember } from '../../src/proxy/members/routing.ts';
import { silentLogger as log } from '../silent-logger.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';
import { reportOf, viewMember, viewOf } from './samples.ts';

const EMPTY = { movedFrom: null };
const MOVED = { movedFrom: '1d' };

function proxyWith(named: readonly string[] | null, saved: SavedMembers | null = null) {
  const clock = createVirtualClock();
  const guard = new OriginGuard(log);
  if (named !== null) guard.noteNamed(named);
  const ignore = (): void => undefined;
  const table = new MemberTable({
    clock,
    log,
    guard,
    saved,
    localHosts: [],
    zone: null,
    onNewLeader: ignore,
    onChange: ignore,
  });
  return {
    table,
    offer: (origin: ClusterOrigin | undefined) =>
      table.offerView(viewOf([viewMember('a')], { origin }), 'scheduler'),
    serves: (): boolean => {
      table.noteSourcesTried();
      for (const member of table.routing().members)
        table.noteCheck(member, { report: reportOf('a') }, clock.monotonicMs());
      return pickMember(table.routing(), new Set()) !== null;
    },
  };
}

test.for<[string, boolean, ClusterOrigin | undefined, string[] | null]>([
  ['began empty', false, EMPTY, []],
  ['came from another cluster', false, MOVED, ['bad']],
  ['came from a cluster that is still being asked', false, MOVED, null],
  ['came from that cluster', true, MOVED, ['bad', '1d']],
  ['came from a cluster that is off', true, MOVED, []],
  ['answers at the old address itself', true, MOVED, [viewOf([]).clusterId]],
  ['has an unknown origin', true, undefined, null],
])('a proxy with --move-from serves a cluster that %s: %s', ([, isServed, origin, named]) => {
  const { offer, serves } = proxyWith(named);
  offer(origin);
  expect(serves()).toBe(isServed);
});

test('a proxy that serves goes on when it learns the origin, and refuses after a restart without a scheduler', () => {
  const first = proxyWith([]);
  first.offer(undefined);
  first.offer(EMPTY);
  expect(first.serves()).toBe(true);
  expect(first.table.originWarning).toContain('after a restart');

  const second = proxyWith([], savedMembersSchema.parse(first.table.known));
  expect(second.serves()).toBe(false);
  second.offer(undefined);
  expect(second.serves()).toBe(false);
  expect(second.table.originWarning).toContain('serves nobody: this cluster began empty');
});
