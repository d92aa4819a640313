import { CodedError } from '../../base/errors.ts';

/* The layout of etcd's write-ahead log in etcd 3.4 to 3.7. See docs/contributing/wal.md. */

export const RECORD = { metadata: 1, entry: 2, hardState: 3, crc: 4, snapshot: 5 } as const;
export const ENTRY = { normal: 0, membership: 1 } as const;

/** The size that etcd preallocates for a segment. */
export const SEGMENT_BYTES = 64_000_000;
export const FRAME_HEADER_BYTES = 8;

/** Terms and indexes use `number`, because BigInt is slow and a segment can hold a million entries. */
export interface RaftPosition {
  readonly term: number;
  readonly index: number;
}

export interface WalOwner {
  readonly clusterId: bigint;
  readonly memberId: bigint;
}

export interface Segment {
  readonly name: string;
  readonly sequence: number;
  /** The index that the next log entry would have had when etcd created the segment. */
  readonly firstIndex: number;
}

/** Thrown when a write-ahead log contains something that etcd cannot have written. */
export class WalError extends CodedError<'damaged'> {}

export const walDamage = (what: string): WalError => new WalError('damaged', what);

/** Formats a number as etcd does in the names of segments and snapshots. */
export const fileNumber = (value: number): string => value.toString(16).padStart(16, '0');

export const segmentName = (sequence: number, firstIndex: number): string =>
  `${fileNumber(sequence)}-${fileNumber(firstIndex)}.wal`;

/** Returns the segments among the files of a WAL directory, oldest first. */
export function segmentsOf(names: readonly string[]): readonly Segment[] {
  return names
    .filter((name) => /^[0-9a-f]{16}-[0-9a-f]{16}\.wal$/.test(name))
    .sort()
    .map((name) => ({
      name,
      sequence: Number.parseInt(name.slice(0, 16), 16),
      firstIndex: Number.parseInt(name.slice(17, 33), 16),
    }));
}

/** Frames are padded to a multiple of 8 bytes, so that a torn write never splits a header. */
export const paddingOf = (recordBytes: number): number => -recordBytes & 7;

/** Returns the upper 32 bits of a frame header, in which etcd records the size of the padding. */
export function paddingMark(recordBytes: number): number {
  const padding = paddingOf(recordBytes);
  return padding === 0 ? 0 : (0x80 + padding) * 2 ** 24;
}
