import { openBackend } from '../../src/backup/backend/backend.ts';
import { hashKv } from '../../src/backup/backend/hash-kv.ts';
import { fieldsOf, tombstoneOf } from '../../src/backup/backend/key-value.ts';
import { firstKeyOf, isTombstone, revisionKey, revisionOf } from '../../src/backup/backend/revision-key.ts';
import type { RevisionEvents } from '../../src/backup/format/events.ts';
import { encodeFields } from '../../src/etcd/protobuf.ts';
import { readDatabase, writeDatabase } from '../backup/bolt/database.ts';
import { createMemoryFile } from '../backup/memory-file.ts';
import {
  type alarmsOf,
  applyToStore,
  type Change,
  createKeyStore,
  type KeyStore,
  recordsOf,
} from './model-store.ts';

/* Converts the model's store to etcd's real formats and back, so that the real backup and restore code can run on it. */

/** The authentication revision of a member that never had authentication enabled. */
export const AUTH_REVISION = 1n;

/** The storage version of an etcd that no release knows. */
export const UNKNOWN_STORAGE_VERSION = '3.99.0';

/** Returns the store as a bbolt database, without a trailing hash. etcd stores its storage version since 3.6. */
export async function databaseOf(
  store: KeyStore,
  storageVersion = '3.5.0',
  alarms: ReturnType<typeof alarmsOf> = [],
): Promise<Buffer> {
  const versions = Number(storageVersion.split('.')[1]) >= 6 ? [Buffer.from(storageVersion)] : [];
  const authRevision = Buffer.alloc(8);
  authRevision.writeBigUInt64BE(AUTH_REVISION);
  const compaction = firstKeyOf(BigInt(store.compactRevision));
  const compactions = store.compactRevision === 0 ? [] : ['finishedCompactRev', 'scheduledCompactRev'];
  const pair = (key: string, value: Buffer) => [Buffer.from(key), value] as const;
  const file = await writeDatabase(
    new Map([
      ['key', recordsOf(store).map(storedPairOf)],
      [
        'meta',
        [
          pair('consistent_index', Buffer.alloc(8, 1)),
          ...compactions.map((key) => pair(key, compaction)),
          ...versions.map((version) => pair('storageVersion', version)),
        ],
      ],
      [
        'auth',
        [pair('authEnabled', Buffer.of(Number(store.authentication))), pair('authRevision', authRevision)],
      ],
      ...(alarms.length === 0
        ? []
        : [['alarm', alarms.map(alarmPairOf).sort(([a], [b]) => a.compare(b))] as const]),
    ]),
  );
  return file.bytes;
}

function alarmPairOf({ memberId, alarm }: ReturnType<typeof alarmsOf>[number]): readonly [Buffer, Buffer] {
  const key = encodeFields([
    [1, BigInt(`0x${memberId}`)],
    [2, alarm === 'CORRUPT' ? 2n : 1n],
  ]);
  return [key, Buffer.alloc(0)];
}

/** Loads a bbolt database as etcd does when it starts. */
export async function storeOf(database: Uint8Array): Promise<KeyStore> {
  const backend = await openBackend(createMemoryFile(database));
  const content = await readDatabase(backend.database);
  const store = createKeyStore();
  for (const [position, record] of content.get('key') ?? []) {
    const fields = fieldsOf(record);
    const [key, value] = [Buffer.from(fields.key).toString(), Buffer.from(fields.value).toString()];
    store.revision = Number(revisionOf(position)) - 1;
    applyToStore(store, isTombstone(position) ? { kind: 'delete', key } : { kind: 'put', key, value });
  }
  store.revision = Number(backend.revision);
  applyToStore(store, { kind: 'compact', revision: Number(backend.compactRevision) });
  store.authentication = content.get('auth')?.find(([key]) => String(key) === 'authEnabled')?.[1][0] === 1;
  return store;
}

/** Returns the HashKV result. Damaged members agree only with members that have the same damage. */
export async function hashOf(store: KeyStore, revision: number): Promise<number> {
  const backend = await openBackend(createMemoryFile(await databaseOf(store)));
  let { hash } = await hashKv(backend, { revision: BigInt(revision) });
  for (const character of store.damage ?? '')
    hash = Math.imul(hash ^ character.charCodeAt(0), 0x01000193) >>> 0;
  return hash;
}

/** The events of a revision as etcd sends them. */
export function eventsOf(change: Change): RevisionEvents {
  const kind = change.value === null ? ([[1, 1n]] as const) : [];
  return { revision: BigInt(change.revision), events: [encodeFields([...kind, [2, keyValueOf(change)]])] };
}

/** Encoding is slow, and every hash and every snapshot needs all records. */
const storedPairs = new WeakMap<Change, readonly [Buffer, Buffer]>();

function storedPairOf(change: Change): readonly [Buffer, Buffer] {
  const isDelete = change.value === null;
  const pair = storedPairs.get(change) ?? [
    revisionKey(BigInt(change.revision), 0, isDelete),
    isDelete ? tombstoneOf(Buffer.from(change.key)) : keyValueOf(change),
  ];
  storedPairs.set(change, pair);
  return pair;
}

/** Versions of keys are not modelled. */
function keyValueOf({ revision, key, value }: Change): Buffer {
  // A restore raises the revision by adding an empty record.
  if (key === '') return Buffer.alloc(0);
  return value === null
    ? encodeFields([
        [1, key],
        [3, BigInt(revision)],
      ])
    : encodeFields([
        [1, key],
        [2, BigInt(revision)],
        [3, BigInt(revision)],
        [4, 1n],
        [5, value],
      ]);
}
