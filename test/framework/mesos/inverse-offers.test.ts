import { describe, expect, it } from 'vitest';
import {
  answerInverseOffers,
  type Maintenance,
  maintenanceAhead,
  NO_MAINTENANCE,
  withInverseOffers,
  withOfferedWindows,
  withoutInverseOffer,
} from '../../../src/framework/mesos/inverse-offers.ts';
import { HORIZON_MS } from '../../../src/framework/mesos/maintenance-window.ts';
import type { InverseOffer } from '../../../src/mesos/wire.ts';
import { offer, record, seat } from '../fixtures.ts';

const NOW = 1_700_000_000_000;
const at = (monotonicMs: number) => ({ wallMs: NOW + monotonicMs, monotonicMs });
const window = (inMs: number) => ({
  start: { nanoseconds: (NOW + inMs) * 1e6 },
  duration: { nanoseconds: 3_600_000 * 1e6 },
});
const question = (inMs: number, id = 'I1', agent = 'S1'): InverseOffer => ({
  id: { value: id },
  agent_id: { value: agent },
  unavailability: window(inMs),
});
const asked = (inMs: number): Maintenance => withInverseOffers(NO_MAINTENANCE, [question(inMs)], 0);
const agents = (state: Maintenance, monotonicMs = 0) => [...maintenanceAhead(state, at(monotonicMs)).keys()];

describe('scheduled maintenance', () => {
  it('is reported from one day before it starts until it ends', () => {
    expect(agents(asked(60_000))).toEqual(['S1']);
    expect(agents(asked(-60_000))).toEqual(['S1']);
    expect(agents(asked(HORIZON_MS + 60_000))).toEqual([]);
    expect(agents(asked(-3_700_000))).toEqual([]);
  });

  it('is cancelled by a rescinded inverse offer, or by an offer without unavailability', () => {
    expect(agents(withoutInverseOffer(asked(0), 'I1'))).toEqual([]);
    expect(agents(withOfferedWindows(asked(0), [offer({ agent: 'S1' })], 1))).toEqual([]);
    expect(agents(withOfferedWindows(asked(0), [offer({ agent: 'S2' })], 1))).toEqual(['S1']);
  });

  it('stands while its agent is unreachable, although Mesos has rescinded the inverse offer', () => {
    const rescinded = withoutInverseOffer(asked(0), 'I1');
    expect([...maintenanceAhead(rescinded, at(600_000), ['S1'])]).toEqual([['S1', NOW]]);
    expect([...maintenanceAhead(rescinded, at(3_600_000), ['S1'])]).toEqual([]);
  });

  it('is detected from regular offers alone', () => {
    const told = { ...offer({ agent: 'S2' }), unavailability: window(0) };
    expect(agents(withOfferedWindows(NO_MAINTENANCE, [told], 0))).toEqual(['S2']);
  });

  it('expires if Mesos does not resend the inverse offer', () => {
    const declined = { ...asked(0), open: new Map() };
    expect(agents(declined, 299_000)).toEqual(['S1']);
    expect(agents(declined, 301_000)).toEqual([]);
    expect(agents(asked(0), 301_000)).toEqual(['S1']);
  });
});

describe('an inverse offer', () => {
  const input = (monotonicMs: number, seats = [seat()]) => ({
    record: record({ seats }),
    tasks: new Map(),
    ...at(monotonicMs),
  });

  it('is held while a member moves off the agent, and declined if the move takes too long', () => {
    expect(answerInverseOffers(asked(0), input(0))).toMatchObject({ calls: [], wakeMs: 60_000 });
    const { calls, state } = answerInverseOffers(asked(0), input(60_000));
    expect(calls).toEqual([
      {
        type: 'DECLINE_INVERSE_OFFERS',
        decline_inverse_offers: {
          inverse_offer_ids: [{ value: 'I1' }],
          filters: { refuse_seconds: 0 },
        },
      },
    ]);
    expect(state.open.size).toBe(0);
    expect(agents(state, 60_000)).toEqual(['S1']);
  });

  it('is accepted if the framework is not using the agent', () => {
    const { calls } = answerInverseOffers(asked(0), input(0, []));
    expect(calls).toMatchObject([
      { type: 'ACCEPT_INVERSE_OFFERS', accept_inverse_offers: { inverse_offer_ids: [{ value: 'I1' }] } },
    ]);
    const leaving = record({ leaving: [{ seat: seat(), reason: 'replaced', sinceMs: 0 }] });
    expect(answerInverseOffers(asked(0), { ...input(0), record: leaving }).calls).toEqual([]);
    const over = new Map([['etcd-0__one', { kind: 'over', agentId: 'S1', end: {} }]]) as never;
    expect(answerInverseOffers(asked(0), { ...input(0), record: leaving, tasks: over }).calls).toHaveLength(
      1,
    );
  });

  it('is declined at once if a member has moved to the agent since the last one was accepted', () => {
    const accepted = answerInverseOffers(asked(0), input(0, []));
    expect(accepted.calls).toMatchObject([{ accept_inverse_offers: { filters: { refuse_seconds: 5 } } }]);

    const declined = answerInverseOffers(
      withInverseOffers(accepted.state, [question(0, 'I2')], 5_000),
      input(5_000),
    );
    expect(declined.calls).toMatchObject([{ type: 'DECLINE_INVERSE_OFFERS' }]);

    const held = answerInverseOffers(
      withInverseOffers(declined.state, [question(0, 'I3')], 6_000),
      input(6_000),
    );
    expect(held.calls).toEqual([]);
  });

  it('is declined while its maintenance is far in the future', () => {
    const { calls } = answerInverseOffers(asked(HORIZON_MS + 10_000), input(0));
    expect(calls).toMatchObject([{ decline_inverse_offers: { filters: { refuse_seconds: 10 } } }]);
  });
});
