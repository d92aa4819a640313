import { expect, test } from 'vitest';
import { segmentKey } from '../../../src/backup/format/object-keys.ts';
import { looseFrom } from '../../../src/backup/log/log-listing.ts';
import { findAncestry } from '../../../src/backup/restore/ancestry.ts';
import { RestoreError } from '../../../src/backup/restore/restore-error.ts';
import { lastRestorable, planRestore } from '../../../src/backup/restore/restore-plan.ts';
import { restoreBySplice } from '../../../src/backup/restore/splice-restore.ts';
import { surveyArchive } from '../../../src/backup/upkeep/survey.ts';
import { renderSurvey } from '../../../src/cli/backup/backup-table.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { createMemoryWorkDirectory } from '../memory-work-directory.ts';
import { ModelArchive, puts, snapshotOf } from '../recovery/model-archive.ts';
import { never } from '../sample-log.ts';

const REVISIONS = Array.from({ length: 18 }, (_, at) => at + 1);

/** Two epochs with three full backups. The second epoch begins at revision 13. */
async function archived() {
  const model = await ModelArchive.create();
  const fulls = [await model.full(await snapshotOf(puts(2, 3)))];
  const segments = [await model.log(puts(4, 5)), await model.log(puts(6, 7)), await model.log(puts(8, 9))];
  fulls.push(await model.full(await snapshotOf(puts(2, 9))));
  for (const from of [10, 12]) await model.log(puts(from, from + 1));
  const child = await model.child(13);
  await child.raisedLog(puts(15, 16));
  await child.full(await snapshotOf([...puts(2, 13), ...puts(15, 15)]));
  await child.log(puts(17, 17));
  return { model, fulls, segments };
}

async function isRestored({ archive }: ModelArchive, revision: number): Promise<boolean> {
  try {
    const target = { kind: 'revision', revision: BigInt(revision) } as const;
    const plan = await planRestore(archive, target, { nowMs: 100, signal: never });
    await restoreBySplice({ archive, plan, work: createMemoryWorkDirectory(), signal: never });
    return true;
  } catch (error) {
    if (error instanceof RestoreError) return false;
    throw error;
  }
}

test('whichever object is lost, the list has only revisions that a restore gets back', async () => {
  const { model } = await archived();
  const { archive, store } = model;
  for (const [key, bytes] of [...store.objects]) {
    if (!key.includes('/log/') && !key.includes('/fulls/')) continue;
    store.objects.delete(key);
    const ranges = (await surveyArchive(archive, never)).epochs.at(-1)?.restorable ?? [];
    const listed = REVISIONS.filter((one) => ranges.some(({ from, to }) => +from <= one && one <= +to));
    expect(listed.length, key).toBeGreaterThan(4);
    for (const revision of listed) expect(await isRestored(model, revision), `${key} ${revision}`).toBe(true);
    const last = await lastRestorable(archive, await findAncestry(archive, null, never), never);
    expect(Number(last?.to), key).toBe(listed.at(-1));
    store.objects.set(key, bytes);
  }
});

test('the list names a missing segment and a backup that is cut short, and says that it has not read the data', async () => {
  const { model, fulls, segments } = await archived();
  const [, hole = ''] = segments;
  const [, cut = ''] = fulls;
  model.store.objects.delete(hole);
  model.store.objects.set(cut, Buffer.alloc(40));
  const text = renderSurvey(await surveyArchive(model.archive, never), (plain) => plain);
  expect(text.split(`${hole} is missing, with revisions 6 to 7`)).toHaveLength(2);
  expect(text.split(`cannot be used: ${cut} has 40 bytes`)).toHaveLength(2);
  expect(text).toMatch(/can be restored: revision 3 \S+ to 5 \S+\n\nepoch 2/);
  expect(text).toContain('the data was not read');
});

test('a long log is listed whole, several pages at once', async () => {
  const { archive, epoch, store } = await ModelArchive.create(createMemoryArchiveStore({ grows: false }));
  const isKept = (one: number): boolean => ![1000, 1001, 2005].includes(one) && (one < 2900 || one > 4100);
  const kept = Array.from({ length: 5200 }, (_, at) => at + 1).filter(isKept);
  for (const sequence of kept) store.objects.set(segmentKey(1, sequence), Buffer.alloc(0));
  const listed: number[] = [];
  for await (const one of looseFrom(archive, epoch, { first: 6, last: 5100 }, never)) listed.push(one);
  expect(listed).toEqual(kept.slice(5));
});
