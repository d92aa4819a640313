import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import { createKvClient } from '../../src/etcd/client.ts';
import { readPin } from '../../src/protocol/artifact-pin.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { restorableBinaries, withRestored } from '../archive/checks.ts';
import { runCli } from '../cli/run-cli.ts';
import { etcdProcesses } from '../e2e/etcd-on-mesos.ts';
import { type SchedulerProcess, stateOf } from '../e2e/scheduler-process.ts';
import { lacksZooKeeper, skipUnless, skipWithout } from '../needs.ts';
import { PHASE_MS_MAX, type SettledCluster, seatOf, startTrial, type Trial } from '../production/trial.ts';
import { clock, until } from '../wait.ts';
import { startZooKeeper } from '../zookeeper-server.ts';
import { exitCodes, expectCompatible, observeApi } from './answers.ts';
import { RELEASE, releasedProgram } from './released-program.ts';

/*
 * Tests the current build against the latest release. Schedulers of the two versions take over from each other while
 * the members keep running, and the API and CLI responses stay backward compatible.
 */

const CURRENT = resolve(import.meta.dirname, '../../dist/etcd-mesos.js');

/** The path to the entry script of the latest release. */
let releasedEntry = '';
let trial: Trial | null = null;

beforeAll(async () => {
  releasedEntry = (await releasedProgram()) ?? '';
});
beforeEach((context) => {
  skipWithout(context, 'etcd', 'etcdctl', 'setpriv', 'git', 'tar');
  const skipReason = `release ${RELEASE} is not in the Git history; run git fetch --unshallow`;
  skipUnless(context, releasedEntry !== '', skipReason);
});
afterEach(async ({ task }) => {
  await trial?.end(task.result?.state === 'fail');
  trial = null;
});

/** Starts a local Mesos with three agents. `environment` is passed to the schedulers. */
async function start(environment: Readonly<Record<string, string>> = {}): Promise<Trial> {
  // Run the release's own local Mesos, because the release cannot parse the version information reported by the current
  // local Mesos or by Mesos 1.11.
  const program = [process.execPath, releasedEntry] as const;
  trial = await startTrial('compatibility', 3, { environment, program });
  return trial;
}

/**
 * Starts a scheduler from a build and waits until it is active. Startup includes packing the tarball, unless the
 * artifact is `checkout`.
 */
async function startBuilt(trial: Pick<Trial, 'startBuilt'>, program: string): Promise<SchedulerProcess> {
  const scheduler = trial.startBuilt(program);
  await until('an active scheduler', PACKED_MS_MAX, async () => (await scheduler.view()).cluster);
  return scheduler;
}
const PACKED_MS_MAX = 300_000;
/** Allows time to pack two tarballs on a busy machine. */
const TAKE_OVERS_MS_MAX = 1_200_000;
/** Makes members run directly from the build directory, so that no tarball is packed. */
const CHECKOUT = { ETCD_MESOS_ARTIFACT: 'checkout' };

/** Returns each seat's task ID and etcd PID. */
function running({ cluster, seats }: ClusterRecord): unknown {
  const pids = new Map(etcdProcesses(cluster).map(({ seat, pid }) => [seat, pid]));
  return Object.fromEntries(seats.map(({ id, task }) => [id, { task, pid: pids.get(id) }]));
}

/** Starts the next scheduler and checks that it finds every member healthy and restarts none. */
async function takeOver(
  trial: Trial,
  before: SettledCluster,
  entry: string,
): Promise<{ scheduler: SchedulerProcess; cluster: SettledCluster }> {
  const processes = running(before.record);
  const { generation } = before.record;
  const scheduler = await startBuilt(trial, entry);
  await until('the scheduler reports every member as healthy', PHASE_MS_MAX, async () => {
    const { health, members } = await scheduler.view();
    return health.state === 'healthy' && members.length === 3 && members.every(({ healthy }) => healthy);
  });
  const cluster = await trial.settled(
    'the cluster is taken over',
    (record) => record.generation > generation,
  );
  expect(running(cluster.record)).toEqual(processes);
  expect(cluster.voters).toEqual(before.voters);
  return { scheduler, cluster };
}

