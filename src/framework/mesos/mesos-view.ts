import { keepNewest } from '../../base/newest-entries.ts';
import type { ConnectionEvent } from '../../mesos/scheduler-connection.ts';
import type {
  MasterInfo,
  Offer,
  OperationStatus,
  ReceivedTaskStatus,
  SchedulerEvent,
} from '../../mesos/wire.ts';
import type { TaskEvidence } from '../../reconcile/observation.ts';
import { shortenDenial } from './denials.ts';
import {
  type Maintenance,
  NO_MAINTENANCE,
  withInverseOffers,
  withOfferedWindows,
  withoutInverseOffer,
  withoutInverseOffers,
} from './inverse-offers.ts';
import { evidenceOf, mergeEvidence } from './task-evidence.ts';

/** An immutable summary of everything the Mesos master has reported. Each event produces a new view. */
export interface MesosView {
  readonly subscribed: boolean;
  readonly frameworkId: string | null;
  /** The ID of the most recently removed framework, or `null` if Mesos has not removed any. */
  readonly removedFrameworkId: string | null;
  readonly master: MasterInfo | null;
  /** From the master's flags, if it has shown them. */
  readonly pingTimeoutMs?: number;
  /** The number of successful subscriptions so far. */
  readonly subscriptions: number;
  /** When the latest subscription started, in monotonic time. */
  readonly subscribedAtMs: number;
  /** A human-readable reason why the scheduler is not subscribed. */
  readonly problem: string | null;
  /** The outstanding offers, keyed by offer ID. */
  readonly offers: ReadonlyMap<string, Offer>;
  readonly tasks: ReadonlyMap<string, TaskEvidence>;
  /** The tasks that were launched or reported during the current subscription, unless an offer has outdated the report. */
  readonly answered: ReadonlySet<string>;
  /** Every agent that has made an offer. The agent with the most recent offer is last. */
  readonly agents: ReadonlyMap<string, KnownAgent>;
  /** Agents that an operator has marked gone. */
  readonly markedGone: ReadonlySet<string>;
  /** Unacknowledged status updates, in arrival order. Each is acknowledged after its effects have been stored. */
  readonly acks: readonly PendingAck[];
  /** The latest status of each operation, keyed by operation ID. The most recent update is last. */
  readonly operations: ReadonlyMap<string, OperationResult>;
  readonly maintenance: Maintenance;
  readonly counts: MesosCounts;
}

export interface KnownAgent {
  readonly id: string;
  readonly hostname: string;
  /** The address that members on this agent use: the agent's IP, or its hostname if the offer has no IP. */
  readonly host: string;
  /** The `ip:port` of the agent process. If a new agent ID appears at this address, the old agent was replaced. */
  readonly address: string;
}

/** An acknowledgement that still has to be sent. Mesos resends a status update until it is acknowledged. */
export type PendingAck =
  | { readonly kind: 'task'; readonly taskId: string; readonly agentId: string; readonly uuid: string }
  | {
      readonly kind: 'operation';
      readonly operationId: string;
      readonly agentId: string | null;
      readonly uuid: string;
    };

export interface OperationResult {
  readonly state: string;
  readonly message: string;
}

export interface MesosCounts {
  readonly offersReceived: number;
  readonly offersDeclined: number;
  readonly operationsFailed: number;
  readonly taskUpdates: Readonly<Record<string, number>>;
}

/** How many recent operations to keep. This is far more than a cluster ever has pending. */
const OPERATIONS_MAX = 1_000;
const AGENTS_MAX = 10_000;
/** The maximum number of tasks to track. If an evicted task is still needed, reconciliation fetches it again. */
const TASKS_MAX = 10_000;

export const EMPTY_VIEW: MesosView = {
  subscribed: false,
  frameworkId: null,
  removedFrameworkId: null,
  master: null,
  subscriptions: 0,
  subscribedAtMs: 0,
  problem: 'not connected yet',
  offers: new Map(),
  tasks: new Map(),
  answered: new Set(),
  agents: new Map(),
  markedGone: new Set(),
  acks: [],
  operations: new Map(),
  maintenance: NO_MAINTENANCE,
  counts: { offersReceived: 0, offersDeclined: 0, operationsFailed: 0, taskUpdates: {} },
};

