import { withDeadline } from '../../base/deadline.ts';
import { DAY_MS } from '../../base/duration.ts';
import { laterOf } from '../backend/revision-key.ts';
import { lossOfLack, withFound } from '../catalogue/losses.ts';
import { changeCatalogue } from '../catalogue/stored-catalogue.ts';
import { ArchiveError } from '../errors.ts';
import type { Gap, SegmentHeader } from '../format/documents.ts';
import { segmentKey } from '../format/object-keys.ts';
import type { Archive, Epoch } from '../log/archive.ts';
import { looseFrom, packFrom, packsFrom } from '../log/log-listing.ts';
import type { LogRun } from '../log/log-runs.ts';
import { findBounds, segmentOf } from '../log/log-search.ts';
import { headerOf, startOfLog } from '../log/log-segments.ts';
import { type Ancestry, findAncestry, withoutAncestors } from '../restore/ancestry.ts';
import { planRemovals } from '../upkeep/retention.ts';
import { sharedEnds } from './backfill.ts';
import type { CopierOptions } from './epoch-copier.ts';
import { hasSameWrites, type Pair } from './epoch-relation.ts';
import { LogEntries } from './log-entries.ts';
import type { LackingRevisions } from './shortfall.ts';

/*
 * Rule F12. A log only grows at its end. So a gap in the copy is filled by deleting the log from there on, after which a
 * copier writes it again. Nothing is deleted that has not just been read from the original.
 */

/** Where the log of the copy's newest epoch is cut off. */
export interface Cut {
  readonly original: Ancestry;
  readonly copy: Ancestry;
  /** The first and the last segment that go. */
  readonly first: number;
  readonly last: number;
  /** Of the last one. Another writer that has rewound the log uses the same numbers again. */
  readonly lastHeader: SegmentHeader;
  /** The log's last revision afterwards. */
  readonly revision: bigint;
  /** Its last revision now. */
  readonly end: bigint;
  readonly gap: LogRun;
}

interface LogObject {
  readonly key: string;
  readonly first: number;
  readonly last: number;
}

/** The copy gets no new writes until it has caught up again. In a bucket, this is more than a day's log. */
const SEGMENTS_MAX = 100_000;
/** The original must keep what is deleted for this long, because a crash or an outage may delay the copying. */
const KEPT_MS_MIN = DAY_MS;
/** Less than a standby waits. So a process that was frozen does not act on what it has seen before. */
const CHECK_MS_MAX = 30_000;
/** A feed leaves these. The others say that something was wrong with the writes. */
const FILLABLE: ReadonlySet<Gap['reason']> = new Set(['begin', 'compacted']);

/**
 * Returns the cut before the oldest gap that the original's headers promise to fill, or `null`.
 * @param lacks of the copy's newest epoch, because a later epoch names a position in an earlier one's log
 */
export async function findCut(
  pair: Pair,
  lacks: readonly LackingRevisions[],
  signal: AbortSignal,
): Promise<Cut | null> {
  for (const lack of lacks) {
    const cut = await cutBefore(pair, lack, signal);
    if (cut !== null) return cut;
  }
  return null;
}

async function cutBefore(
  { from, to }: Pair,
  lack: LackingRevisions,
  signal: AbortSignal,
): Promise<Cut | null> {
  const copy = withoutAncestors(await findAncestry(to, lack.epoch, signal));
  const original = withoutAncestors(await findAncestry(from, lack.epoch, signal));
  const { epoch } = copy;
  const bounds = await findBounds(to, epoch, signal);
  const end = copy.branches.at(-1)?.end?.lastRevision;
  if (bounds === null || end === undefined) return null;

  const next = (await segmentOf(to, epoch, bounds, lack.from, signal)) + 1;
  const found = (await headerOf(to, epoch, next, signal))?.gap;
  if (!found || !FILLABLE.has(found.reason)) return null;

  // A pack goes as a whole.
  const first = Math.min(next, (await packFrom(to, epoch, next, signal))?.first ?? next);
  const header = await headerOf(to, epoch, first, signal);
  const lastHeader = await headerOf(to, epoch, bounds.last, signal);
  if (header === null || lastHeader === null || bounds.last - first >= SEGMENTS_MAX) return null;

  const revision =
    first === bounds.first ? startOfLog(epoch).lastRevision : BigInt(header.previous.lastRevision);
  const gap = { after: BigInt(found.from) - 1n, last: BigInt(found.to) };
  const cut = { original, copy, first, last: bounds.last, lastHeader, revision, end, gap };

  const isCovered = (run: LogRun): boolean =>
    original.runs.some(({ after, last }) => after <= run.after && run.last <= last);
  return original.runs.some((run) => overlap(run, gap)) && runsBehind(cut).every(isCovered) ? cut : null;
}

