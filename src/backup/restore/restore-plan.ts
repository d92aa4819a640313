import { command, sentences } from '../../base/message.ts';
import { EtcdBinaryError, readEtcdVersion } from '../../protocol/etcd-versions.ts';
import { laterOf } from '../backend/revision-key.ts';
import { startOfFull } from '../format/object-keys.ts';
import type { WriteTime } from '../format/write-time.ts';
import type { Archive } from '../log/archive.ts';
import { type Full, revisionOf } from '../log/full.ts';
import type { Moment } from '../log/log-moments.ts';
import { describeHole } from '../log/log-runs.ts';
import {
  type Ancestry,
  assertEndIsRead,
  findAncestry,
  isLogged,
  olderFulls,
  revisionAtTime,
  timeOfRevision,
  withAllFulls,
  withHoles,
} from './ancestry.ts';
import type { RestoreProgram } from './data-directory.ts';
import { describeDiscarded, describeEarlierEpoch } from './earlier-epochs.ts';
import { findGapAfter } from './gap-at-time.ts';
import { ambiguous, certainEpochAt, refuseUnwatched } from './inexact-time.ts';
import { timeOfLastWrite } from './last-write.ts';
import { withoutLosses } from './losses.ts';
import { RestoreError } from './restore-error.ts';
import { type MomentTarget, type RestoreTarget, timeText } from './restore-target.ts';
import { backupOf, hasBackupBy, thinnedBackupAt } from './single-backup.ts';

/** The inputs for a restore. Planning does not verify the backups, so the restore may still find corrupt data. */
export interface RestorePlan {
  readonly ancestry: Ancestry;
  readonly revision: bigint;
  /** When the target revision was archived, or `null` if unknown. */
  readonly atMs: number | null;
  /** Set if it was read late. It was then written between this time and `atMs`. */
  readonly earliestMs?: number | undefined;
  /** Full backups that can be used to restore the target revision, newest first. Never empty. */
  readonly fulls: readonly Full[];
  /** Finds further ones. See {@link fullsToTry}. */
  readonly older?: (() => Promise<readonly Full[]>) | undefined;
  readonly skipped: readonly SkippedFull[];
  /** Set if the target is this backup, so that no other will do. */
  readonly only?: Full;
}

/** An unusable full backup that may be newer than the backup chosen for the restore. */
export interface SkippedFull {
  readonly full: string;
  readonly why: string;
}

/** A range in which every revision can be restored. */
export interface RestorableRange {
  readonly from: bigint;
  readonly to: bigint;
  /** The earliest and latest times in this range that can be restored. Each is `null` if unknown. */
  readonly fromMs: number | null;
  readonly toMs: number | null;
  /** Set if the last revision was read late. It was then written between this time and `toMs`. */
  readonly toEarliestMs?: number | undefined;
  /** The number of full backups in the range. */
  readonly fulls: number;
  /** Set if the range is one thinned backup. It is its name. */
  readonly thinned?: string;
}

/**
 * Plans a restore to `target`. Rejects with a {@link RestoreError} (`bad-target`) for an unknown epoch or a future
 * time. If the archive does not cover the target, the code is `unreachable` and the hint lists the restorable ranges.
 * @param options.epoch defaults to the epoch that was running at the target time, or else the latest epoch
 * @param options.nowMs the current wall-clock time
 */
export async function planRestore(
  archive: Archive,
  target: RestoreTarget,
  options: {
    readonly epoch?: number | null | undefined;
    readonly nowMs: number;
    readonly signal: AbortSignal;
  },
): Promise<RestorePlan> {
  const { nowMs, signal } = options;
  if (target.kind === 'full' || target.kind === 'pin') {
    const full = await backupOf(archive, target, options);
    return await planOf(archive, await findAncestry(archive, full.document.epoch, signal), full, signal);
  }
  if (target.kind === 'time' && target.atMs > nowMs) {
    throw new RestoreError('bad-target', `${timeText(target.atMs)} is in the future`, {
      hint: `The current time is ${timeText(nowMs)}. To restore the latest revision, specify "head".`,
    });
  }
  const epoch =
    options.epoch ?? (target.kind === 'time' ? await certainEpochAt(archive, target.atMs, signal) : null);
  const recent = await findAncestry(archive, epoch, signal);
  const known = hasBackupBy(recent, target) ? recent : await withAllFulls(archive, recent, signal);
  const thinned = await thinnedBackupAt(archive, known, target, signal);
  if (thinned !== null) return await planOf(archive, known, thinned, signal);
  return await planWithLog(archive, known, target, options);
}

