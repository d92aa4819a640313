import { describe, expect, it } from 'vitest';
import { reservationsIn } from '../../../src/framework/adoption/found-seats.ts';
import { agentOffersOf } from '../../../src/framework/placement/agent-offers.ts';
import { offeredSeats } from '../../../src/framework/placement/offered-seats.ts';
import type { Offer, Resource } from '../../../src/mesos/wire.ts';
import type { Seat } from '../../../src/protocol/record/seat.ts';
import type { Want } from '../../../src/reconcile/decision.ts';
import { CONFIG, offer, ROLE, RUN, record } from '../fixtures.ts';
import { amount, launchedOn, match, membersWanted, operationsOf, reservedBy } from './matching.ts';

const placed = match(membersWanted(1), [offer()]);
const seat = placed.record.seats[0] as Seat;
const reserved = reservedBy(placed);
const volume = reserved.filter(({ name }) => name === 'disk');
const input = {
  record: record({ oldDisks: [{ seat, recovery: null, sinceMs: 0, state: 'kept' }] }),
  freshId: 'next',
};
const place = membersWanted(2)[1] as Want;
const vacate: Want = { kind: 'vacate', seat: seat.id, reason: 'room' };
const relaunch: Want = { kind: 'relaunch', seat: seat.id, task: 'etcd-0__again', run: RUN, reason: 'read' };
const fullAgent = (more: readonly Resource[]): Offer => offer({ cpus: 0.01, more });

describe('an old disk', () => {
  it('unreserves everything but its volume if a member finds no room', () => {
    const room = reserved.filter(({ name }) => name !== 'disk');
    expect(operationsOf(match([place, vacate], [fullAgent(reserved)], input))).toEqual([
      { type: 'UNRESERVE', unreserve: { resources: room } },
    ]);
    expect(operationsOf(match([place, vacate], [fullAgent(volume)], input))).toEqual([]);
  });

  it('does not count as incomplete if only its name task’s share is offered', () => {
    const share = reserved
      .filter(({ name }) => name === 'cpus')
      .map((one) => ({ ...one, scalar: { value: seat.nameShare?.cpus ?? 0 } }));
    const offered = (more: readonly Resource[]) =>
      offeredSeats(agentOffersOf([fullAgent(more)], ROLE), input.record, ROLE).get(seat.id);
    expect([offered(share), offered(volume)]).toEqual([undefined, { volume: true, complete: false }]);
  });

  it('keeps its room if the member fits next to it', () => {
    const others = offer({ ports: [{ begin: 32_000, end: 32_009 }], more: reserved });
    const result = match([place, vacate], [others], input);
    expect(operationsOf(result).map(({ type }) => type)).toEqual(['RESERVE', 'CREATE', 'LAUNCH']);
  });

  it('leaves its fixed ports to a new member', () => {
    const config = { ...CONFIG, ports: seat.ports };
    const result = match([place], [offer({ more: volume })], { ...input, config });
    expect(result.record.seats).toMatchObject([{ slot: 'etcd-1', ports: seat.ports }]);
  });

  it('goes to the waiting slot if its agent has no space for another volume', () => {
    const takeOver = { ...vacate, takeOver: { slot: 'etcd-1', run: RUN } };
    const small = [offer({ disk: 1, more: volume })];
    const result = match([place, takeOver], small, input);
    expect(result.record).toMatchObject({
      oldDisks: [],
      seats: [{ id: seat.id, slot: 'etcd-1', data: null }],
    });
    expect(operationsOf(result).map(({ type }) => type)).toEqual(['RESERVE', 'LAUNCH']);
    for (const resources of [launchedOn(result), launchedOn(result).toReversed()])
      expect(reservationsIn(resources, 'etcd')).toMatchObject([{ owner: { seat: seat.id, slot: 'etcd-1' } }]);
    const crowded = { ...input.record, seats: [{ ...seat, id: 'neighbour', slot: 'etcd-2' }] };
    expect(operationsOf(match([place, takeOver], small, { ...input, record: crowded }))).toEqual([]);
  });

  it('reserves its room again to be read, if the agent has it', () => {
    const result = match([relaunch], [offer({ more: volume })], input);
    const [reserve] = operationsOf(result);
    const again = reserve?.type === 'RESERVE' ? reserve.reserve.resources : [];
    for (const name of ['cpus', 'mem', 'ports']) expect(amount(again, name)).toBe(amount(reserved, name));
    expect(again.map(({ reservations }) => reservations)).toEqual(Array(3).fill(volume[0]?.reservations));
    expect(launchedOn(result)).toEqual(launchedOn(placed));
    expect(match([relaunch], [fullAgent(volume)], input).unmatched).toEqual([relaunch]);
  });
});
