import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync, writeSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import type { Clock } from '../../base/ports.ts';
import type { ContainerEvent, ContainerSpec } from './container-runtime.ts';
import type { PreparedTask } from './executor-protocol.ts';
import { type Probe, runCheck, runHealthCheck } from './health-check.ts';
import { signalTree } from './process-table.ts';
import { linkVolumes } from './sandbox.ts';
import { createTaskKill } from './task-kill.ts';

export interface RunningTask {
  kill(graceMs: number): void;
}

export interface TaskOptions {
  readonly task: PreparedTask;
  readonly clock: Clock;
  /** The executor's PID, or `null` for a task in a task group. If `null`, events report the task's PID instead. */
  readonly executorPid: number | null;
  /** The final event is always `exited`, and may be emitted before {@link startTask} returns. */
  readonly onEvent: (event: ContainerEvent, taskPid?: number) => void;
}

export function startTask({ task, clock, executorPid, onEvent }: TaskOptions): RunningTask {
  const { spec, sandbox } = task;
  onEvent({ kind: 'starting', executorPid });
  const stderr = openSync(join(sandbox, 'stderr'), 'a');
  const stdout = openSync(join(sandbox, 'stdout'), 'a');
  let child: ChildProcess;
  try {
    linkVolumes(spec.volumes, sandbox);
    child = spawnCommand(task, stdout, stderr);
  } catch (error) {
    return failToStart(error);
  }
  const checking = new AbortController();
  const killing = createTaskKill(clock, (name) => {
    if (child.pid !== undefined) signalTree([child.pid], name);
  });
  let killed = false;

  const kill = (graceMs: number, becauseUnhealthy: boolean): void => {
    checking.abort();
    if (!killed) onEvent({ kind: 'killing', becauseUnhealthy });
    killed = true;
    killing.start(graceMs);
  };

  child.once('spawn', () => {
    onEvent({ kind: 'running', executorPid: executorPid ?? child.pid ?? 0 }, child.pid);
    const onTooManyFailures = () => kill(spec.killGraceMs, true);
    startChecks(spec, { clock, signal: checking.signal, onEvent, onTooManyFailures });
  });
  child.once('error', (error) => {
    if (child.pid === undefined) failToStart(error);
  });
  child.once('exit', (code, signal) => {
    checking.abort();
    killing.stop();
    onEvent({ kind: 'exited', code, signal, killed });
  });
  return { kill: (graceMs) => kill(graceMs, false) };

  /** Handles a failed start as Mesos does: writes the reason to stderr and reports exit code 1. */
  function failToStart(error: unknown): RunningTask {
    writeSync(
      stderr,
      `Failed to execute command: ${error instanceof Error ? error.message : String(error)}\n`,
    );
    closeSync(stdout);
    onEvent({ kind: 'running', executorPid: executorPid ?? process.pid });
    onEvent({ kind: 'exited', code: 1, signal: null, killed: false });
    return { kill: () => undefined };
  }
}

function spawnCommand({ spec, sandbox, environment, owner }: PreparedTask, stdout: number, stderr: number) {
  const { command } = spec;
  const own = (command.environment?.variables ?? []).map(({ name, value }) => [name, value] as const);
  const options = {
    ...owner,
    cwd: sandbox,
    env: { ...environment, ...Object.fromEntries(own) },
    stdio: ['ignore', stdout, stderr] as ['ignore', number, number],
    // Give the task its own session, so that all of its processes can be found by session ID.
    detached: true,
  };
  // Like Mesos, look for the shell in the task's PATH.
  if (command.shell !== false) return spawn('sh', ['-c', command.value ?? ''], options);
  // In Mesos, the argument list includes argv[0].
  const [argv0, ...args] = command.arguments ?? [];
  return spawn(command.value ?? '', args, argv0 === undefined ? options : { ...options, argv0 });
}

interface CheckContext extends Pick<TaskOptions, 'clock' | 'onEvent'> {
  readonly signal: AbortSignal;
  readonly onTooManyFailures: () => void;
}

function startChecks({ healthCheck, check }: ContainerSpec, context: CheckContext): void {
  const { clock, signal, onEvent, onTooManyFailures } = context;
  if (healthCheck !== null) {
    const probe = createTcpProbe(healthCheck.tcp?.port ?? 0, clock);
    const onHealth = (healthy: boolean) => onEvent({ kind: 'health', healthy });
    void runHealthCheck({ check: healthCheck, clock, signal, probe, onHealth, onTooManyFailures });
  }
  if (check !== undefined) {
    const probe = createTcpProbe(check.tcp?.port ?? 0, clock);
    void runCheck({ check, clock, signal, probe, onStatus: (status) => onEvent({ kind: 'check', status }) });
  }
}

/** Creates a probe that connects to the given port on 127.0.0.1. */
export function createTcpProbe(port: number, clock: Clock): Probe {
  return async (timeoutMs, signal) => {
    const settled = new AbortController();
    const socket = connect({ host: '127.0.0.1', port });
    const connected = new Promise<boolean>((resolve) => {
      socket.once('connect', () => resolve(true));
      socket.once('error', () => resolve(false));
    });
    const late = clock.sleep(timeoutMs, AbortSignal.any([signal, settled.signal])).then(() => false);
    const succeeded = await Promise.race([connected, late]);
    settled.abort();
    socket.destroy();
    return succeeded;
  };
}
