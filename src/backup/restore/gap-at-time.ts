import type { Gap } from '../format/documents.ts';
import { type Archive, type Epoch, scanEpochs } from '../log/archive.ts';
import { revisionOf } from '../log/full.ts';
import type { Moment } from '../log/log-moments.ts';
import { headerOf } from '../log/log-segments.ts';
import { type Ancestry, isLogged } from './ancestry.ts';

/** Writes that the cluster made, and that are not in the archive. Their times are unknown. */
export interface MissingWrites {
  /** The revision that precedes them. */
  readonly after: bigint;
  /** The epoch in which the archive continues. */
  readonly epoch: number;
}

/**
 * Given the last revision that was archived by some time, finds missing writes that may have been made before that
 * time. Returns `null` if the next revision is in the log, or if no later revision is known to have existed.
 */
export async function findGapAfter(
  archive: Archive,
  ancestry: Ancestry,
  { revision, atMs }: Moment,
  signal: AbortSignal,
): Promise<MissingWrites | null> {
  const after = await raisedFrom(archive, ancestry, revision, signal);
  if (isLogged(ancestry, after + 1n) || isShownUnchanged(ancestry, { revision: after, atMs })) return null;
  const { epoch } = ancestry.epoch.document;
  // The log may end with a gap, which `head` does not include.
  const logEnd = ancestry.branches.at(-1)?.end?.lastRevision ?? 0n;
  if (ancestry.head > after || logEnd > after) return { after, epoch };
  // A later epoch that was recovered from a disk can begin with revisions that were never archived.
  const heir = (await scanEpochs(archive, signal)).sound.find(
    ({ document: { parent } }) => parent?.epoch === epoch && BigInt(parent.forkRevision) > after,
  );
  return heir === undefined ? null : { after, epoch: heir.document.epoch };
}

/** Whether a full backup shows that the cluster had not gone beyond the revision by that time. */
export function isShownUnchanged({ fulls }: Ancestry, { revision, atMs }: Moment): boolean {
  return fulls.some(
    (full) =>
      revisionOf(full) === revision && full.document.madeFrom === null && full.document.startedAtMs >= atMs,
  );
}

/** If recoveries raised `revision`, returns what it became. The revisions in between never existed. */
export async function raisedFrom(
  archive: Archive,
  { branches }: Ancestry,
  revision: bigint,
  signal: AbortSignal,
): Promise<bigint> {
  let raised = revision;
  for (const { epoch } of branches) {
    if (epoch.document.parent?.forkRevision !== String(raised)) continue;
    const gap = await gapAtStart(archive, epoch, signal);
    if (gap?.reason === 'begin') raised = BigInt(gap.to);
  }
  return raised;
}

/** Returns the gap that precedes the first revision in the epoch's own log. Empty segments may come before it. */
async function gapAtStart(archive: Archive, epoch: Epoch, signal: AbortSignal): Promise<Gap | null> {
  for (let sequence = 1; ; sequence += 1) {
    const header = await headerOf(archive, epoch, sequence, signal);
    if (header === null || header.previous.lastRevision !== epoch.document.parent?.forkRevision) return null;
    if (header.gap !== null) return header.gap;
  }
}
