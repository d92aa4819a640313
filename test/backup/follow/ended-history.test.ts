import { expect, test } from 'vitest';
import { assertDefaultTarget, assertInitialArchive } from '../../../src/backup/follow/ended-history.ts';
import { RETENTION_PREFIX } from '../../../src/backup/format/object-keys.ts';
import { type Archive, createArchive } from '../../../src/backup/log/archive.ts';
import { changeRetention } from '../../../src/backup/log/stored-retention.ts';
import { pinBackup } from '../../../src/backup/upkeep/pins.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { never } from '../sample-log.ts';

async function createPinned(
  owner: string,
  name: string,
  store = createMemoryArchiveStore(),
): Promise<Archive> {
  const archive = await createArchive(store, { archiveId: 'a1', owner, atMs: 1 }, never);
  const pins = [{ name, epoch: 1, full: '001767237420000-00000002', atMs: 1 }];
  await changeRetention(archive, () => ({ pins }), never);
  return archive;
}

test.for([assertDefaultTarget, assertInitialArchive])(
  '%o refuses only a follower’s end pin',
  async (check) => {
    await expect(check(await createPinned('etcd', 'end-of-epoch-1'), never)).resolves.toBeUndefined();
    await expect(check(await createPinned('follower-a1', 'release'), never)).resolves.toBeUndefined();
    await expect(check(await createPinned('follower-a1', 'end-of-epoch-1'), never)).rejects.toThrow(
      'pin:end-of-epoch-1',
    );
  },
);

test('damaged pins do not count as none', async () => {
  const store = createMemoryArchiveStore();
  const archive = await createPinned('follower-a1', 'end-of-epoch-1', store);
  for await (const { key } of store.list(RETENTION_PREFIX, { signal: never }))
    store.objects.set(key, Buffer.from('{'));

  await expect(assertDefaultTarget(archive, never)).rejects.toThrow('the pins cannot be read');
});

test('an operator cannot make an end pin', async () => {
  const archive = await createPinned('follower-a1', 'release');
  const pin = { name: 'end-of-epoch-1', full: null, atMs: 1 };

  await expect(pinBackup(archive, pin, never)).rejects.toThrow('are the follower’s own');
});
