import { describe, expect, test } from 'vitest';
import { plainText } from '../../../src/assessment/phrase.ts';
import { retentionLines } from '../../../src/assessment/retention-status.ts';
import { Copier } from '../../../src/backup/copy/copier.ts';
import { openCopy } from '../../../src/backup/copy/open-copy.ts';
import { retentionKey } from '../../../src/backup/format/object-keys.ts';
import type { Archive } from '../../../src/backup/log/archive.ts';
import { readRetention } from '../../../src/backup/log/stored-retention.ts';
import { allFulls } from '../../../src/backup/restore/single-backup.ts';
import { pinBackup } from '../../../src/backup/upkeep/pins.ts';
import { retain } from '../../../src/backup/upkeep/retention.ts';
import { type AskedRetention, storeRule } from '../../../src/backup/upkeep/stored-rule.ts';
import { DAY_MS } from '../../../src/base/duration.ts';
import { policyOf } from '../../../src/runtime/archive/scheduler-places.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { clock } from '../../wait.ts';
import { fixedIds, never } from '../sample-log.ts';
import { yearArchive } from './year-archive.ts';

const NOW_MS = Date.parse('2027-01-15T04:00:00Z');
const LONG = { keepMs: 50 * DAY_MS, keepFulls: 3 };

/** One full backup for each day. */
async function aged(days = 60) {
  const store = createMemoryArchiveStore({ grows: true });
  return { ...(await yearArchive(store, NOW_MS, { days })), objects: store.objects };
}

/** Does what a scheduler does after a full backup, and returns how many are left. */
async function keepUp(archive: Archive, asked: AskedRetention = {}, nowMs = NOW_MS): Promise<number> {
  await storeRule(archive, asked, never);
  await retain(archive, asked, { clock: { ...clock, wallMs: () => nowMs }, signal: never });
  return (await allFulls(archive, never)).length;
}

async function copy(from: Archive, policy?: AskedRetention, into?: Archive): Promise<Archive> {
  const store = into?.store ?? createMemoryArchiveStore({ grows: true });
  const to = await openCopy(from, { store, keyHint: '' }, never);
  const copier = new Copier({ from, to, policy, clock, ids: fixedIds, onDamage: expect.fail }, never);
  await copier.copyAll().finally(() => copier.close());
  return to;
}

test('a new archive gets 30 days and 7 full backups', async () => {
  const { archive } = await aged(1);
  await keepUp(archive);
  expect((await readRetention(archive, never)).window).toEqual({ keepMs: 30 * DAY_MS, keepFulls: 7 });
});

test('each absent option keeps what is stored, and a typed one replaces it', async () => {
  const { archive } = await aged();
  expect(await keepUp(archive, LONG)).toBe(51);
  expect(await keepUp(archive, policyOf({}, 'archive'))).toBe(51);
  expect(await keepUp(archive, { keepFulls: 40 })).toBe(51);
  expect(await keepUp(archive, { keepMs: DAY_MS })).toBe(40);
  expect(await keepUp(archive)).toBe(40);
});

describe('a copy', () => {
  test('gets the original’s period, and keeps it when it becomes the first location', async () => {
    const { archive } = await aged();
    await storeRule(archive, LONG, never);
    const second = await copy(archive, policyOf({}, 'archiveCopy'));
    expect(await keepUp(second, policyOf({}, 'archive'))).toBe(51);
  });

  test('keeps its own period, although the archive’s shorter one is typed', async () => {
    const { archive } = await aged();
    const options = { archiveKeepMs: 10 * DAY_MS };
    await storeRule(archive, policyOf(options, 'archive'), never);
    const second = await copy(
      archive,
      policyOf({ ...options, archiveCopyKeepMs: 50 * DAY_MS }, 'archiveCopy'),
    );

    const forgetful = policyOf(options, 'archiveCopy');
    expect(await keepUp(await copy(archive, forgetful, second), forgetful)).toBe(51);
  });

  test('follows the original to a longer period, unless its own is typed', async () => {
    const { archive } = await aged();
    await storeRule(archive, { keepMs: 10 * DAY_MS }, never);
    const second = await copy(archive);
    await storeRule(archive, LONG, never);
    expect(await keepUp(await copy(archive, undefined, second))).toBe(51);
    expect(await keepUp(await copy(archive, { keepMs: 20 * DAY_MS }, second))).toBe(21);
  });

  test('does not take the original’s period for one that it has lost', async () => {
    const { archive } = await aged();
    await storeRule(archive, { keepMs: 10 * DAY_MS }, never);
    const second = await copy(archive, LONG);
    await second.store.remove(retentionKey(1), never);
    expect(await keepUp(await copy(archive, undefined, second))).toBe(60);
  });
});

describe('a stored retention', () => {
  test('that is lost keeps the longest period that can be set, and the status says so', async () => {
    const { archive, objects } = await aged();
    await storeRule(archive, LONG, never);
    objects.delete(retentionKey(1));
    expect(await keepUp(archive)).toBe(60);
    expect(await keepUp(archive, {}, NOW_MS + 346 * DAY_MS)).toBe(21);

    const [line] = retentionLines('retention', await storeRule(archive, {}, never), '--archive-keep');
    expect(plainText(line?.phrase ?? [])).toContain('no period is stored. Set --archive-keep');
  });

  test('whose newest version is lost does not become the shorter one before it', async () => {
    const { archive, objects } = await aged();
    for (const days of [10, 20, 50]) await storeRule(archive, { keepMs: days * DAY_MS }, never);
    for (const version of [3, 2]) {
      objects.delete(retentionKey(version));
      expect(await keepUp(archive)).toBe(51);
    }
  });

  test('that is damaged stops the pruning', async () => {
    const { archive, objects } = await aged();
    await storeRule(archive, LONG, never);
    objects.set(retentionKey(1), Buffer.from('{'));
    const options = { clock: { ...clock, wallMs: () => NOW_MS }, signal: never };
    await expect(storeRule(archive, {}, never)).rejects.toThrow('cannot be read');
    await expect(retain(archive, {}, options)).rejects.toThrow('cannot be read');
  });

  test('that is lost with a pin stops the pruning, although the period is typed', async () => {
    const { archive, objects, backups } = await aged();
    await pinBackup(archive, { name: 'audit', full: backups[20]?.name ?? '', atMs: 1 }, never);
    await keepUp(archive, LONG);
    for (const version of [1, 2]) objects.delete(retentionKey(version));
    await expect(keepUp(archive, LONG, NOW_MS + 20 * DAY_MS)).rejects.toThrow(
      'its rule and pins are missing',
    );
  });
});
