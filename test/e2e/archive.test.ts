import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { openArchive } from '../../src/backup/log/archive.ts';
import { verifyArchive } from '../../src/backup/upkeep/verify.ts';
import type { Ledger } from '../../src/drills/ledger.ts';
import type { PublishedArchive } from '../../src/protocol/api/archive-view.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { missingFromData, restoreTo } from '../archive/checks.ts';
import { restoreSnapshot } from '../archive/lone-etcd.ts';
import { lacks } from '../needs.ts';
import { startTrial, type Trial } from '../production/trial.ts';
import { scenarioEtcd } from '../real-etcd/binaries.ts';
import { until } from '../wait.ts';

/** Tests archiving under continuous writes while the scheduler is killed and restarted. */

const never = new AbortController().signal;
let trial: Trial;

beforeEach(async () => {
  trial = await startTrial('archived', 3);
});
afterEach(async ({ task }) => await trial.end(task.result?.state === 'fail'));

const archiveDirectory = (): string => join(trial.directory, 'archive');
const start = (): unknown => trial.start('--archive', archiveDirectory(), '--archive-proof-interval', '1s');

const awaitArchive = async (
  what: string,
  condition: (archive: PublishedArchive) => boolean,
): Promise<PublishedArchive> =>
  await until(what, 90_000, async () => {
    const { archive } = await trial.scheduler().view();
    return archive !== null && condition(archive) ? archive : null;
  });

const awaitWrites = async (ledger: Ledger, count: number): Promise<void> => {
  const target = ledger.acknowledged() + count;
  await until(`${count} more writes`, 60_000, () => ledger.acknowledged() >= target);
};

/** Restores the archive and returns the acknowledged writes that are missing from the restored data. */
async function missingFromArchive(ledger: Ledger): Promise<readonly string[]> {
  const store = await openDirectoryArchiveStore(archiveDirectory(), { readOnly: true });
  const archive = await openArchive(store, { archiveId: null, owner: null }, never);
  const { report, snapshot } = await restoreTo(archive, null, trial.directory);
  expect(report.proofs.agreeing).toBeGreaterThan(0);
  await snapshot.close();
  const binary = scenarioEtcd();
  const data = join(trial.directory, 'restored');
  await restoreSnapshot(binary, snapshot.path, data);
  return await missingFromData(binary, data, ledger);
}

describe.skipIf(lacks('etcd'))('an archived cluster', () => {
  test('has every write in its archive after the scheduler was killed and restarted', async () => {
    start();
    await awaitArchive(
      'archiving to start',
      ({ state, lastFull }) => state === 'following' && lastFull !== null,
    );
    const { archive: recorded } = trial.record();
    expect(recorded).toMatchObject({ place: archiveDirectory(), made: true });
    const { ledger, stop } = await trial.startWriter();
    await awaitWrites(ledger, 50);
    await trial.scheduler().kill();
    await awaitWrites(ledger, 50);
    start();
    await awaitArchive('archiving to resume', ({ state }) => state === 'following');
    await awaitWrites(ledger, 50);
    await stop();
    const { id } = await awaitArchive(
      'all writes are archived and verified',
      ({ archivedRevision, seenRevision, lastProof }) =>
        Number(archivedRevision) > ledger.acknowledged() &&
        archivedRevision === seenRevision &&
        lastProof?.revision === seenRevision,
    );
    expect(id).toBe(recorded?.id);
    expect(await trial.scheduler().stop()).toBe(0);

    const store = await openDirectoryArchiveStore(archiveDirectory(), { readOnly: true });
    const archive = await openArchive(store, { archiveId: id, owner: trial.record().cluster }, never);
    const { epochs, problems } = await verifyArchive(archive, { signal: never });
    expect(problems.map(({ problem }) => problem)).toEqual([]);
    expect(epochs.map(({ gaps, runs }) => [gaps.map(({ reason }) => reason), runs.length])).toEqual([
      [['begin'], 1],
    ]);
    expect(await missingFromArchive(ledger)).toEqual([]);
  });
});
