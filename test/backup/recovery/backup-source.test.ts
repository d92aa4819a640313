import { beforeEach, describe, expect, test } from 'vitest';
import { tombstoneOf } from '../../../src/backup/backend/key-value.ts';
import { planRestore } from '../../../src/backup/restore/restore-plan.ts';
import { parseTarget } from '../../../src/backup/restore/restore-target.ts';
import { restoreBySplice } from '../../../src/backup/restore/splice-restore.ts';
import { partsOf } from '../../../src/backup/store/store-port.ts';
import { verifyNewest } from '../../../src/backup/upkeep/scheduled-verification.ts';
import { verifyArchive } from '../../../src/backup/upkeep/verify.ts';
import { RECORDED_VERSIONS, recordedSnapshot } from '../fixtures.ts';
import { createMemoryFile } from '../memory-file.ts';
import { createMemoryWorkDirectory } from '../memory-work-directory.ts';
import { never } from '../sample-log.ts';
import { type BuildInputs, type Built, buildInMemory } from './build-in-memory.ts';
import { hashOf, ModelArchive, puts, snapshotOf } from './model-archive.ts';

const hashAt = async (revision: number): Promise<number> => await hashOf(await snapshotOf(puts(2, revision)));
const unusable = (text: string) => ({ name: 'UnusableSourceError', message: expect.stringContaining(text) });

let model: ModelArchive;
let newestFull: string;
beforeEach(async () => {
  model = await ModelArchive.create();
  await model.full(await snapshotOf(puts(2, 10)));
  await model.log(puts(11, 30), await hashAt(30));
  newestFull = await model.full(await snapshotOf(puts(2, 30)));
  await model.log(puts(31, 40));
});

const build = async (target: string, epoch = 1, more: BuildInputs = {}): Promise<Built> =>
  await buildInMemory({ kind: 'archive', epoch, target }, { archive: model.store, ...more });

describe('the archive alone', () => {
  test.for([
    ['head', 40, '30'],
    ['30', 30, '30'],
    ['1970-01-01T00:00:00.017Z', 17, null],
  ] as const)('is restored to %s', async ([target, revision, proven]) => {
    const { bytes, provenRevision, notes } = await build(target);
    expect([await hashOf(bytes), provenRevision, notes]).toEqual([await hashAt(revision), proven, []]);
  });

  test('falls back to an older full backup', async () => {
    model.damage(newestFull);
    const { bytes, notes } = await build('35');
    expect([await hashOf(bytes), notes]).toEqual([await hashAt(35), [expect.stringContaining(newestFull)]]);
  });

  test.for([
    ['changes a byte', (bytes: Buffer) => bytes.fill(bytes.readUInt8(4000) ^ 1, 4000, 4001)],
    ['drops the end', (bytes: Buffer) => bytes.subarray(0, -1)],
  ] as const)('is neither used nor blamed if the member’s disk %s', async ([, damage]) => {
    const file = createMemoryFile();
    const { writeAt } = file;
    file.writeAt = (bytes, offset) => writeAt(damage(Buffer.from(bytes)), offset);
    await expect(build('head', 1, { emptyFile: async () => file })).rejects.toMatchObject({
      name: 'WorkFileError',
    });
  });

  test('stops at a damaged segment for `head`, but not for an exact revision', async () => {
    const key = await model.log(puts(41, 50));
    for (const from of [51, 61, 71]) await model.log(puts(from, from + 9));
    model.store.objects.set(key, Buffer.from('garbage'));
    const { revision, notes } = await build('head');
    expect([revision, notes.at(-1)]).toEqual(['40', expect.stringContaining('ends at revision 80')]);
    await expect(build('55')).rejects.toMatchObject(unusable('cannot be restored'));
  });

  test('uses the newest full backup without the log if the log contradicts a hash', async () => {
    await model.log(puts(41, 50, 'altered'), await hashAt(50));
    expect((await build('head')).revision).toBe('30');
    await expect(build('50')).rejects.toMatchObject(unusable('reported hash'));
  });

  test('is not blamed for a full disk', async () => {
    const full = new Error('ENOSPC');
    await expect(build('head', 1, { emptyFile: () => Promise.reject(full) })).rejects.toBe(full);
  });
});

