import { backoffMs } from '../../base/backoff.ts';
import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import { keepNewest } from '../../base/newest-entries.ts';
import type { Clock, Ids } from '../../base/ports.ts';
import { supervisorUrlOf } from '../../protocol/launch.ts';
import { extraScanMs } from '../../protocol/long-scans.ts';
import type { Probe } from '../../protocol/member-status.ts';
import { type Members, pinOf } from '../../protocol/members-port.ts';
import {
  isClusterChange,
  type Order,
  type OrderBody,
  type OrderKind,
  type Receipt,
} from '../../protocol/orders.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { DEFRAGMENTED } from '../../protocol/released-sentences.ts';
import { type OrderKey, signOrder } from '../../protocol/signature.ts';
import type { Action } from '../../reconcile/decision.ts';
import { inputOf, type Tickets } from '../recovery/tickets.ts';

/**
 * Sends orders to supervisors in the background. Each supervisor gets one order at a time. Only one cluster-wide order
 * is in flight at a time. A duplicate order is dropped until the original has had time to take effect. Failed orders
 * are retried with backoff. The sender's state does not need to be persisted.
 */
export interface OrderSender {
  /** Returns `false` if the order cannot be sent yet. */
  send(action: OrderAction, by: Issuer): boolean;
  /** Sends a read-only order. Resolves with the supervisor's response, or with an error message. */
  ask(question: Pick<OrderAction, 'seat' | 'body'>, by: ClusterRecord): Promise<Receipt | string>;
  /** Returns an error for each seat whose latest order failed, keyed by seat ID. */
  problems(): ReadonlyMap<string, OrderProblemView>;
  /** Whether an order to add a member has been sent, and not answered yet. */
  isAdding(): boolean;
  counts(): Readonly<Record<string, number>>;
  /** Aborts all orders. */
  stop(): void;
}
export type OrderAction = Action & { kind: 'order' };
type Issuer = Pick<ClusterRecord, 'cluster' | 'generation'>;

export interface OrderProblemView {
  readonly slot: string;
  readonly kind: OrderKind;
  readonly outcome: 'refused' | 'failed' | 'unanswered';
  readonly message: string;
}

export interface OrderSenderOptions {
  readonly clock: Clock;
  readonly ids: Ids;
  readonly members: Members;
  readonly orderKey: OrderKey;
  readonly tickets: Pick<Tickets, 'issue'>;
  /** Returns the sequence number of a seat's latest status. Used to detect that an order has taken effect. */
  readonly sequenceOf: (seatId: string) => number | null;
  /** Returns a seat's latest probe. A large database gets more time for its hash. */
  readonly probeOf?: (seatId: string) => Probe | null | undefined;
  readonly onResult: (result: OrderResult) => void;
}
export interface OrderResult {
  readonly action: OrderAction;
  readonly outcome: Receipt['outcome'] | 'unanswered';
  readonly message: string;
  /** True if the previous attempt at this order had the same result. */
  readonly repeated: boolean;
}

/** How long a question waits for the seat's order in flight, whose effect can be seen before its receipt arrives. */
const TURN = { pauses: 10, pauseMs: 200 };
/** The default timeout for an order. For a stop order, the shutdown grace period is added to this timeout. */
const ORDER_MS = 10_000;
const START_MS = 20_000;
/** The timeout for orders that read or delete the entire database. */
const DATABASE_MS = 70_000;
/** The delay before a successful order may be sent again, in case the order had no visible effect. */
const SETTLE_MS = 1_000;
const RETRY_FIRST_MS = 250;
const RETRY_MAX_MS = 10_000;
/** The retry delay after a temporary etcd error. It is short so that the order succeeds soon after etcd recovers. */
const TRANSIENT_RETRY_MS = 100;
const TRANSIENT_PROBLEMS: ReadonlySet<Receipt['problem']> = new Set<Receipt['problem']>([
  'unhealthy-cluster',
  'learner-not-ready',
]);
/** The maximum number of orders to keep retry state for. This far exceeds the number of seats. */
const TRIES_MAX = 256;