export function reduceView(view: MesosView, event: ConnectionEvent, now: ViewTime): MesosView {
  switch (event.kind) {
    case 'subscribed':
      return {
        ...view,
        subscribed: true,
        frameworkId: event.frameworkId,
        master: event.master,
        subscriptions: view.subscriptions + 1,
        subscribedAtMs: now.monotonicMs,
        problem: null,
        offers: new Map(),
        // Pending acknowledgements can be dropped, because Mesos resends unacknowledged updates.
        acks: [],
        answered: new Set(),
        maintenance: withoutInverseOffers(view.maintenance),
      };
    case 'disconnected':
      return {
        ...view,
        subscribed: false,
        problem: event.error.message,
        offers: new Map(),
        acks: [],
        answered: new Set(),
      };
    case 'event':
      return reduceEvent(view, event.event, now);
  }
}
export interface ViewTime {
  readonly wallMs: number;
  readonly monotonicMs: number;
}

/** Clears tasks and offers after Mesos has removed the framework. Agent information is still valid and is kept. */
export function withoutFramework(view: MesosView, frameworkId: string | null, problem: string): MesosView {
  return {
    ...view,
    subscribed: false,
    frameworkId: null,
    removedFrameworkId: frameworkId,
    problem,
    offers: new Map(),
    tasks: new Map(),
    answered: new Set(),
    acks: [],
  };
}

type StreamEvent = Exclude<SchedulerEvent, { type: 'SUBSCRIBED' | 'HEARTBEAT' }>;

function reduceEvent(view: MesosView, event: StreamEvent, now: ViewTime): MesosView {
  switch (event.type) {
    case 'OFFERS':
      return {
        ...withOffers(view, event.offers.offers),
        maintenance: withOfferedWindows(view.maintenance, event.offers.offers, now.monotonicMs),
      };
    case 'INVERSE_OFFERS': {
      const { inverse_offers: inverseOffers } = event.inverse_offers;
      return { ...view, maintenance: withInverseOffers(view.maintenance, inverseOffers, now.monotonicMs) };
    }
    case 'RESCIND_INVERSE_OFFER': {
      const { value } = event.rescind_inverse_offer.inverse_offer_id;
      return { ...view, maintenance: withoutInverseOffer(view.maintenance, value) };
    }
    case 'RESCIND':
      return withoutOffers(view, [event.rescind.offer_id.value]);
    case 'UPDATE':
      return withUpdate(view, event.update.status, now);
    case 'UPDATE_OPERATION_STATUS':
      return withOperation(view, event.update_operation_status.status);
    // ERROR events are handled by the connection. FAILURE events are ignored because they do not prove data loss.
    case 'ERROR':
    case 'FAILURE':
    case 'MESSAGE':
    case 'UNKNOWN':
      return view;
  }
}

function withOffers(view: MesosView, arrived: readonly Offer[]): MesosView {
  const agents = new Map(view.agents);
  const offers = new Map(view.offers);
  for (const offer of arrived) {
    agents.delete(offer.agent_id.value);
    agents.set(offer.agent_id.value, agentOf(offer));
    offers.set(offer.id.value, offer);
  }
  keepNewest(agents, AGENTS_MAX);
  const offersReceived = view.counts.offersReceived + arrived.length;
  const answered = withoutReturned(view, new Set(arrived.map((offer) => offer.agent_id.value)));
  return { ...view, agents, offers, answered, counts: { ...view.counts, offersReceived } };
}

/** An agent that makes an offer is reachable. Mesos says nothing more of a task that the agent never got, unless asked. */
function withoutReturned({ answered, tasks }: MesosView, agentIds: ReadonlySet<string>): ReadonlySet<string> {
  const isOutdated = (task: string): boolean => {
    const evidence = tasks.get(task);
    return evidence?.kind === 'unreachable' && agentIds.has(evidence.agentId ?? '');
  };
  return new Set([...answered].filter((task) => !isOutdated(task)));
}

export function agentOf(offer: Offer): KnownAgent {
  const address = offer.url?.address;
  const host = address?.ip ?? address?.hostname ?? offer.hostname;
  return {
    id: offer.agent_id.value,
    hostname: offer.hostname,
    host,
    address: `${host}:${address?.port ?? 0}`,
  };
}

