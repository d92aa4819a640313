import { isDamage } from '../errors.ts';
import { logPrefix, segmentKey, sequenceOf } from '../format/object-keys.ts';
import type { Archive } from '../log/archive.ts';
import { findBounds } from '../log/log-search.ts';
import { segmentItems, sizeOf } from '../log/log-segments.ts';
import type { Ancestry } from './ancestry.ts';
import { RestoreError } from './restore-error.ts';
import type { RestorePlan } from './restore-plan.ts';
import type { RestoreTarget } from './restore-target.ts';

/** Revisions that are in the archive, but cannot be reached. */
export interface CutOff {
  /** The key of the missing segment. */
  readonly missing: string;
  /** The newest revision, or `null` if its segment cannot be read. */
  readonly last: bigint | null;
}

/** The search for the end of a log can stop at a missing segment. Returns `null` if no later revision follows it. */
export async function findCutOff(
  archive: Archive,
  { epoch, head }: Ancestry,
  signal: AbortSignal,
): Promise<CutOff | null> {
  const { epoch: number } = epoch.document;
  const missing = segmentKey(number, ((await findBounds(archive, epoch, signal))?.last ?? 0) + 1);
  let sequence = 0;
  for await (const { key } of archive.store.list(logPrefix(number), { after: missing, signal })) {
    sequence = sequenceOf(key) ?? sequence;
  }
  // The scheduler may have gone on writing.
  if (sequence === 0 || (await sizeOf(archive, missing, signal)) !== null) return null;
  let last: bigint | null = null;
  try {
    for await (const { lastRevision } of segmentItems(archive, epoch, sequence, signal)) last = lastRevision;
  } catch (error) {
    if (!isDamage(error)) throw error;
  }
  return last !== null && last <= head ? null : { missing, last };
}

/** Rejects with a {@link RestoreError} if `head` or a time led to the plan's revision only because a segment is missing. */
export async function refuseCutOff(
  archive: Archive,
  target: RestoreTarget,
  { ancestry, revision }: RestorePlan,
  signal: AbortSignal,
): Promise<void> {
  const cutOff =
    target.kind === 'revision' || revision < ancestry.head
      ? null
      : await findCutOff(archive, ancestry, signal);
  if (cutOff === null) return;
  throw new RestoreError(
    'unreachable',
    `revisions ${revision + 1n} to ${cutOff.last ?? 'the end'} cannot be reached, because ${cutOff.missing} is missing`,
    {
      hint: `Put that object back from a copy. To do without these revisions, specify revision ${revision}.`,
    },
  );
}
