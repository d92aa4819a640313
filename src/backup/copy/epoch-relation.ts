import { laterOf } from '../backend/revision-key.ts';
import { isFollowed } from '../follow/follower-names.ts';
import { readLastInFull, readLoggedIn, unlessDamaged } from '../follow/history-end.ts';
import { type EtcdEvent, isSameEvent, readEvent } from '../format/events.ts';
import { type Archive, loadEpoch } from '../log/archive.ts';
import { type Full, revisionOf } from '../log/full.ts';
import { isDataError } from '../recovery/unusable-source.ts';
import { type Ancestry, findAncestry, isLogged, withoutAncestors } from '../restore/ancestry.ts';

/*
 * Rule F2 for a copy. A host that is reverted to a snapshot uses its revision numbers again, in the same archive and epoch.
 * So two locations are compared by their writes, at the highest revision that both have.
 */

/** What an epoch in a copy is to the same epoch in the original. */
export type Relation =
  /** The original has the copy's last revision, or the copy has none. */
  | 'behind'
  /** The copy has later revisions. Nothing shows yet that the original will get the same. */
  | 'ahead'
  /** The original has later revisions, but not the copy's last. */
  | 'unchecked'
  /** They have different writes under one revision. */
  | 'other';

export interface Pair {
  readonly from: Archive;
  /** The copy. */
  readonly to: Archive;
}

interface Side {
  readonly archive: Archive;
  readonly ancestry: Ancestry;
}

/** Reads about two segments of each location, whatever their size. Damage makes the result `unchecked`. */
export async function compareEpoch(pair: Pair, epoch: number, signal: AbortSignal): Promise<Relation> {
  try {
    return await relate(pair, epoch, signal);
  } catch (error) {
    if (!isDataError(error)) throw error;
    return 'unchecked';
  }
}

/** Whether the copy has writes that the original lacks. */
export function hasOwnWrites(relation: Relation): boolean {
  return relation === 'ahead' || relation === 'other';
}

/** Whether both locations are seen to have the same writes under each of these revisions. */
export async function hasSameWrites(
  { from, to }: Pair,
  epoch: number,
  revisions: readonly bigint[],
  signal: AbortSignal,
): Promise<boolean> {
  const copy = await readSide(to, epoch, signal);
  const original = await readSide(from, epoch, signal);

  for (const revision of new Set(revisions))
    if ((await compareAt(original, copy, revision, signal)) !== 'equal') return false;
  return true;
}

async function relate({ from, to }: Pair, epoch: number, signal: AbortSignal): Promise<Relation> {
  if ((await loadEpoch(to, epoch, signal)) === null) return 'behind';

  // The copy comes first, so that what a copier adds meanwhile is not taken for a lead.
  const copy = await readSide(to, epoch, signal);
  const original = await readSide(from, epoch, signal);
  if (isOtherEpoch(original, copy)) return 'other';

  const end = copy.ancestry.head;
  // Every etcd begins at revision 1, with no keys.
  if (end <= 1n) return 'behind';

  const common = findLastCommon(original, copy);
  const verdict = common === 0n ? 'unknown' : await compareAt(original, copy, common, signal);
  if (verdict === 'different') return 'other';
  if (end > original.ancestry.head) return 'ahead';
  return verdict === 'equal' && common === end ? 'behind' : 'unchecked';
}

async function readSide(archive: Archive, epoch: number, signal: AbortSignal): Promise<Side> {
  return { archive, ancestry: withoutAncestors(await findAncestry(archive, epoch, signal)) };
}

/** A scheduler may begin an epoch in each location by itself. A follower begins it once, and copies that. */
function isOtherEpoch(original: Side, copy: Side): boolean {
  const theirs = original.ancestry.epoch.document;
  const ours = copy.ancestry.epoch.document;

  if (theirs.clusterId !== ours.clusterId) return true;
  return isFollowed(original.archive) && theirs.createdAtMs !== ours.createdAtMs;
}

/** Returns 0 if no revision is in a log or at the end of a full backup on both sides. */
function findLastCommon(one: Side, other: Side): bigint {
  const ends = [one, other].flatMap(({ ancestry: { runs, fulls } }) => [
    ...runs.map(({ last }) => last),
    ...fulls.map(revisionOf),
  ]);
  const has = (side: Side, revision: bigint): boolean =>
    isLogged(side.ancestry, revision) || findFullAt(side, revision) !== undefined;

  return ends.filter((end) => has(one, end) && has(other, end)).reduce(laterOf, 0n);
}

function findFullAt({ ancestry }: Side, revision: bigint): Full | undefined {
  return ancestry.fulls.findLast((full) => revisionOf(full) === revision);
}

async function compareAt(
  one: Side,
  other: Side,
  revision: bigint,
  signal: AbortSignal,
): Promise<'equal' | 'different' | 'unknown'> {
  const hashes = new Set(one.ancestry.fulls.map(({ document }) => document.sha256));
  const sharesFull = other.ancestry.fulls.some(
    (full) => revisionOf(full) === revision && hashes.has(full.document.sha256),
  );
  if (sharesFull) return 'equal';

  const ones = await readEventsUpTo(one, revision, signal);
  const others = await readEventsUpTo(other, revision, signal);
  const lastOfOne = ones.at(-1);
  const lastOfOther = others.at(-1);
  if (lastOfOne?.modRevision !== revision || lastOfOther?.modRevision !== revision) return 'unknown';

  // A compaction removes events from a full backup, so only a log shows that one never happened.
  const differs =
    !isSameEvent(lastOfOne, lastOfOther) ||
    (isLogged(one.ancestry, revision) && lacksAny(ones, others)) ||
    (isLogged(other.ancestry, revision) && lacksAny(others, ones));
  return differs ? 'different' : 'equal';
}

async function readEventsUpTo(
  side: Side,
  revision: bigint,
  signal: AbortSignal,
): Promise<readonly EtcdEvent[]> {
  const { archive, ancestry } = side;
  const full = isLogged(ancestry, revision) ? undefined : findFullAt(side, revision);
  if (full !== undefined) {
    const { events } = await unlessDamaged(readLastInFull(archive, full, signal));
    return events.map(readEvent);
  }

  const logged = await readLoggedIn(archive, ancestry, revision, signal);
  if (logged.length > 0) return logged.map(readEvent);

  // The damage may lie in an earlier segment than the revision itself.
  const runs = [{ after: revision - 1n, last: revision }];
  return (await readLoggedIn(archive, { ...ancestry, runs }, revision, signal)).map(readEvent);
}

/** @param logged the last events of a log. They may begin in the middle of a revision. */
function lacksAny(logged: readonly EtcdEvent[], events: readonly EtcdEvent[]): boolean {
  const first = logged[0]?.modRevision ?? 0n;
  return events.some((event) => event.modRevision > first && !logged.some((own) => isSameEvent(own, event)));
}