/** Kills a supervisor, and checks that its member restarts with its data and no other member is affected. */
async function relaunch(trial: Trial, before: SettledCluster, slot: string): Promise<SettledCluster> {
  const seat = seatOf(before, slot);
  const task = trial.mesos.tasks(trial.agentOf(seat)).find(({ taskId }) => taskId === seat.task);
  process.kill(task?.taskPid ?? Number.NaN, 'SIGKILL');
  const after = await trial.settled(`${slot} is relaunched`, (record) =>
    record.seats.some(({ id, task }) => id === seat.id && task !== seat.task),
  );
  expect(after.voters).toEqual(before.voters);
  for (const other of before.record.seats.filter(({ id }) => id !== seat.id)) {
    expect(seatOf(after, other.slot).task).toBe(other.task);
  }
  return after;
}

const artifactOf = ({ pinned }: Seat) => readPin(pinned.artifact).id;

test('a command that fails has the same exit code as in the release', async () => {
  const released = await exitCodes(releasedEntry);
  expect(new Set(Object.values(released)).size).toBeGreaterThan(2);
  expect(await exitCodes(CURRENT)).toEqual(released);
});

test(
  'released and current schedulers take over from each other without restarting tasks',
  async () => {
    const trial = await start();
    let scheduler = await startBuilt(trial, releasedEntry);
    let cluster = await trial.settled('the released scheduler to form the cluster');
    const writer = await trial.startWriter();
    const old = artifactOf(seatOf(cluster, 'etcd-0'));
    expect(await scheduler.stop()).toBe(0);

    ({ scheduler, cluster } = await takeOver(trial, cluster, CURRENT));
    cluster = await relaunch(trial, cluster, 'etcd-0');
    expect(artifactOf(seatOf(cluster, 'etcd-0'))).toBe(old);
    await scheduler.stop();

    // Simulate a scheduler on another machine, which lacks the members' tarball. A terminated member must then be
    // relaunched with the current tarball.
    const kept = join(stateOf(trial.directory), 'artifacts');
    for (const name of readdirSync(kept)) rmSync(join(kept, name), { recursive: true });
    ({ scheduler, cluster } = await takeOver(trial, cluster, CURRENT));
    cluster = await relaunch(trial, cluster, 'etcd-1');
    expect(artifactOf(seatOf(cluster, 'etcd-1'))).not.toBe(old);
    await scheduler.stop();

    ({ scheduler, cluster } = await takeOver(trial, cluster, releasedEntry));
    cluster = await relaunch(trial, cluster, 'etcd-1');
    cluster = await relaunch(trial, cluster, 'etcd-2');
    await scheduler.stop();

    ({ scheduler, cluster } = await takeOver(trial, cluster, CURRENT));
    await writer.awaitWrite();
    await writer.stop();
    await trial.expectAllWrites(cluster, writer.ledger);
  },
  TAKE_OVERS_MS_MAX,
);

test('the release refuses to start after a cancelled uninstall has upgraded the record schema', async () => {
  const trial = await start(CHECKOUT);
  const first = await startBuilt(trial, CURRENT);
  const { record } = await trial.settled('the members');
  await first.stop();
  const scheduler = trial.start('--uninstall=true');
  await until('a pending uninstall', PHASE_MS_MAX, async () => (await scheduler.view()).uninstall !== null);
  const args = ['uninstall', '--cancel', '--scheduler', scheduler.apiUrl() ?? ''];
  expect((await runCli(args, {}, null, PHASE_MS_MAX)).code).toBe(0);
  await scheduler.stop();
  const { code, stderr } = await trial.startBuilt(releasedEntry).ended;
  expect([code, stderr]).toEqual([5, expect.stringContaining('has schema 4, this build reads up to 3')]);
  expect(running(trial.record())).toEqual(running(record));
});

