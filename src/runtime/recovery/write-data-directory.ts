import { open, rename, rm } from 'node:fs/promises';
import path from 'node:path';
import {
  type DirectoryContent,
  type Founder,
  founderContent,
  logRecords,
  reassignDatabase,
} from '../../backup/recovery/data-directory.ts';
import { encodeSnapFile, snapFileName } from '../../backup/recovery/raft-snapshot.ts';
import { segmentName } from '../../backup/wal/format.ts';
import { syncDirectory, writeSynced } from '../../member/durable-file.ts';
import { editLocalFile } from '../machine/local-file.ts';
import { makeDirectory } from '../machine/make-directory.ts';
import { type DiskPaths, databaseOf, snapDirectoryOf, walDirectoryOf } from './member-disk.ts';

/**
 * Writes and syncs the data directory of a founding member, replacing anything at `target`. The `database` file is
 * first moved into `target` and only then edited, so a crash never leaves a half-edited file at the original path.
 */
export async function writeDataDirectory(
  options: Founder & { readonly database: string; readonly target: DiskPaths },
): Promise<{ readonly clusterId: string; readonly memberId: string }> {
  const { database, target } = options;
  const content = founderContent(options);
  await resetDirectories(target);
  await rename(database, databaseOf(target));
  await syncDirectory(path.dirname(database));
  await completeDirectory(target, content, []);
  return { clusterId: content.clusterId.toString(16), memberId: content.memberId.toString(16) };
}

/** Replaces anything at `target` with the empty directory structure that a member needs. */
export async function resetDirectories(target: DiskPaths): Promise<void> {
  await rm(target.dataDirectory, { recursive: true, force: true });
  await rm(walDirectoryOf(target), { recursive: true, force: true });
  for (const directory of [snapDirectoryOf(target), walDirectoryOf(target)]) {
    const topmost = (await makeDirectory(directory, { mode: 0o700 })) ?? directory;
    for (let created = directory; created.length >= topmost.length; created = path.dirname(created)) {
      await syncDirectory(path.dirname(created));
    }
  }
}

/** Edits the database that is already in `target`, and adds the snapshot and the log. */
export async function completeDirectory(
  target: DiskPaths,
  content: DirectoryContent,
  requests: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): Promise<void> {
  const database = await editLocalFile(databaseOf(target));
  try {
    await reassignDatabase(database, content);
    await database.sync();
  } finally {
    await database.close();
  }
  const snapFile = path.join(snapDirectoryOf(target), snapFileName(content.snapshot));
  await writeSynced(snapFile, 'wx', encodeSnapFile(content.snapshot, content.voters, content.members));
  await syncDirectory(snapDirectoryOf(target));
  await writeSegment(
    path.join(walDirectoryOf(target), segmentName(0, 0)),
    logRecords(content, requests),
    content.segmentBytes,
  );
  await syncDirectory(walDirectoryOf(target));
}

async function writeSegment(name: string, records: AsyncIterable<Buffer>, sizeBytes: number): Promise<void> {
  const file = await open(name, 'wx', 0o600);
  try {
    await file.truncate(sizeBytes);
    for await (const record of records) await file.writeFile(record);
    await file.sync();
  } finally {
    await file.close();
  }
}
