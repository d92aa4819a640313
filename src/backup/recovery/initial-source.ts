import { checkedDatabase } from '../backend/snapshot-file.ts';
import type { EditableFile } from '../bolt/file-port.ts';
import { openBolt } from '../bolt/reader.ts';
import { ArchiveStoreError } from '../store/store-port.ts';
import { fromHead, openHistory } from './backup-source.ts';
import type { BuildPorts, SnapshotStream } from './build-ports.ts';
import { type AddNote, committedData, type SourceData } from './source-data.ts';
import { checkSize, checkVersion } from './suitability.ts';
import { UnusableSourceError } from './unusable-source.ts';
import { WorkingCopy } from './working-copy.ts';

const GZIP_MAGIC = Buffer.from([0x1f, 0x8b]);

/** Loads the snapshot file or the other cluster's archive that `--initial-snapshot` names. */
export async function fromInitialSnapshot(ports: BuildPorts, note: AddNote): Promise<SourceData> {
  const snapshot = await ports.initialSnapshot();
  if (snapshot.kind === 'archive') {
    const history = await openHistory(snapshot.store, null, ports, note);
    checkSize(history.ancestry.fulls.at(-1)?.document.sizeBytes ?? 0, ports.quotaBytes);
    return await fromHead(history, ports);
  }
  const file = await download(snapshot, ports);
  await checkSnapshot(file);
  const copy = await WorkingCopy.open(file, ports);
  await checkVersion(copy.backend, ports.etcdVersion);
  return committedData(copy);
}

async function download({ bytes, sizeBytes }: SnapshotStream, ports: BuildPorts): Promise<EditableFile> {
  const file = await ports.emptyFile();
  for await (const part of bytes) {
    ports.signal.throwIfAborted();
    checkSize(Math.max(sizeBytes ?? 0, file.sizeBytes + part.length), ports.quotaBytes);
    await file.writeAt(part, file.sizeBytes);
    ports.onProgress({ step: 'reading the snapshot', doneBytes: file.sizeBytes, totalBytes: sizeBytes });
  }
  if (sizeBytes === null || file.sizeBytes >= sizeBytes) return file;
  throw new ArchiveStoreError(
    'unavailable',
    `the snapshot download ended after ${file.sizeBytes} of ${sizeBytes} bytes`,
  );
}

async function checkSnapshot(file: EditableFile): Promise<void> {
  if (file.sizeBytes === 0) {
    throw new UnusableSourceError('damaged', 'the snapshot file is empty', {
      hint: 'Create the file with `etcdctl snapshot save`.',
    });
  }
  const magic = Buffer.alloc(GZIP_MAGIC.length);
  await file.readAt(magic, 0);
  if (magic.equals(GZIP_MAGIC)) {
    throw new UnusableSourceError('unsuitable', 'the snapshot file is compressed with gzip', {
      hint: 'Decompress it with gunzip, and pass the result to --initial-snapshot.',
    });
  }
  // Open the database first, so that a truncated or unrelated file is not reported as merely lacking its hash.
  await openBolt(file);
  await checkedDatabase(file);
}
