import { ArchiveError } from '../errors.ts';
import { epochKey, epochPrefix, fullOf, packOf, segmentKey, sequenceOf } from '../format/object-keys.ts';
import { type Archive, type Epoch, type Epochs, epochNumbers } from '../log/archive.ts';
import { missingWithin } from '../log/log-listing.ts';
import { isHole } from '../log/log-runs.ts';
import { findBounds } from '../log/log-search.ts';
import { segmentItems } from '../log/log-segments.ts';
import { whyUnread } from '../store/unreadable-parts.ts';
import type { Problem } from './survey.ts';

/**
 * Lists the entire archive to find missing objects. A missing `epoch.json` makes its epoch unusable, and a missing
 * segment cuts off the rest of the log. Concurrent pruning causes no false positives, because pruning deletes the
 * oldest segments first and `epoch.json` last.
 */
export async function* findMissing(
  archive: Archive,
  { sound }: Epochs,
  signal: AbortSignal,
): AsyncGenerator<Problem, void, undefined> {
  for await (const number of epochNumbers(archive.store, signal)) {
    const epoch = sound.find(({ document }) => document.epoch === number);
    if (epoch !== undefined) yield* holesOf(archive, epoch, signal);
    else if (await isOrphaned(archive, number, signal))
      yield { object: epochKey(number), problem: 'is missing, so this epoch cannot be restored' };
  }
}

async function isOrphaned({ store }: Archive, epoch: number, signal: AbortSignal): Promise<boolean> {
  for await (const { key } of store.list(epochPrefix(epoch), { signal })) {
    // Other files may belong to unfinished backups.
    if ((sequenceOf(key) ?? packOf(key) ?? fullOf(key)) !== null)
      return (await store.head(epochKey(epoch), signal)) === null;
  }
  return false;
}

async function* holesOf(
  archive: Archive,
  epoch: Epoch,
  signal: AbortSignal,
): AsyncGenerator<Problem, void, undefined> {
  const bounds = await findBounds(archive, epoch, signal);
  if (bounds === null) return;
  for await (const { first, last } of missingWithin(archive, epoch, bounds, signal)) {
    if (whyUnread(archive.store, segmentKey(epoch.document.epoch, first)) !== undefined) continue;
    if (!(await isHole(archive, epoch, { first, last }, signal))) continue;
    const which = first === last ? 'is' : `and all segments up to ${last} are`;
    const problem = `${which} missing, so a restore cannot reach segment ${last + 1} or any later one`;
    yield { object: segmentKey(epoch.document.epoch, first), problem };
  }
}

/**
 * Finds the epochs whose parent's log no longer has the frame at which they branch off. A copier that writes a lost
 * segment again leaves an intact log, but with other hashes.
 */
export async function* findLostForks(
  archive: Archive,
  { sound }: Epochs,
  signal: AbortSignal,
): AsyncGenerator<Problem, void, undefined> {
  for (const { document } of sound) {
    const parent = sound.find((epoch) => epoch.document.epoch === document.parent?.epoch);
    const end = document.parent?.logEnd;
    if (parent === undefined || end == null || end.sequence === 0) continue;

    const stops = new Set([BigInt(end.lastRevision)]);
    let isFound = false;
    try {
      for await (const { hash } of segmentItems(archive, parent, end.sequence, signal, { stops }))
        isFound ||= hash === end.hash;
    } catch (error) {
      // It was pruned, or the reader of the log reports the damage.
      if (error instanceof ArchiveError) continue;
      throw error;
    }
    if (isFound) continue;

    const problem = `lacks the point at which epoch ${document.epoch} branches off, so that epoch cannot restore the revisions that it has inherited`;
    yield { object: segmentKey(parent.document.epoch, end.sequence), problem };
  }
}
