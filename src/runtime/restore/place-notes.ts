import { isFollowed } from '../../backup/follow/follower-names.ts';
import { describePosition, endOfEpoch, type Position } from '../../backup/restore/epoch-ends.ts';
import { describeError, hasCode } from '../../base/errors.ts';
import { quote } from '../../base/shell-quote.ts';
import type { FailedLocation, OpenLocation, Sight } from './backup-places.ts';
import type { SpoolLook } from './host-spools.ts';

/* The sentences with which `restore` and `backup list` name a place that has more, or may have. */

export function describeLocation({ name, place }: Pick<FailedLocation, 'name' | 'place'>): string {
  return `the ${name} backup location, ${place},`;
}

/** Names the locations that were left out, and the spools that reach beyond all the others. */
export function describeLeftOut({ open, failed, spools }: Sight<unknown>): readonly string[] {
  // The failure of the only location is the command's own error.
  const notes = open.length + failed.length > 1 ? failed.map(describeFailure) : [];

  const ends = open.flatMap((location) => location.ends);
  const isSchedulers = open.some(({ archive }) => !isFollowed(archive));
  for (const spool of spools) notes.push(...describeSpool(spool, ends, isSchedulers));
  return notes;
}

/** Names the location if it has revisions that `used` lacks, in `epoch` or in a later one. */
export function describeLead(
  location: OpenLocation<unknown>,
  used: OpenLocation<unknown>,
  epoch: number,
): readonly string[] {
  const leads = location.ends.filter((end) => end.epoch >= epoch && isBeyond(end, used.ends));
  if (leads.length === 0) return [];

  const reach = leads.map(describePosition).join(', and ');
  return [`${describeLocation(location)} has more than the ${used.name}: it reaches ${reach}`];
}

function isBeyond({ epoch, revision }: Position, ends: readonly Position[]): boolean {
  return revision > endOfEpoch(ends, epoch);
}

function describeFailure(location: FailedLocation): string {
  const { error } = location;
  const subject = describeLocation(location);
  const cause = describeError(error);

  if (hasCode(error, 'other-archive'))
    return `${subject} has backups that the first lacks, and may be their only copy. To list or restore them, use --archive ${quote(location.place)}`;
  if (hasCode(error, 'missing', 'not-found')) return `${subject} is empty or not mounted: ${cause}`;
  return `${subject} cannot be read, and may have more: ${cause}. To try it alone, name it with --archive`;
}

function describeSpool(
  spool: SpoolLook,
  ends: readonly Position[],
  isSchedulers: boolean,
): readonly string[] {
  const { stateDir, directory, end, problem } = spool;
  if (end === null || !isBeyond(end, ends)) {
    return problem === null ? [] : [`the spool ${directory} cannot be read, and may have more: ${problem}`];
  }

  const remedy = isSchedulers
    ? 'Only the scheduler can archive them, or use them in a recovery'
    : `To archive them, make the first backup location writable and start the service whose --state-dir is ${stateDir}. ` +
      'A follower needs no etcd for that. Then run this command again';
  return [
    `the spool ${directory} has writes that are not archived, up to ${describePosition(end)}. ${remedy}`,
  ];
}