async function planOf(
  archive: Archive,
  ancestry: Ancestry,
  only: Full,
  signal: AbortSignal,
): Promise<RestorePlan> {
  const revision = revisionOf(only);
  const time = await timeOfLastWrite(archive, { ...ancestry, fulls: [only] }, revision, signal);
  return { ancestry, revision, atMs: null, ...time, fulls: [only], skipped: [], only };
}

async function planWithLog(
  archive: Archive,
  recent: Ancestry,
  target: MomentTarget,
  { nowMs, signal }: { readonly nowMs: number; readonly signal: AbortSignal },
): Promise<RestorePlan> {
  const revision = await revisionFor(archive, recent, target, { nowMs, signal });
  const usableIn = (known: Ancestry): readonly Full[] =>
    revision === null ? [] : fullsFor(known, revision).filter((full) => startedByTarget(full, target));
  const found = usableIn(recent).length > 0 ? recent : await withAllFulls(archive, recent, signal);
  const start = found.fulls.findLast(
    (full) => revisionOf(full) <= (revision ?? 0n) && startedByTarget(full, target),
  );
  // Look one revision further, because a time may lie in a hole that follows.
  const ancestry =
    revision === null || start === undefined
      ? found
      : await withHoles(archive, found, { after: revisionOf(start), last: revision + 1n }, signal);
  const fulls = usableIn(ancestry);
  const [newest] = fulls;
  if (revision === null || newest === undefined) {
    throw await unreachable(archive, ancestry, target, revision, signal);
  }
  if (target.kind !== 'revision' && revision === ancestry.head) assertEndIsRead(archive, ancestry);
  const time = await timeOfLastWrite(archive, ancestry, revision, signal);
  // The exact time of a revision means that revision, whatever has followed it.
  if (target.kind === 'time' && (time?.atMs !== target.atMs || time.earliestMs !== undefined)) {
    const moment = { revision, atMs: target.atMs };
    await refuseUnwatched(archive, ancestry, moment, signal);
    if (time?.atMs !== target.atMs) await refuseGap(archive, ancestry, moment, signal);
  }
  const older = async (): Promise<readonly Full[]> =>
    usableIn({ ...ancestry, fulls: await olderFulls(archive, ancestry, signal) });
  return { ancestry, revision, atMs: null, ...time, fulls, older, skipped: damagedAfter(newest, ancestry) };
}

/** Yields all full backups that a plan can start from, newest first. The older ones are read only when it comes to them. */
export async function* fullsToTry({ fulls, older }: RestorePlan): AsyncGenerator<Full, void, undefined> {
  yield* fulls;
  yield* (await older?.()) ?? [];
}

/**
 * Removes a full backup from the plan if its etcd minor version is newer than that of `program`. If no backup remains,
 * rejects with an {@link EtcdBinaryError} (`refused`) that states the required version.
 */
export async function onlyReadableBy(program: RestoreProgram, recent: RestorePlan): Promise<RestorePlan> {
  const plan = { ...recent, fulls: await Array.fromAsync(fullsToTry(recent)), older: undefined };
  const minorOf = ({ document }: Full): number => readEtcdVersion(document.etcdVersion)?.minor ?? 0;
  const fulls = plan.fulls.filter((full) => minorOf(full) <= program.minor);
  if (fulls.length === plan.fulls.length) return plan;
  const [newest] = fulls;
  if (newest === undefined) {
    const versions = [...new Set(plan.fulls.map(({ document }) => document.etcdVersion))].join(' and ');
    throw new EtcdBinaryError(
      'refused',
      `${program.path} is version ${program.version}, but the backup is from etcd ${versions}`,
      { hint: `Specify etcdutl 3.${Math.min(...plan.fulls.map(minorOf))} or newer with --etcdutl.` },
    );
  }
  const tooNew = plan.fulls.slice(0, plan.fulls.indexOf(newest)).map((full) => ({
    full: full.name,
    why: `the backup is from etcd ${full.document.etcdVersion}, which ${program.kind} ${program.version} cannot read`,
  }));
  return { ...plan, fulls, skipped: [...tooNew, ...damagedAfter(newest, plan.ancestry)] };
}

/**
 * Lists the restorable revision ranges of an epoch and its ancestors, oldest first. Leaves out what
 * {@link withoutLosses} finds, but does not read the data.
 */
export async function restorableRanges(
  archive: Archive,
  ancestry: Ancestry,
  signal: AbortSignal,
): Promise<readonly RestorableRange[]> {
  const all = await withAllFulls(archive, ancestry, signal);
  return await rangesIn(archive, await withoutLosses(archive, all, signal), signal);
}

