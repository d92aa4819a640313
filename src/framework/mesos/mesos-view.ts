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
import {
  type Maintenance,
  NO_MAINTENANCE,
  withInverseOffers,
  withOfferedWindows,
  withoutInverseOffer,
  withoutInverseOffers,
} from './maintenance-windows.ts';
import { evidenceOf, mergeEvidence } from './task-evidence.ts';

/** Everything that the master has said, as one value. Each event makes the next view. Pure. */
export interface MesosView {
  readonly subscribed: boolean;
  readonly frameworkId: string | null;
  /** The framework ID that Mesos removed last; `null`: none. */
  readonly removedFrameworkId: string | null;
  readonly master: MasterInfo | null;
  /** How many subscriptions there have been. */
  readonly subscriptions: number;
  /** When the newest subscription began, monotonic. */
  readonly subscribedAtMs: number;
  /** Why there is no subscription, for people. */
  readonly problem: string | null;
  /** By offer ID: those that are neither accepted nor declined. */
  readonly offers: ReadonlyMap<string, Offer>;
  readonly tasks: ReadonlyMap<string, TaskEvidence>;
  /** Tasks of which the master has sent a status in this subscription. */
  readonly answered: ReadonlySet<string>;
  /** Every agent that made an offer, the newest offer last. */
  readonly agents: ReadonlyMap<string, KnownAgent>;
  /** Agents that an operator has marked gone. */
  readonly markedGone: ReadonlySet<string>;
  /** Status updates to acknowledge when what follows from them is stored, in the order of arrival. */
  readonly acks: readonly PendingAck[];
  /** The newest status of each operation, by operation ID. */
  readonly operations: ReadonlyMap<string, OperationResult>;
  readonly maintenance: Maintenance;
  readonly counts: MesosCounts;
}

export interface KnownAgent {
  readonly id: string;
  readonly hostname: string;
  /** Its IP, or its hostname where the offer has no IP: members use it as their address. */
  readonly host: string;
  /** `ip:port` of the agent process. Another agent ID at the same address means that the agent was rebuilt. */
  readonly address: string;
}

/** Of a status update, which Mesos repeats until it is acknowledged. */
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

/** The newest are kept: far more than a cluster ever waits for. */
const OPERATIONS_MAX = 1_000;
const AGENTS_MAX = 10_000;
/** Reconciliation asks again for those that are in the record. */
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
        // Mesos sends updates again that were not acknowledged.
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

/** Mesos has removed the framework. The next one has no tasks. What is known of agents stays true. */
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
      const { inverse_offers: asked } = event.inverse_offers;
      return { ...view, maintenance: withInverseOffers(view.maintenance, asked, now.monotonicMs) };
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
    // The connection reports the ERROR. The FAILURE of an agent proves nothing about its disk.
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
  return { ...view, agents, offers, counts: { ...view.counts, offersReceived } };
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

/** The master does not have to be asked about tasks that are launched now. */
export function withAccepted(
  view: MesosView,
  offerIds: readonly string[],
  launched: readonly string[],
): MesosView {
  return { ...withoutOffers(view, offerIds), answered: new Set([...view.answered, ...launched]) };
}

function withUpdate(view: MesosView, status: ReceivedTaskStatus, now: ViewTime): MesosView {
  const taskId = status.task_id.value;
  const heard = evidenceOf(status, now.wallMs);
  const agentId = status.agent_id?.value;
  const uuid = status.uuid ?? '';
  const taskUpdates = {
    ...view.counts.taskUpdates,
    [status.state]: (view.counts.taskUpdates[status.state] ?? 0) + 1,
  };
  return {
    ...view,
    ...(heard === null ? {} : withEvidence(view, taskId, heard)),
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
  heard: TaskEvidence,
): Pick<MesosView, 'tasks' | 'answered'> {
  const tasks = new Map(view.tasks);
  const evidence = mergeEvidence(tasks.get(taskId), heard);
  tasks.delete(taskId);
  tasks.set(taskId, evidence);
  keepNewest(tasks, TASKS_MAX);
  return { tasks, answered: new Set(view.answered).add(taskId) };
}

function withOperation(view: MesosView, status: OperationStatus): MesosView {
  const operationId = status.operation_id?.value;
  if (operationId === undefined) return view;
  const operations = new Map(view.operations);
  // Of a call that arrived twice, the second time fails. That says nothing about the first.
  const isDone = view.operations.get(operationId)?.state === 'OPERATION_FINISHED';
  const before = isDone && isFailedOperation(status.state) ? view.operations.get(operationId) : undefined;
  operations.delete(operationId);
  operations.set(operationId, before ?? { state: status.state, message: status.message ?? '' });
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
