import { formatDuration } from '../base/duration.ts';
import { describeError, hasCode } from '../base/errors.ts';
import type { Clock } from '../base/ports.ts';
import { countOf } from '../base/quantities.ts';
import { type DrillOrigin, type DrillReport, NAMED_MAX, NOT_MEASURED } from '../protocol/api/drill-report.ts';
import type { PublishedView } from '../protocol/api/view.ts';
import { accountForWatcher, accountForWrites, type Evidence } from './accounting.ts';
import type { Script } from './drill.ts';
import { type Connect, withClient } from './drill-client.ts';
import { createLoad, type DrillLoad } from './drill-load.ts';
import type { DrillSite, Faults } from './drill-site.ts';
import type { Ledger } from './ledger.ts';
import { type Patience, STATUS_POLL_MS, until } from './patience.ts';
import { isAtFullStrength } from './repairs.ts';
import { type Course, type DrillProgress, stage } from './staging.ts';

/** The limits whose violation fails a drill. */
export interface Objectives {
  readonly maxPauseMs?: number | undefined;
  readonly maxLossMs?: number | undefined;
}

/** What a drill on a copy does beyond a live one. */
export interface CopyChecks {
  /** Called before the load starts. */
  prepare(patience: Patience): Promise<void>;
  onView(view: PublishedView): Promise<void>;
  /** Called after the load has stopped. */
  conclude(
    drill: Omit<Script<Faults>, 'play'>,
    patience: Patience,
  ): Promise<
    Pick<DrillReport, 'source' | 'data' | 'timeouts' | 'notes' | 'problems'> &
      Pick<Evidence, 'recovery'> & { readonly memberUrls: readonly string[] }
  >;
}

export interface DrillWorld<Offered extends Faults> {
  readonly clock: Clock;
  readonly site: DrillSite<Offered>;
  readonly connect: Connect;
  readonly progress: DrillProgress;
  readonly objectives: Objectives;
  readonly origin: DrillOrigin;
  /** `null` on the live cluster. */
  readonly copy: CopyChecks | null;
}

export interface DrillResult {
  readonly report: DrillReport;
  readonly ledger: Ledger;
}

const WAIT_MS_MIN = 120_000;
/** A wait may be longer by the time that the database needs to be copied at this rate. */
const BYTES_PER_MS_MIN = 2_000;
/** After a repair has failed, the writes are read back only if that works soon. */
const READ_BACK_MS_MAX = 10_000;
const TEXT_LENGTH_MAX = 500;

export function patienceFor(clock: Clock, { members }: PublishedView, signal: AbortSignal): Patience {
  const sizeBytes = Math.max(0, ...members.map(({ dbSizeBytes }) => dbSizeBytes ?? 0));
  return { clock, signal, waitMsMax: WAIT_MS_MIN + Math.round(sizeBytes / BYTES_PER_MS_MIN) };
}

/** Runs one drill. It rejects only if the drill is refused. */
export async function runDrill<Offered extends Faults>(
  drill: Script<Offered>,
  world: DrillWorld<Offered>,
  interrupted: AbortSignal,
): Promise<DrillResult> {
  const { clock, site, connect, copy } = world;
  let pauseMs = (): number => 0;
  const permit = await site.begin(drill.name, () => pauseMs(), interrupted);
  const signal = AbortSignal.any([interrupted, permit.signal]);
  const load = createLoad(clock, connect, permit);
  const course: Course = {
    fault: null,
    detectedMs: null,
    actedMs: null,
    fullStrengthMs: null,
    held: null,
    problems: [],
  };
  let report: DrillReport = {
    id: permit.id,
    name: drill.name,
    place: copy === null ? 'live' : 'copy',
    startedAtMs: clock.wallMs(),
    origin: world.origin,
    outcome: 'failed',
    size: 0,
    etcdVersion: null,
    ...NOT_MEASURED,
    problems: [],
  };
  try {
    const starting = { clock, signal, waitMsMax: WAIT_MS_MIN, pollMs: STATUS_POLL_MS };
    const before = await until(starting, 'a healthy cluster', async () => {
      const view = await site.view();
      return isAtFullStrength(view) && view.members.some(({ leader }) => leader) && view;
    });
    const etcdVersion = before.members.find(({ leader }) => leader)?.etcdVersion ?? null;
    report = { ...report, size: before.size, etcdVersion };
    const patience = patienceFor(clock, before, signal);
    await copy?.prepare(patience);
    await load.start(patience);
    const startMs = clock.monotonicMs();
    pauseMs = () => clock.monotonicMs() - (load.writes.at(-1)?.ackedMs ?? startMs);
    const onView = async (view: PublishedView): Promise<void> => await copy?.onView(view);
    try {
      await stage(drill, { ...world, patience, load, prefix: permit.prefix, before, course, onView });
    } catch (error) {
      if (signal.aborted || course.fault === null) throw error;
      course.problems.unshift(describeError(error));
    } finally {
      const longestPauseMs = course.fault && Math.round(load.ledger.longestGapMs(course.fault.atMs));
      report = { ...report, longestPauseMs };
      pauseMs = () => 0;
    }
    const waitMsMax = course.fullStrengthMs === null ? READ_BACK_MS_MAX : patience.waitMsMax;
    report = { ...report, ...(await audit(drill, world, { load, course }, { ...patience, waitMsMax })) };
  } catch (error) {
    // The scheduler gives this code if it has ended the drill because the cluster did badly.
    if (signal.aborted && !hasCode(signal.reason, 'failed')) report = { ...report, outcome: 'aborted' };
    course.problems.push(describeError(signal.aborted ? signal.reason : error));
  } finally {
    await load.stop();
  }
  report = judged(report, course, world.objectives);
  await permit.end(report);
  return { report, ledger: load.ledger };
}

