import { open, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { RECORD, segmentName, segmentsOf } from '../backup/wal/format.ts';
import { readFrames } from '../backup/wal/frames.ts';
import { namesIn } from './volume-files.ts';

/*
 * A joining etcd answers no request until it has caught up, which may take hours. Until then, only its files tell
 * whether anything arrives.
 */

/** A log without entries has a few hundred bytes. The rest of its segment is preallocated. */
const HEAD_BYTES = 64 * 1024;
/** etcd downloads a snapshot to `tmp…`, and then renames it. */
const SNAPSHOT_FILE = /^tmp|\.snap(\.db)?$/;

/** Whether etcd has neither a log entry nor any part of a snapshot. Rejects if a file cannot be read. */
export async function isDataEmpty(dataDirectory: string, logDirectory: string): Promise<boolean> {
  // In this order, because etcd notes a snapshot in its log before the file becomes its database.
  if (await holdsSnapshot(join(dataDirectory, 'member', 'snap'))) return false;
  return await isLogEmpty(logDirectory);
}

async function holdsSnapshot(directory: string): Promise<boolean> {
  const names = (await namesIn(directory)).filter((name) => SNAPSHOT_FILE.test(name));
  const files = await Promise.all(names.map((name) => stat(join(directory, name))));
  return files.some(({ size }) => size > 0);
}

async function isLogEmpty(directory: string): Promise<boolean> {
  const last = segmentsOf(await namesIn(directory)).at(-1);
  if (last === undefined) return true;
  if (last.name !== segmentName(0, 0)) return false;

  const head = await readHead(join(directory, last.name));
  const file = {
    sizeBytes: head.length,
    readAt: async (target: Uint8Array, offset: number): Promise<number> => head.copy(target, 0, offset),
  };
  const types: number[] = [];
  const end = await readFrames(file, null, (type) => types.push(type), new AbortController().signal);

  // Every log begins with the record of an empty snapshot. A record that is cut off may be a large entry.
  const snapshots = types.filter((type) => type === RECORD.snapshot).length;
  return end.problem === null && snapshots <= 1 && !types.includes(RECORD.entry);
}

async function readHead(path: string): Promise<Buffer> {
  const handle = await open(path, 'r');
  try {
    const { buffer, bytesRead } = await handle.read(Buffer.alloc(HEAD_BYTES), 0, HEAD_BYTES, 0);
    return buffer.subarray(0, bytesRead);
  } finally {
    await handle.close();
  }
}
