import { laterOf } from '../backend/revision-key.ts';
import { ArchiveError } from '../errors.ts';
import { type Archive, type Epoch, scanEpochs } from '../log/archive.ts';
import { revisionOf, scanFulls } from '../log/full.ts';
import { findLogEnd } from '../log/log-end.ts';

/** A revision in an archive. The number alone is not enough, because a restored etcd may use it again. */
export interface Position {
  readonly epoch: number;
  readonly revision: bigint;
}

/** Orders by epoch, and then by revision. */
export function comparePositions(one: Position, other: Position): number {
  return one.epoch - other.epoch || Number(one.revision - other.revision);
}

export function describePosition({ epoch, revision }: Position): string {
  return `revision ${revision} of epoch ${epoch}`;
}

/** Returns the highest revision that `ends` have in this epoch, or 0. */
export function endOfEpoch(ends: readonly Position[], epoch: number): bigint {
  const revisions = ends.filter((end) => end.epoch === epoch).map(({ revision }) => revision);
  return revisions.reduce(laterOf, 0n);
}

export function newestEpoch(ends: readonly Position[]): number {
  return Math.max(0, ...ends.map(({ epoch }) => epoch));
}

/** Returns the highest revision that each epoch is known to have reached, oldest first. It need not be restorable. */
export async function readEpochEnds(archive: Archive, signal: AbortSignal): Promise<readonly Position[]> {
  const { sound, damaged } = await scanEpochs(archive, signal);

  const ends: Position[] = damaged.map(({ number }) => ({ epoch: number, revision: 0n }));
  for (const epoch of sound) {
    const revision = await readHighestRevision(archive, epoch, signal);
    ends.push({ epoch: epoch.document.epoch, revision });
  }
  return ends.sort(comparePositions);
}

async function readHighestRevision(archive: Archive, epoch: Epoch, signal: AbortSignal): Promise<bigint> {
  let highest = 0n;
  try {
    const fulls = await scanFulls(archive, epoch, signal, 'recent');
    highest = fulls.sound.map(revisionOf).reduce(laterOf, highest);

    const { position } = await findLogEnd(archive, epoch, signal);
    return laterOf(highest, position.lastRevision);
  } catch (error) {
    // Damage in one epoch must not keep the others from being restored.
    if (!(error instanceof ArchiveError)) throw error;
    return highest;
  }
}
