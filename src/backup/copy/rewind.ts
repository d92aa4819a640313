import { laterOf } from '../backend/revision-key.ts';
import { changeCatalogue } from '../catalogue/stored-catalogue.ts';
import { ArchiveError } from '../errors.ts';
import type { Gap } from '../format/documents.ts';
import { segmentKey } from '../format/object-keys.ts';
import type { Archive, Epoch } from '../log/archive.ts';
import { looseFrom, packFrom, packsFrom } from '../log/log-listing.ts';
import type { LogRun } from '../log/log-runs.ts';
import { findBounds, segmentOf } from '../log/log-search.ts';
import { headerOf, startOfLog } from '../log/log-segments.ts';
import { type Ancestry, findAncestry, withoutAncestors } from '../restore/ancestry.ts';
import { sharedEnds } from './backfill.ts';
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
  /** The log's last revision afterwards. */
  readonly revision: bigint;
  /** Its last revision now. */
  readonly end: bigint;
  readonly gap: LogRun;
}

/** The copy gets no new writes until it has caught up again. In a bucket, this is more than a day's log. */
const SEGMENTS_MAX = 100_000;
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
  if (header === null || bounds.last - first >= SEGMENTS_MAX) return null;

  const revision =
    first === bounds.first ? startOfLog(epoch).lastRevision : BigInt(header.previous.lastRevision);
  const gap = { after: BigInt(found.from) - 1n, last: BigInt(found.to) };
  const cut = { original, copy, first, last: bounds.last, revision, end, gap };

  const isCovered = (run: LogRun): boolean =>
    original.runs.some(({ after, last }) => after <= run.after && run.last <= last);
  return original.runs.some((run) => overlap(run, gap)) && runsBehind(cut).every(isCovered) ? cut : null;
}

/** Reads the original's log. It must have all that the cut deletes, a part of the gap, and the copy's history. */
export async function canRefill(pair: Pair, cut: Cut, signal: AbortSignal): Promise<boolean> {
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

/**
 * Deletes the newest object first, so that an interruption leaves a shorter log. Nothing may prune, pack or survey the copy
 * meanwhile. Rejects with an {@link ArchiveError} (`fenced`) if somebody else writes there.
 * @param signal does not cancel a deletion, which must not arrive after the next writer has begun
 */
export async function rewind(to: Archive, cut: Cut, signal: AbortSignal): Promise<void> {
  const { store } = to;
  const { epoch } = cut.copy;
  const number = epoch.document.epoch;
  const objects = await listObjects(to, epoch, cut, signal);
  const fenced = new ArchiveError('fenced', `something else has changed the log in ${store.place}`);
  if (objects.some(({ last }) => last > cut.last)) throw fenced;

  // The next survey enters the log again (rule F9).
  await changeCatalogue(
    to,
    (catalogue) => ({ ...catalogue, logs: catalogue.logs.filter((log) => log.epoch !== number) }),
    signal,
  );

  for (const { key, last } of objects) {
    if ((await store.head(segmentKey(number, last + 1), signal)) !== null) throw fenced;

    signal.throwIfAborted();
    await store.remove(key, new AbortController().signal);
  }
}

/** Newest first. A pack follows the loose segments that it holds. */
async function listObjects(
  to: Archive,
  epoch: Epoch,
  cut: Cut,
  signal: AbortSignal,
): Promise<readonly { readonly key: string; readonly first: number; readonly last: number }[]> {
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
