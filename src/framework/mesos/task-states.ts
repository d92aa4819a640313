import type { TaskState } from '../../mesos/wire.ts';
import type { TaskEnd } from '../../protocol/record/seat.ts';

/**
 * What the scheduler concludes about a task from a status update. `asserted` means that the task was reported as
 * terminated, but neither its executor nor its agent has confirmed this. An `ignored` update has no effect.
 */
export type Standing = 'alive' | 'unreachable' | TaskEnd['standing'] | 'ignored';

export const SOURCES = ['SOURCE_EXECUTOR', 'SOURCE_AGENT', 'SOURCE_MASTER'] as const;
export type Source = (typeof SOURCES)[number];

/** The meaning of one combination of task state, source and reason. */
export interface TaskStateRow {
  readonly state: TaskState;
  readonly sources: readonly Source[];
  /** `none` matches an update without a reason. `any` is the fallback if no other row matches. */
  readonly reason: Reason | 'none' | 'any';
  readonly standing: Standing;
  /** The cause of the status update, as shown in `docs/reference/task-states.md`. */
  readonly when: string;
  /** The scheduler's reaction, as shown in `docs/reference/task-states.md`. */
  readonly does: string;
}

const E = ['SOURCE_EXECUTOR'] as const;
const A = ['SOURCE_AGENT'] as const;
const M = ['SOURCE_MASTER'] as const;
const EA = ['SOURCE_EXECUTOR', 'SOURCE_AGENT'] as const;
const ALL = SOURCES;

const WAITS = 'waits up to `--launch-timeout` for the supervisor to start';
const NOTHING = 'takes no action, because the supervisor reports the member’s health directly';
const MARK_ALIVE = 'discards any unconfirmed report that the task has terminated';
const RELAUNCH =
  'relaunches the task once Mesos offers the reservation. If the data is lost, the member is replaced instead';
const NEW_TASK = 'retries the launch with a new task ID, on another agent if necessary';
const VOLUME_GONE = 'treats the volume as lost and replaces the member immediately';
const MAY_RETURN = 'replaces the member unless the task returns within `--unreachable-timeout`';
const MARKED_GONE = 'an operator has marked the agent gone';
const AGENT_SILENT = 'the agent has stopped responding, but the task may still be serving clients';
const FORBIDDEN = `${NEW_TASK}. To fix the error, authorize the principal or change the task user`;
const ONLY_ASSERTED = `${NEW_TASK}. If the task is known to have run, the update is treated as an unconfirmed exit`;
const RECONCILE =
  'polls the task state every few seconds. If Mesos offers the entire reservation, the task is relaunched. ' +
  'Otherwise, the member is replaced after `--unreachable-timeout`. ' +
  'The scheduler never re-creates the cluster based on this update alone';

