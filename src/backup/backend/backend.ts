import { decodeFields, encodeFields, uint64Of } from '../../etcd/protobuf.ts';
import { NEWEST_MINOR } from '../../protocol/etcd-versions.ts';
import type { ReadableFile } from '../bolt/file-port.ts';
import { nameText } from '../bolt/format.ts';
import type { Leaf } from '../bolt/pages.ts';
import { type BoltBucket, type BoltDatabase, openBolt } from '../bolt/reader.ts';
import { BackendError } from './backend-error.ts';
import { checkRevisionKey, revisionOf } from './revision-key.ts';

/** The backend buckets of etcd 3.4 to 3.7. */
export const BUCKETS = {
  /** The bucket that holds every stored revision of every key. */
  key: Buffer.from('key'),
  lease: Buffer.from('lease'),
  /** Holds the applied Raft index, the compaction revisions and the storage version. */
  meta: Buffer.from('meta'),
  alarm: Buffer.from('alarm'),
  cluster: Buffer.from('cluster'),
  members: Buffer.from('members'),
  membersRemoved: Buffer.from('members_removed'),
  auth: Buffer.from('auth'),
  authUsers: Buffer.from('authUsers'),
  authRoles: Buffer.from('authRoles'),
} as const;
const KNOWN_BUCKETS: ReadonlySet<string> = new Set(Object.values(BUCKETS).map(String));

/** The keys in the `meta` bucket. */
export const META = {
  consistentIndex: Buffer.from('consistent_index'),
  scheduledCompactRevision: Buffer.from('scheduledCompactRev'),
  finishedCompactRevision: Buffer.from('finishedCompactRev'),
  /** Added in etcd 3.5. */
  term: Buffer.from('term'),
  /** Added in etcd 3.5. */
  confState: Buffer.from('confState'),
  /** Added in etcd 3.6. */
  storageVersion: Buffer.from('storageVersion'),
} as const;
const KNOWN_META: ReadonlySet<string> = new Set(Object.values(META).map(String));

/** The key in the `auth` bucket that says whether etcd asks for a user. */
export const AUTH_SWITCH = 'authEnabled';

/** The etcd minor version whose schema the file uses. The `key` bucket has the same format in all known versions. */
export type BackendSchema = `3.${number}`;

/** An etcd member's data file, which holds the leases, the users and all revisions since the last compaction. */
export interface EtcdBackend {
  readonly database: BoltDatabase;
  readonly schema: BackendSchema;
  /** The current revision as etcd would report it. A new store is at revision 1. */
  readonly revision: bigint;
  /** The revision of the last scheduled compaction, or 0 if there was none. That compaction may not have finished. */
  readonly compactRevision: bigint;
  /** The revision of the last completed compaction, or 0 if there was none. */
  readonly finishedCompactRevision: bigint;
  /** The index of the last Raft log entry that was applied. */
  readonly consistentIndex: bigint;
  /** A counter that increases with every change to users, roles or permissions. */
  readonly authRevision: bigint;
  readonly isAuthEnabled: boolean;
  /** The records of all revisions, keyed by revision and sub-revision. */
  readonly keys: BoltBucket;
  /** Yields the leases in ID order. */
  leases(): AsyncGenerator<StoredLease, void, undefined>;
  members(): Promise<readonly StoredMember[]>;
  alarms(): Promise<readonly StoredAlarm[]>;
}
/** What it takes to read all records in order. */
export interface ScannedBackend extends Pick<EtcdBackend, 'revision' | 'compactRevision'> {
  readonly keys: { scan(): AsyncIterable<Leaf> };
}
export interface StoredLease {
  readonly id: bigint;
  /** The granted TTL. A restore resets the lease to this full TTL. */
  readonly ttlSeconds: bigint;
}
export interface StoredMember {
  /** The member ID in hexadecimal without leading zeros, as etcd prints it. */
  readonly id: string;
  /** The JSON that etcd stores for the member. */
  readonly description: string;
}
export interface StoredAlarm {
  readonly memberId: string;
  readonly alarm: 'NOSPACE' | 'CORRUPT' | 'unknown';
}

