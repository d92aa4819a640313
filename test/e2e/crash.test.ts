import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { LocalCluster } from '../../src/local/cluster/local-cluster.ts';
import { identify, isAlive } from '../../src/local/containers/process-table.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { createHttpTransport } from '../../src/runtime/http/http-transport.ts';
import { createCleanups } from '../cleanups.ts';
import { startMesos } from '../mesos-under-test.ts';
import { skipWithout } from '../needs.ts';
import { expectAllWrites, startWriter, type Writer } from '../production/writer.ts';
import { startProxyByName } from '../proxy/proxy-process.ts';
import { writeTokens } from '../readme-set-up.ts';
import { freePorts, until } from '../wait.ts';
import {
  etcdProcesses,
  leaderId,
  readRecord,
  reservationsOfMaster,
  reservedResourcesOf,
  taskProcesses,
  tasksOfMaster,
  votersOf,
} from './etcd-on-mesos.ts';
import { keepScheduler, type SchedulerKeeper } from './scheduler-keeper.ts';
import { stateOf } from './scheduler-process.ts';
import { agentNames, smallAgents } from './small-agents.ts';

/**
 * All action kinds that a scheduler performs in this test. The scheduler forms the cluster, relaunches a killed task,
 * replaces a member whose host is lost, and releases a seat whose agent reconnects too late. The scheduler is killed
 * once just before and once just after each action kind.
 */
const ACTIONS = [
  'save the first record',
  'save the field generation',
  'save the field framework',
  'save a seat',
  'save that a seat is prepared',
  'save the phase go',
  'save the phase formed',
  'save a log position',
  'save the field seat.tls',
  'save a task termination',
  'save a relaunch',
  'save a lost seat',
  'save elapsed time',
  'save an intent',
  'save that an intent is committed',
  'save that a seat is started',
  'save a member id',
  'save that an intent is closed',
  'save a name',
  'save that a name is removed',
  'save a leaving seat',
  'save that a seat is gone',
  'call SUBSCRIBE',
  'call RECONCILE',
  'call ACCEPT, reserve',
  'call ACCEPT, relaunch',
  'call ACCEPT, name',
  'call ACCEPT, release',
  'call DECLINE',
  'call SUPPRESS',
  'call REVIVE',
  'call KILL',
  'call KILL, name',
  'call ACKNOWLEDGE',
  'call ACKNOWLEDGE_OPERATION_STATUS',
  'order fence',
  'order tls',
  'order prepare',
  'order start, bootstrap',
  'order start, join',
  'order start, resume',
  'order member-add',
  'order member-remove',
  'order member-promote',
  'order move-leader',
] as const;

/** These actions depend on a race between Mesos and etcd, so the test does not require them. */
const MAY_HAPPEN: readonly string[] = [
  'save the early exit count',
  'save that a task is back',
  'save that a seat is found again',
  'save the learner of an intent',
  'save the field epoch.voters',
  // The members are compared after one has joined, unless the scheduler is killed first.
  'order hash-kv',
];

const SIZE = 3;
const AGENTS = 5;
const KILLS_MAX = 3;
/** The timeout for one phase. Dozens of schedulers may be killed during a phase. */
const PHASE_MS_MAX = 420_000;

let directory = '';
let cluster: LocalCluster;
let keeper: SchedulerKeeper;
let writer: Writer;
const cleanups = createCleanups();
const transport = createHttpTransport();

beforeEach(async (context) => {
  skipWithout(context, 'etcd', 'setpriv');
  directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-crash-'));
  cluster = await startMesos({
    directory: join(directory, 'mesos'),
    agents: smallAgents(agentNames(AGENTS)),
  });
  cleanups.onTestFinished(() => transport.close());
  cleanups.onTestFinished(() => cluster.close());
});

afterEach(async ({ task }) => {
  const hasFailed = task.result?.state === 'fail';
  await cleanups.run(hasFailed);
  if (hasFailed) console.log(`the files of the failed test are in ${directory}`);
  else rmSync(directory, { recursive: true, force: true });
});

