import type { CheckInfo, ExecutorInfo, HealthCheck, TaskInfo } from '../../../mesos/wire.ts';
import { mergeResources } from '../../resources/resources.ts';
import type { Agent, Framework, Master } from '../state/master-state.ts';
import { unsupportedFieldOf } from '../state/unsupported.ts';
import { resourcesProblem } from './resource-problem.ts';

const ID_CHARACTERS_MAX = 255;
const PORT_MAX = 65_535;

/** Returns an error message if the task is invalid, otherwise `null`. Messages match Mesos's where possible. */
export function taskProblem(
  { config }: Master,
  { framework, agent }: { readonly framework: Framework; readonly agent: Agent },
  task: TaskInfo,
  isInGroup: boolean,
): string | null {
  const taskId = task.task_id.value;
  const isTaken = framework.tasks.has(taskId) || framework.unreachableTasks.has(taskId);
  return (
    idProblem(taskId) ??
    (isTaken ? `Task has duplicate ID: ${taskId}` : null) ??
    (task.agent_id.value === agent.id
      ? null
      : `Task uses invalid agent ${task.agent_id.value} while agent ${agent.id} is expected`) ??
    unsupportedProblem(task, config.healthCheckTypes, isInGroup) ??
    commandProblem(task) ??
    killPolicyProblem(task) ??
    checkProblem(task.health_check, 'health check') ??
    checkProblem(task.check, 'check') ??
    taskResourcesProblem(task)
  );
}

/** Returns an error message if `id` is not a valid task, executor or volume ID, otherwise `null`. */
export function idProblem(id: string): string | null {
  if (id === '') return 'ID must not be empty';
  if (id.length > ID_CHARACTERS_MAX) return `ID must not be greater than ${ID_CHARACTERS_MAX} characters`;
  if (id === '.' || id === '..') return `'${id}' is disallowed`;
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the check is meant to find control characters.
  return /[/\\\s\u0000-\u001f\u007f]/.test(id) ? `'${id}' contains invalid characters` : null;
}

function unsupportedProblem(
  task: TaskInfo,
  healthCheckTypes: ReadonlySet<HealthCheck['type']>,
  isInGroup: boolean,
): string | null {
  const field = unsupportedFieldOf(task, isInGroup);
  if (field !== null) return `The local Mesos does not support TaskInfo.${field}`;
  const healthCheck = task.health_check?.type ?? 'TCP';
  if (!healthCheckTypes.has(healthCheck))
    return `The local Mesos does not support ${healthCheck} health checks`;
  const check = task.check?.type ?? 'TCP';
  return check === 'TCP' ? null : `The local Mesos does not support ${check} checks`;
}

function commandProblem({ command }: TaskInfo): string | null {
  if (command === undefined) {
    return 'Task should have at least one (but not both) of CommandInfo or ExecutorInfo present';
  }
  return command.value === undefined ? 'Command has no value: nothing to execute' : null;
}

function killPolicyProblem({ kill_policy: policy }: TaskInfo): string | null {
  const isNegative = (policy?.grace_period?.nanoseconds ?? 0) < 0;
  return isNegative ? "Task's 'kill_policy.grace_period' must be non-negative" : null;
}

function checkProblem(check: HealthCheck | CheckInfo | undefined, what: string): string | null {
  if (check?.type !== 'TCP') return null;
  const port = check.tcp?.port ?? 0;
  if (Number.isInteger(port) && port >= 1 && port <= PORT_MAX) return null;
  return `Task uses invalid ${what}: port ${port} is not between 1 and ${PORT_MAX}`;
}

function taskResourcesProblem({ resources }: TaskInfo): string | null {
  const problem = resourcesProblem(resources);
  if (problem !== null) return `Task uses invalid resources: ${problem}`;
  return mergeResources(resources).length === 0 ? 'Task uses no resources' : null;
}

/** Returns an error message if a task group's executor is invalid, otherwise `null`. */
export function executorProblem({
  type,
  executor_id: id,
  container,
  resources,
}: ExecutorInfo): string | null {
  if (type === undefined) return "'ExecutorInfo.type' must be set";
  if (type === 'CUSTOM') return 'The local Mesos does not support custom executors';
  if (container?.type === 'DOCKER' || (container?.network_infos ?? []).length > 0) {
    return 'The local Mesos does not support ExecutorInfo.container.network_infos or DOCKER containers';
  }
  const problem = resourcesProblem(resources);
  return idProblem(id.value) ?? (problem === null ? null : `Executor uses invalid resources: ${problem}`);
}