/**
 * Opens a backend. Throws a BoltError if the database is incomplete. Throws a {@link BackendError} if the schema is
 * unsupported (`schema-unknown`) or the data is inconsistent (`malformed`).
 * @param file the database without the snapshot's trailing hash
 */
export async function openBackend(file: ReadableFile): Promise<EtcdBackend> {
  const database = await openBolt(file);
  const buckets = await bucketsOf(database);
  const keys = buckets.get('key');
  const meta = await pairsOf(buckets.get('meta'), 'meta');
  for (const name of meta.keys()) {
    if (!KNOWN_META.has(name))
      throw unknownSchema(`the "meta" bucket contains the unknown key ${JSON.stringify(name)}`);
  }
  const schema = schemaOf(meta);

  // With nothing unknown in it, this is no newer format. etcd leaves such a file in place of a lost database.
  if (keys === undefined || !buckets.has('meta'))
    throw malformed('the database has no "key" or no "meta" bucket');

  const scheduled = compactionOf(meta, META.scheduledCompactRevision);
  const finished = compactionOf(meta, META.finishedCompactRevision);
  const compactRevision = scheduled > finished ? scheduled : finished;
  const last = await keys.last();
  if (last !== null) checkRevisionKey(last.key);
  const newest = last === null ? 1n : revisionOf(last.key);
  const auth = await pairsOf(buckets.get('auth'), 'auth');
  return {
    database,
    schema,
    // `compactRevision` can exceed `newest`, because compaction may have removed the newest tombstones.
    revision: newest > compactRevision ? newest : compactRevision,
    compactRevision,
    finishedCompactRevision: finished,
    consistentIndex: uint64In(meta, META.consistentIndex),
    authRevision: uint64In(auth, AUTH_REVISION),
    isAuthEnabled: await isAuthEnabledIn(database),
    keys,
    leases: () => leasesOf(buckets.get('lease')),
    members: async () =>
      [...(await pairsOf(buckets.get('members'), 'members'))].map(([id, description]) => ({
        id,
        description: description.toString(),
      })),
    alarms: async () => [...(await pairsOf(buckets.get('alarm'), 'alarm')).keys()].map(decodeAlarm),
  };
}

export const minorOf = ({ schema }: EtcdBackend): number => Number(schema.split('.')[1]);

const AUTH_REVISION = Buffer.from('authRevision');
const FIRST_MINOR_WITH_VERSION = 6;
const COMPACTION_BYTES = 17;
/** A sanity limit on the number of entries in a metadata bucket. Real buckets have far fewer entries. */
const SMALL_BUCKET_PAIRS_MAX = 100_000;

async function bucketsOf(database: BoltDatabase): Promise<ReadonlyMap<string, BoltBucket>> {
  const buckets = new Map<string, BoltBucket>();
  for await (const leaf of database.root.leaves()) {
    for (let index = 0; index < leaf.count; index += 1) {
      const name = leaf.key(index);
      if (!KNOWN_BUCKETS.has(name.toString('latin1')))
        throw unknownSchema(`unknown bucket ${nameText(name)}`);
      const bucket = await database.root.bucket(name);
      if (bucket !== null) buckets.set(name.toString('latin1'), bucket);
    }
  }
  return buckets;
}

/** Loads a small bucket into a map, decoding the keys as latin1. */
export async function pairsOf(
  bucket: BoltBucket | undefined,
  name: string,
): Promise<ReadonlyMap<string, Buffer>> {
  const pairs = new Map<string, Buffer>();
  if (bucket === undefined) return pairs;
  for await (const leaf of bucket.leaves()) {
    for (let index = 0; index < leaf.count; index += 1) {
      pairs.set(leaf.key(index).toString('latin1'), Buffer.from(leaf.value(index)));
    }
    if (pairs.size > SMALL_BUCKET_PAIRS_MAX) {
      throw new BackendError(
        'malformed',
        `the bucket "${name}" has more than ${SMALL_BUCKET_PAIRS_MAX} keys`,
      );
    }
  }
  return pairs;
}