/** Covers every task state in Mesos 1.12, from each possible sender. The first matching row wins. */
export const TASK_STATE_ROWS: readonly TaskStateRow[] = [
  ...rowsOf('TASK_STAGING', [
    [M, 'REASON_RECONCILIATION', 'alive', 'the task has not reached the executor yet', WAITS],
    [ALL, 'any', 'alive', 'the task has not reached the executor yet', WAITS],
  ]),
  ...rowsOf('TASK_STARTING', [
    [E, 'none', 'alive', 'the executor has received the task', WAITS],
    [M, 'REASON_RECONCILIATION', 'alive', 'the master reports that the task is starting', WAITS],
    [ALL, 'any', 'alive', 'the executor has received the task', WAITS],
  ]),
  ...rowsOf('TASK_RUNNING', [
    [E, 'none', 'alive', 'the process is running', NOTHING],
    [
      E,
      'REASON_TASK_HEALTH_CHECK_STATUS_UPDATED',
      'alive',
      'the task’s health check has failed or recovered',
      'records the result. The health check has no failure limit, so Mesos never kills an unhealthy member',
    ],
    [
      E,
      'REASON_TASK_CHECK_STATUS_UPDATED',
      'alive',
      'the task’s Mesos check (`CheckInfo`) has a new result',
      'takes no action, because etcd-mesos tasks do not define a `CheckInfo`',
    ],
    [M, 'REASON_RECONCILIATION', 'alive', 'the master reports that the task is running', MARK_ALIVE],
    [M, 'REASON_AGENT_REREGISTERED', 'alive', 'the agent is reachable again', MARK_ALIVE],
    [ALL, 'any', 'alive', 'the process is running', NOTHING],
  ]),
  ...rowsOf('TASK_KILLING', [
    [E, 'none', 'alive', 'SIGTERM was sent', 'waits for the task to exit'],
    [E, 'REASON_AGENT_DRAINING', 'alive', 'the agent is being drained', 'waits for the task to exit'],
    [M, 'REASON_RECONCILIATION', 'alive', 'the task is being killed', 'waits for the task to exit'],
    [ALL, 'any', 'alive', 'SIGTERM was sent', 'waits for the task to exit'],
  ]),
  ...rowsOf('TASK_FINISHED', [
    [E, 'none', 'ended', 'the process exited with code 0', RELAUNCH],
    [EA, 'any', 'ended', 'the process exited with code 0', RELAUNCH],
    [M, 'REASON_RECONCILIATION', 'asserted', 'the master reports that the task has exited', RECONCILE],
    [
      M,
      'any',
      'asserted',
      'the master reports that the task has exited, but the agent has not confirmed this',
      RECONCILE,
    ],
  ]),
  ...rowsOf('TASK_FAILED', [
    [E, 'none', 'ended', 'the process exited with a non-zero code or was killed by a signal', RELAUNCH],
    [
      A,
      'REASON_CONTAINER_LAUNCH_FAILED',
      'ended',
      'the agent could not fetch the task’s files or create its container',
      `${RELAUNCH}. Failed launches are retried with backoff. If the task has never run on this agent, the scheduler tries another agent`,
    ],
    [
      A,
      'REASON_EXECUTOR_TERMINATED',
      'ended',
      'the executor was killed, but its child processes may still be running',
      `${RELAUNCH}. The new supervisor first kills any process that still uses the data directory or ports`,
    ],
    [
      A,
      'REASON_EXECUTOR_REGISTRATION_TIMEOUT',
      'ended',
      'the executor did not register in time and was killed. A slow tarball download can cause this timeout',
      `${RELAUNCH}. Raise the agents’ \`--executor_registration_timeout\` (default: 1 minute) or use a faster server for \`--artifact-uri\``,
    ],
    [
      A,
      'REASON_CONTAINER_LIMITATION_MEMORY',
      'ended',
      'the task exceeded its memory limit',
      `${RELAUNCH}. To prevent this failure, give the members more memory`,
    ],
    [
      A,
      'REASON_CONTAINER_LIMITATION_DISK',
      'ended',
      'the task exceeded its disk limit',
      `${RELAUNCH}. To prevent this failure, give the members more disk space`,
    ],
    [A, 'REASON_CONTAINER_LIMITATION', 'ended', 'the task exceeded a resource limit', RELAUNCH],
    [A, 'REASON_IO_SWITCHBOARD_EXITED', 'ended', 'the container’s I/O switchboard exited', RELAUNCH],
    [
      E,
      'REASON_MAX_COMPLETION_TIME_REACHED',
      'ended',
      'the task exceeded its maximum run time',
      `${RELAUNCH}. This update is not expected, because etcd-mesos sets no maximum run time`,
    ],
    [EA, 'any', 'ended', 'the task terminated abnormally', RELAUNCH],
    [M, 'REASON_RECONCILIATION', 'asserted', 'the master reports that the task has exited', RECONCILE],
    [
      M,
      'any',
      'asserted',
      'the master reports that the task has exited, but the agent has not confirmed this',
      RECONCILE,
    ],
  ]),
  ...rowsOf('TASK_KILLED', [
    [E, 'none', 'ended', 'the task was killed on request', RELAUNCH],
    [
      E,
      'REASON_AGENT_DRAINING',
      'ended',
      'the agent is being drained. The volume still exists, but Mesos does not offer it',
      'waits up to `--volume-timeout` for Mesos to offer the volume, then replaces the member. The data is not considered lost',
    ],
    [
      A,
      'REASON_TASK_KILLED_DURING_LAUNCH',
      'never-ran',
      'the task was killed before it reached the executor',
      NEW_TASK,
    ],
    [EA, 'any', 'ended', 'the task was killed on request', RELAUNCH],
    [
      M,
      'REASON_TASK_KILLED_DURING_LAUNCH',
      'never-ran',
      'the task was killed before it reached the agent',
      NEW_TASK,
    ],
    [
      M,
      'REASON_FRAMEWORK_REMOVED',
      'asserted',
      'the framework was removed. The master sends this update before the task is killed',
      'registers as a new framework after being disconnected, then adopts the remaining reservations',
    ],
    [M, 'REASON_RECONCILIATION', 'asserted', 'the master reports that the task has exited', RECONCILE],
    [
      M,
      'any',
      'asserted',
      'the master reports that the task has exited, but the agent has not confirmed this',
      RECONCILE,
    ],
  ]),
  ...rowsOf('TASK_ERROR', [
    [
      M,
      'REASON_TASK_INVALID',
      'never-ran',
      'the launch was rejected because of insufficient resources, a duplicate task ID or an invalid `TaskInfo`',
      `${NEW_TASK}. If the task has already run, the error refers to a duplicate launch request and is ignored`,
    ],
    [M, 'REASON_TASK_GROUP_INVALID', 'never-ran', 'the task group is invalid', NEW_TASK],
    [M, 'REASON_TASK_UNAUTHORIZED', 'never-ran', 'the master’s ACLs deny the launch', FORBIDDEN],
    [M, 'REASON_TASK_GROUP_UNAUTHORIZED', 'never-ran', 'the master’s ACLs deny the task group', FORBIDDEN],
    [A, 'REASON_TASK_UNAUTHORIZED', 'never-ran', 'the agent’s ACLs deny the launch', NEW_TASK],
    [A, 'REASON_TASK_GROUP_UNAUTHORIZED', 'never-ran', 'the agent’s ACLs deny the task group', NEW_TASK],
    [ALL, 'any', 'never-ran', 'the launch was rejected', NEW_TASK],
  ]),
  ...rowsOf('TASK_DROPPED', [
    [M, 'REASON_INVALID_OFFERS', 'never-ran', 'the offer was no longer valid', NEW_TASK],
    [
      A,
      'REASON_RECONCILIATION',
      'never-ran',
      'the agent re-registered without having received the task',
      ONLY_ASSERTED,
    ],
    [M, 'REASON_AGENT_DISCONNECTED', 'never-ran', 'the agent was disconnected at launch time', NEW_TASK],
    [M, 'REASON_AGENT_REMOVED', 'never-ran', 'the agent was removed during the launch', NEW_TASK],
    [A, 'REASON_RESOURCES_UNKNOWN', 'never-ran', 'the agent no longer has the offered resources', NEW_TASK],
    [A, 'REASON_AGENT_RESTARTED', 'never-ran', 'the agent restarted before the task ran', NEW_TASK],
    [A, 'REASON_EXECUTOR_TERMINATED', 'never-ran', 'the task’s executor had already exited', NEW_TASK],
    [A, 'REASON_AGENT_DRAINING', 'never-ran', 'the agent is being drained', NEW_TASK],
    [A, 'REASON_GC_ERROR', 'never-ran', 'a task directory was being garbage-collected', NEW_TASK],
    [
      A,
      'REASON_INVALID_OFFERS',
      'never-ran',
      'the agent’s resources changed after the offer was made',
      NEW_TASK,
    ],
    [ALL, 'any', 'never-ran', 'the launch request was lost in transit', ONLY_ASSERTED],
  ]),
  ...rowsOf('TASK_UNREACHABLE', [
    [M, 'REASON_AGENT_REMOVED', 'unreachable', AGENT_SILENT, MAY_RETURN],
    [M, 'REASON_RECONCILIATION', 'unreachable', 'the agent is still unreachable', MAY_RETURN],
    [ALL, 'any', 'unreachable', AGENT_SILENT, MAY_RETURN],
  ]),
  ...rowsOf('TASK_GONE', [
    [M, 'REASON_RECONCILIATION', 'asserted', 'the agent is registered but has no such task', RECONCILE],
    [
      A,
      'REASON_EXECUTOR_REREGISTRATION_TIMEOUT',
      'asserted',
      'the executor was killed because it did not re-register in time after an agent restart',
      RECONCILE,
    ],
    [A, 'REASON_CONTAINER_PREEMPTED', 'asserted', 'the container was preempted', RECONCILE],
    [A, 'REASON_CONTAINER_UPDATE_FAILED', 'asserted', 'the container could not be resized', RECONCILE],
    [ALL, 'any', 'asserted', 'the agent is registered but has no such task', RECONCILE],
  ]),
  ...rowsOf('TASK_GONE_BY_OPERATOR', [
    [M, 'REASON_AGENT_REMOVED_BY_OPERATOR', 'asserted', MARKED_GONE, VOLUME_GONE],
    [
      E,
      'REASON_AGENT_DRAINING',
      'asserted',
      'the agent is being drained and will be marked gone. The task may keep running until it is killed',
      VOLUME_GONE,
    ],
    [M, 'REASON_RECONCILIATION', 'asserted', MARKED_GONE, VOLUME_GONE],
    [ALL, 'any', 'asserted', MARKED_GONE, VOLUME_GONE],
  ]),
  ...rowsOf('TASK_LOST', [
    [
      M,
      'REASON_AGENT_REMOVED',
      'asserted',
      'the agent has unregistered, or a new agent has registered at the same address',
      `${RECONCILE}. If a new agent at the same address does not offer the volume, the member is replaced immediately`,
    ],
    [ALL, 'any', 'asserted', 'Mesos has lost track of the task, which may still be running', RECONCILE],
  ]),
  ...rowsOf('TASK_UNKNOWN', [
    [M, 'REASON_RECONCILIATION', 'asserted', 'Mesos does not know the task or its agent', RECONCILE],
    [ALL, 'any', 'asserted', 'Mesos does not know the task or its agent', RECONCILE],
  ]),
];

