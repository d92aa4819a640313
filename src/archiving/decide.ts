import { isInUse } from '../protocol/api/archive-view.ts';
import type { Lock, SecondJob, SeenCluster, SeenFirst, SeenSecond, SeenSpool } from './observation.ts';

/** Who writes each location and the spool (rule F12). */
export interface Writers {
  readonly first: 'none' | 'archive';
  readonly second: SecondJob;
  /** With `archive`, it belongs to the first location's job. */
  readonly spool: 'none' | 'fill' | 'archive';
}

/** The part of an `Observation` that decides. */
export interface Situation {
  readonly lock: Lock;
  readonly cluster: SeenCluster;
  readonly first: Pick<SeenFirst, 'state' | 'problem' | 'isUnmounted' | 'outOfUseMs' | 'lagMs' | 'segmentMs'>;
  readonly second: Pick<SeenSecond, 'job' | 'isRunning' | 'isAppended'> | null;
  readonly spool: Pick<SeenSpool, 'isClaimed' | 'isFilling' | 'hasLog'>;
}

/**
 * The second location is fed once the first has taken nothing for this long. Feeding skips the history that it lacks, so
 * a first location that is only slow to open gets more time.
 */
const FEED_AFTER_MS = { failing: 5_000, opening: 60_000 };
/** Feeding ends once the first location is at most this far behind the cluster. */
const CAUGHT_UP_MS = 5_000;

export function decide(seen: Situation): Writers {
  if (seen.lock === 'lost') return { first: 'none', second: 'none', spool: 'none' };

  const first = seen.lock === 'held' && seen.cluster.hasData ? 'archive' : 'none';
  return { first, second: decideSecond(seen), spool: decideSpool(seen, first) };
}

function decideSecond({ lock, cluster, first, second }: Situation): SecondJob {
  if (second === null) return 'none';
  if (lock === 'absent' && !second.isAppended) return 'append';

  const isFirstInUse = lock === 'held' && isInUse(first);
  const hasCaughtUp = isFirstInUse && first.lagMs <= CAUGHT_UP_MS + first.segmentMs;
  if (second.job === 'feed' && !hasCaughtUp) return 'feed';
  if (isFirstInUse) return 'copy';

  const isFailing = lock === 'absent' || first.problem !== null;
  const isOverdue = first.outOfUseMs >= FEED_AFTER_MS[isFailing ? 'failing' : 'opening'];
  if (isOverdue && cluster.hasData && cluster.hasMembers) return 'feed';

  // A location that takes no writes may still be read.
  return lock === 'held' && second.job === 'copy' && second.isRunning ? 'copy' : 'none';
}

function decideSpool(seen: Situation, first: Writers['first']): Writers['spool'] {
  const { cluster, spool } = seen;
  // An archiver that is being stopped still saves what it has in memory.
  if (spool.isClaimed) return first === 'archive' ? 'archive' : 'none';
  if (!spool.hasLog) return 'none';

  // Filling goes on through each attempt to open the first location, until one succeeds.
  const mayBegin = isFirstAway(seen) && cluster.hasData && cluster.isIdentified;
  return spool.isFilling || mayBegin ? 'fill' : 'none';
}

/** Whether the first location takes no writes, and may come back as it was. */
function isFirstAway({ lock, first }: Situation): boolean {
  return lock === 'absent' || first.state === 'away' || (first.state === 'refused' && first.isUnmounted);
}
