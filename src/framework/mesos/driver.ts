import { describeError } from '../../base/errors.ts';
import { remember } from '../../base/newest-entries.ts';
import type { Logger, Random } from '../../base/ports.ts';
import { MesosError } from '../../mesos/errors.ts';
import { createOperatorClient, type OperatorClientOptions } from '../../mesos/operator-client.ts';
import { type ConnectionEvent, SchedulerConnection } from '../../mesos/scheduler-connection.ts';
import type { Call, FrameworkInfo } from '../../mesos/wire.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Action } from '../../reconcile/decision.ts';
import type { Observation } from '../../reconcile/observation.ts';
import { answerInverseOffers } from './inverse-offers.ts';
import {
  EMPTY_VIEW,
  type MesosView,
  type PendingAck,
  reduceView,
  withAccepted,
  withDeclined,
  withoutAcks,
  withoutFramework,
} from './mesos-view.ts';
import { type InterestInput, NO_INTEREST, nextInterest } from './offer-interest.ts';
import {
  describeRemoval,
  findRegistration,
  frameworkLabels,
  pauseAfter,
  type Removal,
  recentRemovals,
} from './registration.ts';
import { NOT_RECONCILED, nextReconciliation } from './task-reconciliation.ts';

export interface MesosDriverOptions {
  readonly ports: OperatorClientOptions & { readonly random: Random; readonly log: Logger };
  readonly frameworkInfo: () => FrameworkInfo;
  /** Returns the latest cluster record, which may not have been stored yet. */
  readonly record: () => ClusterRecord;
  /** Whether to register as a new framework if Mesos removes the current framework. */
  readonly mayRegisterAgain: () => boolean;
  readonly onEvent: (event: ConnectionEvent) => void;
  readonly onRemoved: (removal: Removal) => Promise<void>;
  /** Called when the known state of Mesos (`view`) changes, or when a call to the master fails. */
  readonly onChange: () => void;
}

/** How long to wait before resending KILL for a task that is still running. */
const KILL_RETRY_MS = 5_000;
/** The poll interval while waiting for a removed framework's ID to be cleared from the cluster record. */
const RECORD_POLL_MS = 20;

/**
 * Handles the scheduler's communication with the Mesos master, like Mesos's own scheduler drivers. Calls are sent in
 * the background, and their results appear in `view`. If a method returns a number, call the method again after that
 * many milliseconds.
 */
export class MesosDriver {
  readonly #options: MesosDriverOptions;
  #view: MesosView = EMPTY_VIEW;
  #connection: SchedulerConnection | null = null;
  #removedAtMs: readonly number[] = [];
  #isRemoved = false;
  #interest = NO_INTEREST;
  #reconciliation = NOT_RECONCILED;
  /** The monotonic launch time of each task, keyed by task ID. */
  readonly #launchedAtMs = new Map<string, number>();
  readonly #killedAtMs = new Map<string, number>();
  /** Serializes offer-related calls, which must reach the master in order. */
  #offerCalls: Promise<unknown> = Promise.resolve();

  constructor(options: MesosDriverOptions) {
    this.#options = options;
  }

  get view(): MesosView {
    return this.#view;
  }

  get isSuppressed(): boolean {
    return this.#interest.suppressed;
  }

  /** Whether Mesos has removed the framework and the scheduler will not register again. */
  get isRemoved(): boolean {
    return this.#isRemoved;
  }

  /** Keeps the framework registered until `signal` aborts or the framework is permanently removed. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        await this.#connect(signal).run(signal);
      } catch (error) {
        if (!(error instanceof MesosError) || error.code !== 'framework-removed') throw error;
        if (this.#options.mayRegisterAgain()) await this.#forgetFramework(error.message, signal);
        else return this.#noteRemoval();
      }
    }
  }

  acknowledge(acks: readonly PendingAck[]): void {
    for (const ack of acks) void this.#send(ackCall(ack));
    this.#view = withoutAcks(this.#view, acks);
  }

  accept(call: Call & { type: 'ACCEPT' }): void {
    const tasks = launchedBy(call);
    const offerIds = call.accept.offer_ids.map(({ value }) => value);
    this.#view = withAccepted(this.#view, offerIds, tasks);
    for (const task of tasks) remember(this.#launchedAtMs, task, this.#nowMs());
    this.#sendInOrder(call);
  }

  /** @returns whether this is the first KILL sent for the task. */
  kill(action: Action & { kind: 'kill' }): boolean {
    const lastMs = this.#killedAtMs.get(action.task);
    const isFirst = lastMs === undefined;
    if (!isFirst && this.#nowMs() - lastMs < KILL_RETRY_MS) return false;
    remember(this.#killedAtMs, action.task, this.#nowMs());
    void this.#send(killCall(action));
    return isFirst;
  }

  /** Declines, revives and suppresses offers. */
  settleOffers({ wanted, unused, kept }: Pick<InterestInput, 'wanted' | 'unused' | 'kept'>): number {
    const { subscribed, subscriptions, offers } = this.#view;
    if (!subscribed) return Number.POSITIVE_INFINITY;
    const next = nextInterest(this.#interest, {
      nowMs: this.#nowMs(),
      subscription: subscriptions,
      wanted,
      unused: unused.filter((id) => offers.has(id)),
      kept,
      random: this.#options.ports.random.next(),
    });
    this.#interest = next.state;
    this.#view = withDeclined(this.#view, next.declined);
    for (const call of next.calls) this.#sendInOrder(call);
    return next.wakeMs;
  }

  /** Accepts or declines the inverse offers that Mesos sends ahead of agent maintenance. */
  answerInverseOffers(record: ClusterRecord, { mesos, wallMs }: Observation): number {
    const now = { record, tasks: mesos.tasks, wallMs, monotonicMs: this.#nowMs() };
    const next = answerInverseOffers(this.#view.maintenance, now);
    this.#view = { ...this.#view, maintenance: next.state };
    for (const call of next.calls) void this.#send(call);
    return next.wakeMs;
  }

  reconcileTasks(record: ClusterRecord): number {
    const next = nextReconciliation(this.#reconciliation, {
      view: this.#view,
      record,
      nowMs: this.#nowMs(),
      launchedAtMs: this.#launchedAtMs,
    });
    this.#reconciliation = next.state;
    for (const call of next.calls) void this.#send(call);
    return next.wakeMs;
  }

  /** Permanently removes the framework from Mesos. If the call fails, the next scheduler pass must retry it. */
  async tearDown(): Promise<void> {
    if (await this.#send({ type: 'TEARDOWN' })) this.#noteRemoval();
  }

  #noteRemoval(): void {
    this.#isRemoved = true;
    this.#options.onChange();
  }

  #nowMs(): number {
    return this.#options.ports.clock.monotonicMs();
  }

  /** A master may hide its flags, so nothing waits for them. */
  async #readPingTimeout(signal: AbortSignal): Promise<void> {
    const { ports } = this.#options;
    try {
      const pingTimeoutMs = await createOperatorClient(ports).getPingTimeoutMs(signal);
      this.#view = { ...this.#view, pingTimeoutMs };
    } catch (error) {
      if (signal.aborted) return;
      const effect = 'estimates of lost writes assume 75 s; allow view_flags, as etcd-mesos permissions does';
      ports.log.warn('failed to read the master’s ping timeout', { error: describeError(error), effect });
    }
  }