test('after every crash, the next scheduler completes the interrupted operation', async () => {
  const { rolesFile, proxyTokenFile } = writeTokens(directory);
  const [port] = await freePorts(1);
  keeper = keepScheduler({
    directory: join(directory, 'scheduler'),
    points: ACTIONS.flatMap(pointsOf),
    args: [
      ...['--master', cluster.masterUrl, '--state-dir', stateOf(directory), '--cluster-size', String(SIZE)],
      ...['--listen', '127.0.0.1', '--port', `${port}`, '--hostname', '127.0.0.1', '--artifact', 'checkout'],
      ...['--cpus', '0.1', '--mem', '256', '--disk', '1024', '--unreachable-timeout', '5s'],
      ...['--tls=required', '--api-roles-file', rolesFile],
    ],
  });
  cleanups.onTestFinished(() => keeper.stop());

  const formed = await awaitSettledCluster('three members');
  const proxy = await startProxyByName(cleanups, 'etcd', [
    `--master=${cluster.masterUrl}`,
    `--proxy-token-file=${proxyTokenFile}`,
  ]);
  writer = await startWriter(cleanups, { endpoints: () => [proxy.url], prefix: 'crash-test/' });
  await until('a scheduler was killed after it suppressed offers', PHASE_MS_MAX, () =>
    hasCrashedAt('after call SUPPRESS'),
  );
  let relaunched = await killTask(formed, 'etcd-1');
  // Another crash point can end the scheduler while this call is under way, and Mesos launches the task all the same.
  for (let kills = 1; kills < KILLS_MAX && !hasCrashedAt('after call ACCEPT, relaunch'); kills += 1)
    relaunched = await killTask(relaunched, `etcd-${(1 + kills) % SIZE}`);
  const replaced = await loseHost(relaunched, 'etcd-2');
  const { record } = await loseAgentForAWhile(replaced, await leaderOf(replaced));

  expect([...keeper.left], 'actions without a crash').toEqual([]);
  const known = new Set([...ACTIONS, ...MAY_HAPPEN].flatMap(pointsOf));
  expect(
    [...keeper.reached()].filter((point) => !known.has(point)),
    'actions missing from ACTIONS',
  ).toEqual([]);
  await expectOnlyRecorded(record);
  expect(writer.ledger.acknowledged()).toBeGreaterThan(100);
  await expectAllWrites(record, writer.ledger);
  expect(await keeper.stop()).toBe(0);
  await expectOnlyRecorded(record);
});

const pointsOf = (kind: string): readonly string[] => [`before ${kind}`, `after ${kind}`];

/** Kills a task and checks that the same member is relaunched on the same seat. */
async function killTask(before: HealthyCluster, slot: string): Promise<HealthyCluster> {
  const ended = seatOf(before.record, slot);
  process.kill(supervisorOf(ended), 'SIGKILL');
  const after = await awaitSettledCluster('the killed task to be relaunched', (record) => {
    return seatOf(record, slot).task !== ended.task;
  });
  expect(after.voters).toEqual(before.voters);
  expect(otherSeats(after.record, slot)).toEqual(otherSeats(before.record, slot));
  expect(seatOf(after.record, slot).id).toBe(ended.id);
  await writer.awaitWrite();
  return after;
}

/** Destroys a host and its disk, and checks that the member on that host is replaced. */
async function loseHost(before: HealthyCluster, slot: string): Promise<HealthyCluster> {
  const lost = seatOf(before.record, slot);
  const agent = agentOf(lost);
  await cluster.killHost(agent);
  cluster.wipe(agent);
  await cluster.markGone(agent);
  const after = await awaitSettledCluster(
    'the lost member to be replaced',
    (record) => seatOf(record, slot).id !== lost.id,
  );
  expectReplaced(before, after, slot);
  await writer.awaitWrite();
  return after;
}

/**
 * Pauses an agent until its member is replaced, then resumes the agent. Checks that the old task, which kept running,
 * is terminated and that its reservation is released.
 */
async function loseAgentForAWhile(before: HealthyCluster, slot: string): Promise<HealthyCluster> {
  const unreachable = seatOf(before.record, slot);
  const agent = agentOf(unreachable);
  const supervisor = identify(supervisorOf(unreachable));
  const isRunning = (): boolean => supervisor !== null && isAlive(supervisor);
  cluster.stopAgent(agent);
  const moved = await awaitHealthyCluster('the unreachable member to be replaced', (record) => {
    return seatOf(record, slot).id !== unreachable.id;
  });
  expectReplaced(before, moved, slot);
  expect(isRunning()).toBe(true);
  cluster.resumeAgent(agent);
  const after = await awaitSettledCluster('the old task to exit and its seat to be released');
  expect(after.voters).toEqual(moved.voters);
  expect(isRunning()).toBe(false);
  await writer.awaitWrite();
  return after;
}