function schemaOf(meta: ReadonlyMap<string, Buffer>): BackendSchema {
  const version = meta.get(String(META.storageVersion))?.toString();
  if (version === undefined)
    return meta.has(String(META.term)) || meta.has(String(META.confState)) ? '3.5' : '3.4';
  const minor = Number(/^3\.(\d+)\.\d+$/.exec(version)?.[1]);
  if (minor >= FIRST_MINOR_WITH_VERSION && minor <= NEWEST_MINOR) return `3.${minor}`;
  throw unknownSchema(`the storage version is ${JSON.stringify(version)}`);
}

function compactionOf(meta: ReadonlyMap<string, Buffer>, key: Buffer): bigint {
  const value = meta.get(String(key));
  if (value === undefined) return 0n;
  if (value.length !== COMPACTION_BYTES)
    throw malformed(`${nameText(key)} in the "meta" bucket is not a valid revision`);
  checkRevisionKey(value);
  return revisionOf(value);
}

function uint64In(pairs: ReadonlyMap<string, Buffer>, key: Buffer): bigint {
  const value = pairs.get(String(key));
  if (value === undefined) return 0n;
  if (value.length !== 8)
    throw malformed(`the value of ${nameText(key)} has ${value.length} bytes instead of 8`);
  return value.readBigUInt64BE(0);
}

async function* leasesOf(bucket: BoltBucket | undefined): AsyncGenerator<StoredLease, void, undefined> {
  if (bucket === undefined) return;
  for await (const leaf of bucket.leaves()) {
    for (let index = 0; index < leaf.count; index += 1) yield decodeLease(leaf.value(index));
  }
}

/** Decodes a `leasepb.Lease`. */
function decodeLease(value: Buffer): StoredLease {
  const fields = decoded(value, 'lease');
  return { id: BigInt.asIntN(64, uint64Of(fields, 1)), ttlSeconds: BigInt.asIntN(64, uint64Of(fields, 2)) };
}

const ALARMS: readonly StoredAlarm['alarm'][] = ['unknown', 'NOSPACE', 'CORRUPT'];

/** Decodes an `etcdserverpb.AlarmMember`, which etcd stores as a key with an empty value. */
function decodeAlarm(key: string): StoredAlarm {
  const fields = decoded(Buffer.from(key, 'latin1'), 'alarm');
  return {
    memberId: uint64Of(fields, 1).toString(16),
    alarm: ALARMS[Number(uint64Of(fields, 2))] ?? 'unknown',
  };
}

export function encodeAlarm({ memberId, alarm }: StoredAlarm): Buffer {
  return encodeFields([
    [1, BigInt(`0x${memberId}`)],
    [2, BigInt(ALARMS.indexOf(alarm))],
  ]);
}

function decoded(bytes: Buffer, bucket: string) {
  try {
    return decodeFields(bytes);
  } catch (cause) {
    throw new BackendError('malformed', `cannot decode a record in the "${bucket}" bucket`, { cause });
  }
}

const malformed = (what: string): BackendError => new BackendError('malformed', what);

function unknownSchema(what: string): BackendError {
  return new BackendError(
    'schema-unknown',
    `the database has a format that is unknown to this release: ${what}`,
    {
      hint:
        'Restore this file with etcdutl, using the etcd version that wrote the file. ' +
        'A newer etcd-mesos may support this format.',
    },
  );
}

/** Works with any etcd storage version. */
export async function isAuthEnabledIn(database: BoltDatabase): Promise<boolean> {
  const auth = await database.root.bucket(BUCKETS.auth);
  return (await auth?.get(Buffer.from(AUTH_SWITCH)))?.[0] === 1;
}
