import { ArchiveError } from '../errors.ts';

/** When a revision was written, as far as the archiver knows. */
export interface WriteTime {
  /** When it was received. */
  readonly atMs: number;
  /** Set if it was received late. It was then written at some time between this one and `atMs`. */
  readonly earliestMs?: number | undefined;
}

export const earliestOf = ({ atMs, earliestMs }: WriteTime): number => earliestMs ?? atMs;

/** The least time that can have passed between two writes. */
export const shortestMs = (earlier: WriteTime, later: WriteTime): number => earliestOf(later) - earlier.atMs;

/** The most time that can have passed between two writes. */
export const longestMs = (earlier: WriteTime, later: WriteTime): number => later.atMs - earliestOf(earlier);

/*
 * `earliestMs` is stored in front of the revision's first event, as a protobuf field that etcd's events do not have. A
 * release that does not know the field skips it when it reads the event, and keeps it when it copies the log.
 *
 *     field 15, length-delimited · length 8 · time f64
 */
const FIELD_TAG = 0x7a;
const TIME_BYTES = 8;
export const EARLIEST_FIELD_BYTES = 2 + TIME_BYTES;

/** Yields a revision's events as they are stored. */
export function* withEarliestField(
  events: Iterable<Uint8Array>,
  earliestMs: number,
): Generator<Uint8Array, void, undefined> {
  const field = Buffer.alloc(EARLIEST_FIELD_BYTES);
  field.set([FIELD_TAG, TIME_BYTES]);
  field.writeDoubleLE(earliestMs, 2);

  let isFirst = true;
  for (const event of events) {
    yield isFirst ? Buffer.concat([field, event]) : event;
    isFirst = false;
  }
}

/** @param start where a stored event begins */
export function hasEarliestField(bytes: Buffer, start: number): boolean {
  return bytes[start] === FIELD_TAG && bytes[start + 1] === TIME_BYTES;
}

/** Returns `undefined` if a stored event has no such field. @throws {@link ArchiveError} `corrupt` */
export function readEarliestField(name: string, stored: Buffer): number | undefined {
  if (!hasEarliestField(stored, 0)) return undefined;

  const earliestMs = stored.byteLength > EARLIEST_FIELD_BYTES ? stored.readDoubleLE(2) : Number.NaN;
  if (Number.isFinite(earliestMs)) return earliestMs;
  throw new ArchiveError('corrupt', `${name} contains an invalid batch: invalid time of a late revision`);
}
