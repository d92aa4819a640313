import { createHash } from 'node:crypto';
import { zstdCompressSync } from 'node:zlib';
import { ArchiveError } from '../errors.ts';
import { expand } from '../format/expand.ts';
import { FieldReader, varint } from '../format/varints.ts';
import type { WriteTime } from '../format/write-time.ts';
import type { Archive } from '../log/archive.ts';
import { readWhole } from '../store/store-port.ts';
import type { IndexObject } from './index-objects.ts';

/*
 *     object      SHA-256 of the object's key and of the rest · zstd(segments · times · names · writes*)
 *     segments    length · (number of revisions)*
 *     times       count · (revision · time f64 · earliest time f64 or NaN)*
 *     names       count · (length · kind u8 and bytes · length of its writes)*
 *     writes      (2 × distance from the write before, + 1 if a mark follows · mark?)*
 *
 * Numbers are varints, and revisions count from the start of the stretch. A write without a mark has that of the one
 * before, or 0.
 */

/** What a name stands for: one key, the keys directly below a path that ends with a slash, or keys without a name. */
export const NAME_KINDS = { key: 0, folder: 1, any: 2 } as const;

/** These bound the memory. Further keys are entered under their folder, and further folders without a name. */
export const NAMES_MAX = { key: 100_000, folder: 110_000 } as const;

export interface TimedRevision extends WriteTime {
  readonly revision: number;
}

export interface NamedWrites {
  readonly kind: number;
  readonly name: Buffer;
  /** For {@link visitWrites}. */
  readonly writes: Buffer;
}

export interface KeyIndex {
  readonly object: IndexObject;
  /** For {@link segmentsOf}. */
  readonly segments: Buffer;
  /** The revisions that show how time has passed: the ends of a stretch, and those around late ones and a clock's step back. */
  readonly times: readonly TimedRevision[];
  readonly names: Iterable<NamedWrites>;
  /** If so, it may not name a key that its neighbours name. */
  readonly isFull: boolean;
}

/** The writes of one name, while they are collected. */
export class WriteList {
  readonly bytes: number[] = [];
  #offset = 0;
  #mark = 0;

  /** @param offset of the revision from the start of the stretch. Calls come in its order. */
  add(offset: number, mark: number): void {
    const hasMark = mark !== this.#mark;
    if (offset === this.#offset && !hasMark) return;

    const step = 2 * (offset - this.#offset) + Number(hasMark);
    if (step < 128) this.bytes.push(step);
    else this.bytes.push(...varint(step));
    if (hasMark) this.bytes.push(...varint(mark));

    this.#offset = offset;
    this.#mark = mark;
  }
}

export interface IndexContent {
  /** The revision before the stretch. */
  readonly after: number;
  /** The number of revisions in each segment. */
  readonly counts: readonly number[];
  readonly times: readonly TimedRevision[];
  /** By the kind and the name, in Latin-1. */
  readonly lists: ReadonlyMap<string, WriteList>;
}

const HASH_BYTES = 32;
const TIMES_BYTES = 16;
const BYTES_MAX = 128 * 1024 * 1024;

const hashOf = (key: string, stored: Buffer): Buffer =>
  createHash('sha256').update(key).update(stored).digest();

export function encodeIndex(key: string, { after, counts, times, lists }: IndexContent): Buffer {
  const numberOf = (value: number): Buffer => Buffer.from(varint(value));
  const segments = Buffer.from(counts.flatMap(varint));

  const timeParts = times.map(({ revision, atMs, earliestMs = Number.NaN }) => {
    const pair = Buffer.allocUnsafe(TIMES_BYTES);
    pair.writeDoubleLE(earliestMs, pair.writeDoubleLE(atMs));
    return Buffer.concat([numberOf(revision - after), pair]);
  });

  // Neighbours compress well.
  const sorted = [...lists].sort(([one], [other]) => (one < other ? -1 : 1));
  const names = sorted.map(([name, { bytes }]) =>
    Buffer.concat([numberOf(name.length), Buffer.from(name, 'latin1'), numberOf(bytes.length)]),
  );
  const writes = sorted.map(([, { bytes }]) => Buffer.from(bytes));

  const head = [numberOf(segments.length), segments, numberOf(times.length)];
  const stored = zstdCompressSync(
    Buffer.concat(head.concat(timeParts, numberOf(names.length), names, writes)),
  );
  return Buffer.concat([hashOf(key, stored), stored]);
}

/** Rejects with an {@link ArchiveError} if the object is damaged, and like the store if it cannot be read. */
export async function loadIndex(
  { store }: Archive,
  object: IndexObject,
  signal: AbortSignal,
): Promise<KeyIndex> {
  const { key } = object;
  const bytes = await readWhole(store, key, { bytesMax: BYTES_MAX, signal });

  const stored = bytes.subarray(HASH_BYTES);
  if (!hashOf(key, stored).equals(bytes.subarray(0, HASH_BYTES)))
    throw new ArchiveError('corrupt', `${key} is damaged`);
  return expand(key, stored, BYTES_MAX, (plain) => parseIndex(object, plain));
}

function parseIndex(object: IndexObject, plain: Buffer): KeyIndex {
  const { key, start } = object;
  const fields = new FieldReader(key, plain);
  const segments = Buffer.from(fields.take(fields.varint()));

  const times = Array.from({ length: fields.varint() }, (): TimedRevision => {
    const revision = start.revision + fields.varint();
    const at = fields.skip(TIMES_BYTES);
    const earliestMs = plain.readDoubleLE(at + TIMES_BYTES / 2);
    return {
      revision,
      atMs: plain.readDoubleLE(at),
      earliestMs: Number.isNaN(earliestMs) ? undefined : earliestMs,
    };
  });

  const count = fields.varint();
  const namesAt = fields.offset;
  let writesBytes = 0;
  for (let left = count; left > 0; left -= 1) {
    fields.skip(fields.varint());
    writesBytes += fields.varint();
  }
  const writesAt = fields.skip(writesBytes);

  const names = function* (): Generator<NamedWrites, void, undefined> {
    const heads = new FieldReader(key, plain, namesAt, writesAt);
    const writes = new FieldReader(key, plain, writesAt);

    while (heads.leftBytes > 0) {
      const at = heads.skip(heads.varint());
      const name = plain.subarray(at + 1, heads.offset);
      yield { kind: plain.readUInt8(at), name, writes: writes.take(heads.varint()) };
    }
  };
  return { object, segments, times, names: { [Symbol.iterator]: names }, isFull: count >= NAMES_MAX.key };
}

export function visitWrites(
  { key, start }: IndexObject,
  writes: Buffer,
  visit: (revision: number, mark: number) => void,
): void {
  let { revision } = start;
  let mark = 0;

  for (const fields = new FieldReader(key, writes); fields.leftBytes > 0; ) {
    const step = fields.varint();
    revision += Math.floor(step / 2);
    if (step % 2 === 1) mark = fields.varint();
    visit(revision, mark);
  }
}

/** A segment, with the revisions (after, last]. */
export interface IndexedSegment {
  readonly sequence: number;
  readonly after: number;
  readonly last: number;
}

export function* segmentsOf({
  object: { key, start },
  segments,
}: Pick<KeyIndex, 'object' | 'segments'>): Generator<IndexedSegment, void, undefined> {
  let { sequence, revision: after } = start;

  for (const fields = new FieldReader(key, segments); fields.leftBytes > 0; sequence += 1) {
    const last = after + fields.varint();
    yield { sequence, after, last };
    after = last;
  }
}
