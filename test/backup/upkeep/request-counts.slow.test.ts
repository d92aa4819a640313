import { beforeAll, describe, expect, test } from 'vitest';
import { findArchiveEnd } from '../../../src/archiving/archive-end.ts';
import { fullDataKey, fullKey, segmentKey } from '../../../src/backup/format/object-keys.ts';
import { openArchive, renewIdentity } from '../../../src/backup/log/archive.ts';
import { restoreAsRecovery } from '../../../src/backup/restore/recovery-restore.ts';
import { planRestore } from '../../../src/backup/restore/restore-plan.ts';
import { sealedStore } from '../../../src/backup/store/sealed-store.ts';
import { retain } from '../../../src/backup/upkeep/retention.ts';
import { surveyArchive } from '../../../src/backup/upkeep/survey.ts';
import { verifyArchive } from '../../../src/backup/upkeep/verify.ts';
import { archiveEtcd } from '../../archive/archiving.ts';
import { clock, until } from '../../wait.ts';
import { type Age, type AgedArchive, agedArchive, DAY_SEGMENTS, fullAt, secondOf } from '../aged-archive.ts';
import { createMemoryWorkDirectory } from '../memory-work-directory.ts';
import { buildInMemory } from '../recovery/build-in-memory.ts';
import { sampleKey } from '../sample-key.ts';
import { never, sampleWriter } from '../sample-log.ts';

/** A busy cluster takes 326 full backups a month. The short log after the last leaves the searches most of the cost. */
const BUSY = { written: 700, tail: 650, fullEvery: 7950 };
const MONTH: Age = { ...BUSY, old: 30 * DAY_SEGMENTS, fullEvery: DAY_SEGMENTS, isPacked: false };

/** What the scheduler and the member read. */
async function recover({ archive, head }: AgedArchive): Promise<void> {
  const { restorable } = await findArchiveEnd(archive, never);
  const source = { kind: 'archive', epoch: 1, target: 'head' } as const;
  const { revision } = await buildInMemory(source, { archive: archive.store });
  expect([restorable?.revision, revision]).toEqual([String(head), String(head)]);
}

async function restoreAgo({ archive, head }: AgedArchive, seconds = 600): Promise<string> {
  const target = { kind: 'time', atMs: 1000 * (head - seconds) } as const;
  const plan = await planRestore(archive, target, { nowMs: 1000 * head, signal: never });
  const { report } = await restoreAsRecovery({
    archive,
    plan,
    work: createMemoryWorkDirectory(),
    signal: never,
  });
  expect(report.revision).toBe(String(head - seconds));
  return report.full.name;
}

/** Returns the status of an archiver that has opened the log, and has no member. */
async function startArchiver(aged: AgedArchive, generation = 2) {
  const over = new AbortController();
  const options = { generation, members: () => Promise.resolve([]) };
  const archiver = archiveEtcd(aged, 'http://m0', options, over.signal);
  await until('the log is open', 60_000, () => archiver.status().state === 'no-member');
  const status = archiver.status();
  over.abort();
  await archiver.ended;
  return status;
}

describe.for([
  ['with packs', true],
  ['without packs', false],
] as const)('an archive %s', ([, isPacked]) => {
  let day: AgedArchive;
  let month: AgedArchive;
  beforeAll(async () => {
    day = await agedArchive({ ...BUSY, old: DAY_SEGMENTS, isPacked });
    month = await agedArchive({ ...MONTH, ...BUSY, isPacked });
  });

  test.for([
    ['a recovery', recover],
    ['a restore to ten minutes ago', restoreAgo],
    ['the archiver’s start', startArchiver],
  ] as const)('%s takes at most 1.5 times the requests at 30 times the age', async ([name, work]) => {
    const [young, old] = [await day.bucket.cost(() => work(day)), await month.bucket.cost(() => work(month))];
    console.log(`${name}: ${young} requests after a day, ${old} after a month`);
    expect(old).toBeLessThanOrEqual(1.5 * young);
  });

  test('is listed with few listings, and says what it has left out', async () => {
    await month.bucket.cost(async () => {
      const [epoch] = (await surveyArchive(month.archive, never)).epochs;
      expect(epoch?.fulls).toHaveLength(month.fulls.length);
      expect(epoch?.listedFrom).toBe(isPacked ? undefined : String(month.head - BUSY.tail));
    });
    console.log('a survey of a month:', month.bucket.requests);
    expect(month.bucket.requests.LIST).toBeLessThan(50);
  });

  test('loses its oldest day with a request for a thousand objects', async () => {
    const { archive, bucket, head } = month;
    const options = { clock: { ...clock, wallMs: () => 1000 * head }, signal: never };
    const before = bucket.objectCount;
    await bucket.cost(() => retain(archive, { keepFulls: 7, keepMs: 29_000 * DAY_SEGMENTS }, options));
    expect(before - bucket.objectCount).toBeGreaterThan(isPacked ? 150 : 75_000);
    expect(bucket.requests.DELETE).toBeLessThan(120);
    await recover(month);
  });
});

