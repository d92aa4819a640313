import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { type ProcStat, parseProcStat } from '../../base/proc-stat.ts';

export interface ProcessEntry extends ProcStat {
  readonly pid: number;
}

/** Identifies a process uniquely. The start time is included because PIDs are reused. */
export interface ProcessIdentity {
  readonly pid: number;
  readonly startTicks: number;
}

export type ProcessTable = ReadonlyMap<number, ProcessEntry>;

/** When a process tree is paused, the process table is scanned up to this many times to find newly forked children. */
const STOP_ROUNDS_MAX = 10;
/** The maximum number of kill rounds, in case processes keep respawning. */
const KILL_ROUNDS_MAX = 50;

function readProcess(pid: number): ProcessEntry | null {
  let text: string;
  try {
    text = readFileSync(`/proc/${pid}/stat`, 'latin1');
  } catch {
    return null;
  }
  return { pid, ...parseProcStat(text) };
}

/** Returns all processes on this machine, excluding zombies. */
export function readProcessTable(): ProcessTable {
  const table = new Map<number, ProcessEntry>();
  for (const name of readdirSync('/proc')) {
    if (!/^\d+$/.test(name)) continue;
    const entry = readProcess(Number(name));
    if (entry !== null && !hasExited(entry)) table.set(entry.pid, entry);
  }
  return table;
}

export function isAlive(identity: ProcessIdentity): boolean {
  const entry = readProcess(identity.pid);
  return entry !== null && !hasExited(entry) && entry.startTicks === identity.startTicks;
}

export function identify(pid: number): ProcessIdentity | null {
  const entry = readProcess(pid);
  return entry === null ? null : { pid, startTicks: entry.startTicks };
}

/** Writes this process's PID and start time to `file`. With flag `wx`, throws if the file exists. */
export function writeOwner(file: string, options: { readonly flag?: 'wx' } = {}): void {
  writeFileSync(file, JSON.stringify(identify(process.pid)), options);
}

/** Reads a PID file written by {@link writeOwner}. Returns `null` if the file is missing or the process has exited. */
export function ownerOf(file: string): ProcessIdentity | null {
  try {
    const owner = JSON.parse(readFileSync(file, 'utf8')) as ProcessIdentity;
    return isAlive(owner) ? owner : null;
  } catch {
    return null;
  }
}

/**
 * Returns the PIDs of `roots`, their descendants, and all processes in the same process groups or sessions. This works
 * even if a root process has exited. PID 1 and the processes in the caller's own session are excluded.
 */
export function processTree(table: ProcessTable, roots: Iterable<number>): ReadonlySet<number> {
  const children = groupBy(table, (entry) => entry.parentPid);
  const groups = groupBy(table, (entry) => entry.groupId);
  const sessions = groupBy(table, (entry) => entry.sessionId);
  const own = readProcess(process.pid);
  const found = new Set<number>();
  const queue = [...roots].flatMap((root) => [
    root,
    ...(groups.get(root) ?? []),
    ...(sessions.get(root) ?? []),
  ]);
  for (let pid = queue.pop(); pid !== undefined; pid = queue.pop()) {
    const entry = table.get(pid);
    if (entry === undefined || found.has(pid)) continue;
    if (pid === 1 || pid === process.pid || entry.sessionId === own?.sessionId) continue;
    found.add(pid);
    queue.push(...(children.get(pid) ?? []));
    if (entry.groupId > 1) queue.push(...(groups.get(entry.groupId) ?? []));
    if (entry.sessionId > 1) queue.push(...(sessions.get(entry.sessionId) ?? []));
  }
  return found;
}

/**
 * Sends a signal to `roots` and their process trees. The processes are paused first. Otherwise, a process could fork a
 * child that never receives the signal.
 */
export function signalTree(roots: readonly number[], signal: 'SIGTERM' | 'SIGKILL'): void {
  const stopped = new Set<number>();
  for (let round = 0; round < STOP_ROUNDS_MAX; round += 1) {
    const fresh = [...processTree(readProcessTable(), [...roots, ...stopped])].filter(
      (pid) => !stopped.has(pid),
    );
    if (fresh.length === 0) break;
    for (const pid of fresh) {
      stopped.add(pid);
      sendSignal(pid, 'SIGSTOP');
    }
  }
  for (const pid of stopped) sendSignal(pid, signal);
  if (signal !== 'SIGKILL') for (const pid of stopped) sendSignal(pid, 'SIGCONT');
}

/**
 * Repeatedly calls `find` and kills the processes it returns, until it finds no more.
 * @returns the PIDs that survived, for example because they are stuck in the kernel or belong to another user
 */
export async function killUntilGone(
  find: (table: ProcessTable) => ReadonlySet<number>,
  pause: () => Promise<void>,
): Promise<ReadonlySet<number>> {
  let found: ReadonlySet<number> = new Set();
  for (let round = 0; round < KILL_ROUNDS_MAX; round += 1) {
    found = find(readProcessTable());
    if (found.size === 0) return found;
    for (const pid of found) sendSignal(pid, 'SIGSTOP');
    // Scan again to catch any children that were forked just before their parents received SIGSTOP.
    for (const pid of find(readProcessTable())) sendSignal(pid, 'SIGKILL');
    await pause();
  }
  return found;
}

/** The processes that were started with `NAME=value` in their environment. */
export function processesWithVariable(table: ProcessTable, line: string): ReadonlySet<number> {
  const found = new Set<number>();
  for (const pid of table.keys()) {
    if (pid !== process.pid && hasVariable(pid, line)) found.add(pid);
  }
  return found;
}

/** Returns `false` if the process has exited or belongs to another user. */
export function sendSignal(pid: number, signal: NodeJS.Signals): boolean {
  try {
    return process.kill(pid, signal);
  } catch {
    return false;
  }
}

function hasVariable(pid: number, line: string): boolean {
  try {
    const environment = readFileSync(`/proc/${pid}/environ`, 'latin1');
    return environment.startsWith(`${line}\0`) || environment.includes(`\0${line}\0`);
  } catch {
    return false;
  }
}

function hasExited(entry: ProcessEntry): boolean {
  return entry.state === 'Z' || entry.state === 'X';
}

function groupBy(table: ProcessTable, key: (entry: ProcessEntry) => number): ReadonlyMap<number, number[]> {
  const grouped = new Map<number, number[]>();
  for (const entry of table.values()) {
    const members = grouped.get(key(entry));
    if (members === undefined) grouped.set(key(entry), [entry.pid]);
    else members.push(entry.pid);
  }
  return grouped;
}
