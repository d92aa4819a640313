import type { Clock, ProcessExit } from '../../src/base/ports.ts';
import type {
  ContainerEvent,
  ContainerRuntime,
  ContainerSpec,
} from '../../src/local/containers/container-runtime.ts';
import { runHealthCheck } from '../../src/local/containers/health-check.ts';
import { createTaskKill, type TaskKill } from '../../src/local/containers/task-kill.ts';
import { isNameTaskId } from '../../src/protocol/identifiers.ts';
import type { RandomStream } from './prng.ts';

/**
 * The containers of one host. Their executors outlive the agent process. Each container runs one task, started by
 * `startTask`. The containers report the same events as the Mesos executor, with realistic delays.
 */
export interface SimContainers extends ContainerRuntime {
  /** Simulates a power failure. All containers disappear without sending an event. */
  loseAll(): void;
  /** The agent loses its state, but the containers keep running. */
  abandon(): void;
  /** Returns the containers that terminated unreported, so that the next agent process can report them. */
  lost(): readonly string[];
  /** The next member task stays in TASK_STAGING for this long. */
  slowLaunch(downloadMs: number): void;
  readonly tasks: readonly RunningTask[];
}

/** The process tree of a task. */
export interface TaskProcess {
  readonly exit: Promise<ProcessExit>;
  /** Sends a signal to every process of the tree, as Mesos's executor does. */
  signalTree(signal: 'SIGTERM' | 'SIGKILL'): void;
}
export interface RunningTask {
  readonly containerId: string;
  readonly taskId: string;
  readonly process: TaskProcess;
}

export interface SimContainersOptions {
  readonly clock: Clock;
  readonly random: RandomStream;
  readonly startTask: (spec: ContainerSpec) => TaskProcess;
  /** Whether something accepts connections on this port of this host. */
  readonly listens: (port: number) => boolean;
  readonly onEvent: (containerId: string, event: ContainerEvent) => void;
  /** Called on a kill request for a task whose program has not run for a second yet. */
  readonly onLaunchKilled?: (taskId: string, ageMs: number) => void;
}

/** The simulation never uses the process ID of an executor. */
const EXECUTOR_PID = 1;
/** Latency between an agent and its executor. */
const LINK_MS = 1;

interface Container {
  readonly spec: ContainerSpec;
  /** In `preparing`, no executor exists yet. In `over`, the task has terminated, but may not be reported yet. */
  stage: 'preparing' | 'starting' | 'running' | 'over';
  process: TaskProcess | null;
  readonly launchedAtMs: number;
  startedAtMs: number;
  killed: boolean;
  /** The grace period of a kill request that arrived before the task started. */
  killGraceMs: number | null;
  readonly killing: TaskKill;
  /** Stops the health check. */
  readonly checking: AbortController;
  /** Once this controller is aborted, the container reports no more events. */
  readonly over: AbortController;
}