test('a recovery beside a pruner that is as quick as itself does not walk the log', async () => {
  const month = await agedArchive(MONTH);
  const alone = await month.bucket.cost(() => recover(month));
  for (const deleted of [1, 1000]) {
    month.bucket.onRequest = () => {
      for (const series of month.bucket.series) series.first = Math.min(series.first + deleted, series.last);
    };
    expect(await month.bucket.cost(() => recover(month))).toBeLessThan(alone + 300);
  }
});

test('what a lifecycle rule has frozen before the newest backup stops neither restores nor backups', async () => {
  const month = await agedArchive(MONTH);
  const { bucket, head, fulls } = month;
  const [full, segment] = [fullDataKey(1, fulls.at(-1) ?? ''), segmentKey(1, head - BUSY.tail)];
  const frozen = new Set(['archive.json', 'epochs/00000001/epoch.json']);
  bucket.isFrozen = (key) =>
    frozen.has(key) || (key.includes('/fulls/') && key < full) || (key.includes('/log/') && key < segment);
  const put: typeof bucket.store.put = (key, ...rest) => {
    frozen.delete(key);
    return bucket.store.put(key, ...rest);
  };
  const archive = await openArchive({ ...bucket.store, put }, { archiveId: 'a1', owner: 'etcd' }, never);
  expect(await bucket.cost(() => recover({ ...month, archive }))).toBeLessThan(2500);
  expect(await bucket.cost(() => restoreAgo({ ...month, archive }))).toBeLessThan(2500);
  await (await sampleWriter({ ...month, archive }, 2)).write(secondOf(head + 1));
  expect([...frozen]).toEqual([]);
  await recover({ ...month, archive, head: head + 1 });
  await bucket.cost(() => renewIdentity(archive, never));
  expect(bucket.requests.PUT).toBe(2);
});

test('a hole in the old part of a long log is found when its turn comes, or on request', async () => {
  const { archive, bucket } = await agedArchive({ ...MONTH, ...BUSY, old: 30_000 });
  bucket.series.push(
    ...bucket.series.splice(0).flatMap((all) => [
      { ...all, last: 8999 },
      { ...all, first: 9001 },
    ]),
  );
  const holesOf = async (older: 'all' | bigint[]) =>
    (await surveyArchive(archive, never, older)).epochs[0]?.holes;
  expect(await holesOf([20_000n])).toEqual([]);
  expect(await holesOf([8000n])).toMatchObject([{ object: segmentKey(1, 9000) }]);
  expect(await holesOf('all')).toMatchObject([{ object: segmentKey(1, 9000) }]);
});

describe('the backups that are not read at first', () => {
  const twelve = () => agedArchive({ old: 0, written: 120, tail: 5, fullEvery: 10, isPacked: false });

  test.for([fullDataKey, fullKey])('are used if all of the newest are damaged', async (keyOf) => {
    const aged = await twelve();
    for (const name of aged.fulls.slice(2))
      await aged.bucket.store.put(keyOf(1, name), Buffer.from('junk'), { ifAbsent: false, signal: never });
    await recover(aged);
    expect(await restoreAgo(aged, 1)).toBe(aged.fulls[1]);
  });

  test('are used for an earlier time', async () => {
    const aged = await twelve();
    expect(await restoreAgo(aged, 100)).toBe(aged.fulls[1]);
  });

  test('do not hide a backup that was named by a slow clock', async () => {
    const aged = await twelve();
    await fullAt(aged, 130, 1);
    await recover({ ...aged, head: 130 });
  });
});

test('verifying twice as many backups and segments takes twice the requests', async () => {
  const costOf = async (fulls: number): Promise<number> => {
    const { archive, bucket } = await agedArchive({
      old: 0,
      written: 100 * fulls,
      tail: 98,
      fullEvery: 100,
      isPacked: false,
    });
    const work = createMemoryWorkDirectory();
    return await bucket.cost(async () => {
      const { problems, epochs } = await verifyArchive(archive, { work, signal: never });
      expect([problems, epochs[0]?.restorable.length]).toEqual([[], fulls]);
    });
  };
  expect(await costOf(8)).toBeLessThan(2.1 * (await costOf(4)));
});

test('an encrypted archive grows by under 10,000 objects a month, and its recovery by under 2,500 requests a day', async () => {
  // Both lengths end just before the next pack, when most segments are loose.
  const measure = async (written: number) => {
    const wrap: Age['wrap'] = (store) => sealedStore(store, sampleKey);
    const aged = await agedArchive({
      old: 0,
      written,
      tail: written - 2,
      fullEvery: 1e9,
      isPacked: true,
      wrap,
    });
    // The writer's store remembers what it has decrypted.
    const archive = { ...aged.archive, store: sealedStore(aged.bucket.store, sampleKey) };
    return {
      objects: aged.bucket.objectCount,
      requests: await aged.bucket.cost(() => recover({ ...aged, archive })),
    };
  };
  const [short, long] = [await measure(1029), await measure(2529)];
  const after = (seconds: number, what: keyof typeof long): number =>
    long[what] + ((long[what] - short[what]) * seconds) / 1500;
  console.log(short, long);
  expect(after(30 * DAY_SEGMENTS, 'objects') + 2 * 326).toBeLessThan(10_000);
  expect(after(DAY_SEGMENTS, 'requests')).toBeLessThan(2500);
});