  #connect(signal: AbortSignal): SchedulerConnection {
    const { ports, frameworkInfo, record } = this.#options;
    const { clock, log } = ports;
    this.#connection = new SchedulerConnection({
      ...ports,
      frameworkInfo: () => {
        const info = frameworkInfo();
        return { ...info, labels: frameworkLabels(record().cluster, info.labels) };
      },
      frameworkId: record().framework.id,
      mayBeRegistered: record().generation > 1,
      findRegistration: (signal) => findRegistration(ports, { cluster: record().cluster, log }, signal),
      onEvent: (event) => {
        const now = { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() };
        this.#view = reduceView(this.#view, event, now);
        if (event.kind === 'subscribed') void this.#readPingTimeout(signal);
        this.#options.onEvent(event);
        this.#options.onChange();
      },
    });
    return this.#connection;
  }

  /** Handles the framework's removal by Mesos. Resolves when the scheduler may register as a new framework. */
  async #forgetFramework(message: string, signal: AbortSignal): Promise<void> {
    const { ports, record, onChange, onRemoved } = this.#options;
    this.#removedAtMs = recentRemovals(this.#removedAtMs, this.#nowMs());
    const count = this.#removedAtMs.length;
    const frameworkId = this.#view.frameworkId ?? record().framework.id;
    const removal = { frameworkId, message, count, pauseMs: pauseAfter(count) };
    this.#view = withoutFramework(this.#view, frameworkId, describeRemoval(removal));
    onChange();
    await onRemoved(removal);
    while (record().framework.id !== null && !signal.aborted) {
      await ports.clock.sleep(RECORD_POLL_MS, signal);
    }
    await ports.clock.sleep(removal.pauseMs, signal);
  }

  #sendInOrder(call: Call): void {
    this.#offerCalls = this.#offerCalls.then(() => this.#send(call));
  }

  /** Resolves to `false` if the call fails. */
  async #send(call: Call): Promise<boolean> {
    try {
      await this.#connection?.call(call);
      return true;
    } catch (error) {
      this.#options.ports.log.warn('call to mesos failed', { call: call.type, error: describeError(error) });
      if (call.type === 'ACCEPT') {
        // The tasks may or may not have been launched, so reconcile them immediately.
        for (const task of launchedBy(call)) this.#launchedAtMs.delete(task);
        this.#reconciliation = NOT_RECONCILED;
      }
      this.#options.onChange();
      return false;
    }
  }
}

function ackCall(ack: PendingAck): Call {
  if (ack.kind === 'task') {
    const { taskId, agentId, uuid } = ack;
    return {
      type: 'ACKNOWLEDGE',
      acknowledge: { agent_id: { value: agentId }, task_id: { value: taskId }, uuid },
    };
  }
  return {
    type: 'ACKNOWLEDGE_OPERATION_STATUS',
    acknowledge_operation_status: {
      ...(ack.agentId === null ? {} : { agent_id: { value: ack.agentId } }),
      uuid: ack.uuid,
      operation_id: { value: ack.operationId },
    },
  };
}

function killCall(action: Action & { kind: 'kill' }): Call {
  return {
    type: 'KILL',
    kill: {
      task_id: { value: action.task },
      agent_id: { value: action.agentId },
      kill_policy: { grace_period: { nanoseconds: action.graceMs * 1_000_000 } },
    },
  };
}

/** The IDs of the tasks that an ACCEPT call launches. */
function launchedBy(call: Call & { type: 'ACCEPT' }): readonly string[] {
  return call.accept.operations.flatMap((operation) =>
    operation.type === 'LAUNCH' ? operation.launch.task_infos.map((task) => task.task_id.value) : [],
  );
}