/** Returns the end of the last of the {@link restorableRanges}, without listing the log before the newest backup. */
export async function lastRestorable(
  archive: Archive,
  ancestry: Ancestry,
  signal: AbortSignal,
): Promise<Pick<RestorableRange, 'to' | 'toMs'> | undefined> {
  for (const full of ancestry.fulls.toReversed()) {
    const [range] = await restorableRanges(archive, { ...ancestry, fulls: [full], isPartial: false }, signal);
    if (range !== undefined) return range;
  }
  if (!ancestry.isPartial) return undefined;
  const fulls = (await olderFulls(archive, ancestry, signal)).filter(
    ({ document }) => document.revision !== null,
  );
  return await lastRestorable(archive, { ...ancestry, fulls, isPartial: false }, signal);
}

/** @param ancestry the result of {@link withoutLosses} */
export async function rangesIn(
  archive: Archive,
  ancestry: Ancestry,
  signal: AbortSignal,
): Promise<readonly RestorableRange[]> {
  const ranges: { from: bigint; to: bigint; fulls: number; usersAtMs: number }[] = [];
  const left = new Set(ancestry.fulls.filter(({ isThinned }) => !isThinned));
  for (const { after, last } of ancestry.runs) {
    const within = [...left].filter((full) => revisionOf(full) >= after && revisionOf(full) <= last);
    for (const full of within) left.delete(full);
    const [first] = within;
    if (first === undefined) continue;
    ranges.push({ from: revisionOf(first), to: last, fulls: within.length, usersAtMs: usersReadAtMs(first) });
  }
  for (const [revision, alone] of Map.groupBy(left, revisionOf)) {
    const usersAtMs = Math.min(...alone.map(usersReadAtMs));
    ranges.push({ from: revision, to: revision, fulls: alone.length, usersAtMs });
  }
  const timed = ancestry.fulls
    .filter(({ isThinned }) => isThinned)
    .map((full): RestorableRange => {
      const [revision, atMs] = [revisionOf(full), full.document.finishedAtMs];
      return { from: revision, to: revision, fromMs: atMs, toMs: atMs, fulls: 1, thinned: full.name };
    });
  for (const { usersAtMs, ...range } of ranges) {
    const first = await timeOfRevision(archive, ancestry, range.from, signal);
    const from: WriteTime | null = first && { atMs: Math.max(first.atMs, usersAtMs) };
    const to = range.from === range.to ? from : await timeOfRevision(archive, ancestry, range.to, signal);
    timed.push({
      ...range,
      fromMs: from?.atMs ?? null,
      toMs: to?.atMs ?? null,
      toEarliestMs: to?.earliestMs,
    });
  }
  return timed.sort((one, other) => Number(one.from - other.from));
}

async function revisionFor(
  archive: Archive,
  ancestry: Ancestry,
  target: MomentTarget,
  options: { readonly nowMs: number; readonly signal: AbortSignal },
): Promise<bigint | null> {
  if (target.kind === 'revision') return target.revision;
  if (target.kind === 'head') return ancestry.head;
  const onDoubt = (candidates: readonly Moment[]): void => {
    throw ambiguous(target.atMs, candidates);
  };
  const archived = await revisionAtTime(archive, ancestry, target.atMs, { ...options, onDoubt });
  const { parent, createdAtMs } = ancestry.epoch.document;
  if (archived === null || parent === null || target.atMs < createdAtMs) return archived;
  // An epoch that was recovered from a disk can begin with revisions that were never archived.
  return laterOf(archived, BigInt(parent.forkRevision));
}

/** Rejects if the cluster may have moved on from `revision` before the given time, by writes that are not archived. */
async function refuseGap(
  archive: Archive,
  ancestry: Ancestry,
  { revision, atMs }: Moment,
  signal: AbortSignal,
): Promise<void> {
  const gap = await findGapAfter(archive, ancestry, { revision, atMs }, signal);
  if (gap === null) return;
  const { epoch } = ancestry.epoch.document;
  const resumed = gap.epoch === epoch ? ancestry : await findAncestry(archive, gap.epoch, signal);
  const time = await timeOfRevision(archive, ancestry, revision, signal);
  const before = pointText(revision, time?.atMs ?? null);
  const after = (await restorableRanges(archive, resumed, signal)).find(({ from }) => from > gap.after);
  const where = gap.epoch === epoch ? '' : ` of --epoch ${gap.epoch}`;
  throw new RestoreError(
    'unreachable',
    `${timeText(atMs)} of epoch ${epoch} cannot be restored: it lies in a gap of the archive. ` +
      `The writes after revision ${gap.after} are missing, and some may have been made before that time${holeText(ancestry)}`,
    {
      hint: `${nearestText(before, after, where)} Specify ${after ? 'one of these revisions' : 'that revision'}.`,
    },
  );
}

function holeText({ holes: [hole] }: Ancestry): string {
  return hole === undefined ? '' : `. ${describeHole(hole)}`;
}

