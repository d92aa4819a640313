import type { ContainerInfo, TaskInfo } from '../../../mesos/wire.ts';

/** A Mesos feature that the local Mesos does not support. */
interface Unsupported {
  readonly what: string;
  /** Describes how the local Mesos responds when the feature is requested. */
  readonly answer: string;
  /** The scheduler call types to reject. */
  readonly calls?: readonly string[];
  /** The ACCEPT operation types to reject. */
  readonly operations?: readonly string[];
  /** The TaskInfo fields to reject. */
  readonly taskFields?: readonly string[];
}

const NOT_IMPLEMENTED = 'The entire request is rejected with HTTP 501 and the name of the feature';
const TASK_ERROR = 'TASK_ERROR with REASON_TASK_INVALID and the name of the feature';

/** This table is used both to reject requests and to generate `docs/reference/local-mesos-limits.md`. */
const UNSUPPORTED: readonly Unsupported[] = [
  {
    what: 'Volume resizing and resource provider (CSI) disks',
    answer: NOT_IMPLEMENTED,
    operations: ['GROW_VOLUME', 'SHRINK_VOLUME', 'CREATE_DISK', 'DESTROY_DISK'],
  },
  {
    what: 'Custom executors and the related calls and fields: SHUTDOWN, MESSAGE, `TaskInfo.executor`, `TaskInfo.data`',
    answer: `${NOT_IMPLEMENTED}. A task that uses these fields gets ${TASK_ERROR}`,
    calls: ['SHUTDOWN', 'MESSAGE'],
    taskFields: ['executor', 'data'],
  },
  {
    what: 'REQUEST',
    answer: NOT_IMPLEMENTED,
    calls: ['REQUEST'],
  },
  {
    what:
      'Containers, images and networks: `TaskInfo.container`, except SANDBOX_PATH volumes of type PARENT in a ' +
      'LAUNCH_GROUP; `ExecutorInfo.container.network_infos`',
    answer: TASK_ERROR,
    taskFields: ['container'],
  },
  {
    what: 'Limits, `max_completion_time`',
    answer: TASK_ERROR,
    taskFields: ['limits', 'max_completion_time'],
  },
  {
    what: 'Fetching a task group’s URIs in the executor',
    answer:
      'The agent fetches the URIs. If a fetch fails, all tasks in the group get TASK_FAILED, SOURCE_AGENT, ' +
      'REASON_CONTAINER_LAUNCH_FAILED',
  },
  { what: 'HTTP and COMMAND checks and health checks', answer: TASK_ERROR },
  {
    what:
      'Operator calls other than GET_HEALTH, GET_VERSION, GET_MASTER, GET_AGENTS, GET_FRAMEWORKS, GET_TASKS, MARK_AGENT_GONE, ' +
      'TEARDOWN, DRAIN_AGENT, DEACTIVATE_AGENT, REACTIVATE_AGENT, UPDATE_MAINTENANCE_SCHEDULE and ' +
      'GET_MAINTENANCE_STATUS. For example, there are no calls for quotas, weights, starting maintenance, ' +
      'reservations or the event stream',
    answer: NOT_IMPLEMENTED,
  },
  {
    what: 'HTTP endpoints other than `/api/v1`, `/api/v1/scheduler`, `/state`, `/slaves`, `/tasks`, `/roles`, `/flags`, `/redirect`, `/version` and `/health`',
    answer: '404',
  },
  { what: 'Protobuf instead of JSON', answer: NOT_IMPLEMENTED },
  {
    what: 'Frameworks without the capabilities MULTI_ROLE, RESERVATION_REFINEMENT, PARTITION_AWARE and TASK_KILLING_STATE',
    answer: 'The master sends an ERROR event with the missing capability, then closes the stream',
  },
  {
    what: 'Ending the tasks of a framework without `checkpoint` when their agent stops',
    answer: 'They keep running, and the restarted agent recovers them',
  },
  {
    what: 'A persistent registry for a standalone master',
    answer:
      'A restarted master has a new ID and accepts agents and frameworks that reconnect. The master loses the ' +
      'maintenance schedule and its list of gone, unreachable and drained agents. Multiple masters keep ' +
      'their registry in a shared directory instead of a replicated log',
  },
  {
    what: 'Principals of agents, and some ACL actions',
    answer:
      'Agents can only share one `--secret-file` with the master. If `--acls` has an unknown action, the master lists the valid actions and exits',
  },
  {
    what: 'Isolation',
    answer:
      'As with `posix/*`: cpus, memory and disk are counted, but not limited. Tasks run as the agent’s user, unless it has `--switch-user` and their `CommandInfo` names one',
  },
  {
    what: 'URI schemes such as `ftp:`, `hdfs:` and `s3:`, and unpacking archives (`extract` is true by default)',
    answer: 'TASK_FAILED, REASON_CONTAINER_LAUNCH_FAILED',
  },
  {
    what: 'An agent’s HTTP endpoints',
    answer:
      '401, so no file is served. With `--serve-files`, anyone can use `/files/browse` and `/files/download` on the sandboxes and volumes of current tasks, and all else gets 501',
  },
  { what: 'The fetcher cache', answer: 'A URI with `cache: true` is fetched for each task' },
  { what: 'TLS, addresses other than loopback', answer: 'The master or agent does not start' },
];

const namesOf = (field: 'calls' | 'operations' | 'taskFields'): ReadonlySet<string> =>
  new Set(UNSUPPORTED.flatMap((entry) => entry[field] ?? []));

export const UNSUPPORTED_CALLS = namesOf('calls');
export const UNSUPPORTED_OPERATIONS = namesOf('operations');
const UNSUPPORTED_TASK_FIELDS = namesOf('taskFields');

/** Returns the first unsupported field of a task, or `null` if all fields are supported. */
export function unsupportedFieldOf(task: TaskInfo, isInGroup: boolean): string | null {
  const isSupported = isInGroup && hasParentPathsOnly(task.container);
  const fields = Object.keys(task).filter((field) => UNSUPPORTED_TASK_FIELDS.has(field));
  return fields.find((field) => !(isSupported && field === 'container')) ?? null;
}

/** Whether the container only mounts paths from the executor's sandbox. Other container settings are unsupported. */
function hasParentPathsOnly(container: ContainerInfo | undefined): boolean {
  if (container === undefined) return true;
  const { type, volumes = [], ...rest } = container;
  if (type !== 'MESOS' || Object.keys(rest).length > 0) return false;
  return volumes.every(({ source }) => source?.sandbox_path?.type === 'PARENT');
}

/** Generates `docs/reference/local-mesos-limits.md`. */
export function renderUnsupported(): string {
  return [
    '# What the local Mesos does not do',
    '',
    '`etcd-mesos local` imitates Mesos for development and testing. It implements the v1 API of Mesos 1.11 and runs',
    'tasks as local processes. This table lists the unsupported features and what happens if you use them.',
    'This page is generated by `npm run docs`.',
    '',
    '| unsupported feature | behaviour of the local Mesos |',
    '| --- | --- |',
    ...UNSUPPORTED.map(({ what, answer }) => `| ${what} | ${answer} |`),
    '',
  ].join('\n');
}
