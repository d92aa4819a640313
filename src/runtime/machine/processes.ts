import { type ChildProcess, spawn } from 'node:child_process';
import type { Readable } from 'node:stream';
import { StringDecoder } from 'node:string_decoder';
import {
  ProcessError,
  type ProcessExit,
  type Processes,
  type ProcessSpec,
  type RunningProcess,
} from '../../base/ports.ts';

/** The length at which output lines are truncated. Only etcd's crash output is likely to reach this limit. */
const LINE_CHARACTERS_MAX = 64 * 1024;

/**
 * Starts child processes in the parent's process group, so that signals sent to the Mesos task also reach the children.
 * The children do not inherit the environment.
 */
export function createProcesses(): Processes {
  return {
    start: (spec) =>
      new Promise((resolve, reject) => {
        const child = spawn(spec.command, [...spec.args], {
          cwd: spec.cwd,
          env: { ...spec.env },
          stdio: ['ignore', 'pipe', 'pipe', spec.inherited ?? 'ignore'],
        });
        const fail = (cause: NodeJS.ErrnoException) => reject(startErrorOf(spec, cause));
        child.once('error', fail);
        child.once('spawn', () => {
          child.off('error', fail);
          resolve(runningProcess(child, spec));
        });
      }),
  };
}

function runningProcess(child: ChildProcess, spec: ProcessSpec): RunningProcess {
  // A signal to a child that has just exited causes an `error` event. Without a handler, this process would crash.
  child.on('error', () => {});
  forwardLines(child.stdout, (line) => spec.onLine?.(line, 'stdout'));
  forwardLines(child.stderr, (line) => spec.onLine?.(line, 'stderr'));
  const exit = new Promise<ProcessExit>((resolve) => {
    let ended: ProcessExit | null = null;
    child.once('exit', (code, signal) => {
      ended = { code, signal };
      // Do not rely on the `close` event, because it does not fire while a descendant keeps the pipes open.
      setTimeout(() => resolve({ code, signal }), LAST_LINES_MS).unref();
    });
    child.once('close', (code, signal) => resolve(ended ?? { code, signal }));
  });
  return {
    pid: child.pid ?? 0,
    exit,
    signal: (signal) => void child.kill(signal),
  };
}

/** How long to wait for remaining output after a process has exited. */
const LAST_LINES_MS = 500;

function forwardLines(stream: Readable | null, onLine: (line: string) => void): void {
  const decoder = new StringDecoder('utf8');
  let rest = '';
  stream?.on('data', (chunk: Buffer) => {
    const parts = (rest + decoder.write(chunk)).split('\n');
    rest = parts.pop() ?? '';
    for (const line of parts) onLine(line.slice(0, LINE_CHARACTERS_MAX));
    // Limit the memory used by an unterminated line.
    if (rest.length > LINE_CHARACTERS_MAX) rest = rest.slice(0, LINE_CHARACTERS_MAX);
  });
  stream?.on('end', () => {
    if (rest !== '') onLine(rest);
    rest = '';
  });
  stream?.on('error', () => {});
}

function startErrorOf(spec: ProcessSpec, cause: NodeJS.ErrnoException): ProcessError {
  if (cause.code === 'ENOENT') {
    // ENOENT can also mean that the working directory is missing.
    return new ProcessError(
      'not-found',
      `${spec.command} was not found, or the working directory ${spec.cwd} does not exist`,
      { cause },
    );
  }
  if (cause.code === 'EACCES') {
    return new ProcessError('not-executable', `${spec.command} is not executable`, { cause });
  }
  return new ProcessError('start-failed', `${spec.command} could not be started: ${cause.message}`, {
    cause,
  });
}
