import { expect, onTestFinished, test } from 'vitest';
import { scanFulls } from '../../../src/backup/log/full.ts';
import { EtcdError } from '../../../src/etcd/port.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { until } from '../../wait.ts';
import { createFakeMember } from '../fake-member.ts';
import { puts, snapshotOf } from '../recovery/model-archive.ts';
import { never, sampleArchive } from '../sample-log.ts';
import { testRestoreInMemory } from '../test-restores.ts';
import { start } from './archiver-run.ts';

/** Archives a member that sends this snapshot and reports no hashes. */
async function archiving(snapshot: Buffer) {
  const place = await sampleArchive(createMemoryArchiveStore({ grows: true }));
  const member = createFakeMember();
  member.snapshot = async function* () {
    yield snapshot;
  };
  const connect = (url: string) => ({
    ...member.connect(url),
    hashKv: () => Promise.reject(new EtcdError('unavailable', 'no hash')),
  });
  const { archiver, stop } = start(member, place, { connect, testRestore: testRestoreInMemory });
  onTestFinished(stop);
  await until('the first full backup', 10_000, () => archiver.status().lastFull !== null);
  return { archiver, fulls: async () => (await scanFulls(place.archive, place.epoch, never)).sound };
}

test('a backup from which a recovery builds a database is verified', async () => {
  const { archiver } = await archiving(await snapshotOf(puts(2, 9)));
  const { name } = await archiver.fullNow('test', { verify: true });
  expect(archiver.status().lastFull).toMatchObject({ name, verifiedAtMs: expect.any(Number) });
});

test('a downgrade of etcd leads to a full backup that the older version can start from', async () => {
  const place = await sampleArchive(createMemoryArchiveStore({ grows: true }));
  const member = createFakeMember();
  let version = '3.7.5';
  const connect = (url: string) => {
    const client = member.connect(url);
    return { ...client, status: async () => ({ ...(await client.status(never)), version }) };
  };
  const { archiver, stop } = start(member, place, { connect, limits: { proofMs: 10 } });
  onTestFinished(stop);
  const lastVersion = () => archiver.status().lastFull?.document.etcdVersion;
  await until('the first full backup', 10_000, () => lastVersion() === '3.7.5');
  version = '3.6.18';
  member.write(1);
  await until('a full backup of the older version', 10_000, () => lastVersion() === '3.6.18');
  expect((await scanFulls(place.archive, place.epoch, never)).sound).toHaveLength(2);
});

const UNDECODABLE = puts(2, 2).map((put) => ({ ...put, record: Buffer.of(0xff) }));

test.for([
  ['an unknown format', { meta: { storageVersion: Buffer.from('3.99.0') } }, 'unknown to this release'],
  ['a record that etcd cannot decode', { records: UNDECODABLE }, 'is damaged'],
] as const)('a backup with a correct checksum and %s is kept, but not verified', async ([, content, why]) => {
  const { archiver, fulls } = await archiving(await snapshotOf(puts(2, 9), content));
  await expect(archiver.fullNow('test', { verify: true })).rejects.toMatchObject({
    code: 'unverified',
    message: expect.stringContaining(why),
  });
  expect(archiver.status()).toMatchObject({
    lastFull: {
      verifiedAtMs: null,
      failedTest: { problem: expect.stringContaining(why) },
      document: { reason: 'test' },
    },
    problem: expect.stringContaining(why),
  });
  expect(await fulls()).toHaveLength(2);
});