function nearestText(before: string, after: RestorableRange | undefined, where = ''): string {
  const later =
    after === undefined
      ? 'Nothing after the gap can be restored yet'
      : `The nearest point after it is revision ${pointText(after.from, after.fromMs)}${where}`;
  return `The nearest point before the gap is revision ${before}. ${later}.`;
}

/** Returns the full backups from which `revision` can be restored, newest first. */
function fullsFor({ runs, fulls }: Ancestry, revision: bigint): readonly Full[] {
  const run = runs.find(({ after, last }) => after < revision && revision <= last);
  return fulls
    .filter((full) => {
      const own = revisionOf(full);
      return own === revision || (run !== undefined && own >= run.after && own < revision);
    })
    .toReversed();
}

/**
 * Whether the backup started no later than the target time. A later backup could contain users and roles that changed
 * after the target time. etcd keeps no history of such changes, so they cannot be undone.
 */
function startedByTarget(full: Full, target: RestoreTarget): boolean {
  return target.kind !== 'time' || usersReadAtMs(full) <= target.atMs;
}

/**
 * Returns the time at which the backup's users and roles were read from etcd. If the backup was built from an older
 * backup, the result is the older backup's start time.
 */
function usersReadAtMs({ document }: Full): number {
  return document.madeFrom === null ? document.startedAtMs : startOfFull(document.madeFrom);
}

/** Returns the full backups that have an unreadable `full.json` and may be newer than the given backup. */
function damagedAfter({ name: newest }: Full, { damaged }: Ancestry): readonly SkippedFull[] {
  return damaged
    .filter(({ name }) => name > newest)
    .map(({ name, error }) => ({ full: name, why: error.message }));
}

async function unreachable(
  archive: Archive,
  ancestry: Ancestry,
  target: RestoreTarget,
  revision: bigint | null,
  signal: AbortSignal,
): Promise<RestoreError> {
  const ranges = await restorableRanges(archive, ancestry, signal);
  const asked = target.kind === 'time' ? timeText(target.atMs) : `revision ${revision}`;
  const { epoch } = ancestry.epoch.document;
  // A year has too many thinned backups for a hint.
  const shown = ranges.filter(({ thinned }, at) => thinned === undefined || at === 0);
  const possible = shown.map(rangeText).join('; ');
  const why = whyUnreachable(ancestry, target, revision);
  const before = ranges.findLast(({ from }) => revision !== null && from <= revision);
  const isInGap =
    before !== undefined && revision !== null && before.to < revision && revision <= ancestry.head;
  const nearest = isInGap
    ? `${nearestText(pointText(before.to, before.toMs), ranges[ranges.indexOf(before) + 1])} `
    : '';
  const earlier =
    describeDiscarded(ancestry, revision) ?? (await describeEarlierEpoch(archive, ancestry, signal));
  const otherwise = earlier === null ? '' : ` ${earlier}`;
  return new RestoreError(
    'unreachable',
    `${asked} of epoch ${epoch} cannot be restored: ${why}${holeText(ancestry)}`,
    {
      hint:
        possible === ''
          ? sentences`This epoch has no restorable revisions. Run \`${command('backup list')}\` to see the other epochs.${otherwise}`
          : `${nearest}Restorable revisions: ${possible}. Specify a revision or time within these ranges.${otherwise}`,
    },
  );
}

function whyUnreachable(ancestry: Ancestry, target: RestoreTarget, revision: bigint | null): string {
  const { fulls, damaged, head } = ancestry;
  if (fulls.length === 0) {
    const reasons = damaged.map(({ error }) => error.message).join('; ');
    return reasons === '' ? 'there is no full backup' : `no full backup can be used: ${reasons}`;
  }
  if (revision === null) return 'nothing had been archived yet at that time';
  if (revision > head) return `the archive ends at revision ${head}`;
  if (target.kind === 'time' && fullsFor(ancestry, revision).length > 0) {
    return (
      `all usable full backups started after that time, so they may contain later changes to users and roles. ` +
      `To restore anyway, specify revision ${revision}`
    );
  }
  const at = target.kind === 'time' ? ` (the time corresponds to revision ${revision})` : '';
  return isLogged(ancestry, revision)
    ? `the archive has no continuous log from a full backup to that revision${at}`
    : `the archive has neither a log entry nor a full backup for that revision${at}`;
}

/** Formats a range, for example `11 (2026-03-01T09:30:00.000Z) to 60 (…)`. */
export function rangeText({ from, to, fromMs, toMs }: RestorableRange): string {
  return from === to ? pointText(from, fromMs) : `${pointText(from, fromMs)} to ${pointText(to, toMs)}`;
}

const pointText = (revision: bigint, atMs: number | null): string =>
  atMs === null ? String(revision) : `${revision} (${timeText(atMs)})`;
