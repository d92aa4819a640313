import { beforeEach, describe, expect, test } from 'vitest';
import { BUCKETS } from '../../../src/backup/backend/backend.ts';
import { checkedDatabase } from '../../../src/backup/backend/snapshot-file.ts';
import { examineDisk } from '../../../src/backup/recovery/examine.ts';
import { UnusableSourceError } from '../../../src/backup/recovery/unusable-source.ts';
import { ArchiveStoreError } from '../../../src/backup/store/store-port.ts';
import { encodeFields } from '../../../src/etcd/protobuf.ts';
import { compacted, type ModelBackend } from '../backend/history-model.ts';
import { createMemoryFile } from '../memory-file.ts';
import { never } from '../sample-log.ts';
import { type BuildInputs, type Built, buildInMemory } from './build-in-memory.ts';
import { hashOf, ModelArchive, puts, snapshotOf } from './model-archive.ts';

const at = async (revision: number, more?: Partial<ModelBackend>): Promise<Buffer> =>
  await snapshotOf(puts(2, revision), more);
const FORKED = [...puts(2, 22), ...puts(23, 25, 'never committed')];

let model: ModelArchive;
beforeEach(async () => {
  model = await ModelArchive.create();
  await model.full(await at(10));
});

/** Builds from a disk that is known to be committed up to revision 20. */
async function build(whole: Buffer, more: BuildInputs = {}): Promise<Built> {
  const salvaged = { 'whole-log': whole, committed: await at(20) };
  return await buildInMemory({ kind: 'disk', addArchive: true }, { archive: model.store, salvaged, ...more });
}

async function expectHistory(built: Built, revision: number, fields: Partial<Built>): Promise<void> {
  const { bytes, backend: _, ...found } = built;
  expect(found).toMatchObject({ revision: String(revision), ...fields });
  expect(await hashOf(bytes)).toBe(await hashOf(await at(revision)));
}

test('the archive’s later revisions are added to the disk, and the hash proves the result', async () => {
  await model.log(puts(11, 35), await hashOf(await at(35)));
  await model.log(puts(36, 40));
  const steps = new Set<string>();
  await expectHistory(await build(await at(25), { onProgress: ({ step }) => steps.add(step) }), 40, {
    committedRevision: '40',
    diskRevision: '25',
    archiveRevision: '40',
    forkRevision: null,
    provenRevision: '35',
    notes: [],
    files: ['whole-log'],
  });
  expect([...steps]).toEqual([
    'reading the archive',
    'checking the data',
    'adding archived revisions',
    'comparing hashes',
    'computing the checksum',
  ]);
});

test('the structure and the hash of a disk are checked in one pass', async () => {
  const disk = await at(20_000);
  await model.log(puts(11, 20_000), await hashOf(disk), 1_000);
  const readBytes = new Map<string, number>();
  const built = await build(disk, { onProgress: ({ step, doneBytes }) => readBytes.set(step, doneBytes) });
  expect(built.provenRevision).toBe('20000');
  expect([...readBytes.keys()]).toEqual([
    'reading the archive',
    'comparing hashes',
    'computing the checksum',
  ]);
  expect(readBytes.get('comparing hashes')).toBeLessThan(1.5 * disk.length);
});

test('an archive that is behind the disk adds nothing', async () => {
  await model.log(puts(11, 22));
  await expectHistory(await build(await at(25)), 25, {
    committedRevision: '22',
    archiveRevision: '22',
    notes: [],
  });
});

test.for([
  ['7', 1_000_000_025n],
  ['90', 1_000_000_090n],
] as const)('raising above %s results in revision %s', async ([raiseAbove, raised]) => {
  const { revision, backend } = await build(await at(25), { raiseAbove });
  expect([revision, backend.revision, backend.compactRevision]).toEqual(['25', raised, raised]);
});

describe('a fork in the uncommitted tail', () => {
  test.for([23, 25, 40])('gives way to a log that ends at revision %i', async (head) => {
    await model.log(puts(11, head));
    await expectHistory(await build(await snapshotOf(FORKED)), head, {
      forkRevision: '23',
      diskRevision: '20',
      files: ['whole-log', 'committed'],
    });
  });

  test('is found in a full backup if the log lacks those revisions', async () => {
    await model.full(await at(24));
    await expectHistory(await build(await snapshotOf(FORKED)), 24, { forkRevision: '23' });
  });

  test('is found although the tail contains a compaction', async () => {
    await model.log(puts(11, 40));
    await expectHistory(await build(await snapshotOf(compacted(FORKED, 25n), { finished: 25n })), 40, {
      forkRevision: '23',
    });
  });

  test('is never extended, even if it cannot be found', async () => {
    await model.log(puts(26, 40));
    const { revision, notes } = await build(await snapshotOf(FORKED));
    expect([revision, notes]).toEqual(['25', [expect.stringContaining('The archive ends at revision 40')]]);
  });
});

