import { expect, onTestFinished, test } from 'vitest';
import type { ClusterOrigin } from '../../src/protocol/cluster-origin.ts';
import { newAlarmId } from '../../src/protocol/record/move.ts';
import { MemberTable, type SavedMembers, savedMembersSchema } from '../../src/proxy/members/member-table.ts';
import { OriginGuard } from '../../src/proxy/members/origin-guard.ts';
import { pickMember } from '../../src/proxy/members/routing.ts';
import { silentLogger as log } from '../silent-logger.ts';
import { createOldEtcd, OLD_URLS } from '../sim/old-etcd.ts';
import { createChance } from '../sim/prng.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';
import { reportOf, viewMember, viewOf } from './samples.ts';

const EMPTY = { movedFrom: null };
const MOVED = { movedFrom: '1d' };
const WRITABLE = { clusterId: '1d', hasLeader: true, isFenced: false };

function proxyWith(named: readonly string[] | null, saved: SavedMembers | null = null) {
  const clock = createVirtualClock();
  const guard = new OriginGuard(log);
  if (named !== null) guard.noteNamed(named.map((clusterId) => ({ ...WRITABLE, clusterId })));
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
    guard,
    clock,
    offer: (origin: ClusterOrigin | undefined) =>
      table.offerView(viewOf([viewMember('a')], { origin }), 'scheduler'),
    serves: (revision = 2n): boolean => {
      table.noteSourcesTried();
      for (const member of table.routing().members)
        table.noteCheck(member, { report: reportOf('a', { revision }) }, clock.monotonicMs());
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

test.for<[string, boolean, (typeof WRITABLE)[] | null]>([
  ['takes writes', false, [WRITABLE]],
  ['is still being asked', false, null],
  ['is fenced, although one member lags', true, [WRITABLE, { ...WRITABLE, isFenced: true }]],
  ['has only a member that may have missed the fence', true, [{ ...WRITABLE, hasLeader: false }]],
  ['is off', true, []],
  ['has left its address to one of our proxies', true, [{ ...WRITABLE, clusterId: 'c1' }]],
])('without a view, a proxy serves if the old cluster %s: %s', ([, isServed, named]) => {
  for (const source of ['master', 'dns'] as const) {
    const { table, guard, serves } = proxyWith(null);
    if (named !== null) guard.noteNamed(named);
    table.offerAddresses(source, [viewMember('a')]);
    expect(serves()).toBe(isServed);
  }
});

test('without a view, an empty cluster is not served while the old one is silent', () => {
  const { table, guard, serves } = proxyWith([]);
  table.offerAddresses('master', [viewMember('a')]);
  expect(serves(1n)).toBe(false);
  expect(table.originWarning).toContain('does not answer');
  for (const member of table.routing().members) table.noteCheck(member, { problem: 'timed out' }, 0);
  expect(serves(1n)).toBe(false);
  guard.noteNamed([{ ...WRITABLE, isFenced: true }]);
  expect(serves(1n)).toBe(true);
});

test('an old cluster that is silent at first is asked again, until the proxy has found the new one', async () => {
  const { table, guard, clock, serves } = proxyWith(null);
  const old = createOldEtcd(clock, createChance(1).stream('old'), () => undefined);
  let isSilent = true;
  const openEtcd = async (url: string) => (isSilent ? Promise.reject(new Error('refused')) : old.member(url));
  const ended = new AbortController();
  onTestFinished(() => ended.abort());
  void guard.run({ urls: OLD_URLS, openEtcd }, clock, ended.signal);
  await clock.during(clock.sleep(5_000));
  isSilent = false;
  await clock.during(clock.sleep(5_000));
  table.offerAddresses('master', [viewMember('a')]);
  expect(serves()).toBe(false);
  expect(table.originWarning).toContain('is not read-only');
});

test('a view without an origin, as of release 0.6, ends the refusal', () => {
  const { table, offer, serves } = proxyWith(['1d']);
  table.offerAddresses('master', [viewMember('a')]);
  expect(serves()).toBe(false);
  expect(table.originWarning).toContain('is not read-only');
  offer(undefined);
  expect(serves()).toBe(true);
  expect(table.originWarning).toBeNull();
});

test('a later fence ends the refusal and the questions, but an outage of the old cluster does not', async () => {
  const { table, guard, clock, serves } = proxyWith(null);
  const old = createOldEtcd(clock, createChance(1).stream('old'), () => undefined);
  const members = { urls: OLD_URLS, openEtcd: async (url: string) => old.member(url) };
  const asking = guard.run(members, clock, new AbortController().signal);
  table.offerAddresses('dns', [viewMember('a')]);
  await clock.during(clock.sleep(5_000));
  old.hasQuorum = false;
  await clock.during(clock.sleep(5_000));
  expect(serves()).toBe(false);
  old.setAlarm(newAlarmId('0123456789'), 'CORRUPT', true);
  await clock.during(asking);
  expect(serves()).toBe(true);
});
