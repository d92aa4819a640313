import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { ArchiveSurvey } from '../../src/backup/upkeep/survey.ts';
import type { Verification } from '../../src/backup/upkeep/verify.ts';
import type { Ledger } from '../../src/drills/ledger.ts';
import type { PublishedArchive } from '../../src/protocol/api/archive-view.ts';
import { runCli } from '../cli/run-cli.ts';
import { type S3Server, s3ServerProgram, startS3Server } from '../contract/archive-store/s3-server.ts';
import type { SchedulerProcess } from '../e2e/scheduler-process.ts';
import { lacks } from '../needs.ts';
import { PHASE_MS_MAX, startTrial, type Trial } from '../production/trial.ts';
import type { Writer } from '../production/writer.ts';
import { restoreProgram, scenarioEtcd } from '../real-etcd/binaries.ts';
import { until } from '../wait.ts';
import { missingFromData } from './checks.ts';

/** A scheduler archives a cluster to a real S3 server while a client writes steadily. */

const program = s3ServerProgram();
const binary = scenarioEtcd();

describe.skipIf(program === null || lacks('setpriv'))('an archive in S3', () => {
  let server: S3Server;
  let trial: Trial;
  let scheduler: SchedulerProcess;
  let writer: Writer;
  let environment: Readonly<Record<string, string>>;
  const archiveUrl = 's3://bucket/clusters/etcd';

  beforeEach(async () => {
    server = await startS3Server(program ?? '');
    ({ environment } = server);
    trial = await startTrial('s3', 3, { environment });
    start();
    await awaitArchive(
      'the archive follows the cluster',
      ({ state, lastFull }) => state === 'following' && lastFull !== null,
    );
    writer = await trial.startWriter();
  });
  afterEach(async ({ task }) => {
    await trial.end(task.result?.state === 'fail');
    await server.close();
  });

  const endpoint = (): string => server.front.endpoint;
  const start = (): void => {
    scheduler = trial.start(
      ...['--archive', archiveUrl, '--archive-s3-endpoint', endpoint()],
      ...['--archive-s3-path-style', 'true', '--archive-proof-interval', '1s'],
    );
  };
  const awaitArchive = async (
    what: string,
    condition: (archive: PublishedArchive) => boolean,
  ): Promise<PublishedArchive> =>
    await until(what, PHASE_MS_MAX, async () => {
      const { archive } = await scheduler.view();
      return archive !== null && condition(archive) ? archive : null;
    });
  const awaitWrites = async (count: number): Promise<void> => {
    const target = writer.ledger.acknowledged() + count;
    await until(`${count} more writes`, PHASE_MS_MAX, () => writer.ledger.acknowledged() >= target);
  };

  const runOnArchive = async (...args: readonly string[]): Promise<string> => {
    const flags = ['--archive', archiveUrl, '--s3-endpoint', endpoint(), '--s3-path-style'];
    const { code, stdout, stderr } = await runCli([...args, ...flags], environment, null, PHASE_MS_MAX);
    expect(code, stdout + stderr).toBe(0);
    return stdout;
  };
  /** Acknowledged writes that are missing in an etcd restored from the archive. */
  const missingFromArchive = async (ledger: Ledger): Promise<readonly string[]> => {
    const data = join(trial.directory, 'restored');
    const peer = 'http://127.0.0.1:2380';
    const member = ['--name', 'm0', '--initial-cluster', `m0=${peer}`, '--initial-advertise-peer-urls', peer];
    await runOnArchive(
      ...['restore', '--data-dir', data, ...member, '--all-hashes'],
      ...['--etcdutl', restoreProgram(binary) ?? ''],
    );
    return await missingFromData(binary, data, ledger);
  };
  /**
   * Checks that the log has only its initial gap, that a restore matches all recorded hashes, and that no acknowledged
   * write is missing.
   */
  const expectCompleteArchive = async (): Promise<void> => {
    await writer.stop();
    await awaitArchive(
      'all revisions are archived',
      ({ state, archivedRevision, seenRevision, lastProof }) => {
        const isComplete = Number(archivedRevision) > writer.ledger.acknowledged();
        return state === 'following' && isComplete && lastProof?.revision === seenRevision;
      },
    );
    expect(await scheduler.stop()).toBe(0);
    const listed = JSON.parse(await runOnArchive('backup', 'list', '--json')) as ArchiveSurvey;
    expect(listed.epochs.map(({ restorable }) => restorable.length)).toEqual([1]);
    const { epochs, problems } = JSON.parse(await runOnArchive('backup', 'verify', '--json')) as Verification;
    expect(problems).toEqual([]);
    expect(epochs.map(({ gaps, runs }) => [gaps.map(({ reason }) => reason), runs.length])).toEqual([
      [['begin'], 1],
    ]);
    expect(await missingFromArchive(writer.ledger)).toEqual([]);
  };

  test('has every acknowledged write after the scheduler was killed and replaced', async () => {
    await awaitWrites(40);
    await scheduler.kill();
    await awaitWrites(40);
    start();
    await awaitArchive('the archive follows the cluster again', ({ state }) => state === 'following');
    const now = await trial.cli('backup', 'now', '--reason', 'a test');
    expect(now.stdout).toContain('was taken and verified');
    expect(now.code).toBe(0);
    await awaitWrites(40);
    await expectCompleteArchive();
  });

  test.for([
    ['was unresponsive', 'SIGSTOP'],
    ['was down', 'SIGKILL'],
  ] as const)('has every acknowledged write after the server %s for a while', async ([, signal]) => {
    await awaitWrites(40);
    server.signal(signal);
    await awaitArchive('the outage is reported', ({ state }) => state === 'away');
    await awaitWrites(40);
    const status = await trial.cli('backup', 'status');
    expect(status.stdout).toContain(`${archiveUrl}: the storage is not accepting writes`);
    expect(status.code).toBe(1);
    // Revisions are spooled to disk so that they survive a scheduler restart.
    await awaitArchive('revisions are spooled', ({ spooledBytes }) => spooledBytes > 0);
    if (signal === 'SIGSTOP') server.signal('SIGCONT');
    else await server.start();
    await awaitArchive(
      'the spool is written to the archive',
      ({ state, spooledBytes }) => state === 'following' && spooledBytes === 0,
    );
    const after = await trial.cli('backup', 'status');
    expect(after.code, after.stdout).toBe(0);
    await expectCompleteArchive();
  });
});