function rowsOf(
  state: TaskState,
  rows: readonly (readonly [
    sources: readonly Source[],
    reason: TaskStateRow['reason'],
    standing: Standing,
    when: string,
    does: string,
  ])[],
): readonly TaskStateRow[] {
  return rows.map(([sources, reason, standing, when, does]) => {
    return { state, sources, reason, standing, when, does };
  });
}

/** Returns a unique name for the row, such as `TASK_FAILED SOURCE_AGENT REASON_EXECUTOR_TERMINATED`. */
export function nameOfRow({ state, sources, reason }: TaskStateRow): string {
  return `${state} ${sources.join('|')} ${reason}`;
}

/** Looks up a status update in `TASK_STATE_ROWS`. Returns `null` if the task state is unknown. */
export function rowOf(state: string, source: Source, reason: string): TaskStateRow | null {
  const own = reason === '' ? 'none' : reason;
  const rows = TASK_STATE_ROWS.filter((one) => one.state === state && one.sources.includes(source));
  return rows.find((one) => one.reason === own) ?? rows.find((one) => one.reason === 'any') ?? null;
}

/** Describes every status reason in Mesos 1.12. Only the reasons in {@link TASK_STATE_ROWS} get special handling. */
export const REASONS = {
  REASON_COMMAND_EXECUTOR_FAILED: 'not sent by any supported Mesos version',
  REASON_CONTAINER_LAUNCH_FAILED: 'the agent could not fetch the task’s files or create its container',
  REASON_CONTAINER_LIMITATION: 'the container exceeded a resource limit',
  REASON_CONTAINER_LIMITATION_DISK: 'the container exceeded its disk limit',
  REASON_CONTAINER_LIMITATION_MEMORY: 'the container exceeded its memory limit',
  REASON_CONTAINER_PREEMPTED: 'the container was preempted by other workloads',
  REASON_CONTAINER_UPDATE_FAILED: 'the container’s resources could not be changed',
  REASON_MAX_COMPLETION_TIME_REACHED: 'the task exceeded its maximum run time',
  REASON_EXECUTOR_REGISTRATION_TIMEOUT: 'the executor did not register in time',
  REASON_EXECUTOR_REREGISTRATION_TIMEOUT: 'the executor did not re-register with its agent in time',
  REASON_EXECUTOR_TERMINATED: 'the executor has terminated',
  REASON_EXECUTOR_UNREGISTERED: 'not sent by any supported Mesos version',
  REASON_FRAMEWORK_REMOVED: 'the framework was removed',
  REASON_GC_ERROR: 'the agent could not cancel the garbage collection of a directory',
  REASON_INVALID_FRAMEWORKID: 'not sent by any supported Mesos version',
  REASON_INVALID_OFFERS: 'the launch used offers that were no longer valid',
  REASON_IO_SWITCHBOARD_EXITED: 'the agent’s I/O switchboard process for the container exited',
  REASON_MASTER_DISCONNECTED: 'generated by the legacy scheduler driver, which etcd-mesos does not use',
  REASON_RECONCILIATION: 'sent in response to a RECONCILE call, or by an agent that never received the task',
  REASON_RESOURCES_UNKNOWN: 'the launch used resources that the agent does not have',
  REASON_AGENT_DISCONNECTED: 'the agent was disconnected',
  REASON_AGENT_DRAINING: 'the agent is being drained',
  REASON_AGENT_REMOVED: 'the agent was removed or marked unreachable',
  REASON_AGENT_REMOVED_BY_OPERATOR: 'an operator has marked the agent gone',
  REASON_AGENT_REREGISTERED: 'a previously unreachable agent has re-registered',
  REASON_AGENT_RESTARTED: 'the agent was restarted during the launch',
  REASON_AGENT_UNKNOWN: 'not sent by any supported Mesos version',
  REASON_TASK_KILLED_DURING_LAUNCH: 'the task was killed before it reached the executor',
  REASON_TASK_CHECK_STATUS_UPDATED: 'the task’s Mesos check (`CheckInfo`) has a new result',
  REASON_TASK_HEALTH_CHECK_STATUS_UPDATED: 'the task’s health check has a new result',
  REASON_TASK_GROUP_INVALID: 'the task group definition is invalid',
  REASON_TASK_GROUP_UNAUTHORIZED: 'the framework is not authorized to launch the task group',
  REASON_TASK_INVALID: 'the task definition is invalid',
  REASON_TASK_UNAUTHORIZED: 'the framework is not authorized to launch the task',
  REASON_TASK_UNKNOWN: 'not sent by any supported Mesos version',
} as const;
export type Reason = keyof typeof REASONS;

