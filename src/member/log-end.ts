import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import type { ReadableFile } from '../backup/bolt/file-port.ts';
import { segmentsOf } from '../backup/wal/format.ts';
import { readWal } from '../backup/wal/reader.ts';
import { namesIn } from './volume-files.ts';

/** Returns a text that changes whenever etcd appends an entry, or `null` if there is no log. Reads the last segment. */
export async function readLogEnd(directory: string, signal: AbortSignal): Promise<string | null> {
  const handles: FileHandle[] = [];
  const files = new Map<string, ReadableFile>();
  try {
    for (const { name } of segmentsOf(await namesIn(directory))) {
      const handle = await open(join(directory, name), 'r');
      handles.push(handle);
      files.set(name, {
        sizeBytes: (await handle.stat()).size,
        readAt: async (target, offset) => (await handle.read(target, 0, target.length, offset)).bytesRead,
      });
    }

    const newest = handles.at(-1);
    if (newest === undefined) return null;

    const { log, damage } = await readWal(files, Number.POSITIVE_INFINITY, signal);
    const position = `${log.last?.term ?? 0}/${log.last?.index ?? 0}`;
    // etcd might append behind a record that only our reader rejects.
    return damage === null ? position : `${position}/${await checksumOf(newest, signal)}`;
  } finally {
    await Promise.all(handles.map(async (handle) => await handle.close()));
  }
}

async function checksumOf(file: FileHandle, signal: AbortSignal): Promise<number> {
  let checksum = 0;
  for await (const chunk of file.createReadStream({ start: 0, autoClose: false, signal }))
    checksum = crc32(chunk as Buffer, checksum);
  return checksum;
}
