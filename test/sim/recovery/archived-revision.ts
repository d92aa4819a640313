import { fullDataKey } from '../../../src/backup/format/object-keys.ts';
import { listEpochs, openArchive } from '../../../src/backup/log/archive.ts';
import { listFulls, revisionOf } from '../../../src/backup/log/full.ts';
import { readLog } from '../../../src/backup/log/log-reader.ts';
import type { MemoryArchiveStore } from '../memory-archive-store.ts';

/**
 * Returns the highest revision of a cluster that follows from an intact full backup and the log after it, or 0 if the
 * archive has no such backup.
 * @param damaged the keys of the objects that were corrupted on disk
 */
export async function archivedRevision(
  storage: MemoryArchiveStore,
  clusterId: string,
  damaged: ReadonlySet<string>,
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
  for await (const item of readLog(archive, epoch, { signal })) {
    if (item.kind !== 'batch') continue;
    for (const { revision } of item.batch.revisions) if (Number(revision) === last + 1) last += 1;
  }
  return last;
}