describe.for([40, 20])('an epoch that was restored from revision %i and raised', (fork) => {
  const RAISED = 1_000_000_040;
  const work = () => ({ work: createMemoryWorkDirectory(), nowMs: 1e15, signal: never });
  const restored = async (target: string): Promise<string> => {
    const plan = await planRestore(model.archive, parseTarget(target), work());
    return (await restoreBySplice({ archive: model.archive, plan, ...work() })).report.revision;
  };

  test('can be restored on both sides of the jump, and passes verification', async () => {
    const child = await model.child(fork);
    await child.full((await build(String(fork), 1, { raiseAbove: '40' })).bytes);
    await child.log(puts(RAISED + 1, RAISED + 9));
    const time = (ms: number): string => new Date(ms).toISOString();
    const points = {
      head: RAISED + 9,
      [RAISED]: RAISED,
      15: 15,
      [time(500)]: fork,
      [time(RAISED + 3)]: RAISED + 3,
    };
    for (const [target, revision] of Object.entries(points)) {
      expect([await restored(target), (await build(target, 2)).revision].map(Number), target).toEqual([
        revision,
        revision,
      ]);
    }
    await expect(restored(String(fork + 1))).rejects.toMatchObject({ code: 'unreachable' });
    expect((await build('head', 1)).revision).toBe('40');
    expect((await verifyArchive(model.archive, work())).problems).toEqual([]);
    expect((await verifyNewest(model.archive, work())).problems).toEqual([]);
  });

  test('falls back to its parent until it has a full backup', async () => {
    const child = await model.child(fork);
    expect(await restored('head')).toBe(String(fork));
    expect((await verifyArchive(model.archive, work())).problems).toEqual([]);
    await child.log(puts(RAISED + 1, RAISED + 9));
    await expect(restored('head')).rejects.toMatchObject({ hint: expect.stringContaining(` to ${fork} `) });
    const { revision, notes } = await build('head', 2);
    expect([revision, notes]).toEqual([
      String(fork),
      [expect.stringContaining(`ends at revision ${RAISED + 9}`)],
    ]);
  });
});

describe('an initial snapshot', () => {
  const GOOD = recordedSnapshot('3.5.30');
  const load = async (
    bytes: Buffer,
    more: BuildInputs = {},
    sizeBytes: number | null = null,
  ): Promise<Built> =>
    await buildInMemory(
      { kind: 'initial-snapshot' },
      { initialSnapshot: async () => ({ kind: 'file', bytes: partsOf(bytes), sizeBytes }), ...more },
    );

  test.for(RECORDED_VERSIONS)('from etcd %s keeps its data', async (etcdVersion) => {
    const snapshot = recordedSnapshot(etcdVersion);
    expect(await hashOf((await load(snapshot, { etcdVersion })).bytes)).toBe(await hashOf(snapshot));
  });

  test.for<[string, Buffer, BuildInputs?]>([
    ['no valid bbolt meta page', Buffer.from('<html>')],
    ['has only 9000 of', GOOD.subarray(0, 9000)],
    ['the database is corrupt', Buffer.from(GOOD.subarray(0, -32)).fill(0, 8192)],
    ['computed hash is', Buffer.from(GOOD).fill(7, 9000, 9009)],
    ['exceeds the quota', GOOD, { quotaBytes: 8192 }],
    ['from etcd 3.5, but the members run etcd 3.4.23', GOOD, { etcdVersion: '3.4.23' }],
  ])('is rejected with "%s"', async ([text, bytes, more]) => {
    await expect(load(bytes, more)).rejects.toMatchObject({ ...unusable(text), hint: expect.any(String) });
  });

  test('may be a member’s db file, and the notes say what was not checked', async () => {
    const { bytes, notes } = await load(Buffer.concat([GOOD.subarray(0, -32), Buffer.alloc(2 ** 20)]));
    expect(await hashOf(bytes)).toBe(await hashOf(GOOD));
    expect(bytes.length).toBeLessThan(2 ** 20);
    expect(notes).toEqual([expect.stringContaining('altered keys and values cannot be detected')]);
    expect((await load(GOOD)).notes).toEqual([]);
  });

  test('without keys gets a note', async () => {
    const record = tombstoneOf(Buffer.from('key-2'));
    const deletion = { revision: 3n, subRevision: 0, key: 'key-2', isDelete: true, record };
    for (const records of [[], [...puts(2, 2), deletion]]) {
      const { notes } = await load(await snapshotOf(records));
      expect(notes).toEqual([expect.stringContaining('has no keys')]);
    }
  });

  test('is downloaded again after an interruption', async () => {
    await expect(load(GOOD.subarray(0, 9000), {}, GOOD.length)).rejects.toMatchObject({
      code: 'unavailable',
    });
  });

  test('can be another cluster’s archive', async () => {
    const { bytes } = await buildInMemory(
      { kind: 'initial-snapshot' },
      { initialSnapshot: async () => ({ kind: 'archive', store: model.store }) },
    );
    expect(await hashOf(bytes)).toBe(await hashAt(40));
  });

  test('is raised above every epoch of that archive', async () => {
    await (await model.child(10)).full(await snapshotOf(puts(2, 10)));

    const built = await buildInMemory(
      { kind: 'initial-snapshot' },
      { initialSnapshot: async () => ({ kind: 'archive', store: model.store }), raiseAbove: '0' },
    );
    expect(built).toMatchObject({ revision: '10', headRevision: '1000000040' });
  });
});
