import type {
  FrameworkInfo,
  Offer,
  Operation,
  OperationStatus,
  Resource,
  SchedulerEvent,
  TaskInfo,
  TaskStatus,
} from '../../src/mesos/wire.ts';

export interface TestRequest {
  readonly method?: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
}
export interface TestAnswer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

export interface TestScheduler {
  readonly frameworkId: string;
  readonly info: FrameworkInfo;
  readonly events: SchedulerEvent[];
  readonly ended: boolean;
  call(body: Record<string, unknown>): TestAnswer;
  /** Closes the scheduler's event stream. */
  drop(): void;
  /** Subscribes again with the same framework ID. */
  failOver(): TestScheduler;
  /** Returns all offers received so far. */
  offers(): readonly Offer[];
  updates(): readonly TaskStatus[];
  operations(): readonly OperationStatus[];
  states(): readonly string[];
  accept(offer: Offer, operations: readonly Operation[], refuseSeconds?: number): void;
  launch(offer: Offer, taskId: string, given?: Partial<TaskInfo>): void;
  acknowledge(status: TaskStatus | undefined): void;
  acknowledgeAll(): void;
}

/** The events of an open stream. */
export interface TestStream {
  readonly events: SchedulerEvent[];
  ended: boolean;
}

export interface TestSchedulerWorld {
  readonly openStream: () => { readonly exchange: string; readonly stream: TestStream };
  readonly closeStream: (exchange: string) => void;
  readonly request: (request: TestRequest, exchange?: string) => TestAnswer;
}

export function subscribeTestScheduler(
  world: TestSchedulerWorld,
  given: Partial<FrameworkInfo>,
  suppressedRoles: readonly string[],
): TestScheduler {
  const info: FrameworkInfo = {
    user: 'root',
    name: 'test',
    roles: ['etcd'],
    failover_timeout: 600,
    checkpoint: true,
    capabilities: ['MULTI_ROLE', 'PARTITION_AWARE', 'TASK_KILLING_STATE', 'RESERVATION_REFINEMENT'].map(
      (type) => ({ type }),
    ),
    ...given,
  };
  const path = '/api/v1/scheduler';
  const { exchange, stream } = world.openStream();
  const { events } = stream;
  const subscribe = { framework_info: info, suppressed_roles: suppressedRoles };
  const call = { type: 'SUBSCRIBE', ...(info.id === undefined ? {} : { framework_id: info.id }), subscribe };
  const { headers } = world.request({ path, body: JSON.stringify(call) }, exchange);
  const streamId = headers['mesos-stream-id'] ?? '';
  const [first] = events;
  const frameworkId = first?.type === 'SUBSCRIBED' ? first.subscribed.framework_id.value : '';
  const acknowledged = new Set<string>();

  const scheduler: TestScheduler = {
    frameworkId,
    info,
    events,
    get ended() {
      return stream.ended;
    },
    call: (body) =>
      world.request({
        path,
        headers: { 'mesos-stream-id': streamId },
        body: JSON.stringify({ framework_id: { value: frameworkId }, ...body }),
      }),
    drop: () => world.closeStream(exchange),
    failOver: () => subscribeTestScheduler(world, { ...info, id: { value: frameworkId } }, []),
    offers: () => events.flatMap((event) => (event.type === 'OFFERS' ? event.offers.offers : [])),
    updates: () =>
      events.flatMap((event) => (event.type === 'UPDATE' ? [event.update.status as TaskStatus] : [])),
    operations: () =>
      events.flatMap((event) =>
        event.type === 'UPDATE_OPERATION_STATUS' ? [event.update_operation_status.status] : [],
      ),
    states: () => scheduler.updates().map(({ task_id, state }) => `${task_id.value} ${state}`),
    accept: (offer, operations, refuseSeconds = 1) => {
      const filters = { refuse_seconds: refuseSeconds };
      scheduler.call({ type: 'ACCEPT', accept: { offer_ids: [offer.id], operations, filters } });
    },
    launch: (offer, taskId, more = {}) => {
      const task: TaskInfo = {
        name: taskId,
        task_id: { value: taskId },
        agent_id: offer.agent_id,
        resources: [scalar('cpus', 1), scalar('mem', 64)],
        command: { shell: true, value: 'sleep 600' },
        ...more,
      };
      scheduler.accept(offer, [{ type: 'LAUNCH', launch: { task_infos: [task] } }]);
    },
    acknowledge: (status) => {
      const { uuid, agent_id, task_id } = status ?? {};
      if (uuid === undefined) throw new Error('there is nothing to acknowledge');
      acknowledged.add(uuid);
      scheduler.call({ type: 'ACKNOWLEDGE', acknowledge: { agent_id, task_id, uuid } });
    },
    acknowledgeAll: () => {
      const next = () =>
        scheduler.updates().find(({ uuid }) => uuid !== undefined && !acknowledged.has(uuid));
      for (let status = next(); status !== undefined; status = next()) scheduler.acknowledge(status);
    },
  };
  return scheduler;
}

export function scalar(name: string, value: number, role = 'etcd'): Resource {
  return { name, type: 'SCALAR', scalar: { value }, allocation_info: { role } };
}
