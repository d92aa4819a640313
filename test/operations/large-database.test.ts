import { globSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { loadEpoch, openArchive } from '../../src/backup/log/archive.ts';
import { type Full, putFull, readFull } from '../../src/backup/log/full.ts';
import { readLog } from '../../src/backup/log/log-reader.ts';
import { type ArchiveVerification, verifyNewest } from '../../src/backup/upkeep/scheduled-verification.ts';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import { LONG_SCAN_BYTES } from '../../src/protocol/long-scans.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { withWorkDirectory } from '../../src/runtime/machine/local-work-directory.ts';
import { listFulls } from '../backup/listings.ts';
import { never, sampleArchive, sampleWriter } from '../backup/sample-log.ts';
import { endpointAt } from '../member-access.ts';
import { skipWithout } from '../needs.ts';
import { seatOf, startTrial } from '../production/trial.ts';
import { createKvClient } from '../real-etcd/kv-client.ts';
import { createMemoryArchiveStore } from '../sim/memory-archive-store.ts';
import { ask } from '../tls/requests.ts';
import { clock, until } from '../wait.ts';
import { releaseFrom } from './releases.ts';

/* Rule H6 on real etcd, with the smallest database that counts as large. etcd's own metric counts its scans. */

const MIB = 1024 ** 2;
/** A scheduler compares the members a minute after its start, and confirms a difference a minute later. */
const FOUND_MS_MAX = 400_000;

const call = async (seat: Seat, path: string, body?: unknown): Promise<string> =>
  (await ask(seat.ports.client, endpointAt(clientUrlOf(seat)).identity?.() ?? {}, path, body)).text;

async function scansOf(seat: Seat): Promise<number> {
  const found = /^etcd_mvcc_hash_rev_duration_seconds_count (\d+)/m.exec(await call(seat, '/metrics'));
  return Number(found?.[1] ?? expect.fail('etcd does not count its scans'));
}

/** Returns a filled cluster without a scheduler. */
async function largeCluster(context: TestContext) {
  skipWithout(context, 'setpriv');
  const etcd = releaseFrom(context, 5);
  const trial = await startTrial('large', 3);
  context.onTestFinished(({ task }) => trial.end(task.result?.state === 'fail'));
  // A busy machine must not change the leader.
  const options = ['--etcd-binary', etcd.path, '--mem', '768', '--disk', '3072', '--election-timeout', '5s'];
  const awaitView = (what: string, condition: (view: PublishedView) => boolean): Promise<PublishedView> =>
    until(what, FOUND_MS_MAX, async () => {
      await clock.sleep(500);
      const view = await trial.scheduler().view();
      return condition(view) && view;
    });
  trial.start(...options);
  const cluster = await trial.settled('the members');
  const { members } = await awaitView('a leader', (view) => view.members.some(({ leader }) => leader));
  const leader = seatOf(cluster, members.find((member) => member.leader)?.slot ?? '');
  const kv = createKvClient(endpointAt(clientUrlOf(leader)), clock);
  context.onTestFinished(kv.close);
  for (let at = 0; at < LONG_SCAN_BYTES / MIB + 4; at += 1)
    await kv.put(`large/${at}`, `value ${at}.`.padEnd(MIB), never);
  await awaitView('the size', (view) =>
    view.members.every((one) => (one.dbSizeInUseBytes ?? 0) >= LONG_SCAN_BYTES),
  );
  await trial.scheduler().stop();
  const compact = async (): Promise<string> => {
    const { revision } = await kv.put('last', '', never);
    await call(leader, '/v3/kv/compaction', { revision, physical: true });
    return revision;
  };
  const followers = cluster.record.seats.filter((seat) => seat !== leader) as [Seat, Seat];
  return { trial, options, leader, followers, awaitView, compact };
}

test('only one follower scans, and its hash exposes a restore that lacks one event', async (context) => {
  const { trial, options, leader, followers, awaitView, compact } = await largeCluster(context);
  const compacted = await compact();
  const scans = (): Promise<number[]> => Promise.all([leader, followers[0]].map(scansOf));
  const before = await scans();
  const place = join(trial.directory, 'archive');
  trial.start(...options, '--archive', place, '--archive-proof-interval', '10s');
  await awaitView('a full backup', ({ archive }) => archive?.lastFull != null);
  const success = ['a', 'b'].map((key) => ({ requestPut: { key: btoa(key) } }));
  await call(leader, '/v3/kv/txn', { success });
  const revision = String(BigInt(compacted) + 1n);
  const { comparison } = await awaitView(
    'the checks',
    (view) => view.comparison != null && view.archive?.lastProof?.revision === revision,
  );
  expect(comparison).toMatchObject({ revision: compacted, differing: [] });
  await trial.command('space');
  await trial.command('pod', 'restart', followers[1].slot);
  await trial.scheduler().stop();
  expect(await scans()).toEqual(before);

  expect(await verifyCopy(place, 2)).toMatchObject({ revision, problems: [], lost: null });
  expect(await verifyCopy(place, 1)).toMatchObject({ lost: { to: revision } });
});

/** Test-restores a copy of the archive that keeps at most `eventsMax` events of each revision. */
async function verifyCopy(place: string, eventsMax: number): Promise<ArchiveVerification> {
  const archive = await openArchive(
    await openDirectoryArchiveStore(place),
    { archiveId: null, owner: null },
    never,
  );
  const epoch = (await loadEpoch(archive, 1, never)) ?? expect.fail('there is no epoch');
  const [full] = (await listFulls(archive, epoch, never)) as [Full];
  const copy = await sampleArchive(createMemoryArchiveStore());
  const { memberId, etcdVersion, revisionAtLeast, reason, madeFrom } = full.document;
  const about = { memberId, etcdVersion, revisionAtLeast, reason, madeFrom };
  await putFull({ ...copy, generation: 1, clock }, { data: readFull(archive, full, never), about }, never);
  const writer = await sampleWriter(copy, 1);
  for await (const item of readLog(archive, epoch, { signal: never })) {
    if (item.kind === 'segment' && item.header.gap !== null) await writer.writeGap(item.header.gap);
    if (item.kind === 'proof') await writer.writeProof(item.proof);
    if (item.kind !== 'batch') continue;
    const revisions = item.batch.revisions.map((one) => ({
      ...one,
      events: [...one.events].slice(0, eventsMax),
    }));
    await writer.write({ ...item.batch, revisions });
  }
  await writer.close();
  return await withWorkDirectory(join(place, '..'), (work) =>
    verifyNewest(copy.archive, { work, nowMs: clock.wallMs(), signal: never }),
  );
}

test('a leader with one changed value is found by the hashes of a compaction', async (context) => {
  const { trial, options, leader, awaitView, compact } = await largeCluster(context);
  // etcd maps the file, so it sees the change. Free pages may hold more copies of the value.
  const file = await open(globSync(join(trial.volumeOf(leader), '**/snap/db'))[0] ?? '', 'r+');
  const bytes = await file.readFile();
  for (let at = bytes.indexOf('value 7.'); at >= 0; at = bytes.indexOf('value 7.', at + 1))
    await file.write('V', at);
  await file.close();
  await compact();
  trial.start(...options);
  const { comparison } = await awaitView('the comparison', (view) => view.comparison != null);
  expect(comparison?.differing).toEqual([leader.slot]);
  expect(trial.story().join()).toContain('hand over the leadership');
});
