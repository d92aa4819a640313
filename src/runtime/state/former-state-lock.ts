import { readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseProcStat } from '../../base/proc-stat.ts';

/** The scheduler process that is recorded in a lock file. */
export interface FormerHolder {
  /** The PID as the process itself sees it, inside its PID namespace. */
  readonly pid: number;
  /** The process start time, in clock ticks since boot. */
  readonly started: string;
  /** The kernel's boot ID, which changes on every boot. */
  readonly boot: string;
}

/** How long to watch the cluster record for writes by another scheduler. A busy scheduler writes every second. */
const WATCH_MS = 15_000;
const POLL_MS = 250;

/**
 * Whether a scheduler from the first etcd-mesos release is still running. That release does not use flock, so its lock
 * file may be left over from a crash. This function looks for the old scheduler in /proc. If the old scheduler could be
 * running where /proc cannot see it, the function watches the cluster record for writes instead.
 *
 * An idle scheduler may go undetected, but this is safe because the new scheduler increments the record's generation.
 * Members then reject the old scheduler's orders, and the old scheduler exits when its next write fails.
 */
export async function isFormerHolderAlive(
  holder: FormerHolder,
  lockPath: string,
  watchMs: number = WATCH_MS,
): Promise<boolean> {
  if (holder.boot === bootId()) {
    if (startOf(holder.pid) === holder.started) return true;
    if (seesEveryProcess()) return isInAnyContainer(holder);
  }
  const record = path.join(path.dirname(lockPath), 'record');
  const before = versionOf(record);
  for (let waitedMs = 0; waitedMs < watchMs; waitedMs += POLL_MS) {
    await sleep(POLL_MS);
    if (versionOf(record) !== before) return true;
  }
  return false;
}

/** The inode number of the initial PID namespace (`PROC_PID_INIT_INO` in the Linux source). */
const FIRST_PID_NAMESPACE = 'pid:[4026531836]';

function seesEveryProcess(): boolean {
  try {
    return readlinkSync('/proc/self/ns/pid') === FIRST_PID_NAMESPACE;
  } catch {
    return false;
  }
}

/** Searches all PID namespaces for a process with the start time and PID from the lock file. */
function isInAnyContainer({ pid, started }: FormerHolder): boolean {
  return readdirSync('/proc').some((name) => {
    if (!/^\d+$/.test(name) || startOf(Number(name)) !== started) return false;
    try {
      const numbers = /^NSpid:\s+(.*)$/m.exec(readFileSync(`/proc/${name}/status`, 'latin1'))?.[1];
      return numbers?.split(/\s+/).at(-1) === String(pid);
    } catch {
      return false;
    }
  });
}

function versionOf(file: string): string {
  const found = statSync(file, { throwIfNoEntry: false });
  return found === undefined ? '' : `${found.ino} ${found.mtimeMs} ${found.size}`;
}

/** Returns a process's start time in clock ticks since boot, or `null` if the process does not exist. */
export function startOf(pid: number): string | null {
  try {
    const { state, startTicks } = parseProcStat(readFileSync(`/proc/${pid}/stat`, 'latin1'));
    // Treat a zombie process (state `Z`) as no longer running.
    return state === 'Z' ? null : String(startTicks);
  } catch {
    return null;
  }
}

/** Returns the kernel's boot ID, which all containers on a machine share, or `''` if it cannot be read. */
export function bootId(): string {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim();
  } catch {
    return '';
  }
}
