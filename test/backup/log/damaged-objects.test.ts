import { beforeEach, describe, expect, test } from 'vitest';
import { encodeDocument } from '../../../src/backup/format/documents.ts';
import {
  ARCHIVE_KEY,
  epochKey,
  epochPrefix,
  fullDataKey,
  fullKey,
  segmentKey,
} from '../../../src/backup/format/object-keys.ts';
import {
  type Archive,
  beginEpoch,
  type Epoch,
  loadEpoch,
  openArchive,
} from '../../../src/backup/log/archive.ts';
import { type Full, takeFull } from '../../../src/backup/log/full.ts';
import { planRestore } from '../../../src/backup/restore/restore-plan.ts';
import { findFull } from '../../../src/backup/restore/single-backup.ts';
import { planRemovals } from '../../../src/backup/upkeep/retention.ts';
import { surveyArchive } from '../../../src/backup/upkeep/survey.ts';
import { verifyArchive } from '../../../src/backup/upkeep/verify.ts';
import { createMemoryArchiveStore, type MemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { clock } from '../../wait.ts';
import { createFakeMember } from '../fake-member.ts';
import { never, sampleArchive, sampleRevisions, sampleWriter } from '../sample-log.ts';

let store: MemoryArchiveStore;
let archive: Archive;
let fulls: readonly Full[] = [];

/** Creates two full backups and a four-segment log that starts at the first backup. */
beforeEach(async () => {
  store = createMemoryArchiveStore({ grows: false });
  const place: { archive: Archive; epoch: Epoch } = await sampleArchive(store);
  archive = place.archive;
  const member = createFakeMember();
  const take = async (wallMs: number): Promise<Full> => {
    member.write(10);
    const then = { ...clock, wallMs: () => wallMs };
    const client = member.connect('http://m0');
    return await takeFull({ ...place, generation: 1, client, clock: then, reason: 'a test' }, never);
  };
  const first = await take(1000);
  const log = await sampleWriter(place, 1, { segmentBytesMax: 1 });
  await log.writeGap({ reason: 'begin', from: '1', to: '11' });
  for (let at = 12n; at <= 15n; at += 1n) {
    await log.write({ atMs: Number(at), leases: [], revisions: sampleRevisions(at, at) });
  }
  await log.close();
  fulls = [first, await take(2000)];
});

const problems = async () => (await verifyArchive(archive, { signal: never })).problems;
const nameOf = (at: number): string => fulls[at]?.name ?? '';

function forgetAllBut(isKept: (key: string) => boolean): void {
  for (const key of [...store.objects.keys()]) if (!isKept(key)) store.objects.delete(key);
}

function flip(key: string): void {
  const bytes = Buffer.from(store.objects.get(key) ?? []);
  bytes[40] = (bytes[40] ?? 0) ^ 1;
  store.objects.set(key, bytes);
}

describe('a full backup with a damaged full.json', () => {
  const errorFor = (name: string) =>
    `${fullKey(1, name)} is damaged: its checksum does not match its contents`;

  test('leaves everything else usable', async () => {
    flip(fullKey(1, nameOf(1)));
    const { epochs } = await surveyArchive(archive, never);
    expect(epochs).toMatchObject([
      {
        fulls: [{ name: nameOf(0) }],
        damaged: [{ name: nameOf(1), problem: errorFor(nameOf(1)) }],
        restorable: [{ from: '11', to: '15' }],
      },
    ]);
    const plan = await planRestore(archive, { kind: 'head' }, { nowMs: 3000, signal: never });
    expect(plan).toMatchObject({ revision: 15n, fulls: [{ name: nameOf(0) }] });
    expect(plan.skipped).toEqual([{ full: nameOf(1), why: errorFor(nameOf(1)) }]);
    await expect(findFull(archive, nameOf(1), never)).rejects.toThrow(errorFor(nameOf(1)));
    expect(await findFull(archive, nameOf(0), never)).toMatchObject({ name: nameOf(0) });
    expect(await problems()).toEqual([{ object: fullKey(1, nameOf(1)), problem: errorFor(nameOf(1)) }]);
  });

  test('is not reported as skipped if a later one is used', async () => {
    flip(fullKey(1, nameOf(0)));
    const plan = await planRestore(archive, { kind: 'head' }, { nowMs: 3000, signal: never });
    expect(plan).toMatchObject({ revision: 21n, fulls: [{ name: nameOf(1) }] });
    expect(plan.skipped).toEqual([]);
  });

  test('is named in the error if there is nothing else to restore from', async () => {
    for (const { name } of fulls) flip(fullKey(1, name));
    const plan = planRestore(archive, { kind: 'revision', revision: 12n }, { nowMs: 3000, signal: never });
    await expect(plan).rejects.toThrow(
      `no full backup can be used: ${errorFor(nameOf(0))}; ${errorFor(nameOf(1))}`,
    );
  });

  test('is kept for as long as a sound one would be', async () => {
    flip(fullKey(1, nameOf(0)));
    const leftovers = async (keepFulls: number): Promise<readonly string[]> =>
      (await planRemovals(archive, { keepFulls, keepMs: 0 }, 1e15, never)).leftovers;
    expect(await leftovers(2)).toEqual([]);
    expect(await leftovers(1)).toContain(fullKey(1, nameOf(0)));
  });
});

describe('an epoch with a damaged epoch.json', () => {
  const errorFor = (number: number) =>
    `${epochKey(number)} is damaged: its checksum does not match its contents`;
  const begin = async (epoch: number) => {
    const parent = { epoch: 1, forkRevision: '15', logEnd: null };
    await beginEpoch(archive, { epoch, clusterId: 'abc', parent, atMs: 3 }, never);
  };
  const planned = async (epoch: number | null) =>
    await planRestore(archive, { kind: 'head' }, { epoch, nowMs: 3000, signal: never });

  test('is not replaced by an older epoch, unless the user selects that epoch', async () => {
    await begin(2);
    flip(epochKey(2));
    for (const epoch of [null, 2]) {
      await expect(planned(epoch)).rejects.toMatchObject({
        code: 'unreachable',
        message: errorFor(2),
        hint: 'Select another epoch with --epoch. Available epochs: 1.',
      });
    }
    expect(await planned(1)).toMatchObject({ revision: 21n });
    expect(await problems()).toMatchObject([{ object: epochKey(2), problem: errorFor(2) }]);
  });

  test('does not affect a later epoch that has its own full backups', async () => {
    await begin(2);
    const place = { archive, epoch: (await loadEpoch(archive, 2, never)) ?? expect.fail('no epoch 2') };
    const member = createFakeMember();
    member.write(30);
    const client = member.connect('http://m0');
    // The earlier backups are within the retention, so their loss is named.
    const soonAfter = { ...clock, wallMs: () => 3000 };
    await takeFull({ ...place, generation: 2, client, clock: soonAfter, reason: 'a test' }, never);
    forgetAllBut((key) => !key.startsWith(epochPrefix(1)) || key === epochKey(1));
    flip(epochKey(1));
    const missingFull = { problem: expect.stringMatching(/^full backup .* is missing$/) };
    expect(await planned(null)).toMatchObject({ revision: 31n });
    expect(await surveyArchive(archive, never)).toMatchObject({
      epochs: [{ document: { epoch: 2 } }],
      damaged: [{ object: epochKey(1), problem: errorFor(1) }, missingFull, missingFull],
    });
  });
});

describe('a lost or damaged document is reconstructed from other objects', () => {
  const head = async () =>
    await planRestore(archive, { kind: 'head' }, { nowMs: 3000, signal: never }).then(
      ({ revision, fulls: [full], ancestry }) => ({ revision, full: full?.name, hash: ancestry.epoch.hash }),
    );
  const revision = { kind: 'revision', revision: 13n } as const;
  const reopened = async () => await openArchive(store, { archiveId: 'a1', owner: 'etcd' }, never);
  const losses = [
    ['lost', (key: string) => void store.objects.delete(key), /^[a-z0-9/.]+ is missing; /],
    ['damaged', flip, / checksum does not match its contents; /],
  ] as const;
  const documents = [ARCHIVE_KEY, epochKey(1)];
  const cases = losses.flatMap(([what, lose, why]) =>
    documents.map((key) => [what, key, lose, why] as const),
  );

  test.each(cases)('%s: %s', async (_, key, lose, why) => {
    const [before, content] = [await head(), store.objects.get(key)];
    lose(key);
    archive = await reopened();
    expect(await head()).toEqual(before);
    // This restore uses the first full backup and the log.
    expect(await planRestore(archive, revision, { nowMs: 3000, signal: never })).toMatchObject({
      revision: 13n,
    });
    expect(await problems()).toEqual([{ object: key, problem: expect.stringMatching(why) }]);
    await expect(openArchive(store, { archiveId: 'a1', owner: 'other' }, never)).rejects.toMatchObject({
      code: 'other-owner',
    });
    // Open the epoch as the next active scheduler would.
    const isLost = !store.objects.has(key);
    await beginEpoch(archive, { epoch: 1, clusterId: 'abc', parent: null, atMs: 99 }, never);
    if (isLost) expect(store.objects.get(key)).toEqual(content);
    else expect(store.objects.get(key)).not.toEqual(content);
    expect(await head()).toEqual(before);
  });

  test('both, from the log alone', async () => {
    const { hash } = await head();
    for (const { name } of fulls) store.objects.delete(fullKey(1, name));
    for (const key of documents) store.objects.delete(key);
    archive = await reopened();
    expect(await loadEpoch(archive, 1, never)).toMatchObject({ hash });
  });

  test('with its parent epoch', async () => {
    const parent = { logEnd: null, forkRevision: '15', epoch: 1 };
    const epoch = await beginEpoch(archive, { epoch: 2, clusterId: 'abd', parent, atMs: 3 }, never);
    await (await sampleWriter({ archive, epoch }, 2)).close();
    store.objects.delete(epochKey(2));
    expect(await loadEpoch(archive, 2, never)).toMatchObject({ document: epoch.document, hash: epoch.hash });
  });

  test('but no archive is reconstructed from nothing', async () => {
    forgetAllBut(() => false);
    await expect(reopened()).rejects.toMatchObject({ code: 'missing' });
  });
});

describe('a verification reports missing objects', () => {
  test('in the middle of a log', async () => {
    expect(await problems()).toEqual([]);
    store.objects.delete(segmentKey(1, 2));
    const after = 'a restore cannot reach segment 3 or any later one';
    expect(await problems()).toEqual([{ object: segmentKey(1, 2), problem: `is missing, so ${after}` }]);
    store.objects.delete(segmentKey(1, 3));
    expect(await problems()).toMatchObject([
      { problem: expect.stringMatching('^and all segments up to 3 are') },
    ]);
  });

  test('but not segments that retention has removed from the beginning of a log', async () => {
    store.objects.delete(segmentKey(1, 1));
    expect(await problems()).toEqual([]);
  });

  test('such as an epoch.json from an older release, which cannot be reconstructed', async () => {
    const [full] = fulls;
    const document = encodeDocument({ ...full?.document, lineage: undefined });
    forgetAllBut((key) => [ARCHIVE_KEY, fullDataKey(1, nameOf(0))].includes(key));
    store.objects.set(fullKey(1, nameOf(0)), document);
    expect(await problems()).toMatchObject([
      { object: epochKey(1), problem: expect.stringMatching('^is missing') },
    ]);
    await expect(
      planRestore(archive, { kind: 'head' }, { nowMs: 3000, signal: never }),
    ).rejects.toMatchObject({
      code: 'unreachable',
      hint: expect.stringContaining('epoch.json'),
    });
  });

  test('but not those of an incomplete full backup', async () => {
    forgetAllBut((key) => [ARCHIVE_KEY, fullDataKey(1, nameOf(0))].includes(key));
    expect(await problems()).toEqual([{ object: store.place, problem: 'nothing has been archived yet' }]);
  });

  test('and an archive without any epoch', async () => {
    forgetAllBut((key) => key === ARCHIVE_KEY);
    archive = await openArchive(store, { archiveId: null, owner: null }, never);
    expect(await problems()).toEqual([{ object: store.place, problem: 'nothing has been archived yet' }]);
  });
});
