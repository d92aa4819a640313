import type { ArchiverLimits } from '../../src/backup/archiver/archiver-limits.ts';
import { loadEpoch, openArchive } from '../../src/backup/log/archive.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { archiveEtcd } from '../archive/archiving.ts';

/*
 * Archives etcd to a directory until this process is killed or fenced. Prints the archived revision when it changes.
 *
 *     node archive-writer.ts <directory> <etcd URL> <generation> [<limits as JSON>]
 */
const [, , directory = '', url = '', generation = '', limits = '{}'] = process.argv;
const signal = new AbortController().signal;
const archive = await openArchive(
  await openDirectoryArchiveStore(directory),
  { archiveId: null, owner: null },
  signal,
);
const epoch = await loadEpoch(archive, 1, signal);
if (epoch === null) throw new Error('there is no epoch 1');
const archiver = archiveEtcd(
  { archive, epoch },
  url,
  {
    generation: Number(generation),
    limits: { segmentMs: 0, segmentBytesMax: 40_000, ...(JSON.parse(limits) as Partial<ArchiverLimits>) },
  },
  signal,
);
let reported = -1n;
const report = (): void => {
  const { archivedRevision } = archiver.status();
  if (archivedRevision === reported) return;
  reported = archivedRevision;
  process.stdout.write(`${reported}\n`);
};
setInterval(report, 2);
archiver.ended.catch((error: unknown) => {
  process.stdout.write(`ended ${(error as { code?: string }).code}\n`);
  process.exit(3);
});
