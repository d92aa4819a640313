import { hasCode } from '../../base/errors.ts';
import { FINAL_FULL_REASON } from '../../protocol/released-sentences.ts';
import { earlierOf, laterOf } from '../backend/revision-key.ts';
import { type Archive, type Epoch, loadEpoch, scanEpochs } from '../log/archive.ts';
import { type Full, revisionOf } from '../log/full.ts';
import { findLogEnd } from '../log/log-end.ts';
import { segmentFrom } from '../log/log-listing.ts';
import { headerOf } from '../log/log-segments.ts';
import { isDataError } from '../recovery/unusable-source.ts';
import { type Ancestry, findAncestry, withAllFulls, withoutAncestors } from '../restore/ancestry.ts';
import { type CopierOptions, copyAndReport, EpochCopier } from './epoch-copier.ts';
import { compareEpoch, hasOwnWrites, hasSameWrites } from './epoch-relation.ts';
import { type LackingRevisions, uncovered } from './shortfall.ts';

/*
 * Rule F12. A copier adds only to the end of the copy, and the members may have fed that past what the original has. This
 * adds the epochs and the full backups that were passed over. `rewind.ts` does the same for a gap in the log.
 */

interface Span {
  readonly from: bigint;
  readonly to: bigint;
}

/**
 * Returns the revisions that only the original restores afterwards, oldest first. Safe to repeat.
 * @param sinceMs the copy keeps the epochs that ran after this time
 */
export async function backfill(
  options: CopierOptions,
  sinceMs: number,
  signal: AbortSignal,
): Promise<readonly LackingRevisions[]> {
  const epochs = (await scanEpochs(options.from, signal)).sound;
  const copied = (await scanEpochs(options.to, signal)).sound;
  const newest = copied.at(-1)?.document.epoch ?? 0;

  const lacks: LackingRevisions[] = [];
  for (const [at, epoch] of epochs.entries()) {
    const number = epoch.document.epoch;
    if (number > newest) break;

    try {
      const isKept = number < newest && (epochs[at + 1]?.document.createdAtMs ?? 0) > sinceMs;
      const isNamed = copied.some(({ document: { parent } }) => parent?.epoch === number && parent.logEnd);
      if (isKept) await completeEpoch(options, epoch, isNamed, signal);

      lacks.push(...(await copyLackingFulls(options, number, number < newest, signal)));
    } catch (error) {
      // The surveys name the damage, and it must not keep the other epochs from being compared.
      if (!isDataError(error) && !hasCode(error, 'other-history')) throw error;
    }
  }
  return lacks;
}

/** @param isNamed whether a later epoch names a position in the log, which must then not begin again */
async function completeEpoch(
  options: CopierOptions,
  original: Epoch,
  isNamed: boolean,
  signal: AbortSignal,
): Promise<void> {
  const { from, to } = options;
  const number = original.document.epoch;
  const own = await loadEpoch(to, number, signal);
  const end = own && (await findLogEnd(to, own, signal));
  if (isNamed && !end?.header) return;

  const { position } = await findLogEnd(from, original, signal);
  if (end !== null && end.position.lastRevision >= position.lastRevision) return;
  if (hasOwnWrites(await compareEpoch(options, number, signal))) return;

  const copier = await EpochCopier.open(options, original, signal);
  await copier.copyAll(true).finally(() => copier.close());
}

/** Returns what the epoch still lacks. */
async function copyLackingFulls(
  options: CopierOptions,
  epoch: number,
  hasEnded: boolean,
  signal: AbortSignal,
): Promise<readonly LackingRevisions[]> {
  const { from, to } = options;
  const own = await loadEpoch(to, epoch, signal);
  const first = own && (await segmentFrom(to, own, 1, signal));
  const header = own === null || first === null ? null : await headerOf(to, own, first, signal);
  if (own === null || header === null) return [];

  const copy = await readWhole(to, epoch, signal);
  const original = await readWhole(from, epoch, signal);
  const wanted = spansOf({ ...original, fulls: original.fulls.filter((full) => hasEnded || !isFinal(full)) });
  const logEnd = copy.branches.at(-1)?.end?.lastRevision ?? 0n;

  // Pruning takes the first segment away. While that is there, a log that begins late has never had more.
  const logStart = copy.runs[0]?.after ?? logEnd;
  const beginsLate = first === 1 && wanted.some((span) => span.from < earlierOf(span.to, logStart));
  const oldest = spansOf(copy).find((span) => span.from + 1n >= BigInt(header.firstRevision))?.from;
  if (!beginsLate && oldest === undefined) return [];

  const kept = { from: beginsLate ? 0n : (oldest ?? 0n), to: hasEnded ? original.head : logEnd };
  const lacksOf = (ancestry: Ancestry): readonly LackingRevisions[] =>
    findLacks(wanted, kept, spansOf(ancestry)).map((span) => ({ epoch, ...span }));
  const lacks = lacksOf(copy);
  if (lacks.length === 0 || (await compareEpoch(options, epoch, signal)) === 'other') return [];

  // The copy's log must not continue the backup of another history (rule F2).
  if (!(await hasSameWrites(options, epoch, sharedEnds(original, copy), signal))) return lacks;

  const isLacking = (full: Full): boolean =>
    lacks.some((lack) => lack.from <= revisionOf(full) && revisionOf(full) <= lack.to);
  const fulls = original.fulls.filter((full) => isLacking(full) && (hasEnded || !isFinal(full)));
  for (const full of fulls) await copyAndReport(full, own, options, signal);

  return fulls.length === 0 ? lacks : lacksOf(await readWhole(to, epoch, signal));
}

async function readWhole(archive: Archive, epoch: number, signal: AbortSignal): Promise<Ancestry> {
  return withoutAncestors(await withAllFulls(archive, await findAncestry(archive, epoch, signal), signal));
}

/** A restore that is cancelled deletes its backup again. */
const isFinal = ({ document }: Full): boolean => document.reason.startsWith(FINAL_FULL_REASON);

/** What each full backup restores with the log after it, oldest first. */
function spansOf({ fulls, runs }: Ancestry): readonly Span[] {
  return fulls
    .filter(({ isThinned }) => !isThinned)
    .map(revisionOf)
    .map((from) => ({
      from,
      to: runs.find(({ after, last }) => after <= from && from <= last)?.last ?? from,
    }));
}

function findLacks(wanted: readonly Span[], kept: Span, held: readonly Span[]): readonly Span[] {
  const lacks: Span[] = [];

  let next = kept.from;
  for (const { from, to } of wanted) {
    lacks.push(...uncovered(laterOf(from, next), earlierOf(to, kept.to), held));
    next = laterOf(next, to + 1n);
  }
  return lacks;
}

/** Returns the last revision of each stretch that both logs have. */
export function sharedEnds(one: Pick<Ancestry, 'runs'>, other: Pick<Ancestry, 'runs'>): readonly bigint[] {
  return one.runs.flatMap((ours) =>
    other.runs
      .filter((theirs) => ours.after < theirs.last && theirs.after < ours.last)
      .map((theirs) => earlierOf(ours.last, theirs.last)),
  );
}
