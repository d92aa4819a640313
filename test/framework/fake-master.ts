import type { HttpTransport } from '../../src/base/ports.ts';
import type { RecoveryPorts } from '../../src/framework/recovery/recovery-ports.ts';
import type { Call, FrameworkInfo, Operation, SchedulerEvent, TaskInfo } from '../../src/mesos/wire.ts';
import { PROTOCOL_VERSION } from '../../src/protocol/launch.ts';
import { type MemberStatus, NO_MAINTENANCE_RESULTS, type Probe } from '../../src/protocol/member-status.ts';
import { type Members, MembersError } from '../../src/protocol/members-port.ts';
import { type Order, orderSchema, type Receipt } from '../../src/protocol/orders.ts';
import { type ByteStream, createByteStream, createMemoryTransport } from '../sim/memory-transport.ts';

/** A passive Mesos master that records subscriptions and calls, and sends the events that a test specifies. */
export interface FakeMaster {
  readonly transport: HttpTransport;
  /** All calls received so far, except SUBSCRIBE. */
  readonly calls: readonly Call[];
  /** The framework ID of each subscription, or `null` for an initial registration. */
  readonly subscriptions: readonly (string | null)[];
  /** Sends an event to the current subscriber. */
  say(event: SchedulerEvent): void;
  /** Closes the current event stream. */
  hangUp(): void;
  /** Tears down a framework. Its scheduler is notified immediately or on its next subscription attempt. */
  remove(frameworkId: string): void;
  /** Sets the response for an operator API call type, `/roles` or `/flags`. */
  answer(type: string, body: unknown): void;
  /** Registers the next subscriber, but closes the stream before sending SUBSCRIBED. */
  loseAnswer(): void;
  /** Sets the HTTP status for calls of this type. To accept calls, use 200 for SUBSCRIBE and 202 otherwise. */
  refuse(type: Call['type'] | 'SUBSCRIBE', status: number): void;
}

interface Subscribe {
  readonly type: 'SUBSCRIBE';
  readonly framework_id?: { readonly value: string };
  readonly subscribe: { readonly framework_info: FrameworkInfo };
}

export const FRAMEWORK_ID = 'framework-1';

export function createFakeMaster(): FakeMaster {
  const calls: Call[] = [];
  const subscriptions: (string | null)[] = [];
  const removed = new Set<string>();
  const refused = new Map<string, number>();
  const answers = new Map<string, unknown>();
  let stream: ByteStream | null = null;
  let subscribed: string | null = null;
  let info: FrameworkInfo | null = null;
  let isLosing = false;
  const say = (event: SchedulerEvent): void => {
    const json = JSON.stringify(event);
    stream?.push(`${Buffer.byteLength(json)}\n${json}`);
  };
  /** By default, the master lists a framework unless it has been removed. */
  const known = (type: string): unknown => {
    if (type !== 'GET_FRAMEWORKS' || subscribed === null || removed.has(subscribed)) return undefined;
    const framework_info = { ...info, id: { value: subscribed } };
    return { frameworks: [{ framework_info, active: true, connected: true }] };
  };
  const transport = createMemoryTransport(({ url, body }) => {
    const page = /\/(roles|flags)$/.exec(url)?.[0];
    if (page !== undefined) return { status: 200, body: JSON.stringify(answers.get(page) ?? {}) };
    const call = JSON.parse(body ?? '{}') as Call | Subscribe;
    if (url.endsWith('/api/v1')) return answerOperator(call.type, answers.get(call.type) ?? known(call.type));
    if (call.type !== 'SUBSCRIBE') {
      calls.push(call);
      const status = refused.get(call.type) ?? 202;
      return { status, body: status === 202 ? '' : 'refused' };
    }
    const refusal = refused.get('SUBSCRIBE') ?? 200;
    if (refusal !== 200) return { status: refusal, body: 'refused' };
    const id = call.framework_id?.value ?? null;
    subscriptions.push(id);
    stream = createByteStream();
    if (id !== null && removed.has(id)) {
      say({ type: 'ERROR', error: { message: 'Framework has been removed' } });
      stream.end();
    } else {
      const value = id ?? `framework-${subscriptions.length}`;
      subscribed = value;
      info = call.subscribe.framework_info;
      if (isLosing) stream.end();
      else say({ type: 'SUBSCRIBED', subscribed: { framework_id: { value } } });
      isLosing = false;
    }
    return {
      status: 200,
      headers: { 'content-type': 'application/json', 'mesos-stream-id': `stream-${subscriptions.length}` },
      body: stream,
    };
  });
  return {
    transport,
    calls,
    subscriptions,
    say,
    hangUp: () => stream?.end(),
    remove: (frameworkId) => {
      removed.add(frameworkId);
      say({ type: 'ERROR', error: { message: 'Framework has been removed' } });
      stream?.end();
    },
    loseAnswer: () => {
      isLosing = true;
    },
    answer: (type, body) => answers.set(type, body),
    refuse: (type, status) => refused.set(type, status),
  };
}

