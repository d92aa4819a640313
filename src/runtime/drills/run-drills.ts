import { describeError, hasCode } from '../../base/errors.ts';
import { countOf } from '../../base/quantities.ts';
import type { Drill } from '../../drills/drill.ts';
import { DrillError } from '../../drills/drill-error.ts';
import type { CopyFaults, Faults, Timeouts } from '../../drills/drill-site.ts';
import { type DrillWorld, type Objectives, runDrill } from '../../drills/run-drill.ts';
import type { DrillProgress } from '../../drills/staging.ts';
import { type DrillReport, NOT_MEASURED, previousOf } from '../../protocol/api/drill-report.ts';
import type { SchedulerClient } from '../http/scheduler-client.ts';
import { createSystemClock } from '../machine/clock.ts';
import { type Copy, type CopyRequest, prepareCopy } from './copy.ts';
import { readOriginal } from './copy-original.ts';
import { connectorFor } from './etcd3-client.ts';
import { readHistory, storeReport } from './history-client.ts';
import { openLiveSite } from './live-site.ts';
import { newDrillId, originOf, trialWorld } from './trial-world.ts';

export interface DrillListener extends DrillProgress {
  note(text: string): void;
  begins(name: string): void;
  /** @param previous the last result of the same drill in the same place */
  ended(report: DrillReport, previous: DrillReport | null): void;
}

export interface DrillRun<Offered extends Faults> {
  readonly drills: readonly Drill<Offered>[];
  /** Whether drills that need a larger cluster are left out, instead of being refused. */
  readonly mayLeaveOut: boolean;
  readonly objectives: Objectives;
  readonly listener: DrillListener;
  readonly signal: AbortSignal;
}

/** The wait for a hanging or damaged member in an empty copy. */
const SHORT_TIMEOUT_MS = 10_000;
/** A member that is loading its database at this rate must not time out. */
const LOADED_BYTES_PER_MS = 50_000;

export async function runLiveDrills(
  api: SchedulerClient,
  passwordFile: string | undefined,
  run: DrillRun<Faults>,
): Promise<void> {
  const site = await openLiveSite(api, passwordFile, run.listener.note);
  try {
    const { objectives, listener: progress } = run;
    const view = await site.view();
    const world = {
      site,
      objectives,
      origin: originOf(view),
      progress,
      clock: createSystemClock(),
      connect: connectorFor(site.access),
      copy: null,
    };
    const drills = fitting(run, view.size);
    await runInTurn(
      { ...run, drills },
      world,
      await readHistory(api),
      async (report) => report.outcome === 'passed',
    );
  } finally {
    await site.close();
  }
}

/** @param api the real cluster's scheduler, or `null` if there is none */
export async function runDrillsOnCopy(
  api: SchedulerClient | null,
  request: Omit<CopyRequest, 'original'>,
  run: DrillRun<CopyFaults>,
): Promise<void> {
  const { listener, objectives } = run;
  const original = await readOriginal(api);
  const origin = originOf(original.view);
  const size = request.size ?? original.view?.size;
  const drills = size === undefined ? run.drills : fitting(run, size);
  const warn = (what: string) => (error: unknown) => listener.note(`${what}: ${describeError(error)}`);
  const history = (api && (await readHistory(api).catch(warn('no history')))) ?? [];
  const keep = async (report: DrillReport): Promise<void> => {
    if (api !== null)
      await storeReport(api, report, run.signal).catch(warn('the report is not in the history'));
  };
  const copy = await prepareCopy({ ...request, original }, { note: listener.note, signal: run.signal }).catch(
    async (error: unknown) => {
      // This is a finding about the real archive, so the metrics must show it.
      if (hasCode(error, 'archive-damaged'))
        await keep({ ...failedBeforehand(drills[0]?.name ?? '', size ?? 0, error), origin });
      throw error;
    },
  );
  try {
    const { source, hasOwnData, etcdVersion } = copy.about;
    const signal = AbortSignal.any([run.signal, copy.signal]);
    const timeouts = { production: original.timeouts, copy: shortened(original.timeouts, copy.about) };
    listener.note(
      `starting a drill cluster with ${countOf(copy.about.size, 'member')} of etcd ${etcdVersion}, from ${source}`,
    );
    const cluster = await copy.start({ schedulerArgs: schedulerArgsFor(timeouts.copy) }, signal);
    try {
      listener.note(`its scheduler is at ${cluster.apiUrl}, and its logs are in ${cluster.directory}`);
      const setting = { source, timeouts, objectives, origin, progress: listener };
      const world = trialWorld(cluster, cluster.access, setting);
      await runInTurn({ ...run, drills, signal }, world, history, async (report) => {
        await keep({ ...report, hasOwnData });
        return report.outcome !== 'aborted' && report.times.fullStrengthMs !== null;
      });
    } finally {
      await cluster.close();
    }
  } finally {
    await copy.close();
  }
}

