import { REVISION_BUMP } from '../../protocol/recovery/jobs.ts';
import { describePosition, type Position } from './epoch-ends.ts';
import { RestoreError } from './restore-error.ts';

/* Chooses how far a restore raises the revision, so that no client takes old data for current (rule D6). */

/** How far the cluster has got, in whichever epoch. */
export interface Reach {
  readonly highest: Position;
  /** How many locations and later epochs cannot be read. Each may hide an earlier raise. */
  readonly unread: number;
}

export interface RaiseWish {
  /** The amount that was typed. 0 asks for an exact copy. */
  readonly raiseBy?: bigint | undefined;
  /** Whether other hosts restore the other members. They may know other revisions, but need the same amount. */
  readonly hasOtherMembers: boolean;
  /** Returns the operator's command with this amount, and with a target that means `position` on every host. */
  readonly commandFor: (position: Position, raiseBy: bigint) => string;
}

/** @param ends in which revision 0 stands for an epoch whose end cannot be read */
export function findReach(restored: Position, ends: readonly Position[], unreadLocations: number): Reach {
  const highest = ends.reduce((one, other) => (other.revision > one.revision ? other : one), restored);

  const unreadEpochs = new Set(ends.map(({ epoch }) => epoch).filter((epoch) => epoch > highest.epoch));
  for (const { epoch, revision } of [restored, ...ends]) {
    if (revision > 0n) unreadEpochs.delete(epoch);
  }
  return { highest, unread: unreadLocations + unreadEpochs.size };
}

export function raiseAbove(restored: Position, { highest, unread }: Reach): bigint {
  return highest.revision + REVISION_BUMP * BigInt(1 + unread) - restored.revision;
}

/** Returns the amount to add. Throws a {@link RestoreError} (`bad-target`) that names the command to run instead. */
export function chooseRaise(restored: Position, reach: Reach, wish: RaiseWish): bigint {
  const { raiseBy, hasOtherMembers } = wish;
  const { highest } = reach;
  const enough = raiseAbove(restored, reach);

  const refuse = (message: string): RestoreError => {
    const where = hasOtherMembers
      ? 'on every host, and change only --name, --initial-advertise-peer-urls and the paths'
      : 'instead';
    return new RestoreError('bad-target', message, {
      hint:
        `Run this ${where}:\n  ${wish.commandFor(restored, enough)}\n` +
        'Only for an exact copy, which no client of the cluster will use, pass --raise-by 0.',
    });
  };

  if (raiseBy === undefined) {
    if (!hasOtherMembers) return enough;
    throw refuse('--raise-by is required for several members, because all must begin at the same revision');
  }

  // A watch resumes at the revision after the last that it saw, and fails only if that lies before the compacted one.
  if (raiseBy === 0n || restored.revision + raiseBy > highest.revision + 1n) return raiseBy;
  throw refuse(
    `the raise to revision ${restored.revision + raiseBy} is too small: the cluster has reached ` +
      `${describePosition(highest)}, so its clients would take old data for current`,
  );
}

/** Returns a warning if an exact copy lies behind the cluster. */
export function describeLowerRevision(restored: bigint, { highest }: Reach): readonly string[] {
  if (restored >= highest.revision) return [];
  return [
    `this exact copy is at revision ${restored}, but the cluster has reached ${describePosition(highest)}. ` +
      'If its clients are to use this data, remove it, and restore again without --raise-by',
  ];
}
