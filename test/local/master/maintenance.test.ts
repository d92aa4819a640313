import { describe, expect, it } from 'vitest';
import type { InverseOffer, SchedulerEvent } from '../../../src/mesos/wire.ts';
import { createMachines, type Machines, runningTask } from '../mesos-machines.ts';
import type { TestScheduler } from '../test-scheduler.ts';

const machine = (number: number) => ({ hostname: `agent-${number}`, ip: '127.0.0.1' });
const unavailability = { start: { nanoseconds: 1.8e18 }, duration: { nanoseconds: 3.6e12 } };
const window = (...numbers: readonly number[]) => ({ machine_ids: numbers.map(machine), unavailability });
const schedule = (machines: Machines, ...windows: readonly object[]) =>
  machines.operator({
    type: 'UPDATE_MAINTENANCE_SCHEDULE',
    update_maintenance_schedule: { schedule: { windows } },
  });
const read = (machines: Machines, type: string): unknown =>
  (JSON.parse(machines.operator({ type }).body) as Record<string, unknown>)[type.toLowerCase()];

const inverse = ({ events }: TestScheduler): readonly InverseOffer[] =>
  events.flatMap((event: SchedulerEvent) =>
    event.type === 'INVERSE_OFFERS' ? event.inverse_offers.inverse_offers : [],
  );
const answer = (
  scheduler: TestScheduler,
  offer: InverseOffer | undefined,
  type: 'ACCEPT' | 'DECLINE',
  seconds?: number,
) => {
  const filters = seconds === undefined ? {} : { filters: { refuse_seconds: seconds } };
  const body = { inverse_offer_ids: [offer?.id], ...filters };
  return scheduler.call({
    type: `${type}_INVERSE_OFFERS`,
    [`${type.toLowerCase()}_inverse_offers`]: body,
  });
};

describe('scheduled maintenance', () => {
  it('resends all offers, and adds the unavailability to the affected machine’s offers', () => {
    const { machines, scheduler, agentId } = runningTask();
    const before = scheduler.offers();
    expect(schedule(machines, window(1)).status).toBe(200);
    const rescinded = scheduler.events.flatMap((event) =>
      event.type === 'RESCIND' ? [event.rescind.offer_id.value] : [],
    );
    const hostOf = (id: string) => before.find((offer) => offer.id.value === id)?.hostname;
    expect(rescinded.map(hostOf).sort()).toEqual(['agent-1', 'agent-2']);
    const again = scheduler.offers().slice(before.length);
    expect(Object.fromEntries(again.map((offer) => [offer.hostname, offer.unavailability]))).toEqual({
      'agent-1': unavailability,
      'agent-2': undefined,
    });
    expect(inverse(scheduler)).toMatchObject([{ agent_id: { value: agentId }, unavailability }]);
  });

  it.each(['ACCEPT', 'DECLINE'] as const)(
    'resends an inverse offer when the filter from %s expires',
    (type) => {
      const { machines, scheduler } = runningTask();
      schedule(machines, window(1));
      machines.advance(60_000);
      expect(inverse(scheduler)).toHaveLength(1);
      expect(answer(scheduler, inverse(scheduler)[0], type, 20).status).toBe(202);
      expect(read(machines, 'GET_MAINTENANCE_STATUS')).toMatchObject({
        status: {
          draining_machines: [
            { id: machine(1), statuses: [{ status: type, framework_id: { value: scheduler.frameworkId } }] },
          ],
        },
      });
      machines.advance(19_000);
      expect(inverse(scheduler)).toHaveLength(1);
      machines.advance(2000);
      expect(inverse(scheduler)).toHaveLength(2);
      // The default filter lasts five seconds.
      answer(scheduler, inverse(scheduler)[1], type);
      machines.advance(4000);
      expect(inverse(scheduler)).toHaveLength(2);
      machines.advance(2000);
      expect(inverse(scheduler)).toHaveLength(3);
    },
  );

  it('sends no inverse offer to frameworks that have no resources on the machine', () => {
    const { machines } = runningTask();
    const other = machines.subscribe({ name: 'other', roles: ['other'] }, ['other']);
    schedule(machines, window(1));
    expect(inverse(other)).toEqual([]);
  });

  it('withdraws its inverse offers when it is cancelled, and when the agent disconnects', () => {
    const { machines, scheduler, agent } = runningTask();
    schedule(machines, window(1));
    const rescindedOf = (offer: InverseOffer | undefined) => ({
      type: 'RESCIND_INVERSE_OFFER',
      rescind_inverse_offer: { inverse_offer_id: offer?.id },
    });
    schedule(machines);
    expect(scheduler.events).toContainEqual(rescindedOf(inverse(scheduler)[0]));
    expect(read(machines, 'GET_MAINTENANCE_STATUS')).toEqual({ status: {} });
    schedule(machines, window(1));
    agent.unlink();
    expect(scheduler.events).toContainEqual(rescindedOf(inverse(scheduler)[1]));
  });

  it('resends inverse offers after a scheduler failover and after a master failover', () => {
    const { machines, scheduler } = runningTask({ severalMasters: true });
    schedule(machines, window(1));
    const second = scheduler.failOver();
    machines.advance(1000);
    expect(inverse(second)).toHaveLength(1);
    machines.restartMaster();
    const third = second.failOver();
    machines.advance(1000);
    expect(inverse(third)).toHaveLength(1);
  });

  it('requires a start time', () => {
    const machines = createMachines();
    expect(schedule(machines, { machine_ids: [machine(1)] })).toMatchObject({ status: 400 });
  });
});
