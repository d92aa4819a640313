import { command, sentences } from '../../base/message.ts';
import { LATE_MS } from '../archiver/write-periods.ts';
import { ArchiveError } from '../errors.ts';
import { isFollowed } from '../follow/follower-names.ts';
import { receivedAtMs } from '../format/batch.ts';
import type { WriteTime } from '../format/write-time.ts';
import type { Archive } from '../log/archive.ts';
import { revisionOf } from '../log/full.ts';
import type { Moment } from '../log/log-moments.ts';
import { readEndMark } from '../log/watch-mark.ts';
import {
  type Ancestry,
  epochAtTime,
  findAncestry,
  isLogged,
  readLogs,
  timeOfRevision,
  withAllFulls,
} from './ancestry.ts';
import { isShownUnchanged, raisedFrom } from './gap-at-time.ts';
import { RestoreError } from './restore-error.ts';
import { timeText } from './restore-target.ts';

/* The times that do not select one revision, although the log has no gap there. */

/** Revisions that were read late, of which any number may have been written before a given time. */
export interface UnwatchedWrites {
  /** The last revision that was written before that time for certain. */
  readonly before: bigint;
  /** The last revision that may have been. */
  readonly last: bigint;
  /** The period in which they were written. */
  readonly earliestMs: number;
  readonly atMs: number;
}

/** A time was refused as a single moment. As the end of a range, it stands for `writes.last`. */
export class UnwatchedTimeError extends RestoreError {
  readonly writes: UnwatchedWrites;

  constructor(atMs: number, epoch: number, writes: UnwatchedWrites) {
    const { before, last } = writes;
    const list = command(
      'backup log',
      '--epoch',
      String(epoch),
      '--from',
      String(before + 1n),
      '--to',
      String(last),
    );
    super(
      'unreachable',
      `${timeText(atMs)} of epoch ${epoch} could mean any revision from ${before} to ${last}: ` +
        `the writes between ${timeText(writes.earliestMs)} and ${timeText(writes.atMs)} ` +
        'were archived late, and have no exact times',
      {
        hint: sentences`Specify a revision instead of the time: ${before} is the last before these writes, and ${last} has them all. \`${list}\` lists them.`,
      },
    );
    this.writes = writes;
  }
}

/**
 * Given the last revision that was received by some time, finds later ones that may have been written before that time.
 * Reads the log no further than these reach.
 */
export async function findUnwatchedWrites(
  archive: Archive,
  ancestry: Ancestry,
  { revision: before, atMs }: Moment,
  signal: AbortSignal,
): Promise<UnwatchedWrites | null> {
  const after = await raisedFrom(archive, ancestry, before, signal);
  if (!isLogged(ancestry, after + 1n) || isShownUnchanged(ancestry, { revision: after, atMs })) return null;

  let found: UnwatchedWrites | null = null;
  try {
    for await (const { revision, earliestMs, ...received } of timesAfter(archive, ancestry, after, signal)) {
      if (earliestMs === undefined || earliestMs >= atMs) break;

      const first: Pick<UnwatchedWrites, 'earliestMs'> = found ?? { earliestMs };
      found = { before, last: revision, earliestMs: first.earliestMs, atMs: received.atMs };
      if (!isLogged(ancestry, revision + 1n)) break;
    }
  } catch (error) {
    // Nothing beyond the damage can be restored from this log anyway.
    if (found === null || !(error instanceof ArchiveError)) throw error;
  }
  return found;
}

async function* timesAfter(
  archive: Archive,
  ancestry: Ancestry,
  after: bigint,
  signal: AbortSignal,
): AsyncGenerator<Moment & WriteTime, void, undefined> {
  for await (const item of readLogs(archive, ancestry, after + 1n, signal)) {
    if (item.kind !== 'batch' || item.position.lastRevision <= after) continue;

    for (const one of item.batch.revisions) {
      const { revision, earliestMs } = one;
      if (revision > after) yield { revision, earliestMs, atMs: receivedAtMs(item.batch, one) };
    }
  }
}

/** Rejects if the cluster may have moved on from the revision before the time, by writes that were read late. */
export async function refuseUnwatched(
  archive: Archive,
  ancestry: Ancestry,
  moment: Moment,
  signal: AbortSignal,
): Promise<void> {
  const writes = await findUnwatchedWrites(archive, ancestry, moment, signal);
  if (writes !== null) throw new UnwatchedTimeError(moment.atMs, ancestry.epoch.document.epoch, writes);
}

/** Like {@link epochAtTime}, for a time that must mean a single moment. */
export async function certainEpochAt(
  archive: Archive,
  atMs: number,
  signal: AbortSignal,
): Promise<number | null> {
  const epoch = await epochAtTime(archive, atMs, signal);
  if (epoch !== null && isFollowed(archive))
    await refuseBetweenEpochs(archive, await findAncestry(archive, epoch, signal), atMs, signal);

  return epoch;
}

/**
 * A follower begins an epoch when it finds another history, and etcd may have had that since it was last seen. Rejects if
 * the time lies in that period, unless etcd was found without any write.
 * @param ancestry of an epoch that has a successor
 */
async function refuseBetweenEpochs(
  archive: Archive,
  ancestry: Ancestry,
  atMs: number,
  signal: AbortSignal,
): Promise<void> {
  const { head } = ancestry;
  const mark = await readEndMark(archive, ancestry.epoch, signal);
  if (mark === null) return;

  const written = await timeOfRevision(archive, ancestry, head, signal);
  const seenMs = Math.max(written?.atMs ?? 0, mark.revision <= head ? mark.atMs : 0);
  if (atMs <= seenMs + LATE_MS || isShownUnchanged(ancestry, { revision: head, atMs })) return;

  const { epoch } = ancestry.epoch.document;
  const next = await withAllFulls(archive, await findAncestry(archive, epoch + 1, signal), signal);
  const [first = 1n] = next.fulls.map(revisionOf);
  if (first === 1n) return;

  throw new RestoreError(
    'unreachable',
    `${timeText(atMs)} could lie in epoch ${epoch} or ${epoch + 1}: no archiver was watching between ` +
      `${timeText(seenMs)} and ${timeText(next.epoch.document.createdAtMs)}, and etcd was emptied, restored or replaced in that period`,
    {
      hint:
        `Specify a revision instead of the time: ${head} with --epoch ${epoch} is the last before that period, ` +
        `and ${first} with --epoch ${epoch + 1} the first after it.`,
    },
  );
}

export function ambiguous(atMs: number, candidates: readonly Moment[]): RestoreError {
  const shown = candidates.map((each) => `${each.revision} (archived at ${timeText(each.atMs)})`).join(', ');
  return new RestoreError(
    'bad-target',
    `${timeText(atMs)} is ambiguous because the writer's clock jumped at about that time`,
    {
      hint: `Specify a revision instead of a time. The time could mean any of these revisions, or a revision between them: ${shown}.`,
    },
  );
}
