import { readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs';
import { describeError, hasCode } from '../base/errors.ts';
import type { Clock } from '../base/ports.ts';
import { type ProcStat, parseProcStat } from '../base/proc-stat.ts';
import { LAUNCH_VARIABLE } from '../protocol/launch.ts';
import { MEMBER_VARIABLE, memberMark } from './etcd-command.ts';
import { type FoundProcess, OrphanError, type Orphans, type PortHolder } from './orphans.ts';

export interface ProcOrphansOptions {
  readonly clock: Clock;
  readonly cluster: string;
  readonly seat: string;
  /** The absolute path of this member's volume. */
  readonly volumePath: string;
  readonly ports: readonly number[];
  /** The supervisor's own PID. This process and its ancestors are never killed. */
  readonly ownPid: number;
  readonly kill: (pid: number, signal: 'SIGKILL') => void;
}

/** How long to wait for killed processes to exit. A process that is stuck in the kernel may never exit. */
const EXIT_MS_MAX = 10_000;
const EXIT_POLL_MS = 10;
/** The TCP_LISTEN state as shown in `/proc/net/tcp`. */
const LISTENING = '0A';

/** Implements {@link Orphans} using `/proc`. Only processes that are visible to the current user are found. */
export function createProcOrphans(options: ProcOrphansOptions): Orphans {
  return {
    async sweep(signal) {
      let processes = readProcesses(options);
      const killed: FoundProcess[] = [];
      // Kill supervisors first so that they cannot restart etcd. Then scan again to catch any newly started etcd.
      for (const kind of ['supervisor', 'etcd'] as const) {
        if (killed.length > 0) processes = readProcesses(options);
        const found = processes.filter((process) => process.kind === kind);
        for (const process of found) killProcess(process, options);
        await waitForExit(found, options.clock, signal);
        killed.push(...found.map(({ pid, command }) => ({ pid, command })));
      }
      return { killed, foreign: portHolders(options) };
    },
  };
}

interface ProcessInfo extends FoundProcess {
  readonly kind: 'supervisor' | 'etcd' | 'other';
  /** The process start time, which is used to detect PID reuse. */
  readonly startTicks: number;
}

function readProcesses(options: ProcOrphansOptions): readonly ProcessInfo[] {
  const untouched = ancestorsOf(options.ownPid);
  return pids()
    .filter((pid) => !untouched.has(pid))
    .flatMap((pid) => {
      const seen = attempt(() => inspect(pid, options));
      return seen === null ? [] : [seen];
    });
}

function inspect(pid: number, options: ProcOrphansOptions): ProcessInfo {
  const { startTicks } = statOf(pid);
  const words = readFileSync(`/proc/${pid}/cmdline`, 'utf8')
    .split('\0')
    .filter((word) => word !== '');
  const command = words.join(' ').slice(0, 300);
  return { pid, command, startTicks, kind: kindOf(pid, words, options) };
}

function kindOf(pid: number, words: readonly string[], options: ProcOrphansOptions): ProcessInfo['kind'] {
  // Kernel threads and zombies have no command line.
  if (words.length === 0) return 'other';
  const environment = attempt(() => readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0')) ?? [];
  const variable = (name: string) =>
    environment.find((entry) => entry.startsWith(`${name}=`))?.slice(name.length + 1);
  if (variable(MEMBER_VARIABLE) === memberMark(options)) return 'etcd';
  if (words.includes('run-member') && isLaunchOf(variable(LAUNCH_VARIABLE), options)) return 'supervisor';
  return looksLikeEtcd(words) && holdsLog(pid, options.volumePath) ? 'etcd' : 'other';
}

/** Whether a command line looks like etcd's. This cheap check avoids listing the open files of every process. */
function looksLikeEtcd(words: readonly string[]): boolean {
  return words[0]?.includes('etcd') === true || words.some((word) => /^--?data-dir\b/.test(word));
}

function isLaunchOf(text: string | undefined, options: ProcOrphansOptions): boolean {
  const launch = attempt(() => JSON.parse(text ?? '') as { cluster?: unknown; seat?: unknown } | null);
  return launch?.cluster === options.cluster && launch.seat === options.seat;
}

/**
 * Whether a process has opened the etcd database or WAL on this member's volume. The volume is identified by its device
 * and inode numbers, because the process may see it at a different path.
 */
function holdsLog(pid: number, volumePath: string): boolean {
  const volume = attempt(() => statSync(volumePath));
  if (volume === null) return false;
  return openFiles(pid).some(({ link, path }) => {
    const layout = /^(.*)\/epoch-\d+\/data\/member\/(?:snap\/db|wal\/[^/]+\.wal)$/.exec(path);
    if (layout === null) return false;
    // The process may be in another mount namespace, so resolve the path through `/proc/<pid>/root`.
    const root = attempt(() => statSync(`/proc/${pid}/root${layout[1] ?? ''}`));
    const file = attempt(() => statSync(link));
    return root !== null && file !== null && root.dev === volume.dev && root.ino === volume.ino;
  });
}

function openFiles(pid: number): readonly { readonly link: string; readonly path: string }[] {
  const names = attempt(() => readdirSync(`/proc/${pid}/fd`)) ?? [];
  return names.flatMap((name) => {
    const link = `/proc/${pid}/fd/${name}`;
    const path = attempt(() => readlinkSync(link));
    return path === null ? [] : [{ link, path }];
  });
}

/** Returns the processes that are listening on this member's ports. Call this after killing leftover processes. */
function portHolders(options: ProcOrphansOptions): readonly PortHolder[] {
  const inodes = new Map<string, number>();
  for (const table of ['tcp', 'tcp6']) {
    for (const line of (attempt(() => readFileSync(`/proc/self/net/${table}`, 'utf8')) ?? '')
      .split('\n')
      .slice(1)) {
      const [, local = '', , state, , , , , , inode = ''] = line.trim().split(/\s+/);
      const port = Number.parseInt(local.slice(local.lastIndexOf(':') + 1), 16);
      if (state === LISTENING && options.ports.includes(port)) inodes.set(inode, port);
    }
  }
  if (inodes.size === 0) return [];
  const holders = new Map<number, PortHolder>();
  for (const port of inodes.values()) holders.set(port, { port, process: null });
  for (const pid of pids()) {
    for (const { path } of openFiles(pid)) {
      const port = inodes.get(/^socket:\[(\d+)\]$/.exec(path)?.[1] ?? '');
      const process = port === undefined ? null : attempt(() => inspect(pid, options));
      if (port !== undefined && process !== null) {
        holders.set(port, { port, process: { pid, command: process.command } });
      }
    }
  }
  // Ignore the supervisor's own listener.
  return [...holders.values()].filter((holder) => holder.process?.pid !== options.ownPid);
}

function killProcess(process: ProcessInfo, options: ProcOrphansOptions): void {
  // Skip the process if its PID has been reused since `/proc` was scanned.
  if (attempt(() => statOf(process.pid))?.startTicks !== process.startTicks) return;
  try {
    options.kill(process.pid, 'SIGKILL');
  } catch (error) {
    if (hasCode(error, 'ESRCH')) return;
    throw new OrphanError(
      'still-alive',
      `failed to kill pid ${process.pid} (${process.command}): ${describeError(error)}`,
      {
        cause: error,
        hint: 'An earlier task left this process running. Kill it manually, as root or as the user that owns it.',
      },
    );
  }
}

async function waitForExit(
  processes: readonly ProcessInfo[],
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  const untilMs = clock.monotonicMs() + EXIT_MS_MAX;
  for (const process of processes) {
    while (isAlive(process)) {
      if (signal.aborted || clock.monotonicMs() > untilMs) {
        throw new OrphanError(
          'still-alive',
          `pid ${process.pid} (${process.command}) did not exit after SIGKILL`,
        );
      }
      await clock.sleep(EXIT_POLL_MS, signal);
    }
  }
}

/**
 * A zombie process counts as dead, because it holds no resources and may never be reaped. However, Linux also reports a
 * process as a zombie if only its main thread has exited. Such a process counts as alive.
 */
function isAlive(process: ProcessInfo): boolean {
  const now = attempt(() => statOf(process.pid));
  if (now === null || now.startTicks !== process.startTicks) return false;
  const threads = attempt(() => readdirSync(`/proc/${process.pid}/task`).length) ?? 0;
  return now.state !== 'Z' && now.state !== 'X' ? true : threads > 1;
}

function ancestorsOf(pid: number): ReadonlySet<number> {
  const found = new Set<number>();
  for (let current = pid; current > 0 && !found.has(current); ) {
    found.add(current);
    current = attempt(() => statOf(current).parentPid) ?? 0;
  }
  return found;
}

function statOf(pid: number): ProcStat {
  return parseProcStat(readFileSync(`/proc/${pid}/stat`, 'latin1'));
}

function pids(): readonly number[] {
  try {
    return readdirSync('/proc')
      .filter((name) => /^\d+$/.test(name))
      .map(Number);
  } catch (cause) {
    throw new OrphanError('unsupported', '/proc cannot be read', {
      cause,
      hint: 'Members require Linux with the proc file system mounted.',
    });
  }
}

/** Returns `null` if `read` throws. Reading `/proc` can fail if the process has exited or belongs to another user. */
function attempt<T>(read: () => T): T | null {
  try {
    return read();
  } catch {
    return null;
  }
}
