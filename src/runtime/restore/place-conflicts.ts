import { compareEpoch } from '../../backup/copy/epoch-relation.ts';
import { isEndPinTarget } from '../../backup/follow/follower-names.ts';
import { describePosition } from '../../backup/restore/epoch-ends.ts';
import type { Offer } from '../../backup/restore/location-choice.ts';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import type { RestoreTarget } from '../../backup/restore/restore-target.ts';
import { ArchiveStoreError } from '../../backup/store/store-port.ts';
import { describeError, hasCode } from '../../base/errors.ts';
import { quote } from '../../base/shell-quote.ts';
import {
  type BackupPlaces,
  type OpenLocation,
  readFollowerStates,
  type Sight,
  withLongSilenceLimit,
} from './backup-places.ts';
import { describeLocation } from './place-notes.ts';

/* After a host was rebuilt or reverted, the two locations tell different stories, and only an operator can choose. */

/** Rule F3. Rejects with a {@link RestoreError} if the first location's newest data may be those of an emptied etcd. */
export async function assertFirstIsMeant(
  { open: [first], failed: [second] }: Sight<unknown>,
  places: BackupPlaces,
  signal: AbortSignal,
): Promise<void> {
  if (first?.name !== 'first' || second === undefined) return;

  const subject = describeLocation(second);
  const hint = `For the data in the second location, run this command with --archive ${quote(second.place)}. For the newest data in the first, use --to head.`;

  if (hasCode(second.error, 'other-archive')) {
    const end = second.ends?.at(-1);
    if (end === undefined) return;

    const message = `--to is required, because ${subject} has backups that the first lacks, up to ${describePosition(end)}. etcd may have been emptied since`;
    throw new RestoreError('bad-target', message, { hint });
  }

  const states = await readFollowerStates(places, signal);
  const own = states.filter(({ archive }) => archive?.id === first.archive.id);
  if (!own.some(({ copyUncheckedSince }) => copyUncheckedSince === 'creation')) return;

  const message = `--to is required, because ${subject} has not been read since the first got a new archive, and may have the data from before: ${describeError(second.error)}`;
  throw new RestoreError('bad-target', message, { hint: `Make it readable. ${hint}` });
}

/** Rule F2. Rejects with a {@link RestoreError} if both locations have the target, but in different histories. */
export async function assertOneHistory(
  [first, second]: readonly (OpenLocation<unknown> & Offer)[],
  target: RestoreTarget,
  signal: AbortSignal,
): Promise<void> {
  const namesOneBackup = target.kind === 'full' || (target.kind === 'pin' && !isEndPinTarget(target));
  if (namesOneBackup || !first?.position || first.position.epoch !== second?.position?.epoch) return;

  const { epoch } = first.position;
  const pair = { from: withLongSilenceLimit(first.archive), to: withLongSilenceLimit(second.archive) };
  try {
    if ((await compareEpoch(pair, epoch, signal)) !== 'other') return;
  } catch (error) {
    // A location that fails must not keep the other from being restored.
    if (signal.aborted || !(error instanceof ArchiveStoreError)) throw error;
    return;
  }

  throw new RestoreError('bad-target', `the two backup locations have different writes in epoch ${epoch}`, {
    hint: `If a host was reverted to a snapshot, the second has the writes from before that. Choose one: --archive ${quote(first.place)} or --archive ${quote(second.place)}.`,
  });
}