/** Reads the original's log. It must have and keep all that the cut deletes, a part of the gap, and the copy's history. */
export async function canRefill(pair: CopierOptions, cut: Cut, signal: AbortSignal): Promise<boolean> {
  if (await isPrunedSoon(pair, cut, signal)) return false;

  const { original, copy, revision, end, gap } = cut;
  const deleted = runsBehind(cut);
  const entries = new LogEntries(pair.from, original.epoch, () => undefined);

  const compared = [...sharedEnds(original, copy)];
  let fillsGap = false;
  let reached = revision;
  for await (const entry of entries.after(revision, signal)) {
    if (entry.kind === 'gap') {
      const missing = { after: BigInt(entry.gap.from) - 1n, last: BigInt(entry.gap.to) };
      if (deleted.some((run) => overlap(run, missing))) return false;
    } else if (entry.kind === 'batch') {
      // Here the two logs will be joined (rule F2). Every etcd begins at revision 1, with no keys.
      if (reached === revision && revision > laterOf(1n, startOfLog(copy.epoch).lastRevision))
        compared.push(revision);
      fillsGap ||= overlap({ after: reached, last: entry.revision }, gap);
    }

    reached = laterOf(reached, entry.revision);
    if (reached >= end)
      return fillsGap && (await hasSameWrites(pair, copy.epoch.document.epoch, compared, signal));
  }
  return false;
}

async function isPrunedSoon({ from, clock }: CopierOptions, cut: Cut, signal: AbortSignal): Promise<boolean> {
  const { retained } = await planRemovals(from, {}, clock.wallMs() + KEPT_MS_MIN, signal);
  const start = retained?.starts.get(cut.copy.epoch.document.epoch);
  if (start === undefined) return true;

  return start !== null && runsBehind(cut).some(({ after }) => after < BigInt(start.revision));
}

/** What the copy lacks from the rewind on, until it is written again. */
export function deletedBy(cut: Cut): readonly LackingRevisions[] {
  const { epoch } = cut.copy.epoch.document;

  return runsBehind(cut).map(({ after, last }) => ({ epoch, from: after + 1n, to: last }));
}

/**
 * Deletes the newest object first, so that an interruption leaves a shorter log. Nothing may prune, pack or survey the copy
 * meanwhile. Rejects with an {@link ArchiveError} (`fenced`) if somebody else writes there.
 * @param signal does not cancel a deletion, which must not arrive after the next writer has begun
 */
export async function rewind({ to, clock }: CopierOptions, cut: Cut, signal: AbortSignal): Promise<void> {
  const { epoch } = cut.copy;
  const objects = await listObjects(to, epoch, cut, signal);
  const headers = new Map<number, SegmentHeader | null>();
  for (const { last } of objects) headers.set(last, await headerOf(to, epoch, last, signal));

  // Last, because it vouches for the headers before it.
  await assertEndsWith(to, epoch, { last: cut.last, header: cut.lastHeader }, signal);
  if (objects.some(({ last }) => last > cut.last)) throw fenced(to);

  // The next survey enters the log again (rule F9). If the original is lost before that, the loss is on record.
  await changeCatalogue(
    to,
    (catalogue) => ({
      ...catalogue,
      logs: catalogue.logs.filter((log) => log.epoch !== epoch.document.epoch),
      losses: withFound(catalogue.losses, deletedBy(cut).map(lossOfLack)),
    }),
    signal,
  );

  for (const { key, last } of objects) {
    const end = { last, header: headers.get(last) };
    await withDeadline(clock, CHECK_MS_MAX, signal, (within) => assertEndsWith(to, epoch, end, within));

    await to.store.remove(key, new AbortController().signal);
  }
}

async function assertEndsWith(
  to: Archive,
  epoch: Epoch,
  { last, header }: { readonly last: number; readonly header: SegmentHeader | null | undefined },
  signal: AbortSignal,
): Promise<void> {
  const found = await headerOf(to, epoch, last, signal);
  const next = await to.store.head(segmentKey(epoch.document.epoch, last + 1), signal);

  const isSame = found?.writer === header?.writer && found?.createdAtMs === header?.createdAtMs;
  if (!isSame || next !== null) throw fenced(to);
}

const fenced = ({ store }: Archive): ArchiveError =>
  new ArchiveError('fenced', `something else has changed the log in ${store.place}`);

/** Newest first. A pack follows the loose segments that it holds. */
async function listObjects(
  to: Archive,
  epoch: Epoch,
  cut: Cut,
  signal: AbortSignal,
): Promise<readonly LogObject[]> {
  const loose = await Array.fromAsync(looseFrom(to, epoch, cut, signal), (sequence) => ({
    key: segmentKey(epoch.document.epoch, sequence),
    first: sequence,
    last: sequence,
  }));
  const packs = await Array.fromAsync(packsFrom(to, epoch, cut.first, signal));
  if (packs.some(({ first }) => first < cut.first))
    throw new ArchiveError('fenced', `the log in ${to.store.place} has been packed meanwhile`);

  return [...loose, ...packs].toSorted((one, other) => other.first - one.first);
}

function runsBehind({ copy, revision }: Cut): readonly LogRun[] {
  return copy.runs
    .map(({ after, last }) => ({ after: laterOf(after, revision), last }))
    .filter(({ after, last }) => after < last);
}

const overlap = (one: LogRun, other: LogRun): boolean => one.after < other.last && other.after < one.last;
