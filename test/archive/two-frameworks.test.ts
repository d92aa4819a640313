import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { openArchive } from '../../src/backup/log/archive.ts';
import { verifyArchive } from '../../src/backup/upkeep/verify.ts';
import type { LocalCluster } from '../../src/local/cluster/local-cluster.ts';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { startLocalCluster } from '../../src/runtime/trial/start-local-cluster.ts';
import { never } from '../backup/sample-log.ts';
import { readRecord } from '../e2e/etcd-on-mesos.ts';
import { type SchedulerProcess, startScheduler, stateOf } from '../e2e/scheduler-process.ts';
import { smallAgents } from '../e2e/small-agents.ts';
import { lacks } from '../needs.ts';
import { until } from '../wait.ts';

/** Two frameworks on one Mesos cluster are configured with the same archive. The first framework owns it. */

const PHASE_MS_MAX = 120_000;
/** Exit code for a first start that is rejected because of existing data. */
const NOT_FIRST_START = 8;

describe.skipIf(lacks('etcd', 'setpriv'))('an archive that is configured for two frameworks', () => {
  let directory: string;
  let mesos: LocalCluster;
  const running = new Set<SchedulerProcess>();

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-two-archived-'));
    mesos = await startLocalCluster({
      directory: join(directory, 'mesos'),
      agents: smallAgents(['a', 'b', 'c']),
      allocationIntervalMs: 100,
    });
  });
  afterEach(async ({ task }) => {
    for (const scheduler of running) await scheduler.stop();
    await mesos.close();
    if (task.result?.state === 'fail') console.log(`the files of the failed test are in ${directory}`);
    else rmSync(directory, { recursive: true, force: true });
  });

  const archiveDirectory = (): string => join(directory, 'archive');
  const directoryOf = (name: string): string => join(directory, name);
  const recordOf = (name: string) => readRecord(stateOf(directoryOf(name)));
  const start = (name: string, ...args: readonly string[]): SchedulerProcess => {
    const scheduler = startScheduler({
      masterUrl: mesos.masterUrl,
      directory: directoryOf(name),
      args: [
        ...['--framework-name', name, '--cluster-size', '1', '--artifact', 'checkout'],
        ...['--cpus', '0.2', '--mem', '256', '--disk', '1024', ...args],
      ],
    });
    running.add(scheduler);
    return scheduler;
  };
  const archiveArgs = (): readonly string[] => ['--archive', archiveDirectory()];
  const stop = async (scheduler: SchedulerProcess): Promise<void> => {
    expect(await scheduler.stop()).toBe(0);
    running.delete(scheduler);
  };
  const awaitView = async (
    scheduler: SchedulerProcess,
    what: string,
    condition: (view: PublishedView) => boolean,
  ): Promise<PublishedView> =>
    await until(what, PHASE_MS_MAX, async () => {
      const view = await scheduler.view();
      return condition(view) ? view : null;
    });
  const isFollowing = ({ archive }: PublishedView): boolean =>
    archive?.state === 'following' && archive.lastFull !== null;

  test('belongs to the first framework, while the second framework keeps running without writing to it', async () => {
    const first = start('first', ...archiveArgs());
    const second = start('second');
    await awaitView(first, 'the first framework is archiving', isFollowing);
    await awaitView(second, 'the second cluster is healthy', ({ health }) => health.state === 'healthy');
    await stop(first);
    await stop(second);
    const owner = recordOf('first').cluster;
    const other = recordOf('second').cluster;

    const before = contentOf(archiveDirectory());
    const rejected = start('second', ...archiveArgs());
    const { archive, warnings } = await awaitView(rejected, 'the archive is rejected', (view) => {
      return view.archive?.state === 'refused';
    });
    expect(archive?.problem).toContain(
      `${archiveDirectory()} holds the archive of ${owner}, not of ${other}. Use a separate archive for each cluster.`,
    );
    expect(warnings.map(({ code }) => code)).toContain('archive-refused');
    await awaitView(rejected, 'the cluster is healthy', ({ health }) => health.state === 'healthy');
    expect(contentOf(archiveDirectory())).toEqual(before);

    const again = start('first', ...archiveArgs());
    await awaitView(again, 'the first framework is archiving again', isFollowing);
    expect((await rejected.view()).archive?.state).toBe('refused');
    await stop(rejected);
    await stop(again);
    const store = await openDirectoryArchiveStore(archiveDirectory(), { readOnly: true });
    const own = await openArchive(store, { archiveId: null, owner }, never);
    const { epochs, problems } = await verifyArchive(own, { signal: never });
    expect(problems).toEqual([]);
    expect(epochs.map(({ gaps }) => gaps.map(({ reason }) => reason))).toEqual([['begin']]);
  });

  test('prevents the first start of another framework, which reports the reason', async () => {
    const first = start('first', ...archiveArgs());
    await awaitView(first, 'the first framework is archiving', isFollowing);
    await stop(first);
    const before = contentOf(archiveDirectory());
    const { code, stderr } = await start('other', ...archiveArgs()).ended;
    expect(stderr).toContain(`of cluster ${recordOf('first').cluster}`);
    expect(stderr).toContain('needs a separate --archive');
    expect(code).toBe(NOT_FIRST_START);
    expect(contentOf(archiveDirectory())).toEqual(before);
  });
});

/** The hash of every file. */
function contentOf(directory: string): Readonly<Record<string, string>> {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true }).filter((entry) =>
    entry.isFile(),
  );
  return Object.fromEntries(
    files
      .map(({ parentPath, name }) => join(parentPath, name))
      .toSorted()
      .map((file) => [file, createHash('sha256').update(readFileSync(file)).digest('hex')]),
  );
}
