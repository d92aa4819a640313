import { expect, test } from 'vitest';
import type { Ailment, Disk } from './ailing-store.ts';
import { STORED_BYTES } from './held-etcd.ts';
import { SlowStoreWorld } from './slow-store-world.ts';

const MINUTE_MS = 60_000;

/** Asks for a backup, in whose first MiB the store begins to ail. */
async function beginBackup(disk: Disk, ailment: Ailment) {
  const world = new SlowStoreWorld({ seed: 1, disk });
  await world.start();
  await world.settle();

  world.bucket.onUpload = () => {
    world.bucket.ailment = ailment;
    world.bucket.onUpload = null;
  };
  const backup = world.archiver.fullNow('a test');
  backup.catch(() => undefined);
  return { world, backup };
}

test('after a snapshot was given up, the next one waits for ten minutes, and the status says so', async () => {
  const { world, backup } = await beginBackup('has no room', 'hangs');
  await world.run(35_000);
  await expect(backup).rejects.toThrow('nothing of it could be sent for 30s');

  world.bucket.ailment = null;
  await world.run(9 * MINUTE_MS);
  await expect(world.clock.during(world.archiver.fullNow('too early'))).rejects.toThrow('the next one waits');
  expect(world.archiver.status().problem).toMatch(
    /the next one waits until 2026-01-01T00:10:3.*accepts writes/,
  );
  expect(world.etcd.snapshots).toBe(2);

  await world.run(MINUTE_MS + 5_000);
  expect(world.etcd.snapshots).toBe(3);
  expect(world.archiver.status()).toMatchObject({ problem: null, fullWanted: null });
});

test('it also waits for as long as the store accepts no writes', async () => {
  const { world } = await beginBackup('has no room', 'hangs');
  await world.run(MINUTE_MS);
  world.bucket.ailment = 'is full';
  await world.run(30 * MINUTE_MS);
  expect(world.etcd.snapshots).toBe(2);

  world.bucket.ailment = null;
  await world.run(MINUTE_MS);
  expect(world.etcd.snapshots).toBe(3);
});

test.for(['has room', 'has no room', 'fills up'] as const)(
  'a store that is merely slow gets its backup if the disk %s',
  async (disk) => {
    const { world, backup } = await beginBackup(disk, 'crawls');
    await world.run(3 * MINUTE_MS);

    expect((await backup).document.reason).toBe('a test');
    expect(world.etcd.snapshots).toBe(2);
  },
);

test('a store that hangs for minutes gets its backup from the disk, and one that hangs for ever frees the disk', async () => {
  const { world, backup } = await beginBackup('has room', 'hangs');
  await world.run(9 * MINUTE_MS);
  world.bucket.ailment = null;
  await world.run(5_000);
  expect((await backup).document.reason).toBe('a test');

  const later = await beginBackup('has room', 'hangs');
  await later.world.run(9 * MINUTE_MS);
  expect(later.world.disk.filesLeft()).toBe(1);
  await later.world.run(2 * MINUTE_MS);
  expect(later.world.disk.filesLeft()).toBe(0);
});

test('a store without room for a backup gets ever fewer snapshots', async () => {
  const world = new SlowStoreWorld({ seed: 1, disk: 'has room' });
  world.bucket.backupBytesMax = STORED_BYTES - 1_000_000;
  await world.start();

  await world.run(3 * MINUTE_MS);
  expect(world.etcd.snapshots).toBe(3);
});

test('the snapshot of a return waits on the disk until the store has room', async () => {
  const world = new SlowStoreWorld({ seed: 1, disk: 'has room' });
  await world.start();
  await world.settle();
  await world.stop();

  world.etcd.model.write(3_100);
  world.bucket.backupBytesMax = STORED_BYTES / 2;
  const returnedAtMs = world.clock.wallMs();
  await world.start();
  await world.run(30 * MINUTE_MS);

  world.bucket.backupBytesMax = Number.POSITIVE_INFINITY;
  await world.settle();
  expect(world.etcd.snapshots).toBe(2);
  expect(world.archiver.status().lastFull?.document.startedAtMs).toBeLessThan(returnedAtMs + 1_000);
});
