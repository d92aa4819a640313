import { afterEach, beforeEach, expect, test } from 'vitest';
import { describeError } from '../../src/base/errors.ts';
import type { Launch } from '../../src/protocol/launch.ts';
import { type MemberStatus, memberStatusSchema } from '../../src/protocol/member-status.ts';
import { type Members, MembersError, STATUS_WAIT_MS_MAX } from '../../src/protocol/members-port.ts';
import {
  ORDER_LENGTH_MAX,
  type Order,
  type OrderBody,
  type Receipt,
  type SignedOrder,
} from '../../src/protocol/orders.ts';
import { signTicket } from '../../src/protocol/recovery/ticket.ts';
import { createOrderKey, type OrderKey, signOrder } from '../../src/protocol/signature.ts';
import { prepare, starts, TOKEN } from '../member/model-member.ts';
import type { VirtualClock } from '../sim/virtual-clock.ts';

/** A running supervisor on a new volume, and clients for that supervisor. */
export interface MembersFixture {
  readonly members: Members;
  readonly url: string;
  /** An address at which nothing listens. */
  readonly unused: string;
  readonly launch: Launch;
  readonly key: OrderKey;
  /** The supervisor's clock. */
  readonly clock: VirtualClock;
  /** Kills the supervisor with SIGKILL. */
  kill(): Promise<void>;
  close(): Promise<void>;
}

