import { createHash } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import type { ArchiveAccess } from '../../../src/archiving/archive-access.ts';
import { findArchiveEnd } from '../../../src/archiving/archive-end.ts';
import { segmentKey } from '../../../src/backup/format/object-keys.ts';
import { beginEpoch, openArchive } from '../../../src/backup/log/archive.ts';
import { partsOf } from '../../../src/backup/store/store-port.ts';
import { surveyArchive } from '../../../src/backup/upkeep/survey.ts';
import { verifyArchive } from '../../../src/backup/upkeep/verify.ts';
import { storeFinalFull } from '../../../src/framework/archiving/final-full.ts';
import { resolveRestore } from '../../../src/framework/recovery/archive-queries.ts';
import { newRecovery } from '../../../src/reconcile/recovery/new-recovery.ts';
import { failingStore } from '../../backup/failing-store.ts';
import { createFakeMember } from '../../backup/fake-member.ts';
import { never } from '../../backup/sample-log.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { cancelledRestore, record } from '../fixtures.ts';
import { FORMED, type Kept, world } from './archiving-world.ts';

const ANY = { archiveId: null, owner: null };

/** Starts an archiver and waits for its first full backup, which has revision 1. */
async function archiving(changes: Partial<ArchiveAccess> = {}) {
  const made = world();
  const cluster = { member: made.member };
  const kept = made.begin(FORMED, { connect: (url) => cluster.member.connect(url), ...changes });
  await made.clock.runUntil(() => kept.archiving.view().lastFull !== null, 5_000);
  const archive = await openArchive(await (changes.open?.(never) ?? made.store), ANY, never);
  const flush = async (of: Kept) => {
    let outcome: unknown = null;
    void of.archiving
      .flush(never)
      .then(() => 'flushed', String)
      .then((result) => {
        outcome = result;
      });
    await made.clock.runUntil(() => outcome !== null, 20_000);
    return outcome;
  };
  return { ...made, cluster, kept, archive, flush, end: async () => await findArchiveEnd(archive, never) };
}

test('a new epoch at the old addresses names its parent and begins with one verified full backup', async () => {
  const { clock, member, cluster, kept, archive, archived, end } = await archiving();
  await clock.advance(100);
  await kept.archiving.fullNow('a test');
  member.write(9);
  await archived(kept);
  const source = {
    kind: 'restored',
    parent: { epoch: 1, revision: '6' },
    firstRevision: '1000000010',
  } as const;
  kept.record = { ...kept.record, epoch: { ...kept.record.epoch, number: 2, clusterId: 'def', source } };
  kept.fullWanted = 'the new epoch needs a backup';
  await clock.advance(200);
  member.write(5);
  await clock.advance(7_000);
  expect(kept.archiving.observe()).toEqual({ archivedRevision: '0', verifiedFull: null, lagMs: 0 });
  expect(await end()).toMatchObject({ newestEpoch: 2, highestRevision: '10', restorable: { revision: '6' } });

  cluster.member = createFakeMember({ clusterId: 'def', firstRevision: 1_000_000_010n });
  await clock.runUntil(() => kept.archiving.observe().verifiedFull !== null, 400);
  kept.fullWanted = null;
  cluster.member.write(2);
  await clock.advance(2_000);
  expect((await surveyArchive(archive, never)).epochs).toMatchObject([
    { restorable: [{ from: '1', to: '10' }] },
    {
      document: { parent: { epoch: 1, forkRevision: '6', logEnd: { lastRevision: '10' } } },
      fulls: [{ document: { revision: '1000000010' } }],
      restorable: [
        { from: '1', to: '6' },
        { from: '1000000010', to: '1000000012' },
      ],
    },
  ]);
  expect(kept.archiving.view().gaps).toEqual([{ reason: 'begin', from: '7', to: '1000000010' }]);
  expect((await verifyArchive(archive, { signal: never })).problems).toEqual([]);
  const resolve = async (epoch: number | null) =>
    await resolveRestore({ ...kept, clock }, { to: '9', epoch });
  expect(await resolve(1)).toMatchObject({ point: { epoch: 1, target: '9' }, revision: '9' });
  await expect(resolve(null)).rejects.toMatchObject({ code: 'unreachable' });
});

test('the log continues without a gap if the revision was not raised', async () => {
  const { clock, cluster, kept, archive } = await archiving();
  cluster.member = createFakeMember({ clusterId: 'def' });
  cluster.member.write(4);
  const source = { kind: 'restored', parent: { epoch: 1, revision: '1' }, firstRevision: '1' } as const;
  kept.record = { ...kept.record, epoch: { ...kept.record.epoch, number: 2, clusterId: 'def', source } };
  await clock.advance(500);
  expect(kept.archiving.observe().verifiedFull).not.toBeNull();
  expect((await surveyArchive(archive, never)).epochs[1]).toMatchObject({
    fulls: [{ document: { revision: '5' } }],
    restorable: [{ from: '1', to: '5' }],
  });
});

