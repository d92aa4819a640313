import { isDamage } from '../errors.ts';
import { fullDataKey } from '../format/object-keys.ts';
import { type Archive, type Epoch, scanEpochs } from '../log/archive.ts';
import { type Full, revisionOf } from '../log/full.ts';
import { findBounds } from '../log/log-search.ts';
import { headerOf, sizeOf } from '../log/log-segments.ts';
import { forReading } from '../store/unreadable-parts.ts';

export interface UnprunedFull {
  readonly full: Full;
  /** Its epoch in the copy. */
  readonly epoch: Epoch;
  readonly hasData: boolean;
}

/**
 * Returns those of the original's full backups that no pruning of the copy has removed. A pruning leaves no record, but
 * it takes a backup's data together with the log after it.
 */
export async function findUnpruned(
  fulls: readonly Full[],
  copy: Archive,
  signal: AbortSignal,
): Promise<readonly UnprunedFull[]> {
  const found: UnprunedFull[] = [];
  for (const epoch of (await scanEpochs(copy, signal)).sound) {
    const number = epoch.document.epoch;
    const logStart = await firstLoggedRevision(copy, epoch, signal);

    for (const full of fulls.filter(({ document }) => document.epoch === number)) {
      const hasData = await isPresent(copy, fullDataKey(number, full.name), signal);
      const hasLog = logStart !== null && logStart <= revisionOf(full) + 1n;
      if (hasData || hasLog) found.push({ full, epoch, hasData });
    }
  }
  return found;
}

/** An object that cannot be read counts as present. The check of the copy names it. */
async function isPresent(archive: Archive, key: string, signal: AbortSignal): Promise<boolean> {
  try {
    return (await sizeOf(forReading(archive), key, signal)) !== null;
  } catch (error) {
    if (!isDamage(error)) throw error;
    return true;
  }
}

/** Returns `null` if there is no log, or if its beginning is damaged. */
async function firstLoggedRevision(
  archive: Archive,
  epoch: Epoch,
  signal: AbortSignal,
): Promise<bigint | null> {
  try {
    const bounds = await findBounds(archive, epoch, signal);
    const header = bounds && (await headerOf(archive, epoch, bounds.first, signal));
    return header && BigInt(header.firstRevision);
  } catch (error) {
    if (!isDamage(error)) throw error;
    return null;
  }
}
