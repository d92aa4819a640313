import { ArchiveError } from '../errors.ts';
import { batchSizeBytes } from '../format/batch.ts';
import type { Archive, Epoch } from './archive.ts';
import { boundsUpTo, segmentOf } from './log-search.ts';
import { type LogPosition, segmentItems } from './log-segments.ts';

/** What a lease counts for towards the next full backup. A recovery keeps each in memory, unlike the events. */
export const LEASE_WEIGHT_BYTES = 1024;
const SAMPLES = 8;

/** Estimates from a few batches how many bytes the log has after a revision, as its writers have counted them. */
export async function weightAfter(
  archive: Archive,
  { epoch, end }: { readonly epoch: Epoch; readonly end: LogPosition },
  revision: bigint,
  signal: AbortSignal,
): Promise<number> {
  const bounds = revision < end.lastRevision ? await boundsUpTo(archive, epoch, end, signal) : null;
  if (bounds === null) return 0;
  const first = await segmentOf(archive, epoch, bounds, revision + 1n, signal);
  const stride = Math.ceil((bounds.last - first + 1) / SAMPLES);
  let [sizeBytes, revisions] = [0, 0];
  for (let sequence = first; sequence <= bounds.last; sequence += stride) {
    try {
      for await (const item of segmentItems(archive, epoch, sequence, signal)) {
        if (item.kind !== 'batch' || item.lastRevision <= revision) continue;
        sizeBytes += batchSizeBytes(item.batch) + item.batch.leases.length * LEASE_WEIGHT_BYTES;
        revisions += item.times.length;
        break;
      }
    } catch (error) {
      if (!(error instanceof ArchiveError)) throw error;
    }
  }
  return Math.round((Number(end.lastRevision - revision) * sizeBytes) / Math.max(1, revisions));
}