/** Generates `docs/reference/task-states.md`. */
export function renderTaskStates(): string {
  const source = (one: Source) => one.slice('SOURCE_'.length).toLowerCase();
  const reason = (one: TaskStateRow['reason']) =>
    one === 'none' ? '–' : one === 'any' ? 'any other' : `\`${one.slice('REASON_'.length)}\``;
  const used = new Set(TASK_STATE_ROWS.map((one) => one.reason));
  return [
    '# Task states and reasons',
    '',
    'This page shows how the scheduler reacts to each Mesos task status update. It is generated by `npm run docs`.',
    'The scheduler first assigns each update to one of these categories:',
    '',
    '| category | meaning |',
    '| --- | --- |',
    '| alive | The task is running or starting. |',
    '| unreachable | Mesos cannot reach the task. The task may still be serving clients, and may return. |',
    '| ended | The executor or the agent has confirmed that the task terminated. |',
    '| asserted | The task was reported as terminated, but its exit is unconfirmed. It may still be running. |',
    '| never-ran | The task did not start and never will. |',
    '| ignored | The update has no effect. |',
    '',
    '- An *alive* update overrides an earlier *asserted* or *never-ran* update, but never an *ended* update.',
    '- `TASK_DROPPED` means that a task never started. If the task is known to have run, ' +
      'the scheduler treats the update as an unconfirmed exit (*asserted*).',
    '- If a task has already run, `TASK_ERROR` refers to a duplicate launch request and is ignored.',
    '- An update without a source is treated as coming from the master.',
    '- A newer Mesos version may send an unknown state. Such updates are acknowledged and counted, but have no effect.',
    '- If an update has an unknown reason, the scheduler ignores the reason and acts on the task state.',
    '- A *relaunched* task keeps its agent and volume. A *replaced* member gets a new reservation and volume.',
    '',
    '## States',
    '',
    '| state | source | reason | category | what happened | what the scheduler does |',
    '| --- | --- | --- | --- | --- | --- |',
    ...TASK_STATE_ROWS.map(
      (one) =>
        `| ${one.state} | ${one.sources.map(source).join(', ')} | ${reason(one.reason)} | ${one.standing} | ${one.when} | ${one.does} |`,
    ),
    '',
    '## Reasons',
    '',
    '| reason | meaning | handling |',
    '| --- | --- | --- |',
    ...Object.entries(REASONS).map(
      ([name, meaning]) =>
        `| ${name} | ${meaning} | ${used.has(name as Reason) ? 'see the states above' : 'the scheduler acts on the task state alone'} |`,
    ),
    '',
  ].join('\n');
}
