import { expect, test } from 'vitest';
import { createAuthorityKeeper } from '../../../src/framework/tls/authority-keeper.ts';
import type { ClusterRecord } from '../../../src/protocol/record/cluster-record.ts';
import type { Authority } from '../../../src/protocol/tls/authority.ts';
import type { MemberView } from '../../../src/reconcile/observation.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createMemoryAuthorities } from '../../sim/memory-authorities.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { record, seat } from '../fixtures.ts';
import { tlsRecordOf } from './tls-record.ts';

const SEAT = seat();

function recordOf(authorities: readonly Authority[], wantsAuthority = false): ClusterRecord {
  const base = record({ seats: [SEAT], tls: { ...tlsRecordOf(authorities), wantsAuthority } });
  return { ...base, epoch: { ...base.epoch, phase: 'formed' } };
}

function start() {
  const clock = createVirtualClock();
  const authorities = createMemoryAuthorities(clock);
  const keeper = createAuthorityKeeper({
    authorities,
    isSeeking: () => false,
    clock,
    log: silentLogger,
    onChange: () => undefined,
  });
  /** @param trusted what the member reports, or `null` if it is silent */
  const pass = async (stored: ClusterRecord, trusted: readonly Authority[] | null) => {
    const status = trusted && { tls: { stored: { setup: { trusted: trusted.map(({ id }) => id) } } } };
    const members = new Map([[SEAT.id, { status } as unknown as MemberView]]);
    keeper.afterPass({ record: stored, seen: { members }, wakeIn: () => undefined });
    await clock.advance(60_000);
    return keeper.observe(stored);
  };
  return { authorities, keeper, pass };
}

test('a new cluster gets one new CA, and never the one that another has left behind', async () => {
  const { authorities, pass } = start();
  const leftover = await authorities.create(null);
  const first = await pass(recordOf([], true), []);
  expect(first).toHaveLength(1);
  expect(first).not.toContain(leftover);
  expect(await pass(recordOf([], true), [])).toEqual(first);
});

test('a lost key is reported, and no CA takes its place unasked', async () => {
  const { authorities, keeper, pass } = start();
  const stored = recordOf([await authorities.create(null)]);
  authorities.loseKeys();
  expect(keeper.observe(stored)).toBeUndefined();
  expect(await pass(stored, [])).toEqual([]);
  expect(String(keeper.problem())).toContain('etcd-mesos tls rotate-ca');
  expect(authorities.held()).toEqual([]);
});

test('a key that the record does not name is kept until every member is known not to trust it', async () => {
  const { authorities, pass } = start();
  const [named, other] = [await authorities.create(null), await authorities.create(null)];
  for (const trusted of [null, [named, other]]) {
    expect(await pass(recordOf([named]), trusted)).toEqual([named]);
    expect(authorities.held()).toEqual([named, other]);
  }
  await pass(recordOf([named]), [named]);
  expect(authorities.held()).toEqual([named]);
});
