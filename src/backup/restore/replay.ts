import { decodeFields, encodeFields, uint64Of } from '../../etcd/protobuf.ts';
import type { ReplayClient, ReplayOperation } from '../../etcd/replay-client.ts';
import { AUTH_SWITCH, BUCKETS } from '../backend/backend.ts';
import { BackendError } from '../backend/backend-error.ts';
import { ENDED_LEASE_TTL_SECONDS, UNKNOWN_LEASE_TTL_SECONDS } from '../backend/logged-leases.ts';
import { sealSnapshot } from '../backend/snapshot-file.ts';
import type { SpliceBatch } from '../backend/splice.ts';
import type { ReadableFile, WritableFile } from '../bolt/file-port.ts';
import type { BoltDatabase } from '../bolt/reader.ts';
import { BoltWriter } from '../bolt/writer.ts';
import { readEvent } from '../format/events.ts';

/**
 * The lease TTL used while replaying the log into etcd. It is huge because an expiring lease would create an extra
 * revision.
 */
const REPLAY_TTL_SECONDS = 1_000_000_000n;

/** Maps lease IDs to TTLs in seconds. */
export type LeaseTimes = Map<bigint, bigint>;

/**
 * Copies a database into a snapshot, and replaces the lease TTLs and the switch for authentication. Works with any etcd
 * storage version.
 * @param ttlOf returns a lease's new TTL in seconds
 */
export async function copyWithLeases(
  to: ReadableFile & WritableFile,
  database: BoltDatabase,
  ttlOf: (id: bigint) => bigint,
  isAuthEnabled: boolean,
): Promise<void> {
  const withTtl = (key: Buffer): Buffer => {
    const id = key.readBigUInt64BE();
    return encodeFields([
      [1, id],
      [2, ttlOf(id)],
    ]);
  };
  const withSwitch = (key: Buffer, value: Buffer): Buffer =>
    String(key) === AUTH_SWITCH ? Buffer.of(Number(isAuthEnabled)) : value;
  const writer = new BoltWriter(to, database.pageSizeBytes);
  for await (const buckets of database.root.leaves()) {
    for (let each = 0; each < buckets.count; each += 1) {
      const name = buckets.key(each);
      const bucket = await database.root.bucket(name);
      writer.begin(name, bucket?.sequence);
      const replace = name.equals(BUCKETS.lease) ? withTtl : name.equals(BUCKETS.auth) ? withSwitch : null;
      for await (const leaf of bucket?.leaves() ?? []) {
        if (replace === null) writer.appendLeaf(leaf);
        for (let index = 0; replace !== null && index < leaf.count; index += 1)
          writer.append(leaf.key(index), replace(leaf.key(index), leaf.value(index)));
        await writer.drain();
      }
    }
  }
  await writer.finish();
  await sealSnapshot(to);
}

/** Reads the lease TTLs from a database, regardless of its etcd storage version. */
export async function leaseTimes(database: BoltDatabase): Promise<LeaseTimes> {
  const times: LeaseTimes = new Map();
  const bucket = await database.root.bucket(BUCKETS.lease);
  for await (const leaf of bucket?.leaves() ?? []) {
    for (let index = 0; index < leaf.count; index += 1) {
      times.set(leaf.key(index).readBigUInt64BE(), uint64Of(decodeFields(leaf.value(index)), 2));
    }
  }
  return times;
}

/** Copies a database for a temporary etcd. In the copy, no lease expires, and etcd asks for no user. */
export async function writeReplayBase(
  to: ReadableFile & WritableFile,
  database: BoltDatabase,
): Promise<void> {
  await copyWithLeases(to, database, () => REPLAY_TTL_SECONDS, false);
}

/**
 * Replays the log into an etcd that was restored from a full backup, using one transaction per revision. That etcd must
 * accept transactions of any size and must have no other writers. Throws {@link BackendError} (`gap`) if a transaction
 * does not get its original revision number.
 * @param options.times the lease TTLs from the full backup. The TTLs of replayed leases are added to this map.
 */
export async function replay(
  client: ReplayClient,
  batches: AsyncIterable<SpliceBatch> | Iterable<SpliceBatch>,
  options: {
    readonly after: bigint;
    readonly to: bigint;
    readonly times: LeaseTimes;
    readonly signal: AbortSignal;
  },
): Promise<{
  readonly revision: bigint;
  readonly events: number;
  readonly unknownLeases: readonly bigint[];
}> {
  const { after, to, times, signal } = options;
  const present = new Set(await client.leases(signal));
  const archived = new Map<bigint, bigint>();
  const used = new Set<bigint>();
  const ensureLease = async (id: bigint): Promise<void> => {
    if (!present.has(id)) await client.grantLease(id, REPLAY_TTL_SECONDS, signal);
    present.add(id);
    used.add(id);
  };
  let [revision, count] = [after, 0];
  for await (const batch of batches) {
    for (const { id: signed, ttlSeconds } of batch.leases) {
      const id = BigInt.asUintN(64, signed);
      if (revision < to || !archived.has(id)) archived.set(id, ttlSeconds ?? ENDED_LEASE_TTL_SECONDS);
    }
    for (const { revision: next, events } of batch.revisions) {
      if (next <= revision || next > to) continue;
      const operations = Array.from(events, operationOf);
      for (const operation of operations) {
        if (operation.type === 'put' && operation.lease !== 0n) await ensureLease(operation.lease);
      }
      const written = await client.write(operations, signal);
      if (written !== next) {
        throw new BackendError('gap', `replaying revision ${next} produced revision ${written} instead`);
      }
      revision = next;
      count += events.length;
    }
  }
  if (revision < to) {
    throw new BackendError(
      'future-revision',
      `the archive ends at revision ${revision}, but revision ${to} was requested`,
    );
  }
  const unknownLeases = [...used].filter((id) => !archived.has(id) && !times.has(id));
  for (const id of used) times.set(id, archived.get(id) ?? times.get(id) ?? UNKNOWN_LEASE_TTL_SECONDS);
  return { revision, events: count, unknownLeases };
}

function operationOf(bytes: Uint8Array): ReplayOperation {
  const { type, key, value, lease } = readEvent(bytes);
  return type === 'delete' ? { type, key } : { type, key, value, lease };
}
