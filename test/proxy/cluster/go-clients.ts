import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { basename, join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { GiveUp, until } from '../../wait.ts';

/* Runs clients.go, because only etcd's own Go client shows what that client repeats and resumes. */

const ROOT = join(import.meta.dirname, '../../..');
const STEP_MS_MAX = 120_000;
/** How long etcd lets a client wait for a write that it has dropped. */
export const DROPPED_WRITE_MS = 7_000;

/** Times are wall-clock times. */
export interface Write {
  readonly writer: number;
  readonly sentAtMs: number;
  readonly atMs: number;
  readonly error?: string;
  /** Set with `-swap`. */
  readonly id?: string;
  readonly revision?: number;
  readonly hasWon?: boolean;
}

export interface WatchEvent {
  /** The key. */
  readonly id: string;
  readonly revision: number;
}

type Line =
  | ({ readonly kind: 'write' } & Write)
  | ({ readonly kind: 'event' } & WatchEvent)
  | { readonly kind: 'end'; readonly error: string }
  | { readonly kind: 'renewal' | 'idle' };

export interface GoClients {
  readonly writes: readonly Write[];
  readonly events: readonly WatchEvent[];
  /** Why the watch or the lease has ended. */
  readonly ends: readonly string[];
  /** Whether every writer has succeeded with a request that it sent after this time. */
  haveWrittenSince(wallMs: number): boolean;
  awaitWrites(): Promise<void>;
  awaitRenewal(): Promise<void>;
  /** The longest time between the two moments in which one writer had no write acknowledged. */
  longestPauseMs(fromMs: number, toMs: number): number;
  /** Waits for the requests in flight. */
  stopWriters(): Promise<void>;
  close(): Promise<void>;
}

/** Builds the program with the client of the image's etcd version, and returns its path. Needs Go. */
export async function buildGoClients(source = join(import.meta.dirname, 'clients.go')): Promise<string> {
  const program = join(ROOT, `.cache/go-${basename(source, '.go')}`);
  await promisify(execFile)('go', ['build', '-o', program, source], { cwd: join(ROOT, 'docker/etcd') });
  return program;
}

export function startGoClients(program: string, writers: number, flags: readonly string[]): GoClients {
  const child = spawn(program, [`-writers=${writers}`, ...flags], { stdio: ['pipe', 'pipe', 'inherit'] });
  const closed = once(child, 'close');
  const writes: Write[] = [];
  const events: WatchEvent[] = [];
  const ends: string[] = [];
  const counts = { renewal: 0, idle: 0 };
  const acks = Array.from({ length: writers }, (): Write[] => []);
  createInterface({ input: child.stdout }).on('line', (text) => {
    const line = JSON.parse(text) as Line;
    if (line.kind === 'write') writes.push(line);
    else if (line.kind === 'event') events.push(line);
    else if (line.kind === 'end') ends.push(line.error);
    else counts[line.kind] += 1;
    if (line.kind === 'write' && line.error === undefined) acks[line.writer]?.push(line);
  });
  const awaitThat = async (what: string, condition: () => boolean): Promise<void> => {
    await until(what, STEP_MS_MAX, () => {
      if (child.exitCode !== null || ends.length > 0)
        throw new GiveUp(`the clients have ended: ${ends.join()}`);
      return condition();
    });
  };
  const haveWrittenSince = (wallMs: number): boolean =>
    acks.every((own) => (own.at(-1)?.sentAtMs ?? 0) > wallMs);
  return {
    ...{ writes, events, ends, haveWrittenSince },
    awaitWrites: async () => {
      const sinceMs = Date.now();
      await awaitThat('a write of every writer', () => haveWrittenSince(sinceMs));
    },
    awaitRenewal: async () => {
      const before = counts.renewal;
      await awaitThat('a renewal of the lease', () => counts.renewal > before);
    },
    longestPauseMs: (fromMs, toMs) =>
      acks
        .map((own) => [
          fromMs,
          ...own.map(({ atMs }) => atMs).filter((atMs) => atMs > fromMs && atMs < toMs),
          toMs,
        ])
        .flatMap((times) => times.map((atMs, at) => atMs - (times[at - 1] ?? atMs)))
        .reduce((longest, pauseMs) => Math.max(longest, pauseMs)),
    stopWriters: async () => {
      child.stdin.write('\n');
      await awaitThat('the writers to stop', () => counts.idle > 0);
    },
    close: async () => {
      child.stdin.on('error', () => undefined).end();
      await closed;
    },
  };
}
