import { openBackend } from '../../../src/backup/backend/backend.ts';
import { BackendError } from '../../../src/backup/backend/backend-error.ts';
import { hashKv } from '../../../src/backup/backend/hash-kv.ts';
import { listKeys } from '../../../src/backup/backend/key-list.ts';
import { splice } from '../../../src/backup/backend/splice.ts';
import { BoltError } from '../../../src/backup/bolt/bolt-error.ts';
import { encodeFields } from '../../../src/etcd/protobuf.ts';
import { fuzzTest } from '../../fuzz.ts';
import type { RandomStream } from '../../sim/prng.ts';
import { altered } from '../bolt/alteration.ts';
import { RECORDED_VERSIONS, recordedSnapshot } from '../fixtures.ts';
import { createMemoryFile } from '../memory-file.ts';

const HASH_BYTES = 32;

fuzzTest(
  'operations on a corrupted backend either succeed or fail with a clear error',
  300,
  { done: 0.01, malformed: 0.01, 'schema-unknown': 0.01, corrupt: 0.01 },
  () => {
    const bases = RECORDED_VERSIONS.map((version) => recordedSnapshot(version).subarray(0, -HASH_BYTES));
    return async (random, reach) => {
      const base = random.pick(bases);
      const bytes = random.chance(0.5) ? altered(base, random) : withAlteredRecord(base, random);
      for (const use of USES) {
        const outcome = await use(bytes).catch((error: unknown) => {
          if (error instanceof BoltError || error instanceof BackendError) return error.code;
          throw new Error(`${use.name} failed`, { cause: error });
        });
        reach(outcome);
      }
    };
  },
);

/** Corrupts a record but keeps the page structure valid, because page checks catch almost all other corruption. */
function withAlteredRecord(base: Buffer, random: RandomStream): Buffer {
  const bytes = Buffer.from(base);
  const word = random.pick([
    '_',
    'leased',
    't/',
    'Rev',
    'consistent_index',
    'storageVersion',
    'lease',
    'meta',
    'm0',
  ]);
  const places: number[] = [];
  for (let at = bytes.indexOf(word); at >= 0; at = bytes.indexOf(word, at + 1)) places.push(at);
  if (places.length === 0) return bytes;
  const at = random.pick(places) + random.integer(-9, 12);
  bytes[at] = random.integer(0, 255);
  return bytes;
}

const open = async (bytes: Buffer) => await openBackend(createMemoryFile(bytes));

const USES: readonly ((bytes: Buffer) => Promise<'done'>)[] = [
  async function describing(bytes) {
    const backend = await open(bytes);
    await backend.members();
    await backend.alarms();
    for await (const _ of backend.leases());
    return 'done';
  },
  async function reading(bytes) {
    await listKeys(await open(bytes));
    return 'done';
  },
  async function hashing(bytes) {
    await hashKv(await open(bytes), { compactRevision: 9n });
    return 'done';
  },
  async function splicing(bytes) {
    const full = await open(bytes);
    const revision = full.revision + 1n;
    const record = encodeFields([
      [1, 'k'],
      [2, revision],
      [3, revision],
      [4, 1n],
      [6, 5n],
    ]);
    const revisions = [{ revision, events: [encodeFields([[2, record]])] }];
    await splice(createMemoryFile(), { full, batches: [{ revisions, leases: [] }], revision: null });
    return 'done';
  },
];
