import { laterOf } from '../backup/backend/revision-key.ts';
import { isDamage } from '../backup/errors.ts';
import { type Archive, scanEpochs } from '../backup/log/archive.ts';
import { revisionOf, scanFulls } from '../backup/log/full.ts';
import { findLogEnd } from '../backup/log/log-end.ts';
import { findAncestry, unreadBeyond } from '../backup/restore/ancestry.ts';
import { lastRestorable } from '../backup/restore/restore-plan.ts';
import { firstOf } from '../base/printable-text.ts';
import { type ArchiveEnd, NO_ARCHIVE_END } from '../reconcile/places/sight.ts';

export async function findArchiveEnd(archive: Archive, signal: AbortSignal): Promise<ArchiveEnd> {
  const { sound, damaged } = await scanEpochs(archive, signal);
  if (sound.length + damaged.length === 0) return NO_ARCHIVE_END;
  const ancestry = await findAncestry(archive, null, signal);
  const revisions = [ancestry.head];
  for (const epoch of sound.slice(0, -1)) {
    try {
      revisions.push((await findLogEnd(archive, epoch, signal)).position.lastRevision);
    } catch (error) {
      // Damage in an old epoch must not block a recovery from the newest one.
      if (!isDamage(error)) throw error;
    }
    revisions.push(...(await scanFulls(archive, epoch, signal, 'recent')).sound.map(revisionOf));
  }
  // Include the end of the log, which may be a gap. The revisions in a gap existed, but were not archived.
  revisions.push(ancestry.branches.at(-1)?.end?.lastRevision ?? 0n);
  // A backup in an unknown format is no source for a recovery.
  const fulls = ancestry.fulls.filter(({ document }) => document.revision !== null);
  const last = await lastRestorable(archive, { ...ancestry, fulls }, signal);
  const [first, ...others] = archive.store.unread?.values() ?? [];
  const beyond = unreadBeyond(archive, ancestry);
  const unread = first && {
    problem: firstOf([beyond ?? first, ...others]),
    mayHoldLater: beyond !== undefined || (last?.to ?? 0n) < ancestry.head,
  };
  return {
    ...(unread && { unread }),
    format: archive.format,
    newestEpoch: ancestry.epoch.document.epoch,
    highestRevision: String(revisions.reduce(laterOf)),
    restorable: last === undefined ? null : { revision: String(last.to), atMs: last.toMs },
  };
}
