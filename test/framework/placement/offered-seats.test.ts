import { describe, expect, it } from 'vitest';
import { agentOffersOf } from '../../../src/framework/placement/agent-offers.ts';
import { offeredNameShare, offeredSeats } from '../../../src/framework/placement/offered-seats.ts';
import { NAME_SHARE } from '../../../src/framework/tasks/name-task.ts';
import type { Resource } from '../../../src/mesos/wire.ts';
import type { Want } from '../../../src/reconcile/decision.ts';
import { offer, offers, ROLE, RUN, record, seat } from '../fixtures.ts';
import { amount, launchedOn, match, membersWanted, operationsOf, reservedBy } from './matching.ts';

const wants = membersWanted(3);

describe('a recorded seat', () => {
  const placed = match(wants.slice(0, 1), offers(1));
  const again = offer({ id: 'O2', cpus: 3.5, more: reservedBy(placed) });
  const seatId = placed.record.seats[0]?.id ?? '';

  it('is launched again on its own reservation, and on nothing else', () => {
    const want: Want = { kind: 'relaunch', seat: seatId, task: 'etcd-0__two', run: RUN, reason: 'ended' };
    const result = match([want], [again], { record: placed.record });
    expect(operationsOf(result).map((operation) => operation.type)).toEqual(['LAUNCH']);
    expect(launchedOn(result)).toEqual(launchedOn(placed));
    expect(result.record.seats[0]).toMatchObject({ task: 'etcd-0__two', launches: 2, taskEnd: null });
  });

  it('is launched again without the share of its name task, which may still run', () => {
    const want: Want = { kind: 'relaunch', seat: seatId, task: 'etcd-0__two', run: RUN, reason: 'ended' };
    const held = offer({ id: 'O2', cpus: 0, mem: 0, more: launchedOn(placed) });
    expect(launchedOn(match([want], [held], { record: placed.record }))).toEqual(launchedOn(placed));
    const [one] = placed.record.seats;
    const [whole] = agentOffersOf([again], ROLE);
    if (one === undefined || whole === undefined) throw new Error('nothing placed');
    const share = offeredNameShare(whole, one, ROLE)?.task ?? [];
    expect(share.map(({ name }) => [name, amount(share, name)])).toEqual([
      ['cpus', 0.01],
      ['mem', 32],
    ]);
    expect(share.map(({ reservations }) => reservations)).toEqual(
      [0, 1].map(() => launchedOn(placed)[0]?.reservations),
    );
  });

  it('has its name task launched on the share that is reserved for it', () => {
    const [one] = placed.record.seats;
    const [whole] = agentOffersOf([again], ROLE);
    if (one === undefined || whole === undefined) throw new Error('nothing placed');
    const more = offeredNameShare(whole, one, ROLE)?.task ?? [];
    const want: Want = { kind: 'name', seat: seatId, task: 'etcd-0-client__one', reason: 'serves' };
    const result = match([want], [offer({ id: 'O2', more })], { record: placed.record });
    expect(operationsOf(result).map((operation) => operation.type)).toEqual(['LAUNCH']);
    expect(launchedOn(result)).toEqual(more);
    expect(result.record.seats[0]).toEqual({
      ...one,
      nameTask: { task: 'etcd-0-client__one', launchedAtMs: result.record.seats[0]?.nameTask?.launchedAtMs },
    });
    expect(match([want], [offer({ id: 'O2' })], { record: placed.record }).unmatched).toEqual([want]);
  });

  it('launches its name task on free resources if none are reserved for it', () => {
    const one = seat({ nameShare: null });
    const want: Want = { kind: 'name', seat: one.id, task: 'etcd-0-client__one', reason: 'serves' };
    const result = match([want], [offer()], { record: record({ seats: [one] }) });
    expect(launchedOn(result).map(({ name, scalar }) => [name, scalar?.value])).toEqual([
      ['cpus', 0.01],
      ['mem', 32],
    ]);
    expect(match([want], [offer({ mem: 31 })], { record: record({ seats: [one] }) }).unmatched).toEqual([
      want,
    ]);
  });

  it('does not count as offered if the offer contains only the name task’s share', () => {
    const [one] = placed.record.seats;
    const [whole] = agentOffersOf([again], ROLE);
    if (one === undefined || whole === undefined) throw new Error('nothing placed');
    const more = offeredNameShare(whole, one, ROLE)?.task ?? [];
    const list = agentOffersOf([offer({ id: 'O2', more })], ROLE);
    expect(offeredSeats(list, placed.record, ROLE).size).toBe(0);
    const leaving = { ...placed.record, seats: [], leaving: [{ seat: one, reason: 'r', sinceMs: 0 }] };
    expect(offeredSeats(list, leaving, ROLE).size).toBe(1);
  });

  it('is not launched without its volume', () => {
    const want: Want = { kind: 'relaunch', seat: seatId, task: 'etcd-0__two', run: RUN, reason: 'ended' };
    const bare = reservedBy(placed).map(({ disk: _, ...rest }) => rest);
    const result = match([want], [offer({ id: 'O2', more: bare })], { record: placed.record });
    expect(result.unmatched).toEqual([want]);
    expect(result.unused).toEqual(['O2']);
    expect(result.record).toEqual(placed.record);
  });

  it('has lost its volume only if its reserved disk is offered without the volume', () => {
    const whole = reservedBy(placed);
    const bare = whole.map(({ disk: _, ...rest }) => rest);
    const seen = (more: readonly Resource[]) =>
      offeredSeats(agentOffersOf([offer({ id: 'O2', cpus: 0, more })], ROLE), placed.record, ROLE).get(
        seatId,
      );
    expect(seen(whole)).toEqual({ volume: true, complete: true });
    expect(seen(bare)).toEqual({ volume: false, complete: false });
    expect(seen(whole.filter(({ name }) => name !== 'disk'))).toEqual({ volume: true, complete: false });
    expect(seen([])).toBeUndefined();
  });

  it('is launched again from several offers of its agent', () => {
    const want: Want = { kind: 'relaunch', seat: seatId, task: 'etcd-0__two', run: RUN, reason: 'ended' };
    const pieces = reservedBy(placed).map((one, at) => offer({ id: `P${at}`, cpus: 0, more: [one] }));
    const [accept] = match([want], pieces, { record: placed.record }).accepts;
    expect(accept?.call.accept.offer_ids).toHaveLength(4);
  });

  it('is released completely: its volume is destroyed, then everything is unreserved', () => {
    const want: Want = { kind: 'release', seat: seatId, reason: 'replaced' };
    const leaving = placed.record.seats.map((one) => ({ seat: one, reason: 'r', sinceMs: 0 }));
    const result = match([want], [again], { record: { ...placed.record, seats: [], leaving } });
    const [destroy, unreserve, ...rest] = operationsOf(result);
    expect(rest).toEqual([]);
    expect(destroy).toMatchObject({ type: 'DESTROY', id: { value: `${seatId}:destroy:fresh` } });
    expect(unreserve).toMatchObject({ type: 'UNRESERVE', id: { value: `${seatId}:unreserve:fresh` } });
    const back = unreserve?.type === 'UNRESERVE' ? unreserve.unreserve.resources : [];
    for (const name of ['cpus', 'mem', 'disk', 'ports']) {
      expect(amount(back, name)).toBe(amount(reservedBy(placed), name));
    }
    expect(back.every((one) => one.disk === undefined)).toBe(true);
  });

  it.each([1, 0])(
    'does not count as released when only its name share is unreserved (%i leaving)',
    (count) => {
      const share = reservedBy(placed)
        .filter(({ name }) => name === 'cpus')
        .map((one) => ({ ...one, scalar: { value: NAME_SHARE.cpus } }));
      const leaving = placed.record.seats.map((one) => ({ seat: one, reason: 'r', sinceMs: 0 }));
      const result = match([{ kind: 'release', seat: seatId, reason: 'r' }], [offer({ more: share })], {
        record: { ...placed.record, seats: [], leaving: leaving.slice(0, count) },
      });
      expect(operationsOf(result)).toEqual([{ type: 'UNRESERVE', unreserve: { resources: share } }]);
    },
  );

  it('is released as a stray if the record does not list it', () => {
    const result = match([{ kind: 'release', seat: seatId, reason: 'stray' }], [again]);
    expect(operationsOf(result).map((operation) => operation.type)).toEqual(['DESTROY', 'UNRESERVE']);
  });

  it('makes room for another seat in the same ACCEPT', () => {
    const leaving = placed.record.seats.map((one) => ({ seat: one, reason: 'r', sinceMs: 0 }));
    const both: readonly Want[] = [{ kind: 'release', seat: seatId, reason: 'r' }, wants[0] as Want];
    const result = match(both, [again], {
      record: { ...placed.record, seats: [], leaving },
      freshId: 'next',
    });
    expect(result.accepts).toHaveLength(1);
    expect(operationsOf(result).map((operation) => operation.type)).toEqual([
      'DESTROY',
      'UNRESERVE',
      'RESERVE',
      'CREATE',
      'LAUNCH',
    ]);
    const given = Object.values(placed.record.seats[0]?.ports ?? {});
    const chosen = Object.values(result.record.seats[0]?.ports ?? {});
    expect(chosen.filter((port) => given.includes(port))).toEqual([]);
  });
});