interface Try {
  readonly failures: number;
  readonly message: string;
  /** The monotonic time at which the retry delay expires. */
  readonly notBeforeMs: number;
  /**
   * The seat that received the order, and the sequence number that the seat's status had when the order succeeded.
   * `null` after a failure.
   */
  readonly settled: { readonly seat: string; readonly sequence: number | null } | null;
}

export function createOrderSender(options: OrderSenderOptions): OrderSender {
  const { clock } = options;
  const inFlight = new Map<string, OrderBody>();
  const tries = new Map<string, Try>();
  const problems = new Map<string, OrderProblemView>();
  const counts: Record<string, number> = {};
  const stopped = new AbortController();
  let counter = 0;

  const mustWait = (action: OrderAction, key: string): boolean => {
    if (stopped.signal.aborted || inFlight.has(action.seat.id)) return true;
    if (isClusterChange(action.body) && [...inFlight.values()].some((body) => isClusterChange(body)))
      return true;
    const before = tries.get(key);
    if (before === undefined || clock.monotonicMs() >= before.notBeforeMs) return false;
    const { settled } = before;
    // Wait the entire delay after a failure. Do the same after a cluster-wide change, because the change may take time
    // to reach all members. A supervisor also takes a while to read the alarms anew.
    if (settled === null || isClusterChange(action.body) || action.body.kind === 'disarm') return true;
    return settled.sequence === options.sequenceOf(settled.seat);
  };

  const finish = (action: OrderAction, key: string, ending: Ending): void => {
    const { outcome, message } = ending;
    const { id, slot } = action.seat;
    inFlight.delete(id);
    counts[outcome] = (counts[outcome] ?? 0) + 1;
    const before = tries.get(key);
    const failures = outcome === 'done' ? 0 : (before?.failures ?? 0) + 1;
    tries.delete(key);
    tries.set(key, {
      failures,
      message,
      notBeforeMs: clock.monotonicMs() + waitMsAfter(ending, failures),
      settled: outcome === 'done' ? { seat: id, sequence: options.sequenceOf(id) } : null,
    });
    keepNewest(tries, TRIES_MAX);
    if (outcome === 'done') problems.delete(id);
    else problems.set(id, { slot, kind: action.body.kind, outcome, message });
    const repeated = failures > 1 && before?.message === message;
    options.onResult({ action, outcome, message, repeated });
  };

  const carryOut = async (
    { seat, body, epoch, attempt }: Omit<OrderAction, 'kind' | 'reason'>,
    { cluster, generation }: Issuer,
  ): Promise<Receipt> => {
    counter += 1;
    const { task } = seat;
    const id = options.ids.uuid();
    const order: Order = { id, cluster, task, epoch, attempt, generation, counter, ...body };
    if (body.kind === 'run-job') order.access = options.tickets.issue(order, inputOf(body.args.job), task);
    const signed = signOrder(order, options.orderKey);
    const extraMs = body.kind === 'hash-kv' ? extraScanMs(options.probeOf?.(seat.id)) : 0;
    return await withDeadline(clock, deadlineMs(body) + extraMs, stopped.signal, (signal) =>
      options.members.order(supervisorUrlOf(seat), signed, signal, pinOf(seat)),
    );
  };

  return {
    async ask({ seat, body }, by) {
      const { id, slot } = seat;
      for (let left = TURN.pauses; left > 0 && inFlight.has(id); left -= 1)
        await clock.sleep(TURN.pauseMs, stopped.signal);
      if (stopped.signal.aborted) return 'the scheduler is stopping';
      if (inFlight.has(id)) return `${slot} is busy with another request; try again in a moment`;
      inFlight.set(id, body);
      const { number: epoch, attempt } = by.epoch;
      try {
        return await carryOut({ seat, body, epoch, attempt }, by);
      } catch (error) {
        return describeError(error);
      } finally {
        inFlight.delete(id);
      }
    },
    send(action, by) {
      const key = keyOf(action);
      if (mustWait(action, key)) return false;
      inFlight.set(action.seat.id, action.body);
      carryOut(action, by).then(
        (receipt) => finish(action, key, { ...receipt, message: describeReceipt(receipt) }),
        (error: unknown) => {
          if (stopped.signal.aborted) return;
          finish(action, key, { outcome: 'unanswered', problem: null, message: describeError(error) });
        },
      );
      return true;
    },
    problems: () => problems,
    isAdding: () => [...inFlight.values()].some(({ kind }) => kind === 'member-add'),
    counts: () => counts,
    stop: () => stopped.abort(new Error('the scheduler is stopping')),
  };
}

