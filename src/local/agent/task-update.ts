import type { TaskStatus } from '../../mesos/wire.ts';
import { parentContainer } from '../containers/container-runtime.ts';
import { EMPTY_CHECK_STATUS } from '../containers/health-check.ts';
import { type Agent, newUpdateUuid, type Task } from './agent-state.ts';
import { drainOutcome, type Outcome } from './task-outcome.ts';

/** Queues a status update to be sent to the master. */
export function updateTask(agent: Agent, task: Task, outcome: Outcome): void {
  const reported = agent.drain === null ? outcome : drainOutcome(agent.drain, outcome);
  const status = statusOf(agent, task, reported);
  task.state = reported.state;
  task.latest = status;
  task.updates.add(status);
  agent.isChanged = true;
}

function statusOf(agent: Agent, task: Task, outcome: Outcome): TaskStatus {
  const { info, latest } = task;
  const { healthy = outcome.check_status === undefined ? undefined : latest?.healthy, ...rest } = outcome;
  const isFromAgent = outcome.source === 'SOURCE_AGENT';
  return {
    task_id: info.task_id,
    ...rest,
    agent_id: { value: agent.agentId ?? '' },
    executor_id: task.executorId === null ? info.task_id : { value: task.executorId },
    timestamp: agent.now.wallMs / 1000,
    uuid: newUpdateUuid(agent),
    ...(healthy === undefined ? {} : { healthy }),
    ...(info.check === undefined || isFromAgent
      ? {}
      : { check_status: outcome.check_status ?? latest?.check_status ?? EMPTY_CHECK_STATUS }),
    ...(isFromAgent ? {} : { container_status: containerStatus(task, agent.description.ip) }),
  };
}

function containerStatus({ containerId, executorId, executorPid }: Task, ip: string) {
  const parent = parentContainer(containerId);
  const address = { protocol: ip.includes(':') ? 'IPv6' : 'IPv4', ip_address: ip };
  return {
    container_id:
      parent === null
        ? { value: containerId }
        : { value: containerId.slice(parent.length + 1), parent: { value: parent } },
    // A task in a task group reports its IP address and PID only while its process is running.
    ...(executorId !== null && executorPid === null ? {} : { network_infos: [{ ip_addresses: [address] }] }),
    ...(executorPid === null ? {} : { executor_pid: executorPid }),
  };
}
