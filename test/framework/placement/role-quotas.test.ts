import { describe, expect, it } from 'vitest';
import { needOf } from '../../../src/framework/placement/new-seat.ts';
import { type QuotaView, withQuotas } from '../../../src/framework/placement/role-quotas.ts';
import type { MasterRole } from '../../../src/mesos/operator-types.ts';
import { CONFIG, ROLE } from '../fixtures.ts';

const byOffers = {
  code: 'waits-for-offers' as const,
  slot: 'etcd-0',
  message: 'no agent has offered anything yet',
};
const why = (quotas: QuotaView) => withQuotas(byOffers, quotas, { role: ROLE, need: needOf(CONFIG) });
const shown = (...roles: readonly MasterRole[]): QuotaView => ({ kind: 'shown', roles });

describe('the reason why a slot has no seat', () => {
  it('reports an exhausted role quota, with the amounts and a hint', () => {
    const quota = { limit: { cpus: 2, mem: 4096 }, consumed: { cpus: 1.8, mem: 512 } };
    expect(why(shown({ name: ROLE, quota }))).toEqual({
      code: 'quota-reached',
      slot: 'etcd-0',
      message:
        "role 'etcd-role' has too little quota left for a new member: the member needs 0.51 cpus, but 1.8 of 2 are " +
        'used. Raise the limit in Mesos (UPDATE_QUOTA), or free up resources in that role',
    });
  });

  it('does not mention a quota that is sufficient or not set', () => {
    const quota = { limit: { cpus: 4 }, consumed: { cpus: 1.8, mem: 1_000_000 } };
    expect(why(shown({ name: ROLE, quota }))).toEqual(byOffers);
    expect(why(shown({ name: ROLE }))).toEqual(byOffers);
    expect(why({ kind: 'unknown' })).toEqual(byOffers);
  });

  it('mentions a hidden quota as a possible cause', () => {
    const doubt =
      "role 'etcd-role' may have reached its quota, but the master does not show this quota to the scheduler";
    for (const quotas of [{ kind: 'hidden' }, shown()] as const) {
      expect(why(quotas)).toEqual({ ...byOffers, message: `${byOffers.message}; ${doubt}` });
    }
  });

  it('mentions another role’s guarantee as a possible cause', () => {
    const quota = { guarantee: { cpus: 20 }, consumed: { cpus: 5 } };
    expect(why(shown({ name: ROLE }, { name: 'dev', quota })).message).toBe(
      'no agent has offered anything yet; ' +
        "Mesos is holding back resources for the quota guarantees of other roles: 15 cpus for role 'dev'",
    );
  });
});