test('an epoch older than the newest in the archive is refused, but the archive can be surveyed', async () => {
  const { kept, archive, begin, flush, end } = await archiving();
  kept.stop.abort();
  await beginEpoch(archive, { epoch: 2, clusterId: 'def', parent: null, atMs: 1 }, never);
  const next = begin({ ...kept.record, generation: 2 });
  expect(await flush(next)).toBe('flushed');
  expect(next.told).toEqual([expect.stringContaining('has reached epoch 2')]);
  expect(await end()).toMatchObject({ newestEpoch: 2, restorable: null });
});

test('archiving resumes within a second after a long outage', async () => {
  const { clock, member, begin } = world();
  let reached = createFakeMember({ clusterId: 'def' });
  const kept = begin(FORMED, { connect: (url) => reached.connect(url) });
  await clock.advance(62_000);
  reached = member;
  await clock.advance(1_000);
  expect(kept.archiving.view().archivedRevision).toBe('1');
});

test('a flush does not wait for the segment interval', async () => {
  const { clock, member, kept, flush, end } = await archiving({ limits: { segmentMs: 60_000 } });
  await clock.advance(5_000);
  member.write(3);
  await clock.advance(100);
  expect((await end()).highestRevision).toBe('1');
  expect(await flush(kept)).toBe('flushed');
  expect((await end()).restorable?.revision).toBe('4');
});

test('a flush fails while the store is away, and the next scheduler stores the spool without any member', async () => {
  let isAway = false;
  const store = failingStore(createMemoryArchiveStore(), () => isAway);
  const spool = { store: createMemoryArchiveStore(), bytesMax: 1e6 };
  const access = { open: () => Promise.resolve(store), openSpool: () => Promise.resolve(spool) };
  const { clock, member, kept, begin, flush, end } = await archiving(access);
  isAway = true;
  member.write(3);
  await clock.advance(100);
  expect(await flush(kept)).toContain('injected failure');
  kept.stop.abort();
  await clock.advance(5_000);
  isAway = false;
  const { connect } = createFakeMember({ clusterId: 'def' });
  expect(await flush(begin({ ...kept.record, generation: 2 }, { ...access, connect }))).toBe('flushed');
  expect((await end()).restorable?.revision).toBe('4');
});

test('an archive that was never created is empty, but one that has disappeared is an error', async () => {
  expect(await world().begin(record()).archiving.open(never)).toBeNull();
  const { store, kept } = await archiving();
  store.objects.clear();
  await expect(kept.archiving.open(never)).rejects.toMatchObject({ code: 'missing' });
});

test('the state before a restore is archived once, and is deleted if the restore is cancelled', async () => {
  const { clock, member, kept, archive, archived, end } = await archiving();
  const bytes = await buffer(createFakeMember({ firstRevision: 7n }).snapshot());
  const file = {
    sha256: createHash('sha256').update(bytes).digest('hex'),
    sizeBytes: bytes.length,
    revision: '7',
  };
  const content = { file, memberId: 'f', etcdVersion: '3.5.30', read: () => partsOf(bytes) };
  const recovery = newRecovery({
    cluster: 'c',
    epoch: 2,
    kind: 'restore',
    by: 'ann',
    freshId: 'abc',
    wallMs: 1,
  });
  for (let round = 0; round < 2; round += 1) {
    await clock.advance(100);
    await storeFinalFull({ archive, clock, record: { ...kept.record, recovery } }, content, never);
  }
  expect((await surveyArchive(archive, never)).epochs[0]?.fulls).toHaveLength(2);
  expect((await end()).restorable?.revision).toBe('7');
  kept.record = { ...kept.record, recoveries: [cancelledRestore({ id: recovery.id })] };
  await clock.advance(500);
  member.write(2);
  await archived(kept);
  expect((await end()).restorable?.revision).toBe('3');
});

test('an unreadable log in an old epoch does not hide the end of the newest epoch', async () => {
  const { clock, store, cluster, kept, end } = await archiving();
  const source = { kind: 'restored', parent: null, firstRevision: '1000000010' } as const;
  kept.record = { ...kept.record, epoch: { ...kept.record.epoch, number: 2, clusterId: 'def', source } };
  kept.fullWanted = 'the new epoch needs a backup';
  cluster.member = createFakeMember({ clusterId: 'def', firstRevision: 1_000_000_010n });
  await clock.runUntil(() => kept.archiving.observe().verifiedFull !== null, 10_000);
  for (let number = 1; number <= 40; number += 1)
    store.objects.set(segmentKey(1, number), Buffer.from('garbage'));
  expect(await end()).toMatchObject({ newestEpoch: 2, restorable: { revision: '1000000010' } });
});
