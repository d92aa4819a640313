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
    lastFull: { verifiedAtMs: null, document: { reason: 'test' } },
    problem: expect.stringContaining(why),
  });
  expect(await fulls()).toHaveLength(2);
});