interface Ending {
  readonly outcome: OrderResult['outcome'];
  readonly problem: Receipt['problem'];
  readonly message: string;
}

function waitMsAfter({ outcome, problem }: Ending, failures: number): number {
  if (outcome === 'done') return SETTLE_MS;
  if (TRANSIENT_PROBLEMS.has(problem)) return TRANSIENT_RETRY_MS;
  return backoffMs(failures, RETRY_FIRST_MS, RETRY_MAX_MS);
}

/** Returns the key used to detect duplicate orders. For a cluster-wide change, the key omits the recipient. */
function keyOf(action: OrderAction): string {
  const what = JSON.stringify(action.body);
  return isClusterChange(action.body) ? what : `${action.seat.task} ${what}`;
}

function deadlineMs(body: OrderBody): number {
  switch (body.kind) {
    case 'stop':
      return ORDER_MS + body.args.graceMs;
    case 'start':
    case 'start-draft':
    case 'run-job':
      return START_MS;
    case 'defragment':
    case 'measure-space':
      return ORDER_MS + body.args.limitMs;
    case 'compact':
    case 'hash-kv':
    case 'discard':
      return DATABASE_MS;
    default:
      return ORDER_MS;
  }
}

function describeReceipt(receipt: Receipt): string {
  return [receipt.problem, receipt.message].filter((text) => text !== null && text !== '').join(': ');
}

/** Describes an order for display, for example `start etcd (join)` or `remove member 8e9e05c52164694d`. */
export function describeOrder(body: OrderBody): string {
  switch (body.kind) {
    case 'fence':
      return 'accept orders only from this scheduler';
    case 'prepare':
      return 'prepare an empty data directory';
    case 'start':
      return `start etcd (${body.args.mode}${body.args.unchecked === true ? ', unchecked' : ''})`;
    case 'stop':
      return 'stop etcd';
    case 'member-add':
      return `add a learner at ${body.args.peerUrl}`;
    case 'member-remove':
      return `remove member ${body.args.memberId}`;
    case 'member-promote':
      return `promote member ${body.args.memberId}`;
    case 'member-update':
      return `change the peer URL of member ${body.args.memberId} to ${body.args.peerUrl}`;
    case 'tls':
      return 'store the certificates and TLS settings';
    case 'password':
      return 'keep the password of etcd’s user root';
    case 'move-leader':
      return `hand over the leadership to member ${body.args.memberId}`;
    case 'downgrade':
      return body.args.to === null
        ? 'cancel the downgrade of the cluster'
        : `prepare the cluster for a downgrade to etcd ${body.args.to}`;
    case 'defragment':
      return DEFRAGMENTED;
    case 'compact':
      return `compact up to revision ${body.args.revision}`;
    case 'disarm':
      return `disarm the ${body.args.alarm} alarm on member ${body.args.memberId}`;
    case 'hash-kv':
      return `report the hash of the key-value store at revision ${body.args.revision}`;
    case 'measure-space':
      return 'measure space usage by key prefix';
    case 'run-job':
      return `start the recovery job ${body.args.job.kind}`;
    case 'mark-outvoted':
      return 'mark its volume as outvoted';
    case 'start-draft':
      return body.args.stopped ? 'put the data in place' : 'start etcd with the recovered data';
    case 'discard':
      return body.args.what === 'old-epochs'
        ? 'delete the data of earlier epochs'
        : 'delete the files of a recovery';
    case 'crash':
      return `kill the ${body.args.target} process`;
  }
}
