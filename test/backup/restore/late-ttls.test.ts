import { expect, test } from 'vitest';
import { openBackend } from '../../../src/backup/backend/backend.ts';
import { UNKNOWN_LEASE_TTL_SECONDS } from '../../../src/backup/backend/logged-leases.ts';
import type { LeaseGrant } from '../../../src/backup/format/batch.ts';
import { segmentKey } from '../../../src/backup/format/object-keys.ts';
import type { LogWriter } from '../../../src/backup/log/log-writer.ts';
import { replay } from '../../../src/backup/restore/replay.ts';
import { synthesizeFull } from '../../../src/backup/upkeep/synthesis.ts';
import { encodeFields } from '../../../src/etcd/protobuf.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { clock } from '../../wait.ts';
import { fullAt } from '../aged-archive.ts';
import { createMemoryFile } from '../memory-file.ts';
import { createMemoryWorkDirectory } from '../memory-work-directory.ts';
import { buildInMemory } from '../recovery/build-in-memory.ts';
import { restoredLeases } from '../restored-leases.ts';
import { never, sampleArchive, sampleWriter } from '../sample-log.ts';

const LEASE = 7n;
const ttl = (ttlSeconds: bigint | null): LeaseGrant[] => [{ id: LEASE, ttlSeconds }];

/** Revision 3 uses the lease. Each revision is written in the second that has its number. */
function batchOf(revision: bigint, leases: readonly LeaseGrant[] = []): Parameters<LogWriter['write']>[0] {
  const put = encodeFields([
    [1, `key/${revision}`],
    [3, revision],
    [6, revision === 3n ? LEASE : 0n],
  ]);
  const revisions = [{ revision, events: [encodeFields([[2, put]])] }];
  return { atMs: 1000 * Number(revision), leases, revisions };
}

/** An archive with a segment for each revision, which ends with the lease's first key. */
async function setUp(leases: readonly LeaseGrant[] = []) {
  const store = createMemoryArchiveStore({ grows: false });
  const place = await sampleArchive(store);
  await fullAt(place, 2);
  const writer = await sampleWriter(place, 1);
  await writer.writeGap({ reason: 'begin', from: '1', to: '2' });
  await writer.write(batchOf(3n, leases));
  return { store, archive: place.archive, writer };
}

test.for([
  [3600n, 3600n],
  [null, 1n],
] as const)(
  'a restore and a recovery to a write take the TTL %s that follows it',
  async ([logged, wanted]) => {
    const { store, archive, writer } = await setUp();
    await writer.write(batchOf(4n));
    await writer.write(batchOf(5n, ttl(logged)));
    expect(await restoredLeases(archive, 3n)).toEqual({ 7: wanted });
    const { bytes } = await buildInMemory({ kind: 'archive', epoch: 1, target: '3' }, { archive: store });
    const backend = await openBackend(createMemoryFile(bytes));
    expect(await Array.fromAsync(backend.leases())).toMatchObject([{ id: LEASE, ttlSeconds: wanted }]);
  },
);

test('a TTL after the target does not replace one before it', async () => {
  const { archive, writer } = await setUp(ttl(3600n));
  await writer.write(batchOf(4n, ttl(null)));
  expect(await restoredLeases(archive, 3n)).toEqual({ 7: 3600n });
});

test('a restore reads only ten seconds beyond its target', async () => {
  const { archive, writer } = await setUp();
  for (let revision = 4n; revision <= 14n; revision += 1n) await writer.write(batchOf(revision));
  await writer.write(batchOf(15n, ttl(3600n)));
  expect(await restoredLeases(archive, 3n)).toEqual({ 7: UNKNOWN_LEASE_TTL_SECONDS });
  expect(await restoredLeases(archive, 4n)).toEqual({ 7: 3600n });
});

test('damage between the target and the TTL costs only the TTL', async () => {
  const { store, archive, writer } = await setUp();
  await writer.write(batchOf(4n));
  await writer.write(batchOf(5n, ttl(3600n)));
  const key = segmentKey(1, writer.position.sequence);
  await writer.write(batchOf(6n));
  store.objects.set(key, Buffer.from(store.objects.get(key) ?? []).subarray(0, -150));
  expect(await restoredLeases(archive, 3n)).toEqual({ 7: UNKNOWN_LEASE_TTL_SECONDS });
});

test('a full backup that was built between a write and its TTL does not hide the TTL', async () => {
  const { archive, writer } = await setUp();
  await synthesizeFull({ archive, epoch: null, work: createMemoryWorkDirectory(), clock, signal: never });
  await writer.write(batchOf(4n, ttl(3600n)));
  expect(await restoredLeases(archive, 4n)).toEqual({ 7: 3600n });
});

test('a replay takes the TTL that follows a write', async () => {
  const client = {
    leases: () => Promise.resolve([]),
    grantLease: () => Promise.resolve(),
    write: () => Promise.resolve(3n),
  } as unknown as Parameters<typeof replay>[0];
  const times = new Map<bigint, bigint>();
  const batches = [batchOf(3n), batchOf(4n, ttl(3600n)), batchOf(5n, ttl(null))];
  const { unknownLeases } = await replay(client, batches, { after: 2n, to: 3n, times, signal: never });
  expect({ times, unknownLeases }).toEqual({ times: new Map([[LEASE, 3600n]]), unknownLeases: [] });
});