/** Contract tests for {@link Members} implementations. */
export function membersContract(create: () => Promise<MembersFixture>): void {
  let fixture: MembersFixture;
  let counter: number;
  beforeEach(async () => {
    fixture = await create();
    counter = 0;
  });
  afterEach(async () => await fixture.close());

  /** Advances the clock of the supervisor and the network until the promise settles. */
  const settle = async <T>(promise: Promise<T>): Promise<T> => {
    let settled = false;
    const note = () => {
      settled = true;
    };
    void promise.then(note, note);
    while (!settled) {
      await fixture.clock.advance(5);
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
    return await promise;
  };
  const never = (): AbortSignal => new AbortController().signal;
  const status = async (): Promise<MemberStatus> =>
    await settle(fixture.members.status(fixture.url, null, never()));
  const order = (body: OrderBody, envelope: Partial<Order> = {}, key = fixture.key): SignedOrder => {
    counter += 1;
    const { cluster, task } = fixture.launch;
    const head = { id: `order-${counter}`, cluster, task, epoch: 1, attempt: 1, generation: 1, counter };
    return signOrder({ ...head, ...envelope, ...body } as Order, key);
  };
  const send = async (signed: SignedOrder): Promise<Receipt> =>
    await settle(fixture.members.order(fixture.url, signed, never()));
  const elapsedMs = async (work: Promise<unknown>): Promise<number> => {
    const beforeMs = fixture.clock.monotonicMs();
    await settle(work);
    return fixture.clock.monotonicMs() - beforeMs;
  };

  test('gets no data file without a ticket, or from a member that has none', async () => {
    const sha256 = 'a'.repeat(64);
    const grant = { cluster: fixture.launch.cluster, file: sha256, recipient: 'scheduler', generation: 1 };
    for (const [ticket, reason] of [
      ['', 'no ticket'],
      [signTicket(grant, fixture.key, 0), 'no data file'],
    ] as const) {
      const chunks = fixture.members.dataFile(fixture.url, { sha256, ticket }, never());
      const error = await settle(chunks[Symbol.asyncIterator]().next()).catch((cause: unknown) => cause);
      expect(error).toMatchObject({ code: 'malformed' });
      expect(describeError(error)).toContain(reason);
    }
  });

  test('returns the complete status of the supervisor at this address', async () => {
    const now = await status();
    expect(memberStatusSchema.parse(now)).toEqual(now);
    const { cluster, slot, seat, task } = fixture.launch;
    expect(now).toMatchObject({
      cluster,
      slot,
      seat,
      task,
      phase: 'idle',
      identity: null,
      fence: { epoch: 0 },
    });
  });

  test('executes orders and updates the status', async () => {
    const before = await status();
    const prepared = order(prepare);
    expect(await send(prepared)).toMatchObject({ id: 'order-1', outcome: 'done', problem: null });
    const after = await status();
    expect(after).toMatchObject({ phase: 'prepared', identity: { epoch: 1, attempt: 1, token: TOKEN } });
    expect(after.fence).toEqual({ epoch: 1, generation: 1 });
    expect(after.sequence).toBeGreaterThan(before.sequence);
    expect(await send(order(starts('bootstrap')))).toMatchObject({ outcome: 'done' });
    expect(await status()).toMatchObject({ identity: { started: true }, etcd: { restarts: 0 } });
  });

  test('returns the same receipt for a repeated order without executing the order again', async () => {
    const prepared = order(prepare);
    const receipt = await send(prepared);
    await send(order(starts('bootstrap')));
    expect(await send(prepared)).toEqual(receipt);
    expect((await status()).identity).toMatchObject({ started: true });
  });

  test('returns a receipt with the reason if the supervisor rejects an order', async () => {
    expect(await send(order(prepare, { generation: 5 }))).toMatchObject({ outcome: 'done' });
    const rejections: [SignedOrder, Receipt['problem']][] = [
      [order(prepare, {}, createOrderKey().key), 'bad-signature'],
      [{ order: '{}', signature: '' }, 'bad-signature'],
      [order(prepare, { cluster: 'another' }), 'wrong-cluster'],
      [order(prepare, { task: 'another' }), 'wrong-task'],
      [order(prepare, { generation: 4 }), 'stale-generation'],
      [order(prepare, { generation: 5, counter: 1 }), 'replayed'],
    ];
    for (const [signed, problem] of rejections) {
      expect(await send(signed)).toMatchObject({ outcome: 'refused', problem });
    }
    expect((await status()).fence).toEqual({ epoch: 1, generation: 5 });
  });

  test('returns the unchanged status when a long poll times out', async () => {
    const { sequence } = await status();
    const { members, url } = fixture;
    let received: MemberStatus | null = null;
    const request = async (): Promise<void> => {
      received = await members.status(url, { after: sequence, waitMs: 2_000 }, never());
    };
    expect(await elapsedMs(request())).toBeGreaterThanOrEqual(2_000);
    expect(received).toMatchObject({ sequence });
  });

  test('returns the status as soon as it changes, or at once if it has already changed', async () => {
    const { sequence } = await status();
    const { members, url } = fixture;
    const wait = { after: sequence, waitMs: STATUS_WAIT_MS_MAX };
    const waiting = members.status(url, wait, never());
    const workMs = await elapsedMs(Promise.all([send(order(prepare)), waiting]));
    const changed = await waiting;
    expect(changed.sequence).toBeGreaterThan(sequence);
    expect(changed.phase).toBe('prepared');
    const againMs = await elapsedMs(members.status(url, wait, never()));
    expect(Math.max(workMs, againMs)).toBeLessThan(STATUS_WAIT_MS_MAX / 2);
  });

  test.for([
    { after: 0, waitMs: STATUS_WAIT_MS_MAX + 1 },
    { after: 0, waitMs: -1 },
    { after: 0.5, waitMs: 1 },
  ])('rejects a wait of %j as malformed', async (wait) => {
    const pending = settle(fixture.members.status(fixture.url, wait, never()));
    await expect(pending).rejects.toMatchObject({ code: 'malformed' });
  });

  test('rejects an order that is too long as malformed', async () => {
    const signed = order(prepare);
    const tooLong = { ...signed, order: signed.order + ' '.repeat(ORDER_LENGTH_MAX) };
    for (const oversized of [tooLong, { ...signed, signature: 'a'.repeat(201) }]) {
      const sending = settle(fixture.members.order(fixture.url, oversized, never()));
      await expect(sending).rejects.toMatchObject({ code: 'malformed' });
    }
    expect((await status()).phase).toBe('idle');
  });

  test('reports an address at which nothing listens as unreachable', async () => {
    const { members, unused } = fixture;
    const requests = [
      async () => await members.status(unused, null, never()),
      async () => await members.order(unused, order(prepare), never()),
    ];
    for (const request of requests) {
      const error: unknown = await settle<unknown>(request()).catch((reason: unknown) => reason);
      expect(error).toBeInstanceOf(MembersError);
      expect(error).toMatchObject({ code: 'unreachable', message: expect.stringContaining(unused) });
    }
  });

  test('sends nothing if the signal has already aborted', async () => {
    const { members, url } = fixture;
    const requests = [
      async () => await members.status(url, null, AbortSignal.abort()),
      async () => await members.order(url, order(prepare), AbortSignal.abort()),
    ];
    for (const request of requests) {
      await expect(settle<unknown>(request())).rejects.toMatchObject({ code: 'aborted' });
    }
    await fixture.clock.advance(1_000);
    expect((await status()).phase).toBe('idle');
  });

  test('rejects at once when the signal aborts', async () => {
    const { sequence } = await status();
    const controller = new AbortController();
    const wait = { after: sequence, waitMs: STATUS_WAIT_MS_MAX };
    const poll = fixture.members.status(fixture.url, wait, controller.signal);
    await elapsedMs(fixture.clock.sleep(500));
    controller.abort();
    const result = poll.then(
      () => 'answered',
      (error: unknown) => (error instanceof MembersError ? error.code : String(error)),
    );
    expect(await elapsedMs(result)).toBeLessThan(STATUS_WAIT_MS_MAX / 2);
    expect(await result).toBe('aborted');
  });

  test('returns a receipt when an order is retried after an aborted request', async () => {
    const signed = order(prepare);
    const orderController = new AbortController();
    const sending = fixture.members.order(fixture.url, signed, orderController.signal);
    orderController.abort();
    await expect(settle(sending)).rejects.toMatchObject({ code: 'aborted' });
    expect(await send(signed)).toMatchObject({ id: 'order-1', outcome: 'done' });
  });

  test('rejects pending and subsequent requests when the supervisor is killed', async () => {
    const { sequence } = await status();
    const wait = { after: sequence, waitMs: STATUS_WAIT_MS_MAX };
    const pending = fixture.members.status(fixture.url, wait, never());
    const outcome = pending.catch((error: unknown) => error);
    await elapsedMs(fixture.clock.sleep(500));
    await fixture.kill();
    expect(await settle(outcome)).toMatchObject({ code: 'unreachable' });
    const again = settle(fixture.members.status(fixture.url, null, never()));
    await expect(again).rejects.toMatchObject({ code: 'unreachable' });
  });
}