async function runInTurn<Offered extends Faults>(
  { drills, listener, signal }: DrillRun<Offered>,
  world: DrillWorld<Offered>,
  history: readonly DrillReport[],
  mayGoOn: (report: DrillReport) => Promise<boolean>,
): Promise<void> {
  const reports = [...history];
  for (const [index, drill] of drills.entries()) {
    listener.begins(drill.name);
    const { report } = await runDrill(drill, world, signal);
    listener.ended(report, previousOf(report, reports));
    reports.push(report);
    const left = drills.slice(index + 1).map(({ name }) => name);
    if ((await mayGoOn(report)) || left.length === 0) continue;
    return listener.note(`not run: ${left.join(', ')}`);
  }
}

function fitting<Offered extends Faults>(run: DrillRun<Offered>, size: number): readonly Drill<Offered>[] {
  const unfit = run.drills.filter(({ sizeMin }) => size < sizeMin).map(({ name }) => name);
  if (unfit.length === 0) return run.drills;
  const message = `a cluster of ${countOf(size, 'member')} is too small for ${unfit.join(', ')}`;
  if (!run.mayLeaveOut)
    throw new DrillError('too-small', message, { hint: 'Run the drill on a drill cluster with --size 3.' });
  run.listener.note(message);
  return run.drills.filter(({ name }) => !unfit.includes(name));
}

/** Shortens the timeouts that a drill has to wait for. */
function shortened(production: Timeouts, { sizeBytes, tuning }: Copy['about']): Timeouts {
  const neededMs = Math.max(SHORT_TIMEOUT_MS, 5 * tuning.electionTimeoutMs) + sizeBytes / LOADED_BYTES_PER_MS;
  const short = (option: string) =>
    [
      option,
      Math.min(Math.round(neededMs / 1000) * 1000, production[option] ?? Number.POSITIVE_INFINITY),
    ] as const;
  return Object.fromEntries([short('unreachable-timeout'), short('volume-timeout')]);
}

function schedulerArgsFor(timeouts: Timeouts): readonly string[] {
  return [
    ...Object.entries(timeouts).map(([option, durationMs]) => `--${option}=${durationMs}ms`),
    // No drill waits for these. They suit every election timeout, and a slow machine.
    '--reseed-timeout=10m',
    '--prepare-timeout=10m',
    '--bootstrap-window=1m',
    // A drill reinstalls the hosts that it has destroyed.
    '--await-new-agents',
    // One recovery follows another, and the report tells if production would have asked.
    '--auto-reseed-interval=0',
    '--auto-reseed-max-loss=1h',
    // A full database is filled with far fewer revisions than production keeps.
    '--compact-keep=8',
  ];
}

function failedBeforehand(name: string, size: number, error: unknown): DrillReport {
  const about = {
    id: newDrillId(),
    name,
    size,
    place: 'copy',
    etcdVersion: null,
    outcome: 'failed',
  } as const;
  const startedAtMs = createSystemClock().wallMs();
  return { ...about, ...NOT_MEASURED, startedAtMs, problems: [describeError(error).slice(0, 500)] };
}
