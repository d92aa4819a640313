import { printable } from '../../base/printable-text.ts';
import { formatBytes } from '../../base/quantities.ts';
import { LONG_SCAN_BYTES } from '../../protocol/long-scans.ts';
import { type BuildSource, type DataFile, type Job, REVISION_BUMP } from '../../protocol/recovery/jobs.ts';
import { laterOf } from '../backend/revision-key.ts';
import { fromArchive } from './backup-source.ts';
import type { BuildPorts } from './build-ports.ts';
import { fromDisk, fromDiskAndArchive } from './disk-source.ts';
import { fromInitialSnapshot } from './initial-source.ts';
import type { AddNote, SourceData } from './source-data.ts';
import { classifyErrors } from './unusable-source.ts';

/** The limits of `DataFile.notes`. */
const NOTES_MAX = 8;
const NOTE_CHARACTERS_MAX = 500;

/**
 * Builds the data file for a new epoch, in the format of `etcdctl snapshot save`. Rejects with `UnusableSourceError` if
 * the source is at fault. After any other error, the job can be retried.
 */
export async function buildDataFile(
  { source, raiseAbove }: Pick<Extract<Job, { kind: 'build' }>, 'source' | 'raiseAbove'>,
  ports: BuildPorts,
): Promise<DataFile> {
  return await classifyErrors(async () => {
    const notes = new Set<string>();
    const data = await load(source, { ...ports, dropsLeases: raiseAbove !== null }, (note) =>
      notes.add(note),
    );
    const { revision, isAuthEnabled } = data.copy.backend;
    const reached = laterOf(revision, data.reachedRevision ?? 0n);
    const raiseTo = raiseAbove === null ? null : laterOf(reached, BigInt(raiseAbove)) + REVISION_BUMP;
    if (raiseTo !== null) await data.copy.dropKeylessLeases();
    await data.copy.detach(raiseTo);
    const { sha256, sizeBytes } = await data.copy.seal();
    if (sizeBytes >= LONG_SCAN_BYTES && data.archiveRevision !== null && data.provenRevision !== revision)
      notes.add(
        'A large database is hashed less often, because a hash stops a member. No hash covers the last revisions.',
      );
    if (sizeBytes > ports.quotaBytes) {
      notes.add(
        `The data (${formatBytes(sizeBytes)}) exceeds the quota (${formatBytes(ports.quotaBytes)}). ` +
          'etcd rejects writes until you compact and defragment the database.',
      );
    }
    return {
      sha256,
      sizeBytes,
      revision: String(revision),
      headRevision: String(raiseTo ?? revision),
      committedRevision: String(data.committedRevision),
      diskRevision: data.diskRevision?.toString() ?? null,
      archiveRevision: data.archiveRevision?.toString() ?? null,
      forkRevision: data.forkRevision?.toString() ?? null,
      provenRevision: data.provenRevision?.toString() ?? null,
      authentication: isAuthEnabled,
      ...(data.origin && { origin: data.origin }),
      // If there are too many notes, keep the last ones, because they describe the result.
      notes: [...notes].slice(-NOTES_MAX).map((note) => printable(note.slice(0, NOTE_CHARACTERS_MAX))),
    };
  });
}

async function load(source: BuildSource, ports: BuildPorts, note: AddNote): Promise<SourceData> {
  if (source.kind === 'archive') return await fromArchive(source, ports, note);
  if (source.kind === 'initial-snapshot')
    return await fromInitialSnapshot(source.isMove === true, ports, note);
  return source.addArchive ? await fromDiskAndArchive(ports, note) : await fromDisk('whole-log', ports);
}
