import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import { readProcessTable } from '../src/local/containers/process-table.ts';
import { signalAll } from './signals.ts';

/* Everything here is synchronous, so that an interrupted benchmark starts nothing new meanwhile. */

const REMOVAL_MS_MAX = 30_000;
const RETRY_MS = 100;
const removals: (() => void)[] = [];

/** However the run ends, short of SIGKILL, it leaves no process and no temporary file. */
export function leaveNothingBehind(): void {
  const directory = scratchDirectory(tmpdir());
  // Tasks may run as another user.
  chmodSync(directory, 0o1777);
  process.env['TMPDIR'] = directory;
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.on(signal, () => process.exit(128 + constants.signals[signal]));
  process.on('exit', () => {
    // Stopped processes have no new children.
    signalAll('SIGSTOP', descendants());
    signalAll('SIGKILL', descendants());
    for (const remove of removals) retry(remove);
  });
}

/** `remove` is repeated while it throws, because a killed process takes a moment to end. */
export function removeAtExit(remove: () => void): void {
  removals.push(remove);
}

export function scratchDirectory(parent: string): string {
  const directory = mkdtempSync(join(parent, 'etcd-mesos-bench-'));
  removeAtExit(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

function descendants(): readonly number[] {
  const children = Map.groupBy(readProcessTable().values(), ({ parentPid }) => parentPid);
  const below = (parent: number): readonly number[] =>
    (children.get(parent) ?? []).flatMap(({ pid }) => [pid, ...below(pid)]);
  return below(process.pid);
}

function retry(remove: () => void, leftMs = REMOVAL_MS_MAX): void {
  try {
    remove();
  } catch (error) {
    if (leftMs <= 0) {
      console.error(`cannot clean up: ${error}`);
      return;
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS);
    retry(remove, leftMs - RETRY_MS);
  }
}
