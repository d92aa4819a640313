import { mkdirSync, readdirSync, renameSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { describeError, hasCode } from '../../base/errors.ts';
import type { Logger } from '../../base/ports.ts';
import { ContainerError } from './container-error.ts';
import {
  type ContainerEvent,
  type ContainerRuntime,
  type ContainerSpec,
  type OnContainerEvent,
  parentContainer,
} from './container-runtime.ts';
import { createExecutorConnection, type ExecutorConnection } from './executor-connection.ts';
import { createExecutorPool, type ExecutorPool, type ExecutorPoolOptions } from './executor-pool.ts';
import { EXECUTOR_IDENTITY, type ExecutorOrder } from './executor-protocol.ts';
import { ownerOf } from './process-table.ts';
import { removeOldSandboxes, sandboxOf } from './sandbox.ts';
import { prepareGroup, prepareTask, type TaskPreparationOptions } from './task-preparation.ts';

/** After a task has started, wait this long before starting the next spare executor. */
const REFILL_MS = 1_000;

/** The wait status that Mesos reports for an executor that was killed (SIGKILL). */
const KILLED_STATUS = 9;

export interface ProcessContainerRuntimeOptions
  extends TaskPreparationOptions,
    Omit<ExecutorPoolOptions, 'directory'> {
  /**
   * An absolute path. Task files are stored in `sandboxes/<task>/<container>/`. The socket and journal of a running
   * executor are stored in `containers/<container>/`.
   */
  readonly workDirectory: string;
  readonly logger: Logger;
  /** Called for each container event. {@link ProcessContainerRuntime.handledEvents} already includes that event. */
  readonly onEvent: OnContainerEvent;
}

export interface RecoveredContainer {
  readonly containerId: string;
  /** How many of this container's events the agent had handled before the agent restarted. */
  readonly handled: number;
  /** Whether the container's executor runs task groups. */
  readonly isShared: boolean;
}

export interface ProcessContainerRuntime extends ContainerRuntime {
  /** Reconnects to the executors after an agent restart. Missed events are reported asynchronously. */
  recover(containers: readonly RecoveredContainer[]): void;
  /**
   * Returns the number of handled events per container. The agent saves these counts together with its checkpoint, so
   * that it handles every event exactly once across restarts.
   */
  handledEvents(): Readonly<Record<string, number>>;
  /** Returns the sandbox directory of a command task. */
  sandboxDirectory(taskId: string, containerId: string): string;
  /** Shuts down the runtime but leaves the containers running. */
  close(): void;
}

interface Runtime {
  readonly options: ProcessContainerRuntimeOptions;
  /** Holds one subdirectory per container. */
  readonly directory: string;
  readonly pool: ExecutorPool;
  readonly containers: Map<string, Container>;
  isClosed: boolean;
}

interface Container {
  readonly id: string;
  readonly connection: ExecutorConnection;
  /** Whether the container's executor runs task groups. */
  readonly isShared: boolean;
  /** The launches that have not been sent to the executor yet. */
  readonly launches: Set<Launch>;
  /** `null` before the executor is started. */
  starting: Promise<void> | null;
  /** Whether at least one launch has been sent to the executor. */
  isUsed: boolean;
}

interface Launch {
  readonly tasks: readonly ContainerSpec[];
  readonly preparing: AbortController;
}

/** Runs containers as local processes without isolation, like Mesos's posix launcher. */
export function createProcessContainerRuntime(
  options: ProcessContainerRuntimeOptions,
): ProcessContainerRuntime {
  const directory = join(options.workDirectory, 'containers');
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const inherited = readdirSync(directory);
  const pool = createExecutorPool({ ...options, directory });
  const containers = new Map<string, Container>();
  const runtime: Runtime = { options, directory, pool, containers, isClosed: false };
  pool.fill();
  return {
    launch: (spec) => {
      const container = addContainer(runtime, { containerId: spec.containerId, handled: 0, isShared: false });
      launch(runtime, container, [spec], async (signal) => ({
        kind: 'launch',
        ...(await prepareTask(options, spec, signal)),
      }));
    },
    launchGroup: (group) => {
      const { containerId, tasks } = group;
      const container =
        containers.get(containerId) ?? addContainer(runtime, { containerId, handled: 0, isShared: true });
      launch(runtime, container, tasks, async (signal) => ({
        kind: 'launch-group',
        tasks: await prepareGroup(options, group, signal),
      }));
    },
    kill: (containerId, graceMs) => {
      const container = containers.get(parentContainer(containerId) ?? containerId);
      const launching = [...(container?.launches ?? [])].find(({ tasks }) =>
        tasks.some((spec) => spec.containerId === containerId),
      );
      if (container === undefined) return;
      if (launching === undefined) container.connection.send({ kind: 'kill', containerId, graceMs });
      else
        cancel(runtime, container, launching, {
          kind: 'exited',
          code: null,
          signal: 'SIGTERM',
          killed: true,
        });
    },
    destroy: (containerId) => {
      const container = containers.get(containerId);
      if (container === undefined) return;
      for (const launching of [...container.launches]) {
        cancel(runtime, container, launching, { kind: 'executor-terminated' });
      }
      container.connection.kill();
    },
    recover: (found) => {
      for (const container of found) recoverContainer(runtime, container);
      // Delete the leftover directories of finished tasks and of unused spare executors.
      for (const name of inherited) {
        const path = join(directory, name);
        if (containers.has(name) || ownerOf(join(path, EXECUTOR_IDENTITY)) !== null) continue;
        rmSync(path, { recursive: true, force: true });
      }
    },
    handledEvents: () =>
      Object.fromEntries([...containers.values()].map(({ id, connection }) => [id, connection.handled()])),
    sandboxDirectory: (taskId, containerId) => sandboxOf(options.workDirectory, { taskId, containerId }),
    close: () => {
      runtime.isClosed = true;
      for (const { launches, connection } of containers.values()) {
        for (const { preparing } of launches) preparing.abort();
        connection.close();
      }
      pool.close();
    },
  };
}

function addContainer(
  runtime: Runtime,
  { containerId: id, handled, isShared }: RecoveredContainer,
): Container {
  const { options, directory, pool, containers } = runtime;
  const connection = createExecutorConnection({
    directory: join(directory, id),
    handled,
    logger: options.logger,
    onEvent: (taskContainer, event) => {
      report(runtime, taskContainer ?? id, event);
      // Delay the next spare executor, because starting it now would take CPU time from the starting task.
      if (event.kind === 'running') void options.clock.sleep(REFILL_MS).then(pool.fill);
      if (event.kind === (isShared ? 'executor-ended' : 'exited')) forget(runtime, container);
    },
    onEnd: () => handleExecutorKilled(runtime, container),
  });
  const container: Container = {
    id,
    connection,
    isShared,
    launches: new Set(),
    starting: null,
    isUsed: false,
  };
  containers.set(id, container);
  return container;
}

function recoverContainer(runtime: Runtime, recovered: RecoveredContainer): void {
  const container = addContainer(runtime, recovered);
  container.isUsed = true;
  container.starting = Promise.resolve();
  setImmediate(() => {
    if (runtime.isClosed) return;
    const path = join(runtime.directory, container.id);
    if (statSync(path, { throwIfNoEntry: false }) === undefined) handleExecutorKilled(runtime, container);
    else container.connection.open();
  });
}

/** Launches tasks in a container. `prepare` sets up the sandbox and returns the request to send to the executor. */
function launch(
  runtime: Runtime,
  container: Container,
  tasks: readonly ContainerSpec[],
  prepare: (signal: AbortSignal) => Promise<ExecutorOrder>,
): void {
  const preparing = new AbortController();
  const { signal } = preparing;
  const launching: Launch = { tasks, preparing };
  container.launches.add(launching);
  const deliver = async (): Promise<void> => {
    const order = await prepare(signal);
    container.starting ??= startExecutor(runtime, container);
    await container.starting;
    if (signal.aborted) return;
    if (runtime.containers.get(container.id) !== container) {
      throw new ContainerError(
        'executor-start-failed',
        'the executor exited before the task could be launched',
      );
    }
    container.launches.delete(launching);
    container.isUsed = true;
    container.connection.send(order);
  };
  void deliver().catch((error: unknown) => {
    if (signal.aborted) return;
    runtime.options.logger.warn('container launch failed', { container: container.id, error });
    cancel(runtime, container, launching, eventOfFailure(error));
  });
}

function eventOfFailure(error: unknown): ContainerEvent {
  if (hasCode(error, 'executor-crashed')) return { kind: 'executor-terminated' };
  return { kind: 'fetch-failed', message: `Failed to launch container: ${describeError(error)}` };
}

async function startExecutor(runtime: Runtime, container: Container): Promise<void> {
  const executor = await runtime.pool.take();
  if (runtime.isClosed || runtime.containers.get(container.id) !== container) {
    runtime.pool.discard(executor);
    return;
  }
  renameSync(executor.directory, join(runtime.directory, container.id));
  container.connection.open();
}

/** Cancels a launch that has not been sent to the executor, and reports `event` for each of its tasks. */
function cancel(runtime: Runtime, container: Container, launching: Launch, event: ContainerEvent): void {
  launching.preparing.abort();
  container.launches.delete(launching);
  // Defer the events, so that the caller receives them only after its call has returned.
  setImmediate(() => {
    for (const { containerId } of launching.tasks) report(runtime, containerId, event);
    if (container.isUsed || container.launches.size > 0 || !runtime.containers.has(container.id)) return;
    if (container.isShared) report(runtime, container.id, { kind: 'executor-ended', status: 0 });
    forget(runtime, container);
  });
}

/** Handles an executor that died without recording its exit in its journal. */
function handleExecutorKilled(runtime: Runtime, container: Container): void {
  runtime.options.logger.warn('executor terminated', { container: container.id });
  if (container.isShared) {
    // Mesos kills nested containers together with their parent container, even with the posix launcher.
    container.connection.killTasks();
    report(runtime, container.id, { kind: 'executor-ended', status: KILLED_STATUS });
  } else report(runtime, container.id, { kind: 'executor-terminated' });
  forget(runtime, container);
}

function forget({ containers, options }: Runtime, container: Container): void {
  containers.delete(container.id);
  container.connection.close();
  container.connection.remove();
  void removeOldSandboxes(options.workDirectory, [...containers.keys()]);
}

function report({ options, isClosed }: Runtime, containerId: string, event: ContainerEvent): void {
  if (!isClosed) options.onEvent(containerId, event);
}
