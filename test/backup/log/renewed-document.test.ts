import { expect, test } from 'vitest';
import { createArchive } from '../../../src/backup/log/archive.ts';
import { putSign, readSign } from '../../../src/backup/log/sign-of-life.ts';
import { type ArchiveStore, ArchiveStoreError } from '../../../src/backup/store/store-port.ts';
import { DAY_MS, HOUR_MS } from '../../../src/base/duration.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { never } from '../sample-log.ts';

const MOVING = { mayMove: true };
const signAt = (atMs: number) => ({ epoch: 1, atMs, hasEnded: false });

async function bucket(keepsVersions: boolean, changes: Partial<ArchiveStore> = {}) {
  const memory = createMemoryArchiveStore({ grows: false });
  const versions = new Map<string, number>();
  const store: ArchiveStore = {
    ...memory,
    capabilities: { ...memory.capabilities, keepsVersions },
    put: (key, ...rest) => {
      versions.set(key, (versions.get(key) ?? 0) + 1);
      return memory.put(key, ...rest);
    },
    ...changes,
  };

  const archive = await createArchive(store, { archiveId: 'ours', owner: 'ours', atMs: 1 }, never);
  const signKeys = (): string[] => [...memory.objects.keys()].filter((key) => key.startsWith('life.json'));
  return { archive, versions, signKeys };
}

test('a day of signs leaves few versions of any key, and few keys', async () => {
  const { archive, versions, signKeys } = await bucket(true);

  for (let atMs = 0; atMs < DAY_MS; atMs += 20_000) await putSign(archive, signAt(atMs), never, MOVING);

  expect(await readSign(archive, never)).toEqual(signAt(DAY_MS - 20_000));
  expect(versions.get('life.json')).toBe(6);
  expect(Math.max(...versions.values())).toBe(720);
  expect(signKeys()).toHaveLength(3);
});

test('the last writer counts, whichever key it uses and whatever its clock says', async () => {
  const { archive } = await bucket(true);

  for (const [atMs, mayMove] of [
    [DAY_MS, true],
    [1, false],
    [DAY_MS + 1, true],
    [2, true],
  ] as const) {
    await putSign(archive, signAt(atMs), never, { mayMove });
    expect(await readSign(archive, never)).toEqual(signAt(atMs));
  }
});

test('a key that may not delete still leaves signs', async () => {
  const { archive } = await bucket(true, {
    remove: () => Promise.reject(new ArchiveStoreError('denied', 'no')),
  });

  for (const hours of [0, 4, 8]) await putSign(archive, signAt(hours * HOUR_MS), never, MOVING);

  expect(await readSign(archive, never)).toEqual(signAt(8 * HOUR_MS));
});

test('nothing moves in a store without versions', async () => {
  const { archive, signKeys } = await bucket(false);

  await putSign(archive, signAt(1), never, MOVING);

  expect(signKeys()).toEqual(['life.json']);
});
