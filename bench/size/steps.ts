import { readFile } from 'node:fs/promises';
import { clock, runUntilStopped } from '../../test/wait.ts';
import { usageOf } from '../process-usage.ts';
import type { Containers } from './containers.ts';
import { startIdleMeter } from './host.ts';
import type { Load, Period } from './load.ts';

const ROLES = ['etcd', 'supervisor', 'scheduler', 'follower', 'proxy', 'load'] as const;
type Role = (typeof ROLES)[number];
const SAMPLE_MS = 500;

interface Used {
  readonly cpuSeconds: number;
  readonly peakMb: number;
}

export interface Step {
  readonly seconds: number;
  readonly period: Period | undefined;
  /** The part of the time in which the members' cores were idle. */
  readonly idle: number;
  /** The mean processor time of a role's containers, and the most memory of one process, without the page cache. */
  readonly usage: ReadonlyMap<Role, Used>;
}

export function usedBy({ usage }: Step, role: Role): Used {
  const used = usage.get(role);
  if (used === undefined) throw new Error(`no ${role} was running`);
  return used;
}

/** In percent of one core. */
export const coreShareOf = (step: Step, role: Role): number =>
  (100 * usedBy(step, role).cpuSeconds) / step.seconds;

type Measure = (name: string, work: () => Promise<unknown>, load?: Load) => Promise<Step>;

/** Prints the head of a table, and returns a function that measures some work and prints its row. */
export function startTable(containers: Containers, note: (line: string) => void): Measure {
  const row = (...cells: readonly string[]): void => note(`| ${cells.join(' | ')} |`);
  const columns = [
    '',
    'time',
    'writes',
    'failed requests',
    '99th percentile',
    'slowest write',
    'idle',
    ...ROLES,
  ];
  row(...columns);
  row(...columns.map(() => '---'));
  return async (name, work, load) => {
    await load?.endPeriod();
    const endUsage = await startUsage(containers);
    const [startMs, idleSince] = [clock.monotonicMs(), startIdleMeter()];
    await work().catch(async (error: unknown) => {
      await endUsage();
      throw error;
    });
    const [seconds, idle] = [(clock.monotonicMs() - startMs) / 1000, idleSince()];
    const [usage, period] = await Promise.all([endUsage(), load?.endPeriod()]);
    const failures = Object.entries(period?.failures ?? {}).map(([error, count]) => `${count} (${error})`);
    const clients =
      period === undefined
        ? ['', '', '', '']
        : [
            String(period.writes),
            failures.join(', ') || '0',
            `${period.p99Ms.toFixed(0)} ms`,
            `${period.slowestMs.toFixed(0)} ms`,
          ];
    const processes = ROLES.map((role) => usage.get(role)).map((used) =>
      used === undefined
        ? ''
        : `${((100 * used.cpuSeconds) / seconds).toFixed(0)} %, ${used.peakMb.toFixed(0)} MB`,
    );
    row(name, `${seconds.toFixed(1)} s`, ...clients, `${(100 * idle).toFixed(0)} %`, ...processes);
    if (containers.memoryKills() > 0) throw new Error('a process was killed for memory');
    return { seconds, period, idle, usage };
  };
}

interface Sampled {
  readonly role: Role;
  readonly container: string;
  readonly fromSeconds: number;
  readonly cpuSeconds: number;
  readonly peakMb: number;
}

async function startUsage(containers: Containers): Promise<() => Promise<Step['usage']>> {
  const seen = new Map<number, Sampled>();
  const sample = async (isFirst: boolean): Promise<unknown> =>
    // A process may end while it is read.
    await Promise.allSettled(
      containers.processes().map(async ({ name, pid }) => {
        const { cpuSeconds, anonymousMb } = await usageOf(pid);
        const isEtcd = (await readFile(`/proc/${pid}/comm`, 'utf8')).startsWith('etcd');
        const role = ROLES.find((one) => one === name) ?? (isEtcd ? 'etcd' : 'supervisor');
        const { fromSeconds = isFirst ? cpuSeconds : 0, peakMb = 0 } = seen.get(pid) ?? {};
        seen.set(pid, {
          role,
          container: name,
          fromSeconds,
          cpuSeconds,
          peakMb: Math.max(peakMb, anonymousMb || 0),
        });
      }),
    );
  await sample(true);
  const stop = runUntilStopped(async (signal) => {
    while (!signal.aborted) await clock.sleep(SAMPLE_MS, signal).then(() => sample(false));
  });
  return async () => {
    await stop();
    return new Map(
      [...Map.groupBy(seen.values(), ({ role }) => role)].map(([role, all]) => {
        const total = all.reduce((sum, one) => sum + one.cpuSeconds - one.fromSeconds, 0);
        const cpuSeconds = total / new Set(all.map(({ container }) => container)).size;
        return [role, { cpuSeconds, peakMb: Math.max(...all.map(({ peakMb }) => peakMb)) }];
      }),
    );
  };
}