function answerOperator(type: string, body: unknown) {
  if (typeof body === 'number') return { status: body, body: 'no' };
  const headers = { 'content-type': 'application/json' };
  return { status: 200, headers, body: JSON.stringify({ type, [type.toLowerCase()]: body ?? {} }) };
}

/** Returns the launched tasks, oldest first. */
export function launchesOf(master: FakeMaster): readonly TaskInfo[] {
  return operationsOf(master).flatMap((operation) =>
    operation.type === 'LAUNCH' ? operation.launch.task_infos : [],
  );
}
export function operationsOf(master: FakeMaster): readonly Operation[] {
  return master.calls.flatMap((call) => (call.type === 'ACCEPT' ? call.accept.operations : []));
}

/** Fake supervisors that return preset statuses and record the orders they receive. */
export interface FakeMembers extends Members {
  /** Keyed by URL. A URL without a status is unreachable. */
  readonly statuses: Map<string, MemberStatus>;
  readonly orders: { readonly url: string; readonly order: Order }[];
  /** Handles orders. By default, every order succeeds immediately. */
  respond: (order: Order, url: string) => Promise<Receipt>;
}

/** No host can be probed, and no recovery option is set. */
export const RECOVERY_PORTS: RecoveryPorts = {
  schedulerUrl: 'http://scheduler:23400',
  probe: () => Promise.resolve({ kind: 'unknown' }),
  fence: null,
  checkPower: null,
  initialSnapshot: null,
  oldMember: () => Promise.reject(new Error('there is no move')),
};

export function createFakeMembers(
  sleep: (durationMs: number, signal: AbortSignal) => Promise<void>,
): FakeMembers {
  const statuses = new Map<string, MemberStatus>();
  const members: FakeMembers = {
    statuses,
    orders: [],
    respond: (order) => Promise.resolve(done(order)),
    async status(url, wait, signal) {
      const now = statuses.get(url);
      if (now === undefined) throw new MembersError('unreachable', `nobody is at ${url}`);
      if (wait !== null && wait.after === now.sequence) await sleep(wait.waitMs, signal);
      return statuses.get(url) ?? now;
    },
    dataFile(url) {
      throw new MembersError('unreachable', `${url} has no data file`);
    },
    async order(url, signed) {
      const order = orderSchema.parse(JSON.parse(signed.order));
      members.orders.push({ url, order });
      return await members.respond(order, url);
    },
  };
  return members;
}

export function done(order: Order): Receipt {
  return { id: order.id, outcome: 'done', problem: null, message: '', memberId: null, finding: null };
}

/** Builds the probe of a voter that is in sync with the leader `a1`. */
export function probe(changes: Partial<Probe> = {}): Probe {
  return {
    ageMs: 0,
    version: '3.6.1',
    clusterVersion: '3.6.0',
    clusterId: 'c1',
    memberId: 'a0',
    leaderId: 'a1',
    isLearner: false,
    raftTerm: '2',
    raftIndex: '9',
    raftAppliedIndex: '9',
    revision: '5',
    dbSizeBytes: 4096,
    dbSizeInUseBytes: 4096,
    errors: [],
    storageVersion: null,
    downgradeTo: null,
    alarms: [],
    confirmedMembers: null,
    localMembers: [],
    ...changes,
  };
}

export function status(changes: Partial<MemberStatus>): MemberStatus {
  return {
    protocol: PROTOCOL_VERSION,
    build: 'test',
    cluster: 'cluster-1',
    slot: 'etcd-0',
    seat: 'etcd-0-seat',
    task: 'etcd-0__one',
    sequence: 1,
    phase: 'idle',
    problem: null,
    dataProblem: null,
    fence: { epoch: 0, generation: 0 },
    identity: null,
    floor: null,
    etcd: null,
    probe: null,
    needsUser: null,
    warnings: [],
    program: null,
    busy: null,
    differs: false,
    space: NO_MAINTENANCE_RESULTS,
    ...changes,
  };
}
