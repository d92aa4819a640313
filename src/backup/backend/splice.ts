import { USUAL_EVENTS_MAX } from '../../etcd/event-list.ts';
import type { ReadableFile, WritableFile } from '../bolt/file-port.ts';
import { BoltWriter } from '../bolt/writer.ts';
import { type EtcdEvent, type RevisionEvents, readEvent } from '../format/events.ts';
import { BUCKETS, type EtcdBackend, META } from './backend.ts';
import { BackendError } from './backend-error.ts';
import { copyBucket, copySettings, writeMeta } from './copy-buckets.ts';
import { tombstoneOf } from './key-value.ts';
import { LoggedLeases } from './logged-leases.ts';
import { checkRevisionKey, REVISION_MAX, revisionKey } from './revision-key.ts';
import { sealSnapshot } from './snapshot-file.ts';

/** A batch of changes to apply on top of a full backup. */
export interface SpliceBatch {
  /** Consecutive revisions. The first few may already be in the full backup. */
  readonly revisions: readonly RevisionEvents[];
  /**
   * The TTLs of leases that this batch or an earlier one uses, and that the full backup may lack. Those of a batch
   * without revisions replace no earlier TTL.
   */
  readonly leases: readonly SplicedLease[];
}
export interface SplicedLease {
  readonly id: bigint;
  /** The granted TTL, or `null` if the lease expired before its TTL could be fetched. */
  readonly ttlSeconds: bigint | null;
}

export interface SpliceOptions {
  readonly full: EtcdBackend;
  readonly batches: AsyncIterable<SpliceBatch> | Iterable<SpliceBatch>;
  /** The revision to stop at. It must not be older than the full backup. `null` applies all batches. */
  readonly revision: bigint | null;
  /**
   * If set, the restored store is bumped to this revision and marked as compacted. The compaction forces clients to
   * restart their watches and reload their caches.
   */
  readonly raiseTo?: bigint;
  readonly signal?: AbortSignal;
}

export interface SpliceResult {
  /** The last revision whose changes are included in the snapshot. */
  readonly revision: bigint;
  /** The revision that etcd will report. Equals `revision` unless the revision was bumped. */
  readonly headRevision: bigint;
  readonly events: number;
  /** The file size, including the trailing hash. */
  readonly sizeBytes: number;
  /** The IDs of leases with no recorded TTL. These leases are restored with `UNKNOWN_LEASE_TTL_SECONDS`. */
  readonly unknownLeases: readonly bigint[];
}

/**
 * Applies logged changes to a full backup and writes a snapshot that etcd's own tools can restore. Each event contains
 * a complete record that is copied verbatim into the `key` bucket, so every field matches the original. Users, roles
 * and leases are kept, but the old cluster's members and alarms are dropped. Memory use depends on the number of leases
 * in the events, not on the size of the full backup.
 *
 * Throws a {@link BackendError}: `gap` if a revision is missing, `future-revision` if the batches end before
 * `revision`, `compacted` if the full backup is newer than `revision`, or `malformed` if an event is invalid.
 * @param target an empty file, which is left incomplete on error
 */
export async function splice(
  target: ReadableFile & WritableFile,
  options: SpliceOptions,
): Promise<SpliceResult> {
  const { full, revision, signal } = options;
  if (revision !== null && revision < full.revision) {
    throw new BackendError(
      'compacted',
      `revision ${revision} was requested, but the full backup was taken later, at revision ${full.revision}`,
      { hint: 'Use an older full backup.' },
    );
  }
  const writer = new BoltWriter(target, full.database.pageSizeBytes);
  await copySettings(full, writer, signal);
  writer.begin(BUCKETS.key);
  await copyBucket(full.keys, writer, { check: checkRevisionKey, signal });
  const result = await appendChanges(writer, options);
  await writer.finish();
  await sealSnapshot(target);
  return { ...result, sizeBytes: target.sizeBytes };
}

/**
 * Appends the logged changes to the writer's open `key` bucket, then writes the `lease` and `meta` buckets. The `key`
 * bucket must already hold the records of `options.full`.
 */
