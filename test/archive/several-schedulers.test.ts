import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { openArchive } from '../../src/backup/log/archive.ts';
import { verifyArchive } from '../../src/backup/upkeep/verify.ts';
import { type BackupAnswer, backupAnswerSchema } from '../../src/protocol/api/answers.ts';
import type { PublishedArchive } from '../../src/protocol/api/archive-view.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { never } from '../backup/sample-log.ts';
import { runCli } from '../cli/run-cli.ts';
import { lacks, lacksZooKeeper } from '../needs.ts';
import type { PausableScheduler } from '../production/pausable-scheduler.ts';
import { SETTLE_MS, type SeveralSchedulers, startSeveral } from '../production/several-schedulers.ts';
import type { Writer } from '../production/writer.ts';
import { ADMIN_TOKEN } from '../readme-set-up.ts';
import { scenarioEtcd } from '../real-etcd/binaries.ts';
import { createKvClient } from '../real-etcd/kv-client.ts';
import { clock, until } from '../wait.ts';
import { restoreTo, withRestored } from './checks.ts';

/** Several schedulers share one archive and their state in ZooKeeper. Only the active scheduler archives. */

const binary = scenarioEtcd();
/** The call before which the scheduler is paused. By the 100th append, the client has been writing for a while. */
const APPEND = 'archive append 100';

describe.skipIf(lacks('setpriv') || lacksZooKeeper())('an archive shared by several schedulers', () => {
  let directory: string;
  let world: SeveralSchedulers;
  let writer: Writer;

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-several-archived-'));
    world = await startSeveral();
  });
  afterEach(async ({ task }) => {
    const hasFailed = task.result?.state === 'fail';
    await world.close(hasFailed);
    if (!hasFailed) rmSync(directory, { recursive: true, force: true });
  });

  const archiveDirectory = (): string => join(directory, 'archive');
  const start = (name: string, ...pausesBefore: readonly string[]): PausableScheduler =>
    world.start(name, {
      pausesBefore,
      args: [
        ...['--archive', archiveDirectory()],
        // Archive each revision separately, so that there is always a write in progress.
        ...['--archive-segment-interval', '0s', '--archive-proof-interval', '1s'],
      ],
    });
  /** Starts an active scheduler, a standby, and a client that writes continuously. */
  const startTwoSchedulers = async (
    ...pausesBefore: readonly string[]
  ): Promise<readonly [PausableScheduler, PausableScheduler]> => {
    const first = start('a', ...pausesBefore);
    await world.awaitLeader([first]);
    const second = start('b');
    await world.settled('three members');
    await awaitArchive(first, 'the first scheduler is archiving');
    writer = await world.startWriter();
    await until('the standby knows the active scheduler', SETTLE_MS, async () => {
      return (await second.liveness()).leader === first.url();
    });
    return [first, second];
  };
  const awaitArchive = async (
    scheduler: PausableScheduler,
    what: string,
    condition: (archive: PublishedArchive) => boolean = () => true,
  ): Promise<PublishedArchive> =>
    await until(what, SETTLE_MS, async () => {
      const { archive } = await scheduler.view();
      return archive?.state === 'following' && archive.lastFull !== null && condition(archive)
        ? archive
        : null;
    });
  const awaitWrites = async (count: number): Promise<void> => {
    const target = writer.ledger.acknowledged() + count;
    await until(`${count} more writes`, SETTLE_MS, () => writer.ledger.acknowledged() >= target);
  };
  /**
   * Checks that the archive has a single gapless log that contains all acknowledged writes. Late writes from the
   * previously active scheduler must not be part of the log.
   */
  const expectCompleteArchive = async (active: PausableScheduler): Promise<void> => {
    await writer.stop();
    const { archivedRevision } = await awaitArchive(active, 'all revisions are archived', (archive) => {
      const isComplete = Number(archive.archivedRevision) > writer.ledger.acknowledged();
      return isComplete && archive.lastProof?.revision === archive.seenRevision;
    });
    const store = await openDirectoryArchiveStore(archiveDirectory(), { readOnly: true });
    const { cluster } = await world.record();
    const archive = await openArchive(store, { archiveId: null, owner: cluster }, never);
    const { epochs, problems } = await verifyArchive(archive, { signal: never });
    // Ignore the trailing bytes that the previously active scheduler appended.
    expect(problems.filter(({ problem }) => !problem.includes('are an incomplete frame'))).toEqual([]);
    expect(epochs.map(({ gaps, runs }) => [gaps.map(({ reason }) => reason), runs.length])).toEqual([
      [['begin'], 1],
    ]);
    const { snapshot, report } = await restoreTo(archive, null, directory);
    expect(report.revision).toBe(archivedRevision);
    expect(report.proofs.disagreeing).toEqual([]);
    expect(report.proofs.agreeing).toBeGreaterThan(0);
    await snapshot.close();
    await withRestored(binary, snapshot.path, join(directory, 'restored'), async ({ url }) => {
      const client = createKvClient({ url }, clock);
      try {
        expect(await writer.ledger.missingFrom(client, never)).toEqual([]);
      } finally {
        client.close();
      }
    });
  };

  test('a scheduler paused mid-write is fenced when it resumes, and does not fork the archive', async () => {
    const [first, second] = await startTwoSchedulers(APPEND);
    await until('the first scheduler is paused just before a write', SETTLE_MS, () => {
      return first.journal().some(({ moment, kinds }) => moment === 'paused' && kinds.includes(APPEND));
    });
    await world.awaitLeader([second]);
    await awaitArchive(second, 'the second scheduler is archiving');
    await awaitWrites(50);
    first.kill('SIGCONT');
    await until('the first scheduler has finished the write', SETTLE_MS, () => {
      return first.journal().some(({ moment, kinds }) => moment === 'after' && kinds.includes(APPEND));
    });
    await until('the first scheduler is on standby', SETTLE_MS, async () => {
      const { role, leader } = await first.liveness();
      return role === 'standby' && leader === second.url();
    });
    await awaitWrites(50);
    await awaitArchive(second, 'the second scheduler is still archiving');
    await expectCompleteArchive(second);
  });

  test('a full backup that is requested from a standby is taken by the active scheduler', async () => {
    const [first, second] = await startTwoSchedulers();
    const request = async (path: string, init: RequestInit = {}): Promise<BackupAnswer> => {
      const headers = { 'content-type': 'application/json', authorization: `Bearer ${ADMIN_TOKEN}` };
      const response = await fetch(`${second.url()}${path}`, { ...init, headers });
      expect([200, 202]).toContain(response.status);
      return backupAnswerSchema.parse(await response.json());
    };
    let result = await request('/v1/backup', {
      method: 'POST',
      body: JSON.stringify({ reason: 'through a standby' }),
    });
    const taken = await until('the full backup is taken', SETTLE_MS, async () => {
      if (result.outcome === 'under-way') result = await request(`/v1/backup/requests/${result.id}`);
      return result.outcome === 'taken' ? result : null;
    });
    expect((await first.view()).archive?.lastFull?.name).toBe(taken.name);

    const refused = await fetch(`${second.url()}/v1/backup`, {
      method: 'POST',
      headers: { 'x-forwarded-for': '10.9.9.9' },
    });
    expect(refused.status).toBe(401);
    const command = await runCli([
      'backup',
      'now',
      '--scheduler',
      second.url(),
      '--token-file',
      world.tokenFile,
    ]);
    expect(command.stdout).toContain('was taken and verified');
    expect(command.code).toBe(0);
    await expectCompleteArchive(first);
  });
});
