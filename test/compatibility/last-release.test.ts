import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, type TestContext, test } from 'vitest';
import { readPin } from '../../src/protocol/artifact-pin.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import { resolveOptions } from '../../src/protocol/options/option-sources.ts';
import type * as optionTable from '../../src/protocol/options/options.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { restorableBinaries, withRestored } from '../archive/checks.ts';
import { PROGRAM as CURRENT } from '../built-program.ts';
import { runCli } from '../cli/run-cli.ts';
import { etcdProcesses } from '../e2e/etcd-on-mesos.ts';
import { type SchedulerProcess, stateOf } from '../e2e/scheduler-process.ts';
import { lacksZooKeeper, skipWithout } from '../needs.ts';
import { PHASE_MS_MAX, type SettledCluster, seatOf, startTrial, type Trial } from '../production/trial.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { createKvClient } from '../real-etcd/kv-client.ts';
import { clock, until } from '../wait.ts';
import { startZooKeeper } from '../zookeeper-server.ts';
import { exitCodes, expectCompatible, observeApi } from './answers.ts';
import { LAST_RELEASE, releasedProgram, releasedSources } from './released-program.ts';

/* The current build takes over from the last release while the members keep running, and answers as that did. */

let trial: Trial | null = null;

beforeEach((context) => skipWithout(context, 'etcd', 'etcdctl', 'setpriv'));
afterEach(async ({ task }) => {
  await trial?.end(task.result?.state === 'fail');
  trial = null;
});

/** Starts a local Mesos with three agents. `environment` is passed to the schedulers. */
async function start(environment: Readonly<Record<string, string>> = {}): Promise<Trial> {
  trial = await startTrial('compatibility', 3, { environment, isOpen: true });
  return trial;
}

/**
 * Starts a scheduler from a build and waits until it is active. Startup includes packing the tarball, unless the
 * artifact is `checkout`.
 */
async function startBuilt(
  trial: Pick<Trial, 'startBuilt'>,
  program: string,
  ...args: readonly string[]
): Promise<SchedulerProcess> {
  const scheduler = trial.startBuilt(program, ...args);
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
  ...args: readonly string[]
): Promise<{ scheduler: SchedulerProcess; cluster: SettledCluster }> {
  const processes = running(before.record);
  const { generation } = before.record;
  const scheduler = await startBuilt(trial, entry, ...args);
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

async function startArchived(context: TestContext): Promise<{ trial: Trial; archive: string }> {
  const archive = temporaryDirectory(context);
  return { trial: await start({ ...CHECKOUT, ETCD_MESOS_ARCHIVE: archive }), archive };
}

/** Returns a config file that sets every option of the release to its default. */
async function defaultsOf(sources: string): Promise<Readonly<Record<string, string>>> {
  const { OPTION_KEYS, optionSpec } = (await import(
    join(sources, 'src/protocol/options/options.ts')
  )) as typeof optionTable;
  const specs = OPTION_KEYS.map((key) => optionSpec(key)).filter(({ initial }) => initial !== null);
  return Object.fromEntries(specs.map(({ name, kind, initial }) => [name, kind.format(initial)]));
}

test('a command that fails has the same exit code', async (context) => {
  const released = await exitCodes(await releasedProgram(context, LAST_RELEASE));
  expect(new Set(Object.values(released)).size).toBeGreaterThan(2);
  expect(await exitCodes(CURRENT)).toEqual(released);
});

test('a configuration that spells out every default is accepted', async (context) => {
  const content = await defaultsOf(await releasedSources(context, LAST_RELEASE));
  expect(Object.keys(content).length).toBeGreaterThan(30);
  for (const archive of [[], ['--archive=/mnt/archive'], ['--archive=s3://bucket']]) {
    const argv = ['--master=127.0.0.1:5050', ...archive];
    expect(() =>
      resolveOptions({ argv, environment: {}, file: { name: 'all.json', content } }),
    ).not.toThrow();
  }
});

test('the archive is extended, also after a rollback, and the API and commands print what they did', async (context) => {
  const released = await releasedProgram(context, LAST_RELEASE);
  const { trial, archive } = await startArchived(context);
  let scheduler = await startBuilt(trial, released);
  let cluster = await trial.settled('the released scheduler to form the cluster');
  const first = await awaitArchived(scheduler, await put(cluster, 'first'));
  const before = await observeApi(scheduler.apiUrl() ?? '', released, archive);
  await scheduler.stop();

  ({ scheduler, cluster } = await takeOver(trial, cluster, CURRENT));
  // A write from before the archiver's start is shown with a period in place of a time, as the changelog says.
  await awaitArchived(scheduler, await put(cluster, 'early'));
  const second = await awaitArchived(scheduler, await put(cluster, 'second'));
  expect(second.id).toBe(first.id);
  for (const program of [released, CURRENT]) {
    expectCompatible(before, await observeApi(scheduler.apiUrl() ?? '', program, archive));
  }
  expect(await restoreValue(trial, archive, first.revision)).toBe('first');
  expect(await restoreValue(trial, archive, second.revision)).toBe('second');
  await scheduler.stop();

  // docs/upgrade.md offers this rollback.
  ({ scheduler, cluster } = await takeOver(trial, cluster, released));
  const third = await awaitArchived(scheduler, await put(cluster, 'third'));
  expect(third.id).toBe(first.id);
  expect(await restoreValue(trial, archive, first.revision)).toBe('first');
  expect(await restoreValue(trial, archive, third.revision)).toBe('third');
});

test('the state in ZooKeeper is taken over', async (context) => {
  if (lacksZooKeeper()) context.skip('ZooKeeper is missing');
  const released = await releasedProgram(context, LAST_RELEASE);
  const zooKeeper = await startZooKeeper();
  context.onTestFinished(zooKeeper.dispose);
  const trial = await start({
    ...CHECKOUT,
    ETCD_MESOS_ZK_FRAMEWORK_PERSIST: `zk://${zooKeeper.address}/etcd`,
  });
  let generation = 0;
  let members: unknown = null;
  for (const program of [released, CURRENT]) {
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
});

test('the members keep their tarball, and no task is restarted', {
  timeout: TAKE_OVERS_MS_MAX,
}, async (context) => {
  const released = await releasedProgram(context, LAST_RELEASE);
  const trial = await start();
  let scheduler = await startBuilt(trial, released);
  let cluster = await trial.settled('the released scheduler to form the cluster');
  const writer = await trial.startWriter();
  const old = artifactOf(seatOf(cluster, 'etcd-0'));
  expect(await scheduler.stop()).toBe(0);

  ({ scheduler, cluster } = await takeOver(trial, cluster, CURRENT));
  cluster = await relaunch(trial, cluster, 'etcd-0');
  expect(artifactOf(seatOf(cluster, 'etcd-0'))).toBe(old);
  await scheduler.stop();

  // A scheduler on another machine lacks the members' tarball. The volume has a copy.
  const kept = join(stateOf(trial.directory), 'artifacts');
  for (const name of readdirSync(kept)) rmSync(join(kept, name), { recursive: true });
  ({ scheduler, cluster } = await takeOver(trial, cluster, CURRENT));
  cluster = await relaunch(trial, cluster, 'etcd-1');
  expect(artifactOf(seatOf(cluster, 'etcd-1'))).toBe(old);

  await writer.awaitWrite();
  await writer.stop();
  await trial.expectAllWrites(cluster, writer.ledger);
});
