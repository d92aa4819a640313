import { isMove, type Recovery } from '../../protocol/record/recovery.ts';
import type { BuildSource } from '../../protocol/recovery/jobs.ts';
import { compareLogs } from '../members/seat-data.ts';
import type { Pass } from '../pass.ts';
import { archiveEndOf } from '../places/survey.ts';
import { bestEarlierDisk, type EarlierDisk, earlierDiskOf, sourceIdOf } from './old-sources.ts';
import { isRejected, type ReadDisk, rankedDisks, withoutCorrupt } from './sources.ts';

/* Chooses the data from which the next attempt builds the data file. */

export interface Source {
  /** Identifies the source in `recovery.rejected`. */
  readonly id: string;
  readonly job: BuildSource;
  /** The member that must build the file, or `null` if any member can. */
  readonly builder: Recovery['builder'];
}

/** Returns the best source that is left. A disk that is known to be corrupt is only a last resort. */
export function sourceOf(pass: Pass, recovery: Recovery): Source | null {
  const addArchive = recovery.choice === 'all' && (archiveEndOf(pass)?.newestEpoch ?? 0) > 0;
  const current = ({ seat }: ReadDisk): Source => ({
    id: seat,
    job: { kind: 'disk', addArchive },
    builder: { seat, fromDisk: true },
  });
  if (recovery.choice !== 'archive') {
    const disks = disksOf(recovery);
    const [sound] = withoutCorrupt(pass, disks);
    if (sound !== undefined) return current(sound);
    // An attempt keeps its source, even if a disk of an earlier epoch appears or stops responding.
    const earlier = recovery.builder === null ? bestEarlierDisk(pass) : earlierDiskOf(pass, recovery);
    if (earlier !== undefined) return earlierSource(pass, earlier, addArchive);
    const acceptsAnyLoss = recovery.choice === 'disks' && recovery.by !== null && recovery.maxLossMs === null;
    if (disks[0] !== undefined && acceptsAnyLoss) return current(disks[0]);
  }
  const job = sharedSourceOf(pass, recovery);
  return job === null || isRejected(recovery, job.kind) ? null : { id: job.kind, job, builder: null };
}

function disksOf(recovery: Recovery): readonly ReadDisk[] {
  return rankedDisks(recovery.members).filter(({ seat }) => !isRejected(recovery, seat));
}

function earlierSource({ seen }: Pass, disk: EarlierDisk, addArchive: boolean): Source {
  const { seat, origin } = disk;
  // Older supervisors know only `disk`, which is the newest data on the volume.
  const isNewest = seen.members.get(seat.id)?.status?.identity?.epoch === origin.epoch;
  return {
    id: sourceIdOf(disk),
    job: isNewest ? { kind: 'disk', addArchive } : { kind: 'earlier-disk', addArchive, ...origin },
    builder: { seat: seat.id, fromDisk: false, earlierEpoch: origin.epoch },
  };
}

/** Returns the source that every member can read. */
function sharedSourceOf(pass: Pass, { kind, choice, point, read }: Recovery): BuildSource | null {
  if (kind === 'initial-snapshot') return { kind };
  if (isMove({ kind })) return { kind: 'initial-snapshot', isMove: true };
  if (choice === 'disks') return null;
  if (point !== null) return { kind: 'archive', ...point };
  const end = archiveEndOf(pass);
  return end?.restorable == null
    ? null
    : { kind: 'archive', epoch: read?.epoch ?? end.newestEpoch, target: 'head' };
}

/**
 * Whether to give up on a disk whose build keeps failing. If the next disk's log is shorter, the recovery must have an
 * operator's approval. So must a recovery from an earlier epoch, which then continues with the next source.
 */
export function maySkipDisk(pass: Pass, recovery: Recovery): boolean {
  if (recovery.builder?.earlierEpoch !== undefined) return recovery.by !== null;
  const [best, next] = withoutCorrupt(pass, disksOf(recovery));
  if (best === undefined || next === undefined) return false;
  return recovery.by !== null || compareLogs(next.last, best.last) === 0;
}
