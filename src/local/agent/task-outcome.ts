import { isTerminal } from '../../mesos/terminal-states.ts';
import type { TaskStatus } from '../../mesos/wire.ts';
import type { ContainerEvent } from '../containers/container-runtime.ts';
import type { AgentDrain } from './agent-checkpoint.ts';
import type { Task } from './agent-state.ts';

/** The fields of a task status update that describe what happened to the task. */
export type Outcome = Pick<
  TaskStatus,
  'state' | 'source' | 'reason' | 'message' | 'healthy' | 'check_status'
>;

type TaskProgress = Pick<Task, 'state' | 'killedUnhealthy'>;

/**
 * Maps a container event to a status update, or returns `null` if no update is needed (for example, for a duplicate
 * event). The states, sources, reasons and messages match those recorded from Apache Mesos.
 */
export function outcomeOf(event: ContainerEvent, task: TaskProgress): Outcome | null {
  if (isTerminal(task.state)) return null;
  switch (event.kind) {
    case 'starting':
      return task.state === 'TASK_STAGING' ? { state: 'TASK_STARTING', source: 'SOURCE_EXECUTOR' } : null;
    case 'running':
      return task.state === 'TASK_STAGING' || task.state === 'TASK_STARTING'
        ? { state: 'TASK_RUNNING', source: 'SOURCE_EXECUTOR' }
        : null;
    case 'health':
      if (task.state !== 'TASK_RUNNING') return null;
      return {
        state: 'TASK_RUNNING',
        source: 'SOURCE_EXECUTOR',
        reason: 'REASON_TASK_HEALTH_CHECK_STATUS_UPDATED',
        healthy: event.healthy,
      };
    case 'check':
      if (task.state !== 'TASK_RUNNING') return null;
      return {
        state: 'TASK_RUNNING',
        source: 'SOURCE_EXECUTOR',
        reason: 'REASON_TASK_CHECK_STATUS_UPDATED',
        check_status: event.status,
      };
    case 'killing':
      if (task.state === 'TASK_KILLING') return null;
      return { state: 'TASK_KILLING', source: 'SOURCE_EXECUTOR' };
    case 'exited':
      return exitOutcome(event, task);
    case 'fetch-failed':
      return {
        state: 'TASK_FAILED',
        source: 'SOURCE_AGENT',
        reason: 'REASON_CONTAINER_LAUNCH_FAILED',
        message: event.message,
      };
    case 'executor-terminated':
      return {
        state: 'TASK_FAILED',
        source: 'SOURCE_AGENT',
        reason: 'REASON_EXECUTOR_TERMINATED',
        message: 'Executor terminated',
      };
    case 'executor-ended':
      return null;
  }
}

function exitOutcome(event: Extract<ContainerEvent, { kind: 'exited' }>, task: TaskProgress): Outcome {
  if (task.state === 'TASK_STAGING' && event.killed) {
    return {
      state: 'TASK_KILLED',
      source: 'SOURCE_AGENT',
      reason: 'REASON_TASK_KILLED_DURING_LAUNCH',
      message: 'Killed before delivery to the executor',
    };
  }
  const message =
    event.signal === null
      ? `Command exited with status ${event.code ?? 0}`
      : `Command terminated with signal ${SIGNAL_NAMES[event.signal] ?? event.signal}`;
  if (event.killed) {
    const unhealthy = task.killedUnhealthy ? { healthy: false } : {};
    return { state: 'TASK_KILLED', source: 'SOURCE_EXECUTOR', message, ...unhealthy };
  }
  const finished = event.signal === null && event.code === 0;
  return { state: finished ? 'TASK_FINISHED' : 'TASK_FAILED', source: 'SOURCE_EXECUTOR', message };
}

/** Signal descriptions, as returned by the C library's `strsignal`. */
const SIGNAL_NAMES: Readonly<Record<string, string>> = {
  SIGHUP: 'Hangup',
  SIGINT: 'Interrupt',
  SIGQUIT: 'Quit',
  SIGILL: 'Illegal instruction',
  SIGTRAP: 'Trace/breakpoint trap',
  SIGABRT: 'Aborted',
  SIGBUS: 'Bus error',
  SIGFPE: 'Floating point exception',
  SIGKILL: 'Killed',
  SIGUSR1: 'User defined signal 1',
  SIGSEGV: 'Segmentation fault',
  SIGUSR2: 'User defined signal 2',
  SIGPIPE: 'Broken pipe',
  SIGALRM: 'Alarm clock',
  SIGTERM: 'Terminated',
  SIGXCPU: 'CPU time limit exceeded',
  SIGXFSZ: 'File size limit exceeded',
};

/**
 * Adjusts a status update for a draining agent. If `markGone` is set, a task is reported as TASK_GONE_BY_OPERATOR as
 * soon as the kill starts. The task may still be running at that point.
 */
export function drainOutcome({ markGone }: AgentDrain, outcome: Outcome): Outcome {
  if (outcome.state !== 'TASK_KILLING' && outcome.state !== 'TASK_KILLED') return outcome;
  const state = markGone ? 'TASK_GONE_BY_OPERATOR' : outcome.state;
  return { ...outcome, state, reason: 'REASON_AGENT_DRAINING' };
}
