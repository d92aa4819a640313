import { describe, expect, it } from 'vitest';
import { agentOffersOf } from '../../../src/framework/placement/agent-offers.ts';
import { needOf } from '../../../src/framework/placement/new-seat.ts';
import { explainUnplaced, withCapacity } from '../../../src/framework/placement/unplaced-slots.ts';
import type { Offer } from '../../../src/mesos/wire.ts';
import { CONFIG, offer, ROLE, record, seat } from '../fixtures.ts';

describe('the reason why a slot has no seat', () => {
  const why = (list: readonly Offer[], ours = record(), more = {}) =>
    explainUnplaced({
      slot: 'etcd-0',
      capacity: withCapacity(new Map(), agentOffersOf(list, ROLE)),
      failures: new Map(),
      agentsDown: new Set(),
      causeOf: () => '',
      need: needOf(CONFIG),
      record: ours,
      rules: CONFIG.placement,
      summary: null,
      maintenance: new Map(),
      wallMs: 0,
      ...more,
    });

  it('is a failed download also while that agent is tried again', () => {
    const failures = new Map([['S2', { ports: new Set(), pauseMs: 0, reason: 'Failed to fetch' }]]);
    expect(
      why([offer({ agent: 'S2' })], record(), { failures, causeOf: () => '. Check the URL' }),
    ).toMatchObject({
      code: 'launches-fail',
      message: 'Failed to fetch; that agent is tried again with its next offer. Check the URL',
    });
  });

  it('is the schedule if every free agent has maintenance before the member’s own', () => {
    const ours = record({ seats: [seat({ lost: { cause: 'maintenance', message: 'its turn is next' } })] });
    const list = [offer({}), offer({ agent: 'S2', hostname: 'spare' })];
    const withSpareAt = (startMs: number) =>
      why(list, ours, {
        maintenance: new Map([
          ['S1', 2_000],
          ['S2', startMs],
        ]),
      });

    expect(withSpareAt(1_000)).toMatchObject({ code: 'no-later-window' });
    expect(withSpareAt(3_000)).toMatchObject({ code: 'waits-for-offers' });
  });

  it('is no lack of memory on an agent that a member fills, because it could take no second one', () => {
    const ours = record({ seats: [seat()] });
    const filled = offer({ mem: 200 });

    expect(why([filled], ours)).toMatchObject({ code: 'no-free-host' });
    expect(why([filled, offer({ agent: 'S2', mem: 100, hostname: 'small' })], ours)).toMatchObject({
      code: 'offers-never-fit',
      message:
        'no free agent is large enough: memory: 288 MB needed, at most 100 MB on small, 188 MB missing',
    });
  });

  it('distinguishes agents that are too small from offers that may still come', () => {
    expect(why([])).toMatchObject({ code: 'waits-for-offers' });
    expect(why([offer({ mem: 100 }), offer({ agent: 'S2', mem: 200, hostname: 'big' })])).toEqual({
      code: 'offers-never-fit',
      slot: 'etcd-0',
      message: 'no agent is large enough: memory: 288 MB needed, at most 200 MB on big, 88 MB missing',
    });
    expect(why([offer()], record({ seats: [seat()] }))).toMatchObject({ code: 'no-free-host' });
    expect(why([offer()])).toMatchObject({ code: 'waits-for-offers' });
  });
});
