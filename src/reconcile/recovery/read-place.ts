import type { Recovery } from '../../protocol/record/recovery.ts';
import type { Pass } from '../pass.ts';
import { type BestPlace, bestPlace } from '../places/best-place.ts';
import { describeUnread, describeUnreadable } from '../places/sight.ts';
import { archiveEndOf, placesOf } from '../places/survey.ts';
import { type StepOutcome, stalled } from '../recovery-kinds.ts';
import { PROBLEM_LENGTH_MAX } from './jobs.ts';
import { startNextAttempt } from './lifecycle.ts';
import { BY_BOOTSTRAP_RESTORE } from './new-recovery.ts';

/* Keeps `recovery.read`: the one place that an attempt reads, whichever scheduler serves it. */

const reachOf = (place: BestPlace | null): bigint => BigInt(place?.restorable?.revision ?? 0);

/** Describes the best place for the record. */
export function placeToRead(pass: Pass): Recovery['read'] {
  const best = archiveEndOf(pass);
  if (best === null) return undefined;
  // `standsIn` names an archive that cannot be read at all.
  const unread = describeUnread(
    placesOf(pass).filter(({ name, kind }) => name !== 'archive' || kind === 'holds'),
  );
  const notes = [
    ...(best.standsIn === undefined ? [] : [`The second backup location was read, because ${best.standsIn}`]),
    ...(best.hasWaiting ? ['The revisions that waited in the spool were read too'] : []),
    ...(unread === null ? [] : [`Not used: ${unread}`]),
  ].map((note) => note.slice(0, PROBLEM_LENGTH_MAX));
  return { place: best.name, epoch: best.newestEpoch, revision: String(reachOf(best)), notes };
}

/** Begins again if the attempt's place has failed, or if a place has more than the data file (invariant S6). */
export function followPlaces(pass: Pass, recovery: Recovery): StepOutcome | null {
  const best = archiveEndOf(pass);
  if (best === null || recovery.kind !== 'quorum-loss' || recovery.choice === 'disks') return null;
  const { builder, file, read } = recovery;
  const promised = BigInt(read?.revision ?? 0);
  const failure = describeUnreadable(
    placesOf(pass).filter(({ name }) => name === (read?.place ?? 'archive')),
  );
  if (builder === null) {
    // Elsewhere the loss bound decides. An approval without a bound was given for the place that was shown (rule H3).
    const withdrawn = recovery.maxLossMs === null && reachOf(best) < promised ? failure : null;
    const doubtful = placesOf(pass).filter((one) => one.kind !== 'holds' || one.end.unread?.mayHoldLater);
    const unread = recovery.by === BY_BOOTSTRAP_RESTORE ? describeUnread(doubtful) : withdrawn;
    if (unread !== null)
      return stalled(`${unread}. It may hold later writes than revision ${reachOf(best)}`, 'asking');
    recovery.read = placeToRead(pass);
    return null;
  }
  const isOutdone =
    file === null
      ? failure !== null
      : (reachOf(best) > promised && reachOf(best) > BigInt(file.revision)) ||
        turnToOtherPlace(pass, recovery, file.revision);
  if (!isOutdone) return null;
  startNextAttempt(pass, recovery);
  return 'next';
}

/**
 * A survey reads no data, so only a build finds damage. If the build has fallen short and another place promises more,
 * notes how far this one reaches, and returns `true`.
 */
export function turnToOtherPlace(pass: Pass, recovery: Recovery, revision: string): boolean {
  const reached = { ...recovery.reached, [recovery.read?.place ?? 'archive']: revision };
  if (recovery.kind !== 'quorum-loss' || reachOf(bestPlace(placesOf(pass), reached)) <= BigInt(revision))
    return false;
  recovery.reached = reached;
  return true;
}
