import { createHash } from 'node:crypto';
import type { EditableFile } from '../../backup/bolt/file-port.ts';
import { readAhead } from '../../backup/bolt/read-ahead.ts';
import { hasCode } from '../../base/errors.ts';
import { formatBytes } from '../../base/quantities.ts';
import { JobError } from './job-runner.ts';
import type { JobWatch, OpenDataFile, RecoveryDisk } from './recovery-disk.ts';

const CHUNK_BYTES = 512 * 1024;

export async function openDataFile(disk: RecoveryDisk): Promise<OpenDataFile> {
  const file = await disk.openFile();
  if (file === null) throw new JobError('unusable', 'the data file is missing');
  return file;
}

/** Reads the data file. Each chunk is valid only until the next one is requested. */
export async function* readDataFile(disk: RecoveryDisk, watch?: JobWatch): AsyncGenerator<Uint8Array> {
  const file = await openDataFile(disk);
  try {
    let doneBytes = 0;
    for await (const chunk of readAhead(file)) {
      watch?.signal.throwIfAborted();
      watch?.onProgress({ step: 'checking the data file', doneBytes, totalBytes: file.sizeBytes });
      doneBytes += chunk.length;
      yield chunk;
    }
  } finally {
    await file.close();
  }
}

export async function verifyDataFile(disk: RecoveryDisk, sha256: string, watch: JobWatch): Promise<void> {
  const hash = createHash('sha256');
  for await (const chunk of readDataFile(disk, watch)) hash.update(chunk);
  const found = hash.digest('hex');
  if (found !== sha256)
    throw new JobError('unusable', `the data file has SHA-256 ${found} instead of ${sha256}`);
}

/**
 * Collects the small chunks from the network into large writes, because each write has a fixed cost. The download goes on
 * while another thread writes.
 */
export async function fillDataFile(
  file: EditableFile,
  chunks: AsyncIterable<Uint8Array>,
  onWritten: (doneBytes: number) => void,
): Promise<void> {
  let [buffer, spare] = [Buffer.allocUnsafe(CHUNK_BYTES), Buffer.allocUnsafe(CHUNK_BYTES)];
  let filled = 0;
  let writing = Promise.resolve();
  const flush = async (): Promise<void> => {
    await writing;
    writing = file.writeAt(buffer.subarray(0, filled), file.sizeBytes).then(() => onWritten(file.sizeBytes));
    // If this write fails, the next `await writing` throws the error.
    writing.catch(() => undefined);
    [buffer, spare, filled] = [spare, buffer, 0];
  };
  for await (const chunk of chunks) {
    for (let offset = 0; offset < chunk.length; ) {
      const part = chunk.subarray(offset, offset + buffer.length - filled);
      buffer.set(part, filled);
      filled += part.length;
      offset += part.length;
      if (filled === buffer.length) await flush();
    }
  }
  await flush();
  await writing;
}

const MAKE_ROOM = 'free up space on the agent’s disk';

/** If there is too little free space, throws a {@link JobError} that says how much more is needed. */
export function requireRoom(neededBytes: number, freeBytes: number): void {
  if (neededBytes <= freeBytes) return;
  const [needed, lacking] = [neededBytes, neededBytes - freeBytes].map(formatBytes);
  throw new JobError(
    'failed',
    `the data file needs ${needed}, which is ${lacking} more than is free; ${MAKE_ROOM}`,
  );
}

/**
 * Converts a "disk full" error to a {@link JobError} with advice. Returns any other error unchanged.
 * @param remainingBytes how many bytes the job still had to write, or 0 if that is unknown
 */
export function explainFullDisk(error: unknown, remainingBytes: number): unknown {
  if (!hasCode(error, 'ENOSPC', 'EDQUOT')) return error;
  const lacking = remainingBytes > 0 ? ` and needs about ${formatBytes(remainingBytes)} more` : '';
  return new JobError('failed', `the volume is full${lacking}; ${MAKE_ROOM}`);
}