function hasCrashedAt(point: string): boolean {
  keeper.assertNoOtherEnd();
  return !keeper.left.has(point);
}

interface HealthyCluster {
  readonly record: ClusterRecord;
  /** The member ID of each slot. */
  readonly voters: ReadonlyMap<string, string>;
}

/** Waits until every slot has a voter and a DNS name, and no membership change is in progress. */
async function awaitHealthyCluster(
  what: string,
  condition: (record: ClusterRecord) => boolean,
): Promise<HealthyCluster> {
  return await until(what, PHASE_MS_MAX, async () => {
    keeper.assertNoOtherEnd();
    const record = readRecord(stateOf(directory));
    const isAtRest = record.epoch.phase === 'formed' && record.intent === null;
    const usableSeats = record.seats.filter(({ taskEnd, lost }) => taskEnd === null && lost === null);
    if (!isAtRest || usableSeats.length !== SIZE || record.seats.length !== SIZE || !condition(record))
      return null;
    const tasks = await tasksOfMaster(cluster, transport);
    if (record.seats.some(({ nameTask }) => tasks.get(nameTask?.task ?? '')?.state !== 'TASK_RUNNING'))
      return null;
    return { record, voters: await votersOf(record) };
  });
}

/** Like {@link awaitHealthyCluster}, and also waits until no seat is being released. */
async function awaitSettledCluster(
  what: string,
  extraCondition: (record: ClusterRecord) => boolean = () => true,
): Promise<HealthyCluster> {
  return await awaitHealthyCluster(what, (record) => record.leaving.length === 0 && extraCondition(record));
}

function seatOf(record: ClusterRecord, slot: string): Seat {
  const seat = record.seats.find((candidate) => candidate.slot === slot && candidate.lost === null);
  if (seat === undefined) throw new Error(`${slot} has no seat`);
  return seat;
}

const otherSeats = (record: ClusterRecord, slot: string) =>
  record.seats
    .filter((seat) => seat.slot !== slot)
    .map(({ id, task, agentId }) => ({ id, task, agentId }))
    .toSorted((a, b) => a.id.localeCompare(b.id));

function expectReplaced(before: HealthyCluster, after: HealthyCluster, slot: string): void {
  expect(otherSeats(after.record, slot)).toEqual(otherSeats(before.record, slot));
  for (const [other, member] of before.voters) {
    if (other === slot) expect(after.voters.get(other)).not.toBe(member);
    else expect(after.voters.get(other)).toBe(member);
  }
}

/** Returns the leader's slot. */
async function leaderOf({ record, voters }: HealthyCluster): Promise<string> {
  return await until('a leader', PHASE_MS_MAX, async () => {
    const leader = await leaderId(clientUrlOf(seatOf(record, 'etcd-0')));
    return [...voters].find(([, member]) => member === leader)?.[0];
  });
}

const agentOf = (seat: Seat): number => cluster.agents.findIndex((agent) => agent.hostname === seat.hostname);

function supervisorOf(seat: Seat): number {
  const task = cluster.tasks(agentOf(seat)).find(({ taskId }) => taskId === seat.task);
  if (task?.taskPid == null) throw new Error(`task ${seat.task} has no process`);
  return task.taskPid;
}

/** Checks that the Mesos tasks, the reservations and the local processes match the cluster record exactly. */
async function expectOnlyRecorded(record: ClusterRecord): Promise<void> {
  const state = 'TASK_RUNNING';
  const frameworkId = record.framework.id;
  const wanted = record.seats.flatMap(({ task, nameTask, agentId }) =>
    [task, nameTask?.task ?? 'no name'].map((id) => [id, { state, agentId, frameworkId }] as const),
  );
  expect(Object.fromEntries(await tasksOfMaster(cluster, transport))).toEqual(Object.fromEntries(wanted));
  const members = record.seats.map(({ task }) => task).toSorted();
  expect([...taskProcesses(record.cluster).keys()].toSorted()).toEqual(members);
  const serving = etcdProcesses(record.cluster).map(({ seat }) => seat);
  expect(serving.toSorted()).toEqual(record.seats.map(({ id }) => id).toSorted());
  const reservations = await reservationsOfMaster(cluster, transport);
  expect(Object.fromEntries(reservations)).toEqual(
    Object.fromEntries(record.seats.map((seat) => [seat.id, reservedResourcesOf(seat)])),
  );
}
