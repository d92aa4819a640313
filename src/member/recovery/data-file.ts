import { createHash } from 'node:crypto';
import { readAhead } from '../../backup/bolt/read-ahead.ts';
import { hasCode } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { formatBytes } from '../../base/quantities.ts';
import { DiskFaultError, JobError } from './job-runner.ts';
import type { JobWatch, OpenDataFile, RecoveryDisk } from './recovery-disk.ts';

/** The data file as this process has last read it, after it has built or downloaded it. */
export interface CheckedFile {
  readonly sha256: string;
  readonly stamp: string | null;
  readonly atMs: number;
}

interface DataFilePorts extends JobWatch {
  readonly disk: RecoveryDisk;
  readonly clock: Clock;
}

/** So soon after a check, the page cache would answer another. A recovery that has waited for a person checks again. */
export const CHECK_VALID_MS = 5 * 60_000;

export async function noteChecked(sha256: string, { disk, clock }: DataFilePorts): Promise<CheckedFile> {
  return { sha256, stamp: await disk.stampOfFile(), atMs: clock.monotonicMs() };
}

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

/** Rejects unless the data file has this SHA-256. Reads it, unless it was just checked and nobody has written to it. */
export async function verifyDataFile(
  sha256: string,
  checked: CheckedFile | null,
  ports: DataFilePorts,
): Promise<void> {
  const { disk, clock } = ports;
  const isRecent = checked?.sha256 === sha256 && clock.monotonicMs() - checked.atMs < CHECK_VALID_MS;
  if (isRecent && checked.stamp === (await disk.stampOfFile())) return;

  const hash = createHash('sha256');
  for await (const chunk of readDataFile(disk, ports)) hash.update(chunk);
  const found = hash.digest('hex');
  if (found === sha256) return;

  // The disk is known to have altered the file only if this process has written the right bytes.
  if (checked?.sha256 === sha256)
    throw new DiskFaultError(
      'unusable',
      `the stored data file now has SHA-256 ${found} instead of ${sha256}`,
    );
  throw new JobError('unusable', `the data file has SHA-256 ${found} instead of ${sha256}`);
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
