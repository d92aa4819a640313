import { constants, fstatSync, ftruncateSync, readFileSync } from 'node:fs';
import { open, rename, rm } from 'node:fs/promises';
import path from 'node:path';
import { hasCode } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';

/*
 * Rotates a task's stdout and stderr, because by default Mesos lets these files grow without limit. This module does
 * nothing if stdout and stderr are pipes, as on DC/OS, where the agent rotates the logs.
 */

/** A log that exceeds this size is rotated to `stdout.1` or `stderr.1`, replacing the previous rotated file. */
const LOG_BYTES_MAX = 16 * 1024 ** 2;
const CHECK_MS = 60_000;
const COPY_BYTES = 1024 ** 2;

/** A log file that this process has open. */
export interface OpenLog {
  readonly name: string;
  readonly descriptor: number;
}
const OWN_LOGS: readonly OpenLog[] = [
  { name: 'stdout', descriptor: 1 },
  { name: 'stderr', descriptor: 2 },
];

export interface LogRotation {
  /** The directory for rotated logs. */
  readonly directory: string;
  readonly clock: Clock;
  readonly log: Logger;
  /** The logs to rotate. Defaults to stdout and stderr. */
  readonly logs?: readonly OpenLog[];
  /** The file size that triggers rotation. Defaults to 16 MiB. */
  readonly bytesMax?: number;
}

/** Rotates the logs until `signal` aborts. Retries a failed rotation, but reports only the first failure per log. */
export async function rotateLogs(rotation: LogRotation, signal: AbortSignal): Promise<void> {
  const { clock, log, directory, logs = OWN_LOGS, bytesMax = LOG_BYTES_MAX } = rotation;
  const reported = new Set<string>();
  while (!signal.aborted) {
    for (const openLog of logs) {
      try {
        if (isTooLarge(openLog.descriptor, bytesMax)) await rotate(openLog, directory);
      } catch (error) {
        if (!reported.has(openLog.name)) log.warn('failed to rotate log', { name: openLog.name, error });
        reported.add(openLog.name);
      }
    }
    await clock.sleep(CHECK_MS, signal);
  }
}

function isTooLarge(descriptor: number, bytesMax: number): boolean {
  const status = fstatSync(descriptor);
  return status.isFile() && status.size > bytesMax && appends(descriptor);
}

/** Whether the file was opened with O_APPEND. Without that flag, a write after truncation would leave a hole. */
function appends(descriptor: number): boolean {
  const flags = /^flags:\s*([0-7]+)$/m.exec(readFileSync(`/proc/self/fdinfo/${descriptor}`, 'utf8'))?.[1];
  return (Number.parseInt(flags ?? '0', 8) & constants.O_APPEND) !== 0;
}

/**
 * Copies the log file and then truncates it. Renaming would not work, because the executor and the agent also have the
 * file open. No line that this process logs is lost, because the file is truncated synchronously as soon as the copy is
 * complete.
 */
async function rotate({ name, descriptor }: OpenLog, directory: string): Promise<void> {
  const target = path.join(directory, `${name}.1`);
  const draft = `${target}.new`;
  const source = await open(`/proc/self/fd/${descriptor}`, 'r');
  try {
    const copy = await open(draft, 'w');
    try {
      const buffer = Buffer.alloc(COPY_BYTES);
      for (let position = 0; ; ) {
        const { bytesRead } = await source.read(buffer, 0, buffer.length, position);
        await copy.writeFile(buffer.subarray(0, bytesRead));
        position += bytesRead;
        if (position >= fstatSync(descriptor).size) break;
      }
      ftruncateSync(descriptor, 0);
    } finally {
      await copy.close();
    }
    await rename(draft, target);
  } catch (error) {
    await rm(draft, { force: true });
    // Delete the previous rotated log to free space for the next attempt.
    if (hasCode(error, 'ENOSPC')) await rm(target, { force: true });
    throw error;
  } finally {
    await source.close();
  }
}
