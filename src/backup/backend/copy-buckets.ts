import type { BoltBucket } from '../bolt/reader.ts';
import type { BoltWriter } from '../bolt/writer.ts';
import { BUCKETS, type EtcdBackend } from './backend.ts';
import { BackendError } from './backend-error.ts';

/** These buckets are left empty, because the old cluster's members and alarms do not apply to a restored cluster. */
const LEFT_EMPTY: readonly Buffer[] = [BUCKETS.members, BUCKETS.membersRemoved, BUCKETS.alarm];
/** The buckets that hold users, roles and the authentication flag. */
export const AUTH_BUCKETS: readonly Buffer[] = [BUCKETS.auth, BUCKETS.authUsers, BUCKETS.authRoles];

/** Copies the auth and cluster buckets, and creates empty member and alarm buckets. */
export async function copySettings(
  backend: EtcdBackend,
  writer: BoltWriter,
  signal: AbortSignal | undefined,
): Promise<void> {
  for (const name of [...AUTH_BUCKETS, BUCKETS.cluster]) {
    const bucket = await backend.database.root.bucket(name);
    if (bucket === null) continue;
    writer.begin(name, bucket.sequence);
    await copyBucket(bucket, writer, { signal });
  }
  await dropMembersAndAlarms(backend, writer);
}

export async function dropMembersAndAlarms(backend: EtcdBackend, writer: BoltWriter): Promise<void> {
  for (const name of LEFT_EMPTY) {
    const bucket = await backend.database.root.bucket(name);
    if (bucket !== null) writer.begin(name, bucket.sequence);
  }
}

/** Appends the key-value pairs of `bucket` to the writer's current bucket. */
export async function copyBucket(
  bucket: BoltBucket,
  writer: BoltWriter,
  options: {
    /** Throws for an invalid key. */
    readonly check?: (key: Buffer) => void;
    readonly signal?: AbortSignal | undefined;
  },
): Promise<void> {
  const { check, signal } = options;
  for await (const leaf of bucket.leaves()) {
    signal?.throwIfAborted();
    if (leaf.hasBuckets) throw new BackendError('malformed', 'found an unexpected nested bucket');
    for (let index = 0; check !== undefined && index < leaf.count; index += 1) check(leaf.key(index));
    writer.appendLeaf(leaf);
    await writer.drain();
  }
}

/** Copies the `meta` bucket and applies `changes` to the copy. A `null` value removes the key. */
export async function writeMeta(
  backend: EtcdBackend,
  writer: BoltWriter,
  changes: Readonly<Record<string, Buffer | null>>,
): Promise<void> {
  const values = new Map<string, Buffer>();
  const bucket = await backend.database.root.bucket(BUCKETS.meta);
  for await (const leaf of bucket?.leaves() ?? []) {
    for (let index = 0; index < leaf.count; index += 1)
      values.set(String(leaf.key(index)), leaf.value(index));
  }
  for (const [name, value] of Object.entries(changes)) {
    if (value === null) values.delete(name);
    else values.set(name, value);
  }
  writer.begin(BUCKETS.meta, bucket?.sequence);
  const pairs = [...values].map(([name, value]) => [Buffer.from(name), value] as const);
  for (const [key, value] of pairs.toSorted(([left], [right]) => Buffer.compare(left, right))) {
    writer.append(key, value);
  }
}
