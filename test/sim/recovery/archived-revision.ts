import { ArchiveError } from '../../../src/backup/errors.ts';
import { fullDataKey } from '../../../src/backup/format/object-keys.ts';
import { readSegment } from '../../../src/backup/format/segment.ts';
import { openArchive } from '../../../src/backup/log/archive.ts';
import { revisionOf } from '../../../src/backup/log/full.ts';
import { readLog } from '../../../src/backup/log/log-reader.ts';
import { partsOf } from '../../../src/backup/store/store-port.ts';
import { listEpochs, listFulls } from '../../backup/listings.ts';
import type { MemoryArchiveStore } from '../memory-archive-store.ts';

/**
 * Returns the highest revision of a cluster that follows from an intact full backup and the log after it, or 0 if the
 * archive has no such backup.
 * @param damaged the keys of the objects that were corrupted on disk
 * @param spooled the cluster's revisions that a spool holds
 */
export async function archivedRevision(
  storage: MemoryArchiveStore,
  clusterId: string,
  damaged: ReadonlySet<string>,
  spooled: readonly number[] = [],
): Promise<number> {
  if (!storage.objects.has('archive.json')) return 0;
  const { signal } = new AbortController();
  const archive = await openArchive(storage, { archiveId: null, owner: null }, signal);
  const epoch = (await listEpochs(archive, signal)).find(({ document }) => document.clusterId === clusterId);
  if (epoch === undefined) return 0;
  const fulls = await listFulls(archive, epoch, signal);
  const intact = fulls.filter(({ name }) => !damaged.has(fullDataKey(epoch.document.epoch, name)));
  if (intact.length === 0) return 0;
  let last = Math.max(...intact.map((full) => Number(revisionOf(full))));
  try {
    for await (const item of readLog(archive, epoch, { from: BigInt(last + 1), signal })) {
      if (item.kind !== 'batch') continue;
      for (const { revision } of item.batch.revisions) if (Number(revision) === last + 1) last += 1;
    }
  } catch (error) {
    // The log ends at a hole, and no spool reaches across one.
    if (error instanceof ArchiveError) return last;
    throw error;
  }
  while (spooled.includes(last + 1)) last += 1;
  return last;
}

/** Returns the revisions in some log segments or spool files, by cluster ID. */
export async function revisionsIn(
  segments: Iterable<Buffer>,
): Promise<ReadonlyMap<string, readonly number[]>> {
  const found = new Map<string, number[]>();
  for (const bytes of segments) {
    let revisions: number[] = [];
    for await (const item of readSegment('a segment', partsOf(bytes))) {
      if (item.kind === 'batch')
        revisions.push(...item.batch.revisions.map(({ revision }) => Number(revision)));
      if (item.kind !== 'header') continue;
      revisions = found.get(item.header.clusterId) ?? [];
      found.set(item.header.clusterId, revisions);
    }
  }
  return found;
}