export async function appendChanges(
  writer: BoltWriter,
  options: SpliceOptions,
): Promise<Omit<SpliceResult, 'sizeBytes'>> {
  const { full, raiseTo } = options;
  const { revision, events, leases } = await spliceKeys(writer, options);
  if (raiseTo === undefined) await writeMeta(full, writer, {});
  else await raiseRevision(writer, { ...full, revision }, raiseTo);
  const unknownLeases = await leases.write(writer, full);
  return { revision, headRevision: raiseTo ?? revision, events, unknownLeases };
}

/** An entry of the `key` bucket. */
export interface StoredRecord {
  readonly key: Buffer;
  readonly value: Uint8Array;
}

/** Converts a revision's events to the records that etcd stores. Throws `malformed` if an event is invalid. */
export function* recordsOf({
  revision,
  events,
}: RevisionEvents): Generator<StoredRecord & { readonly lease: bigint }, void, undefined> {
  let subRevision = 0;
  for (const bytes of events) {
    const { type, key, keyValue, lease } = checkedEvent(bytes, revision);
    const isDelete = type === 'delete';
    yield {
      key: revisionKey(revision, subRevision, isDelete),
      value: isDelete ? tombstoneOf(key) : keyValue,
      lease,
    };
    subRevision += 1;
  }
}

interface SplicedKeys {
  readonly revision: bigint;
  readonly events: number;
  readonly leases: LoggedLeases;
}

async function spliceKeys(writer: BoltWriter, options: SpliceOptions): Promise<SplicedKeys> {
  const { full, batches, signal } = options;
  const end = options.revision ?? REVISION_MAX;
  const leases = new LoggedLeases();
  let [revision, count] = [full.revision, 0];
  for await (const batch of batches) {
    signal?.throwIfAborted();
    const isLate = revision === end || batch.revisions.length === 0;
    for (const { id, ttlSeconds } of batch.leases) leases.grant(id, ttlSeconds, isLate);
    for (const { revision: next, events } of batch.revisions) {
      if (revision === end) break;
      if (next <= revision && count === 0) continue;
      if (next !== revision + 1n) throw gap(revision, next);
      for (const { key, value, lease } of recordsOf({ revision: next, events })) {
        writer.append(key, value);
        if (lease !== 0n) leases.use(lease);
        count += 1;
        if (count % USUAL_EVENTS_MAX === 0) await writer.drain();
      }
      revision = next;
      await writer.drain();
    }
  }
  if (options.revision !== null && revision < options.revision) {
    throw new BackendError(
      'future-revision',
      `the archive ends at revision ${revision}, but revision ${end} was requested`,
    );
  }
  return { revision, events: count, leases };
}

/**
 * Appends an empty record at revision `raiseTo` to the open `key` bucket, and writes a `meta` bucket that marks the
 * revision as compacted. `etcdutl snapshot restore --bump-revision --mark-compacted` does the same.
 */
export async function raiseRevision(
  writer: BoltWriter,
  backend: EtcdBackend,
  raiseTo: bigint,
): Promise<void> {
  const { revision } = backend;
  if (raiseTo <= revision || raiseTo > REVISION_MAX) {
    throw new BackendError(
      'future-revision',
      `cannot raise the revision from ${revision} to ${raiseTo}: the new revision must be higher and at most ${REVISION_MAX}`,
    );
  }
  const key = revisionKey(raiseTo, 0, false);
  writer.append(key, new Uint8Array());
  await writeMeta(backend, writer, { [String(META.scheduledCompactRevision)]: key });
}

function checkedEvent(bytes: Uint8Array, revision: bigint): EtcdEvent {
  let event: EtcdEvent;
  try {
    event = readEvent(bytes);
  } catch (cause) {
    throw new BackendError('malformed', `revision ${revision} contains an invalid event`, { cause });
  }
  if (event.modRevision !== revision || event.key.length === 0) {
    throw new BackendError(
      'malformed',
      `the log entry for revision ${revision} contains an event that belongs to revision ${event.modRevision}`,
    );
  }
  return event;
}

function gap(last: bigint, next: bigint): BackendError {
  return new BackendError('gap', `the archive’s log jumps from revision ${last} to ${next}`, {
    hint: 'Restore to the revision before the gap, or use a full backup taken after the gap.',
  });
}
