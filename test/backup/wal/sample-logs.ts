import { readFileSync } from 'node:fs';
import path from 'node:path';
import { gunzipSync } from 'node:zlib';
import { segmentName } from '../../../src/backup/wal/format.ts';
import { type OpenFiles, readWal, type Wal } from '../../../src/backup/wal/reader.ts';
import { WalEncoder } from '../../../src/backup/wal/writer.ts';
import { createMemoryFile } from '../memory-file.ts';

/** The content of a WAL directory by file name. */
export type Segments = ReadonlyMap<string, Buffer>;

export const RECORDED_LOGS = ['3.4.23', '3.5.16', '3.6.17', '3.7.5'] as const;
export const NEVER = new AbortController().signal;
const DATA = path.join(import.meta.dirname, '../../data/wal');

export const recordedLog = (version: string): Segments =>
  new Map([[segmentName(0, 0), gunzipSync(readFileSync(path.join(DATA, `etcd-${version}.wal.gz`)))]]);

/** The status that etcd reported just before its log was recorded. */
export const recordedStatus = (version: string): unknown =>
  JSON.parse(readFileSync(path.join(DATA, `etcd-${version}.json`), 'utf8'));

export const filesOf = (segments: Segments): OpenFiles =>
  new Map([...segments].map(([name, bytes]) => [name, createMemoryFile(bytes)]));

export const read = async (segments: Segments, afterIndex = 0): Promise<Wal> =>
  await readWal(filesOf(segments), afterIndex, NEVER);

/**
 * Writes a log from a script. `e2.5` is an entry with term 2 and index 5, `s2.5` is a snapshot, and `c2.5` is a
 * HardState that commits index 5. `|` starts a new segment.
 */
export function writeLog(script: string, data: Uint8Array = Buffer.from('data')): Map<string, Buffer> {
  const encoder = new WalEncoder();
  const segments = new Map<string, Buffer>();
  let lastIndex = -1;
  for (const [sequence, part] of `s0.0 ${script}`.split('|').entries()) {
    const name = segmentName(sequence, lastIndex + 1);
    const records = [encoder.segmentStart({ clusterId: 2n ** 64n - 1n, memberId: 10n })];
    for (const [, kind, termText, indexText] of part.matchAll(/([esc])(\d+)\.(\d+)/g)) {
      const [term, index] = [Number(termText), Number(indexText)];
      if (kind === 'c') records.push(encoder.hardState(term, index));
      else {
        records.push(kind === 'e' ? encoder.entry({ term, index }, data) : encoder.snapshot({ term, index }));
        lastIndex = kind === 'e' ? index : Math.max(lastIndex, index);
      }
    }
    segments.set(name, Buffer.concat(records));
  }
  return segments;
}

/** Returns the start of each frame and the end of the last one, without using the reader. */
export function frameOffsets(segment: Buffer): readonly number[] {
  const offsets = [0];
  for (let offset = 0; offset < segment.length && segment.readUInt32LE(offset) > 0; ) {
    offset += 8 + Math.ceil(segment.readUInt32LE(offset) / 8) * 8;
    offsets.push(offset);
  }
  return offsets;
}