function withoutOffers(view: MesosView, offerIds: readonly string[]): MesosView {
  const offers = new Map(view.offers);
  for (const id of offerIds) offers.delete(id);
  return { ...view, offers };
}

export function withoutAcks(view: MesosView, acks: readonly PendingAck[]): MesosView {
  const done = new Set(acks.map((ack) => ack.uuid));
  return { ...view, acks: view.acks.filter((ack) => !done.has(ack.uuid)) };
}

export function withDeclined(view: MesosView, offerIds: readonly string[]): MesosView {
  const offersDeclined = view.counts.offersDeclined + offerIds.length;
  return { ...withoutOffers(view, offerIds), counts: { ...view.counts, offersDeclined } };
}

/** Removes the accepted offers from the view. Also records that the launched tasks need no reconciliation. */
export function withAccepted(
  view: MesosView,
  offerIds: readonly string[],
  launched: readonly string[],
): MesosView {
  return { ...withoutOffers(view, offerIds), answered: new Set([...view.answered, ...launched]) };
}

function withUpdate(view: MesosView, status: ReceivedTaskStatus, now: ViewTime): MesosView {
  const taskId = status.task_id.value;
  const reported = evidenceOf(status, now.wallMs);
  const agentId = status.agent_id?.value;
  const uuid = status.uuid ?? '';
  const taskUpdates = {
    ...view.counts.taskUpdates,
    [status.state]: (view.counts.taskUpdates[status.state] ?? 0) + 1,
  };
  return {
    ...view,
    ...(reported === null ? {} : withEvidence(view, taskId, reported, now)),
    counts: { ...view.counts, taskUpdates },
    ...(status.state === 'TASK_GONE_BY_OPERATOR' && agentId !== undefined
      ? { markedGone: new Set(view.markedGone).add(agentId) }
      : {}),
    ...(uuid === '' || agentId === undefined
      ? {}
      : { acks: withAck(view.acks, { kind: 'task', taskId, agentId, uuid }) }),
  };
}

function withEvidence(
  view: MesosView,
  taskId: string,
  reported: TaskEvidence,
  now: ViewTime,
): Pick<MesosView, 'tasks' | 'answered'> {
  const tasks = new Map(view.tasks);
  const before = tasks.get(taskId);
  const evidence = mergeEvidence(before, reported);
  const wasAway = before !== undefined && (before.kind !== 'alive' || !view.answered.has(taskId));
  tasks.delete(taskId);
  tasks.set(
    taskId,
    wasAway && evidence.kind === 'alive' ? { ...evidence, returnedAtMs: now.monotonicMs } : evidence,
  );
  keepNewest(tasks, TASKS_MAX);
  return { tasks, answered: new Set(view.answered).add(taskId) };
}

function withOperation(view: MesosView, status: OperationStatus): MesosView {
  const operationId = status.operation_id?.value;
  if (operationId === undefined) return view;
  const operations = new Map(view.operations);
  // If Mesos receives a call twice, the duplicate fails. That failure must not overwrite the earlier success.
  const isDone = view.operations.get(operationId)?.state === 'OPERATION_FINISHED';
  const before = isDone && isFailedOperation(status.state) ? view.operations.get(operationId) : undefined;
  operations.delete(operationId);
  operations.set(
    operationId,
    before ?? { state: status.state, message: shortenDenial(status.message ?? '') },
  );
  keepNewest(operations, OPERATIONS_MAX);
  const uuid = status.uuid?.value ?? '';
  const agentId = status.agent_id?.value ?? null;
  const failed = isFailedOperation(status.state);
  return {
    ...view,
    operations,
    counts: { ...view.counts, operationsFailed: view.counts.operationsFailed + (failed ? 1 : 0) },
    ...(uuid === '' ? {} : { acks: withAck(view.acks, { kind: 'operation', operationId, agentId, uuid }) }),
  };
}

function withAck(acks: readonly PendingAck[], ack: PendingAck): readonly PendingAck[] {
  return acks.some((other) => other.uuid === ack.uuid) ? acks : [...acks, ack];
}

export function isFailedOperation(state: string): boolean {
  return state === 'OPERATION_ERROR' || state === 'OPERATION_FAILED' || state === 'OPERATION_DROPPED';
}
