import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { openArchive } from '../../src/backup/log/archive.ts';
import { verifyArchive } from '../../src/backup/upkeep/verify.ts';
import { createLedger, type Ledger } from '../../src/drills/ledger.ts';
import type { LocalCluster } from '../../src/local/cluster/local-cluster.ts';
import type { PublishedArchive } from '../../src/protocol/api/archive-view.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { missingFromData, restorableBinaries, restoreTo } from '../archive/checks.ts';
import { restoreSnapshot } from '../archive/lone-etcd.ts';
import { startMesos } from '../mesos-under-test.ts';
import { lacks } from '../needs.ts';
import { createKvClient } from '../real-etcd/kv-client.ts';
import { clock, until } from '../wait.ts';
import { readRecord } from './etcd-on-mesos.ts';
import { type SchedulerProcess, startScheduler, stateOf } from './scheduler-process.ts';
import { smallAgents } from './small-agents.ts';

/** Tests archiving under continuous writes while the scheduler is killed and restarted. */

/** The archive is restored with the first of these etcd releases. */
const RESTORABLE = restorableBinaries();
const never = new AbortController().signal;
let directory = '';
let cluster: LocalCluster;
let scheduler: SchedulerProcess;
let stopWriting: () => Promise<void> = () => Promise.resolve();
beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-archived-'));
  cluster = await startMesos({
    directory: join(directory, 'mesos'),
    agents: smallAgents(['a.example', 'b.example', 'c.example']),
    allocationIntervalMs: 100,
  });
});
afterEach(async () => {
  await stopWriting();
  await scheduler.stop();
  await cluster.close();
  rmSync(directory, { recursive: true, force: true });
});

const schedulerDirectory = (): string => join(directory, 'scheduler');
const archiveDirectory = (): string => join(directory, 'archive');
const record = () => readRecord(stateOf(schedulerDirectory()));

function start(): void {
  scheduler = startScheduler({
    masterUrl: cluster.masterUrl,
    directory: schedulerDirectory(),
    args: [
      ...['--artifact', 'checkout', '--cpus', '0.2', '--mem', '256'],
      ...['--disk', '1024', '--quota-backend-bytes', '100MiB'],
      ...['--archive', archiveDirectory(), '--archive-proof-interval', '1s'],
    ],
  });
}

const awaitArchive = async (
  what: string,
  condition: (archive: PublishedArchive) => boolean,
): Promise<PublishedArchive> =>
  await until(what, 90_000, async () => {
    const { archive } = await scheduler.view();
    return archive !== null && condition(archive) ? archive : null;
  });

function startWriting(): Ledger {
  const urls = record().seats.map(clientUrlOf);
  const ledger = createLedger({
    clock,
    endpoints: () => urls,
    open: (url) => createKvClient({ url }, clock),
    prefix: 'archived/',
  });
  const stop = new AbortController();
  const running = ledger.run(stop.signal);
  stopWriting = async () => {
    stop.abort();
    await running;
  };
  return ledger;
}
const awaitWrites = async (ledger: Ledger, count: number): Promise<void> => {
  const target = ledger.acknowledged() + count;
  await until(`${count} more writes`, 60_000, () => ledger.acknowledged() >= target);
};

/** Restores the archive and returns the acknowledged writes that are missing from the restored data. */
async function missingFromArchive(ledger: Ledger): Promise<readonly string[]> {
  const store = await openDirectoryArchiveStore(archiveDirectory(), { readOnly: true });
  const archive = await openArchive(store, { archiveId: null, owner: null }, never);
  const { report, snapshot } = await restoreTo(archive, null, directory);
  expect(report.proofs.agreeing).toBeGreaterThan(0);
  await snapshot.close();
  const [binary] = RESTORABLE;
  if (binary === undefined) throw new Error('no etcd release with a snapshot restore tool was found');
  const data = join(directory, 'restored');
  await restoreSnapshot(binary, snapshot.path, data);
  return await missingFromData(binary, data, ledger);
}

describe.skipIf(lacks('etcd') || RESTORABLE.length === 0)('an archived cluster', () => {
  test('has every write in its archive after the scheduler was killed and restarted', async () => {
    start();
    await awaitArchive(
      'archiving to start',
      ({ state, lastFull }) => state === 'following' && lastFull !== null,
    );
    const { archive: recorded } = record();
    expect(recorded).toMatchObject({ place: archiveDirectory(), made: true });
    const ledger = startWriting();
    await awaitWrites(ledger, 500);
    await scheduler.kill();
    await awaitWrites(ledger, 500);
    start();
    await awaitArchive('archiving to resume', ({ state }) => state === 'following');
    await awaitWrites(ledger, 500);
    await stopWriting();
    const { id } = await awaitArchive(
      'all writes are archived and verified',
      ({ archivedRevision, seenRevision, lastProof }) =>
        Number(archivedRevision) > ledger.acknowledged() &&
        archivedRevision === seenRevision &&
        lastProof?.revision === seenRevision,
    );
    expect(id).toBe(recorded?.id);
    expect(await scheduler.stop()).toBe(0);

    const store = await openDirectoryArchiveStore(archiveDirectory(), { readOnly: true });
    const archive = await openArchive(store, { archiveId: id, owner: record().cluster }, never);
    const { epochs, problems } = await verifyArchive(archive, { signal: never });
    expect(problems.map(({ problem }) => problem)).toEqual([]);
    expect(epochs.map(({ gaps, runs }) => [gaps.map(({ reason }) => reason), runs.length])).toEqual([
      [['begin'], 1],
    ]);
    expect(await missingFromArchive(ledger)).toEqual([]);
  });
});
