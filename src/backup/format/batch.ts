import { EventCollector, type EventList } from '../../etcd/event-list.ts';
import { ArchiveError } from '../errors.ts';
import type { RevisionEvents } from './events.ts';
import { ShortBatchError } from './expand.ts';
import { EARLIEST_FIELD_BYTES, readEarliestField, type WriteTime, withEarliestField } from './write-time.ts';

/** Consecutive revisions received from a member. */
export interface Batch {
  /** The wall-clock time at which the archiver received the first revision. Used for point-in-time restores. */
  readonly atMs: number;
  /** The leases that appear for the first time in this batch. */
  readonly leases: readonly LeaseGrant[];
  readonly revisions: readonly ArchivedRevision[];
}
export interface ArchivedRevision extends RevisionEvents, Pick<WriteTime, 'earliestMs'> {
  /** When the revision was received. Defaults to the batch's `atMs`, and is never earlier than that. */
  readonly atMs?: number;
}
export interface LeaseGrant {
  readonly id: bigint;
  /** The lease's TTL, or `null` if the lease had already expired when the archiver asked etcd for the TTL. */
  readonly ttlSeconds: bigint | null;
}

const EXPIRED = -1n;

/*
 * In format 1: time f64 · leases u32 · (id u64 · ttl i64)* · first revision u64 · revisions u32
 *     · (events u32 · (length u32 · event)*)*
 * If the revisions arrived at different times, the batch ends with one u32 per revision. Each value is the number of
 * milliseconds between `time` and the revision's arrival.
 */
const HEAD_BYTES = 12;
const LEASE_BYTES = 16;
const REVISIONS_BYTES = 12;
const LATER_BYTES = 4;

/** The size in format 1, which is also what all limits count. */
export function batchSizeBytes(batch: Batch): number {
  const revisions = batch.revisions.reduce((sum, one) => sum + storedSizeBytes(one), 0);
  const times = hasTimes(batch) ? batch.revisions.length * LATER_BYTES : 0;
  return HEAD_BYTES + batch.leases.length * LEASE_BYTES + REVISIONS_BYTES + revisions + times;
}

const storedSizeBytes = ({ events, earliestMs }: ArchivedRevision): number =>
  eventsSizeBytes(events) + (earliestMs === undefined ? 0 : EARLIEST_FIELD_BYTES);

export const storedEvents = ({ events, earliestMs }: ArchivedRevision): Iterable<Uint8Array> =>
  earliestMs === undefined ? events : withEarliestField(events, earliestMs);

/**
 * Reads what {@link storedEvents} has yielded.
 * @param next returns the next stored event
 * @throws {@link ArchiveError} `corrupt`
 */
export function readRevision(
  name: string,
  revision: bigint,
  count: number,
  next: () => Buffer,
): ArchivedRevision {
  if (count === 0) throw noEvent(name, revision);
  const first = next();
  const earliestMs = readEarliestField(name, first);
  const event = earliestMs === undefined ? first : first.subarray(EARLIEST_FIELD_BYTES);

  const events = count === 1 ? [event] : collectEvents(event, count, next);
  return earliestMs === undefined ? { revision, events } : { revision, events, earliestMs };
}

function collectEvents(first: Buffer, count: number, next: () => Buffer): EventList {
  const collector = new EventCollector();
  collector.push(first);
  while (collector.length < count) collector.push(next());
  return collector.finish();
}

export const receivedAtMs = (batch: Batch, revision: ArchivedRevision): number => revision.atMs ?? batch.atMs;

const hasTimes = (batch: Batch): boolean =>
  batch.revisions.some((revision) => Math.round(receivedAtMs(batch, revision) - batch.atMs) > 0);

export function eventsSizeBytes(events: EventList): number {
  if (events instanceof EventCollector) return 4 + 4 * events.length + events.sizeBytes;
  let sizeBytes = 4;
  for (const event of events) sizeBytes += 4 + event.byteLength;
  return sizeBytes;
}

/** The returned events share memory with `bytes`. @throws {@link ArchiveError} `corrupt` if the batch is invalid */
export function decodeBatch(name: string, bytes: Buffer): Batch {
  let offset = 0;
  const take = (count: number): number => {
    if (count > bytes.byteLength - offset)
      throw new ShortBatchError(
        'corrupt',
        `${name} contains an invalid batch: truncated field at byte ${offset}`,
      );
    offset += count;
    return offset - count;
  };
  const atMs = bytes.readDoubleLE(take(8));
  if (!Number.isFinite(atMs)) throw invalidBatch(name, 'invalid timestamp');
  const leases: LeaseGrant[] = [];
  for (let left = bytes.readUInt32LE(take(4)); left > 0; left -= 1) {
    const id = bytes.readBigUInt64LE(take(8));
    const ttlSeconds = bytes.readBigInt64LE(take(8));
    leases.push({ id, ttlSeconds: ttlSeconds === EXPIRED ? null : ttlSeconds });
  }
  let revision = bytes.readBigUInt64LE(take(8));
  const revisions: ArchivedRevision[] = [];
  const nextEvent = (): Buffer => {
    const length = bytes.readUInt32LE(take(4));
    const start = take(length);
    return bytes.subarray(start, start + length);
  };
  for (let left = bytes.readUInt32LE(take(4)); left > 0; left -= 1, revision += 1n)
    revisions.push(readRevision(name, revision, bytes.readUInt32LE(take(4)), nextEvent));
  if (offset === bytes.byteLength) return { atMs, leases, revisions };
  const timed = revisions.map((each) => ({ ...each, atMs: atMs + bytes.readUInt32LE(take(LATER_BYTES)) }));
  if (offset !== bytes.byteLength) throw invalidBatch(name, `${bytes.byteLength - offset} trailing bytes`);
  return { atMs, leases, revisions: timed };
}

export function noEvent(name: string, revision: bigint): ArchiveError {
  return invalidBatch(name, `revision ${revision} has no event`);
}

export function invalidBatch(name: string, what: string): ArchiveError {
  return new ArchiveError('corrupt', `${name} contains an invalid batch: ${what}`);
}