test('an archive created by the release can be extended and restored, and the API and CLI stay compatible', async () => {
  const archiveDirectory = mkdtempSync(join(tmpdir(), 'etcd-mesos-compatibility-archive-'));
  const trial = await start({ ...CHECKOUT, ETCD_MESOS_ARCHIVE: archiveDirectory });
  try {
    let scheduler = await startBuilt(trial, releasedEntry);
    let cluster = await trial.settled('the released scheduler to form the cluster');
    const first = await awaitArchived(scheduler, await put(cluster, 'first'));
    const released = await observeApi(scheduler.apiUrl() ?? '', releasedEntry);
    await scheduler.stop();

    ({ scheduler, cluster } = await takeOver(trial, cluster, CURRENT));
    const second = await awaitArchived(scheduler, await put(cluster, 'second'));
    expect(second.id).toBe(first.id);
    for (const program of [releasedEntry, CURRENT]) {
      expectCompatible(released, await observeApi(scheduler.apiUrl() ?? '', program));
    }
    expect(await restoreValue(trial, archiveDirectory, first.revision)).toBe('first');
    expect(await restoreValue(trial, archiveDirectory, second.revision)).toBe('second');
    await scheduler.stop();

    ({ scheduler, cluster } = await takeOver(trial, cluster, releasedEntry));
    const third = await awaitArchived(scheduler, await put(cluster, 'third'));
    expect(third.id).toBe(first.id);
    expect(await restoreValue(trial, archiveDirectory, first.revision)).toBe('first');
    expect(await restoreValue(trial, archiveDirectory, third.revision)).toBe('third');
  } finally {
    rmSync(archiveDirectory, { recursive: true, force: true });
  }
});

/** Writes the key that is read after the restore. Returns the revision of the write. */
async function put({ record }: SettledCluster, value: string): Promise<bigint> {
  const [seat] = record.seats;
  if (seat === undefined) throw new Error('the record has no member');
  const client = createKvClient({ url: clientUrlOf(seat) }, clock);
  try {
    return BigInt((await client.put(KEY, value, AbortSignal.timeout(PHASE_MS_MAX))).revision);
  } finally {
    client.close();
  }
}
const KEY = 'written-by';

/** Waits until the archive contains this revision and a full backup. */
async function awaitArchived(
  scheduler: SchedulerProcess,
  revision: bigint,
): Promise<{ readonly id: string | null; readonly revision: bigint }> {
  return await until(`revision ${revision} is archived`, PHASE_MS_MAX, async () => {
    const { archive } = await scheduler.view();
    const isArchived = archive?.lastFull != null && BigInt(archive.archivedRevision) >= revision;
    return isArchived ? { id: archive.id, revision } : null;
  });
}

/** Restores a revision with the current build and returns the restored value of `KEY`. */
async function restoreValue(trial: Trial, archive: string, revision: bigint): Promise<string | null> {
  const directory = mkdtempSync(join(trial.directory, 'restored-'));
  const file = join(directory, 'snapshot.db');
  const args = ['restore', `--archive=${archive}`, `--to=${revision}`, `--snapshot-file=${file}`];
  const { code, stderr } = await runCli(args, {}, null, PHASE_MS_MAX);
  expect(code, stderr).toBe(0);
  const binary = restorableBinaries()[0];
  if (binary === undefined) throw new Error('no etcd release with a snapshot restore tool was found');
  let value: string | null = null;
  await withRestored(binary, file, join(directory, 'data'), async ({ etcd3 }) => {
    value = await etcd3.get(KEY).string();
  });
  return value;
}

test('schedulers of both versions take over from each other with their state in ZooKeeper', async (context) => {
  if (lacksZooKeeper()) context.skip('ZooKeeper is missing');
  const zooKeeper = await startZooKeeper();
  try {
    const trial = await start({
      ...CHECKOUT,
      ETCD_MESOS_ZK_FRAMEWORK_PERSIST: `zk://${zooKeeper.address}/etcd`,
    });
    let generation = 0;
    let members: unknown = null;
    for (const program of [releasedEntry, CURRENT, releasedEntry]) {
      const scheduler = await startBuilt(trial, program);
      const view = await until('three healthy members', PHASE_MS_MAX, async () => {
        const now = await scheduler.view();
        return now.health.state === 'healthy' && now.health.healthyVoters === 3 ? now : null;
      });
      const now = view.members.map(({ slot, task, memberId }) => ({ slot, task, memberId }));
      members ??= now;
      expect(now).toEqual(members);
      expect(view.framework.generation).toBeGreaterThan(generation);
      ({ generation } = view.framework);
      expect(await scheduler.stop()).toBe(0);
    }
  } finally {
    await zooKeeper.dispose();
  }
});