describe('a disk is unusable', () => {
  test('if its committed data differs from the log', async () => {
    await model.log([...puts(11, 17), ...puts(18, 30, 'other')]);
    await expect(build(await at(25))).rejects.toMatchObject({
      code: 'contradicted',
      message: expect.stringContaining('revision 18'),
    });
  });

  test('if an old value differs from the hash', async () => {
    await model.log(puts(11, 30), await hashOf(await at(30)));
    await expect(build(await snapshotOf([...puts(2, 2, 'rot'), ...puts(3, 25)]))).rejects.toMatchObject({
      code: 'contradicted',
    });
  });

  test.for(['hash', 'no hash', 'fork', 'no archive'])('if a late record is malformed: %s', async (kind) => {
    const logged = kind === 'fork' ? FORKED : puts(2, 25);
    await model.log(logged.slice(9), kind === 'hash' ? await hashOf(await at(25)) : undefined);
    const records = puts(2, 900).map((one) =>
      one.revision === 800n ? { ...one, record: Buffer.from([0xff]) } : one,
    );
    const disk = { epoch: kind === 'no archive' ? 2 : 1, clusterId: 'abc' };
    await expect(build(await snapshotOf(records), { disk })).rejects.toMatchObject({
      code: 'damaged',
      message: 'a record in the "key" bucket is damaged',
    });
  });

  test('if a page is damaged', async () => {
    await expect(build((await at(900)).fill(0, 4 * 4096, 5 * 4096))).rejects.toThrow(UnusableSourceError);
  });
});

describe('an incomplete archive', () => {
  test('provides a later full backup after a gap, unless that backup is damaged', async () => {
    await model.log([...puts(11, 30), ...puts(41, 50)]);
    const key = await model.full(await at(42));
    await expectHistory(await build(await at(25)), 50, { diskRevision: null });
    model.damage(key);
    await expectHistory(await build(await at(25)), 30, { files: ['whole-log', 'empty', 'whole-log'] });
  });

  test('replaces a disk that is two full backups behind, unless both backups are damaged', async () => {
    await model.log(puts(11, 60));
    const first = await model.full(await at(35));
    await expectHistory(await build(await at(25)), 60, { diskRevision: '25', files: ['whole-log'] });
    const second = await model.full(await at(50));
    await expectHistory(await build(await at(25)), 60, { diskRevision: null, files: ['whole-log', 'empty'] });
    model.damage(first);
    model.damage(second);
    await expectHistory(await build(await at(25)), 60, { diskRevision: '25' });
  });

  test('provides the revisions before a damaged segment, or a full backup after it', async () => {
    await model.log(puts(11, 30));
    const key = await model.log(puts(31, 60));
    await model.log(puts(61, 70));
    model.damage(key);
    const built = await build(await at(25));
    expect(Number(built.revision)).toBeGreaterThan(30);
    await expectHistory(built, Number(built.revision), { files: ['whole-log'] });
    expect(built.notes.join()).toContain(`cannot be read beyond revision ${built.revision}`);
    await model.full(await at(65));
    await expectHistory(await build(await at(25)), 70, {});
  });

  test.for([
    { epoch: 2, clusterId: 'abc', note: 'has no epoch 2' },
    { epoch: 1, clusterId: 'fff', note: 'belongs to cluster abc, not fff' },
  ])('is not used if it $note', async ({ note, ...disk }) => {
    await model.log(puts(11, 40));
    await expectHistory(await build(await at(25), { disk }), 25, {
      archiveRevision: null,
      notes: [expect.stringContaining(note)],
    });
  });
});

test('a store that fails at any read causes a retry, never a shorter result', async () => {
  await model.log([...puts(11, 30), ...puts(41, 50)], await hashOf(await at(50)));
  await model.full(await at(42));
  const away = new ArchiveStoreError('unavailable', 'the store is away');
  for (let failing = 1, reads = 1; failing <= reads; failing += 1) {
    reads = 0;
    const read: typeof model.store.read = async function* (key, options) {
      reads += 1;
      if (reads === failing) throw away;
      yield* model.store.read(key, options);
    };
    const result = await build(await at(25), { archive: { ...model.store, read } }).then(
      ({ revision }) => revision,
      (error: unknown) => error,
    );
    expect(result, `read ${failing}`).toBe(reads >= failing ? away : '50');
    reads += 1;
  }
});

describe('the newest users and roles are kept', () => {
  const auth = (revision: number, enabled: boolean, user: string): Partial<ModelBackend> => ({
    buckets: {
      auth: [
        ['authRevision', Buffer.from([0, 0, 0, 0, 0, 0, 0, revision])],
        ['authEnabled', Buffer.from([Number(enabled)])],
      ],
      authUsers: [[user, encodeFields([[1, user]])]],
    },
  });
  test.for([
    { name: 'users changed', fullAt: 15, full: auth(6, false, 'full'), isOn: false, kept: ['full', false] },
    {
      name: 'authentication was enabled',
      fullAt: 15,
      full: auth(5, true, 'full'),
      isOn: false,
      kept: ['full', true],
    },
    {
      name: 'authentication was disabled',
      fullAt: 15,
      full: auth(4, true, 'full'),
      isOn: false,
      kept: ['disk', false],
    },
    {
      name: 'a backup replaces the disk',
      fullAt: 40,
      full: auth(5, false, 'full'),
      isOn: true,
      kept: ['disk', true],
    },
  ])('if $name', async ({ fullAt, full, isOn, kept }) => {
    await model.full(await at(fullAt, full));
    const { backend, authentication, revision } = await build(await at(25, auth(5, isOn, 'disk')));
    const user = await (await backend.database.root.bucket(BUCKETS.authUsers))?.last();
    expect([String(user?.key), authentication, Number(revision)]).toEqual([...kept, Math.max(25, fullAt)]);
  });
});

test('examining a disk lists its later changes and leaves a snapshot', async () => {
  const file = createMemoryFile(await at(25));
  const salvage = async () => ({ file, committedRevision: 20n });
  expect(await examineDisk(18n, { salvage, onProgress: () => undefined, signal: never })).toEqual({
    revision: '25',
    changes: 7,
    keys: ['key-4', 'key-0', 'key-1', 'key-2', 'key-3'],
  });
  await checkedDatabase(file);
});
