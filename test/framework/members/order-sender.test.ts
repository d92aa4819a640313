import { describe, expect, it } from 'vitest';
import {
  createOrderSender,
  type OrderAction,
  type OrderResult,
} from '../../../src/framework/members/order-sender.ts';
import { createTickets } from '../../../src/framework/recovery/tickets.ts';
import type { OrderBody } from '../../../src/protocol/orders.ts';
import { createOrderKey } from '../../../src/protocol/signature.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { createFakeMembers, done, RECOVERY_PORTS } from '../fake-master.ts';
import { record, seat } from '../fixtures.ts';

const BY = { cluster: 'cluster-1', generation: 4 };

function sender() {
  const clock = createVirtualClock({ settleTurns: 2 });
  const members = createFakeMembers(clock.sleep);
  const results: OrderResult[] = [];
  const sequences = new Map<string, number>();
  let ids = 0;
  const orderKey = createOrderKey().key;
  const orders = createOrderSender({
    clock,
    members,
    orderKey,
    tickets: createTickets({ clock, orderKey, recovery: RECOVERY_PORTS }),
    ids: {
      uuid: () => {
        ids += 1;
        return `id-${ids}`;
      },
    },
    sequenceOf: (id) => sequences.get(id) ?? null,
    onResult: (result) => results.push(result),
  });
  return { clock, members, results, sequences, orders };
}

const action = (slot: number, body: OrderBody): OrderAction => ({
  kind: 'order',
  seat: seat({ id: `seat-${slot}`, slot: `etcd-${slot}`, task: `etcd-${slot}__one`, host: `10.0.0.${slot}` }),
  body,
  epoch: 1,
  attempt: 1,
  reason: 'a test',
});
const prepare: OrderBody = { kind: 'prepare', args: { token: 't' } };
const remove: OrderBody = { kind: 'member-remove', args: { memberId: 'a1', voters: ['a1'] } };
const promote: OrderBody = { kind: 'member-promote', args: { memberId: 'b2', voters: ['a1'] } };

describe('the order sender', () => {
  it('never sends two cluster changes at once, even to different supervisors', async () => {
    const { clock, members, orders } = sender();
    let finish = (): void => undefined;
    members.respond = (order) =>
      new Promise((resolve) => {
        finish = () => resolve(done(order));
      });
    expect(orders.send(action(0, remove), BY)).toBe(true);
    expect(orders.send(action(1, promote), BY)).toBe(false);
    expect(orders.send(action(0, prepare), BY)).toBe(false);
    expect(orders.send(action(2, prepare), BY)).toBe(true);
    await clock.advance(100);
    expect(orders.send(action(1, promote), BY)).toBe(false);
    members.respond = (order) => Promise.resolve(done(order));
    finish();
    await clock.advance(9_950);
    // The second order can be sent only after the first order has timed out.
    expect(orders.send(action(1, promote), BY)).toBe(true);
    await clock.settle();
    expect(members.orders.map(({ order }) => order.kind)).toEqual([
      'member-remove',
      'prepare',
      'member-promote',
    ]);
  });

  it.each([
    [1_000, expect.objectContaining({ outcome: 'done' })],
    [5_000, 'etcd-0 is busy with another request; try again in a moment'],
  ])('lets a question wait briefly for an order that takes %i ms', async (orderMs, answer) => {
    const { clock, members, orders } = sender();
    members.respond = (order) => clock.sleep(orderMs).then(() => done(order));
    orders.send(action(0, { kind: 'move-leader', args: { memberId: 'b2' } }), BY);
    const asked = orders.ask(action(0, { kind: 'hash-kv', args: { revision: '7' } }), record());
    await clock.advance(2 * orderMs + 1_000);
    expect(await asked).toEqual(answer);
  });

  it('gives orders ascending numbers and unique IDs', async () => {
    const { clock, members, orders } = sender();
    for (const slot of [0, 1, 2]) orders.send(action(slot, prepare), BY);
    await clock.settle();
    expect(members.orders.map(({ order }) => [order.counter, order.id, order.generation])).toEqual([
      [1, 'id-1', 4],
      [2, 'id-2', 4],
      [3, 'id-3', 4],
    ]);
  });

  it('repeats an order when the supervisor has reported a newer status, or after a while', async () => {
    const { clock, members, orders, sequences } = sender();
    sequences.set('seat-0', 7);
    orders.send(action(0, prepare), BY);
    await clock.settle();
    expect(orders.send(action(0, prepare), BY)).toBe(false);
    sequences.set('seat-0', 8);
    expect(orders.send(action(0, prepare), BY)).toBe(true);
    await clock.settle();
    await clock.advance(1_000);
    expect(orders.send(action(0, prepare), BY)).toBe(true);
    await clock.settle();
    expect(members.orders).toHaveLength(3);
  });

  it('retries quickly if etcd temporarily rejects a change, and reports the rejection once', async () => {
    const { clock, members, orders, results } = sender();
    members.respond = (order) =>
      Promise.resolve({ ...done(order), outcome: 'failed', problem: 'unhealthy-cluster', message: 'no' });
    for (let tick = 0; tick < 100; tick += 1) {
      orders.send(action(tick % 2, remove), BY);
      await clock.advance(10);
    }
    expect(members.orders).toHaveLength(10);
    expect(results.map(({ repeated }) => repeated)).toEqual([false, ...Array<boolean>(9).fill(true)]);
  });

  it('does not immediately resend a completed change to another member', async () => {
    const { clock, members, orders } = sender();
    orders.send(action(0, remove), BY);
    await clock.settle();
    expect(orders.send(action(1, remove), BY)).toBe(false);
    expect(orders.send(action(1, promote), BY)).toBe(true);
    await clock.settle();
    expect(members.orders.map(({ order }) => order.kind)).toEqual(['member-remove', 'member-promote']);
  });

  it('does not delay an order because another one has failed', async () => {
    const { clock, members, orders } = sender();
    members.respond = (order) =>
      Promise.resolve({ ...done(order), outcome: 'failed', problem: 'etcd-error', message: 'no' });
    orders.send(action(0, remove), BY);
    await clock.settle();
    expect(orders.send(action(0, remove), BY)).toBe(false);
    expect(orders.send(action(0, promote), BY)).toBe(true);
  });

  it('reports an order that got no response until a later order succeeds', async () => {
    const { clock, members, orders, results } = sender();
    members.respond = () => new Promise(() => undefined);
    orders.send(action(0, prepare), BY);
    await clock.advance(9_999);
    expect(results).toEqual([]);
    await clock.advance(1);
    expect(results).toMatchObject([{ outcome: 'unanswered' }]);
    expect(orders.problems().get('seat-0')).toMatchObject({ kind: 'prepare', outcome: 'unanswered' });
    members.respond = (order) => Promise.resolve(done(order));
    await clock.advance(1_000);
    orders.send(action(0, prepare), BY);
    await clock.settle();
    expect(orders.problems().size).toBe(0);
    expect(orders.counts()).toEqual({ unanswered: 1, done: 1 });
  });

  it('sends no order after it was stopped', async () => {
    const { clock, members, orders, results } = sender();
    members.respond = () => new Promise(() => undefined);
    orders.send(action(0, prepare), BY);
    orders.stop();
    await clock.advance(20_000);
    expect(orders.send(action(1, prepare), BY)).toBe(false);
    expect(results).toEqual([]);
  });
});
