import { command, sentences } from '../../base/message.ts';
import { ArchiveError } from '../errors.ts';
import { type Archive, scanEpochs } from '../log/archive.ts';
import { byRevision, type Full, revisionOf, scanFulls } from '../log/full.ts';
import { type Pin, readRetention } from '../log/stored-retention.ts';
import type { Ancestry } from './ancestry.ts';
import { RestoreError } from './restore-error.ts';
import { type BackupTarget, type MomentTarget, timeText } from './restore-target.ts';

/* A thinned backup stands for its own moment only. Users and roles may have changed after it, even where no key has. */

const LIST_HINT = sentences`Run \`${command('backup list')}\` to see the available backups.`;

/** The backups of all epochs that can be read, in the order in which they were taken. */
export async function allFulls(archive: Archive, signal: AbortSignal): Promise<readonly Full[]> {
  const fulls: Full[] = [];
  for (const epoch of (await scanEpochs(archive, signal)).sound)
    fulls.push(...(await scanFulls(archive, epoch, signal)).sound.toSorted(byRevision));
  return fulls;
}

/** A copy has two pins of one name if the archive has lost the first. The later one counts. */
export async function findPin(archive: Archive, name: string, signal: AbortSignal): Promise<Pin> {
  const pin = (await readRetention(archive, signal)).pins.findLast((one) => one.name === name);
  if (pin !== undefined) return pin;
  throw new RestoreError('unreachable', `${archive.store.place} has no pin ${JSON.stringify(name)}`, {
    hint: LIST_HINT,
  });
}

/** Rejects with an {@link ArchiveError} if the backup is `missing` or `corrupt`. */
export async function findFull(archive: Archive, name: string, signal: AbortSignal): Promise<Full> {
  for (const epoch of (await scanEpochs(archive, signal)).sound) {
    const { sound, damaged } = await scanFulls(archive, epoch, signal);
    const found = [...sound, ...damaged].find((full) => full.name === name);
    if (found !== undefined && 'error' in found) throw found.error;
    if (found !== undefined) return found;
  }
  throw new ArchiveError('missing', `${archive.store.place} has no full backup ${JSON.stringify(name)}`, {
    hint: LIST_HINT,
  });
}

export async function backupOf(
  archive: Archive,
  target: BackupTarget,
  { epoch: wanted, signal }: { readonly epoch?: number | null | undefined; readonly signal: AbortSignal },
): Promise<Full> {
  const name = target.kind === 'full' ? target.name : (await findPin(archive, target.name, signal)).full;
  const full = await findFull(archive, name, signal);
  const { epoch } = full.document;
  if (epoch === (wanted ?? epoch)) return full;
  throw new RestoreError('bad-target', `full backup ${name} belongs to epoch ${epoch}, not ${wanted}`, {
    hint: 'Leave --epoch out.',
  });
}

/** Below 0 if the backup was taken before the target, and 0 if it was taken at it. */
function compare(full: Full, target: Exclude<MomentTarget, { kind: 'head' }>): number {
  if (target.kind === 'revision') return Number(revisionOf(full) - target.revision);
  const { startedAtMs, finishedAtMs } = full.document;
  return target.atMs < startedAtMs ? 1 : Math.min(0, finishedAtMs - target.atMs);
}

export const hasBackupBy = ({ fulls }: Ancestry, target: MomentTarget): boolean =>
  target.kind === 'head' || fulls.some((full) => compare(full, target) <= 0);

/**
 * Returns the thinned backup that was taken at the target, or `null` if the target lies in no thinned stretch. Rejects
 * with a {@link RestoreError} that names the nearest backups if it lies within one.
 */
export async function thinnedBackupAt(
  archive: Archive,
  { fulls }: Ancestry,
  target: MomentTarget,
  signal: AbortSignal,
): Promise<Full | null> {
  if (target.kind === 'head') return null;
  const last = fulls.findLast((full) => compare(full, target) <= 0);
  if (last?.isThinned !== true) return null;
  if (compare(last, target) === 0) return last;
  // A restore has discarded some backups from this epoch's history, but they show what the cluster had at their time.
  const known = target.kind === 'time' ? await allFulls(archive, signal) : fulls;
  const before = known.findLast((full) => compare(full, target) <= 0) ?? last;
  const nearest = [before, known.find((full) => compare(full, target) > 0)].flatMap((full) =>
    full ? `${full.name} (${timeText(full.document.startedAtMs)}, revision ${revisionOf(full)})` : [],
  );
  const asked = target.kind === 'time' ? timeText(target.atMs) : `revision ${target.revision}`;
  throw new RestoreError('unreachable', `${asked} cannot be restored: the archive was thinned there`, {
    hint: `Specify the name of a full backup. The nearest: ${nearest.join(' and ')}.`,
  });
}