export function createSimContainers(options: SimContainersOptions): SimContainers {
  const { clock, random } = options;
  const containers = new Map<string, Container>();
  const unreported: string[] = [];
  let nextDownloadMs = 0;

  const report = (container: Container, event: ContainerEvent) => {
    if (!container.over.signal.aborted) options.onEvent(container.spec.containerId, event);
  };

  const end = (container: Container, event: ContainerEvent) => {
    if (container.over.signal.aborted) return;
    report(container, event);
    forget(container);
  };

  /** Terminates the container. The event is delivered asynchronously, after the current call has returned. */
  const cancel = (container: Container, event: ContainerEvent) => {
    container.stage = 'over';
    void clock.sleep(LINK_MS).then(() => end(container, event));
  };

  const forget = (container: Container) => {
    container.stage = 'over';
    container.over.abort();
    container.checking.abort();
    container.killing.stop();
    containers.delete(container.spec.containerId);
  };

  const create = (spec: ContainerSpec): Container => {
    const container: Container = {
      spec,
      stage: 'preparing',
      process: null,
      launchedAtMs: clock.monotonicMs(),
      startedAtMs: Number.POSITIVE_INFINITY,
      killed: false,
      killGraceMs: null,
      killing: createTaskKill(clock, (name) => container.process?.signalTree(name)),
      checking: new AbortController(),
      over: new AbortController(),
    };
    containers.set(spec.containerId, container);
    return container;
  };

  const run = async (container: Container): Promise<void> => {
    const { spec } = container;
    const downloadMs = isNameTaskId(spec.taskId) ? 0 : nextDownloadMs;
    nextDownloadMs -= downloadMs;
    await clock.sleep(downloadMs + random.between(20, 300));
    if (isOver(container)) return;
    container.stage = 'starting';
    report(container, { kind: 'starting', executorPid: EXECUTOR_PID });
    await clock.sleep(random.between(5, 50));
    if (isOver(container)) return;
    container.stage = 'running';
    const process = options.startTask(spec);
    container.process = process;
    container.startedAtMs = clock.monotonicMs();
    report(container, { kind: 'running', executorPid: EXECUTOR_PID });
    if (container.killGraceMs === null) check(container);
    else kill(container, container.killGraceMs, false);
    const { code, signal } = await process.exit;
    const { killed } = container;
    container.stage = 'over';
    container.checking.abort();
    container.killing.stop();
    await clock.sleep(random.between(1, 50));
    end(container, { kind: 'exited', code, signal, killed });
  };

  const check = (container: Container) => {
    const { healthCheck, killGraceMs } = container.spec;
    if (healthCheck?.type !== 'TCP') return;
    const port = healthCheck.tcp?.port ?? 0;
    void runHealthCheck({
      check: healthCheck,
      clock,
      signal: container.checking.signal,
      probe: async () => options.listens(port),
      onHealth: (healthy) => report(container, { kind: 'health', healthy }),
      onTooManyFailures: () => kill(container, killGraceMs, true),
    });
  };

  /** Kills a running task the way the Mesos executor does. */
  const kill = (container: Container, graceMs: number, becauseUnhealthy: boolean) => {
    container.checking.abort();
    if (!container.killed) report(container, { kind: 'killing', becauseUnhealthy });
    container.killed = true;
    container.killing.start(graceMs);
  };

  return {
    launch: (spec) => void run(create(spec)),
    launchGroup: () => {
      throw new Error('the simulated hosts run no task groups');
    },
    kill: (containerId, graceMs) => {
      const container = containers.get(containerId);
      if (container === undefined) return;
      const nowMs = clock.monotonicMs();
      if (nowMs - container.startedAtMs < 1_000)
        options.onLaunchKilled?.(container.spec.taskId, nowMs - container.launchedAtMs);
      if (container.stage === 'preparing') {
        cancel(container, { kind: 'exited', code: null, signal: 'SIGTERM', killed: true });
        return;
      }
      void clock.sleep(LINK_MS, container.over.signal).then(() => {
        if (container.stage === 'running') kill(container, graceMs, false);
        else container.killGraceMs = Math.min(container.killGraceMs ?? graceMs, graceMs);
      });
    },
    destroy: (containerId) => {
      const container = containers.get(containerId);
      if (container === undefined || container.stage === 'over') return;
      container.process?.signalTree('SIGKILL');
      cancel(container, { kind: 'executor-terminated' });
    },
    loseAll: () => {
      for (const container of [...containers.values()]) {
        forget(container);
        container.process?.signalTree('SIGKILL');
        unreported.push(container.spec.containerId);
      }
    },
    abandon: () => {
      for (const container of [...containers.values()]) forget(container);
    },
    lost: () => unreported.splice(0),
    slowLaunch: (downloadMs) => {
      nextDownloadMs = downloadMs;
    },
    get tasks() {
      return [...containers.values()].flatMap(({ spec, process }) =>
        process === null ? [] : [{ containerId: spec.containerId, taskId: spec.taskId, process }],
      );
    },
  };
}

function isOver(container: Container): boolean {
  return container.stage === 'over';
}
