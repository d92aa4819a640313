import { existsSync, globSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import * as z from 'zod';
import { readSpoolFiles } from '../../../src/backup/archiver/spool-files.ts';
import { withWaiting } from '../../../src/backup/archiver/spool-overlay.ts';
import { openBackend } from '../../../src/backup/backend/backend.ts';
import { listKeys } from '../../../src/backup/backend/key-list.ts';
import { checkedDatabase } from '../../../src/backup/backend/snapshot-file.ts';
import { enterListed } from '../../../src/backup/catalogue/listing.ts';
import { readCatalogue } from '../../../src/backup/catalogue/stored-catalogue.ts';
import { catalogueKey, TESTS_KEY } from '../../../src/backup/format/object-keys.ts';
import { type Archive, loadEpoch, upgradeArchive } from '../../../src/backup/log/archive.ts';
import { findLogEnd } from '../../../src/backup/log/log-end.ts';
import { readReports } from '../../../src/backup/log/recovery-reports.ts';
import { readSideDocument } from '../../../src/backup/log/side-document.ts';
import { UnwatchedTimeError } from '../../../src/backup/restore/inexact-time.ts';
import { planRestore } from '../../../src/backup/restore/restore-plan.ts';
import type { RestoreTarget } from '../../../src/backup/restore/restore-target.ts';
import { allFulls } from '../../../src/backup/restore/single-backup.ts';
import { restoreBySplice } from '../../../src/backup/restore/splice-restore.ts';
import { sealedStore } from '../../../src/backup/store/sealed-store.ts';
import { surveyArchive } from '../../../src/backup/upkeep/survey.ts';
import { encodeFields } from '../../../src/etcd/protobuf.ts';
import { openArchiveToChange, readArchiveKey } from '../../../src/runtime/archive/archive-place.ts';
import { openDirectoryArchiveStore } from '../../../src/runtime/archive/directory-archive-store.ts';
import { withRestored } from '../../archive/checks.ts';
import { lookUp } from '../../backup/backend-content.ts';
import { createMemoryWorkDirectory } from '../../backup/memory-work-directory.ts';
import { never, sampleWriter } from '../../backup/sample-log.ts';
import { runCli } from '../../cli/run-cli.ts';
import { skipWithout } from '../../needs.ts';
import { outputOf, PHASE_MS_MAX } from '../../production/trial.ts';
import { scenarioEtcd } from '../../real-etcd/binaries.ts';
import { clock } from '../../wait.ts';
import { listAll } from './etcdctl.ts';
import { isAtLeast, type Listing, listSamples, type Moment, type Sample, unpackSample } from './sample.ts';

function keyFileOf({ directory }: Sample): string | undefined {
  const file = join(directory, 'keys/archive.key');
  return existsSync(file) ? file : undefined;
}

async function open(sample: Sample, name = 'archive'): Promise<Archive> {
  const location = { archive: join(sample.directory, name), keyFile: keyFileOf(sample) };
  return await openArchiveToChange(location, { readOnly: false }, never);
}

async function command(sample: Sample, ...args: readonly string[]): Promise<string> {
  const keyFile = keyFileOf(sample);
  const key = keyFile === undefined ? [] : [`--key-file=${keyFile}`];
  return outputOf(await runCli([...args, ...key], {}, null, PHASE_MS_MAX));
}

/** Returns the restored data in etcdctl's form. */
async function restore(archive: Archive, epoch: number, target: RestoreTarget): Promise<Listing> {
  const plan = await planRestore(archive, target, { epoch, nowMs: clock.wallMs(), signal: never });
  const { file, report } = await restoreBySplice({
    archive,
    plan,
    work: createMemoryWorkDirectory(),
    signal: never,
  });
  expect(report.passedOver).toEqual([]);

  const backend = await openBackend(await checkedDatabase(file));
  const revision = BigInt(report.revision);
  const listed = await listKeys(backend, revision);
  const keys = listed.map(async ({ key, createRevision, modRevision, version, lease }) => {
    const value = Buffer.from((await lookUp(backend, key, revision))?.value ?? expect.unreachable());
    return {
      key: key.toString('base64'),
      create_revision: String(createRevision),
      mod_revision: String(modRevision),
      version: String(version),
      ...(value.length > 0 && { value: value.toString('base64') }),
      ...(lease !== 0n && { lease: String(lease) }),
    };
  });

  const used = (await Array.fromAsync(backend.leases())).filter(({ id }) =>
    listed.some(({ lease }) => lease === id),
  );
  const leases = Object.fromEntries(used.map(({ id, ttlSeconds }) => [String(id), String(ttlSeconds)]));
  return { revision: report.revision, keys: await Promise.all(keys), leases };
}

const listingOf = ({ revision, keys, leases }: Moment): Listing => ({ revision, keys, leases });

async function expectRestores(archive: Archive, moments: readonly Moment[]): Promise<void> {
  expect(moments).not.toEqual([]);

  for (const moment of moments) {
    const { epoch, revision, pin } = moment;
    expect(await restore(archive, epoch, { kind: 'revision', revision: BigInt(revision) })).toEqual(
      listingOf(moment),
    );
    if (pin !== undefined)
      expect(await restore(archive, epoch, { kind: 'pin', name: pin })).toEqual(listingOf(moment));
  }
}

/** The first catalogue takes over the results of the test restores. */
async function expectGainsCatalogue(archive: Archive): Promise<void> {
  const results = await readSideDocument(archive, TESTS_KEY, z.object({ record: z.unknown() }), never);
  await enterListed(archive, never);

  const { number, catalogue, earlierKeys } = await readCatalogue(archive, never);
  expect([number, earlierKeys, catalogue.tests]).toEqual([1, [], results.document?.record ?? null]);
}

describe.for(listSamples('open', 'closed', 'bucket', 'follower'))(
  'the $kind archive of release $release',
  (name) => {
    test('verifies, and restores what etcd has listed', async (context) => {
      const sample = unpackSample(context, name);

      const hasCopy = name.kind === 'closed' && isAtLeast(name.release, '0.4');
      for (const place of hasCopy ? ['archive', 'copy'] : ['archive']) {
        await expectRestores(await open(sample, place), sample.witness.moments);
        expect(
          await command(sample, 'backup', 'verify', `--archive=${join(sample.directory, place)}`),
        ).toContain('no problems found');
      }
    });

    test('has or gains a catalogue with all its backups, and restores the same without it', async (context) => {
      const sample = unpackSample(context, name);
      const archive = await open(sample);
      if (!isAtLeast(name.release, '0.10')) await expectGainsCatalogue(archive);

      const { number, catalogue, damage } = await readCatalogue(archive, never);
      expect([damage, catalogue.losses]).toEqual([null, []]);
      expect(catalogue.fulls).toMatchObject(
        (await allFulls(archive, never)).map((full) => ({ name: full.name })),
      );
      expect((await surveyArchive(archive, never)).damaged).toEqual([]);

      writeFileSync(join(sample.directory, 'archive', catalogueKey(number)), 'damaged');
      await expectRestores(await open(sample), sample.witness.moments);
    });

    test('is continued in the current format, and copied', async (context) => {
      const sample = unpackSample(context, name);
      const { moments } = sample.witness;
      const number = moments.at(-1)?.epoch ?? expect.unreachable();
      const archive = await upgradeArchive(await open(sample), never);
      const epoch = (await loadEpoch(archive, number, never)) ?? expect.unreachable();
      const before = await restore(archive, number, { kind: 'head' });

      const revision = (await findLogEnd(archive, epoch, never)).position.lastRevision + 1n;
      const [key, value] = [Buffer.from('written today'), Buffer.from('continued')];
      const keyValue = encodeFields([
        [1, key],
        [2, revision],
        [3, revision],
        [4, 1n],
        [5, value],
      ]);
      const events = [encodeFields([[2, keyValue]])];
      const writer = await sampleWriter({ archive, epoch }, 100);
      await writer.write({ atMs: clock.wallMs(), leases: [], revisions: [{ revision, events }] });
      await writer.close();

      const text = String(revision);
      const added = { key: key.toString('base64'), value: value.toString('base64'), version: '1' };
      const keys = [...before.keys, { ...added, create_revision: text, mod_revision: text }];
      const continued = [...moments, { epoch: number, revision: text, keys, leases: before.leases }];
      await expectRestores(await open(sample), continued);

      const places = ['archive', 'new'].map((folder) => join(sample.directory, folder));
      const choice = keyFileOf(sample) === undefined ? ['--decrypt'] : [];
      await command(sample, 'backup', 'copy', ...places, ...choice);
      await expectRestores(await open(sample, 'new'), continued);
    });
  },
);

test.for(listSamples('open', 'closed', 'follower'))(
  'the $kind spool of release $release has the writes that its archive lacks',
  async (name, context) => {
    const sample = unpackSample(context, name);
    const spooled = sample.witness.spooled ?? expect.unreachable();
    const archive = await open(sample);
    const epoch = (await loadEpoch(archive, spooled.epoch, never)) ?? expect.unreachable();
    expect((await findLogEnd(archive, epoch, never)).position.lastRevision).toBeLessThan(
      BigInt(spooled.revision),
    );

    const store = await openDirectoryArchiveStore(join(sample.directory, 'state/spool'));
    const key = await readArchiveKey('--key-file', keyFileOf(sample));
    const { files } = await readSpoolFiles(sealedStore(store, key), never);
    expect(files.flatMap(({ problem }) => problem ?? [])).toEqual([]);

    const stretches = files.flatMap(({ stretch }) => stretch ?? []);
    await expectRestores(await withWaiting({ archive, epoch, clock }, stretches, never), [spooled]);
  },
);

test.for(listSamples('closed'))(
  'etcd serves what `restore` makes of an archive of release $release',
  async (name, context) => {
    skipWithout(context, 'etcd', 'etcdctl');
    const sample = unpackSample(context, name);
    const moment = sample.witness.moments.at(-1) ?? expect.unreachable();
    const file = join(sample.directory, 'restored.db');

    const flags = [
      `--archive=${join(sample.directory, 'archive')}`,
      `--to=${moment.revision}`,
      '--raise-by=0',
    ];
    await command(sample, 'restore', ...flags, `--snapshot-file=${file}`);
    await withRestored(scenarioEtcd(), file, join(sample.directory, 'data'), async ({ url }) =>
      expect(await listAll(url)).toEqual(listingOf(moment)),
    );
  },
);

test.for(listSamples('open').filter(({ release }) => isAtLeast(release, '0.2')))(
  'an archive of release $release has the report of its restore',
  async (name, context) => {
    const sample = unpackSample(context, name);
    expect(await readReports(await open(sample), never)).toMatchObject({
      reports: [expect.anything()],
      damaged: [],
    });
  },
);

test.for(listSamples('bucket'))(
  'the bucket of release $release has what that release could add',
  (name, context) => {
    const { directory } = unpackSample(context, name);
    const has = (pattern: string): boolean =>
      globSync(join(directory, 'archive/epochs/*', pattern)).length > 0;

    expect(has('packs/*/*')).toBe(isAtLeast(name.release, '0.5'));
    expect(has('fulls/*/thinned')).toBe(isAtLeast(name.release, '0.6'));
  },
);

test.for(listSamples('follower'))(
  'the end pin of release $release restores an emptied etcd’s data',
  async (name, context) => {
    const sample = unpackSample(context, name);
    const [ended = expect.unreachable()] = sample.witness.moments;

    await expectRestores(await open(sample), [{ ...ended, pin: 'end-of-epoch-1' }]);
  },
);

test.for(listSamples('follower').filter(({ release }) => isAtLeast(release, '0.10')))(
  'an archive of release $release knows when no archiver was watching',
  async (name, context) => {
    const sample = unpackSample(context, name);
    const atMs = sample.witness.unwatchedAtMs ?? expect.unreachable();

    await expect(restore(await open(sample), 2, { kind: 'time', atMs })).rejects.toThrow(UnwatchedTimeError);
  },
);