/** Reads everything back, and compares it with what the clients were told. */
async function audit<Offered extends Faults>(
  drill: Script<Offered>,
  { clock, connect, copy, progress }: DrillWorld<Offered>,
  { load, course }: { readonly load: DrillLoad; readonly course: Course },
  patience: Patience,
): Promise<Partial<DrillReport>> {
  progress.waiting('everything to be read back', null);
  await load.finish(patience);
  const {
    recovery = null,
    memberUrls = [],
    problems = [],
    ...ofCopy
  } = (await copy?.conclude(drill, patience)) ?? {};
  const missing = new Set<string>();
  for (const address of [{}, ...memberUrls.map((url) => ({ url }))]) {
    const keys = await withClient(connect(address), (client) =>
      until(patience, 'the writes to be readable', (signal) => load.ledger.missingFrom(client, signal)),
    );
    for (const key of keys) missing.add(key);
  }
  const { atMs: faultMs = 0, doneMs = 0 } = course.fault ?? {};
  const wallOffsetMs = clock.wallMs() - clock.monotonicMs();
  const evidence = { writes: load.writes, missing, faultMs, wallOffsetMs, held: course.held, recovery };
  const [written, watched] = [accountForWrites(evidence), accountForWatcher(evidence, load.watched)];
  const first = load.writes.find(({ key, sentMs }) => sentMs >= doneMs && !missing.has(key));
  course.problems.push(...written.problems, ...watched.problems, ...problems);
  return {
    ...ofCopy,
    writes: written.writes,
    recovery: written.recovery,
    watcher: watched.watcher,
    times: {
      ...NOT_MEASURED.times,
      firstWriteMs: first === undefined ? null : Math.round(first.ackedMs - faultMs),
    },
  };
}

/** Adds the course of the repair and the missed objectives to a report, and decides whether the drill has passed. */
function judged(report: DrillReport, course: Course, objectives: Objectives): DrillReport {
  const { fault } = course;
  const since = (ms: number | null): number | null =>
    ms === null || fault === null ? null : Math.round(ms - fault.atMs);
  const problems = [...course.problems, ...missedObjectives(report, objectives)];
  return {
    ...report,
    outcome: problems.length === 0 ? 'passed' : report.outcome,
    fault: fault && `${fault.description}${Number.isFinite(fault.doneMs) ? '' : ' (not confirmed)'}`,
    times: {
      detectMs: since(course.detectedMs),
      actMs: since(course.actedMs),
      firstWriteMs: report.times.firstWriteMs,
      fullStrengthMs: since(course.fullStrengthMs),
    },
    problems: problems.slice(0, NAMED_MAX).map((problem) => problem.slice(0, TEXT_LENGTH_MAX)),
  };
}

function missedObjectives(
  { longestPauseMs, writes }: DrillReport,
  { maxPauseMs, maxLossMs }: Objectives,
): readonly string[] {
  const missed: string[] = [];
  if (maxPauseMs !== undefined && longestPauseMs !== null && longestPauseMs > maxPauseMs)
    missed.push(
      `writes paused for ${formatDuration(longestPauseMs)}, but --max-pause is ${formatDuration(maxPauseMs)}`,
    );
  if (maxLossMs !== undefined && writes !== null && writes.lossMs > maxLossMs) {
    const lost = `${countOf(writes.missing, 'write')} of the last ${formatDuration(writes.lossMs)}`;
    missed.push(`the cluster has lost ${lost}, but --max-loss is ${formatDuration(maxLossMs)}`);
  }
  return missed;
}
