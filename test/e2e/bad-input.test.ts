import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { LocalCluster } from '../../src/local/cluster/local-cluster.ts';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import { decodeStateFile, encodeStateFile } from '../../src/runtime/state/state-header.ts';
import { startScheduler as subscribe } from '../local/scheduler-client.ts';
import { startMesos } from '../mesos-under-test.ts';
import { skipWithout } from '../needs.ts';
import { until } from '../wait.ts';
import { etcdProcesses, readRecord } from './etcd-on-mesos.ts';
import { type SchedulerProcess, startScheduler, stateOf } from './scheduler-process.ts';
import { agentNames, smallAgents } from './small-agents.ts';

/*
 * Tests misconfigured schedulers and a volume with foreign data against a running cluster. The error message and exit
 * code must identify the problem, and the cluster must be unaffected. Errors that need no cluster are in test/cli.
 */

const LIMIT_MS = 60_000;
const MEMBER = ['--cpus', '0.1', '--mem', '256', '--disk', '1024', '--artifact', 'checkout'];

let directory = '';
let cluster: LocalCluster;
let schedulers: SchedulerProcess[] = [];

beforeEach(async (context) => {
  skipWithout(context, 'etcd', 'setpriv');
  directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-bad-input-'));
  schedulers = [];
  cluster = await startMesos({
    directory: join(directory, 'mesos'),
    agents: smallAgents(agentNames(4)),
  });
});
afterEach(async () => {
  for (const scheduler of schedulers) await scheduler.stop();
  if (directory === '') return;
  await cluster.close();
  rmSync(directory, { recursive: true, force: true });
});

/** Starts a scheduler that stores its state in the given subdirectory of the test directory. */
function start(folder: string, ...args: readonly string[]): SchedulerProcess {
  const scheduler = startScheduler({
    masterUrl: cluster.masterUrl,
    directory: join(directory, folder),
    args: [...MEMBER, ...args],
  });
  schedulers.push(scheduler);
  return scheduler;
}

async function awaitHealthyCluster(scheduler: SchedulerProcess): Promise<PublishedView> {
  return await until('a healthy cluster', LIMIT_MS, async () => {
    const view = await scheduler.view();
    const { health, size, members, intent } = view;
    const isComplete = health.healthyVoters === size && members.length === size && intent === null;
    return isComplete && health.state === 'healthy' ? view : null;
  });
}

const identities = (view: PublishedView) =>
  view.members.map(({ slot, seat, task, memberId }) => [slot, seat, task, memberId]);

/** Copies the first scheduler's state to the subdirectory `name` and applies `change` to the copy. */
function copyOfState(name: string, change: (state: string) => void): string {
  cpSync(stateOf(join(directory, 'first')), stateOf(join(directory, name)), { recursive: true });
  change(stateOf(join(directory, name)));
  return name;
}

function changeRecord(state: string, change: (record: Record<string, unknown>) => void): void {
  const path = join(state, 'record');
  const { version, bytes } = decodeStateFile(readFileSync(path), path);
  const record = JSON.parse(Buffer.from(bytes).toString()) as Record<string, unknown>;
  change(record);
  writeFileSync(path, encodeStateFile({ version, bytes: Buffer.from(JSON.stringify(record)) }));
}

async function awaitExit(scheduler: SchedulerProcess) {
  const { code, stderr } = await scheduler.ended;
  expect(stderr).not.toMatch(/\n\s+at /);
  return { code, stderr };
}

test('a misconfigured second scheduler exits with an error and does not affect the running cluster', async () => {
  const first = start('first', '--cluster-size', '1');
  const before = await awaitHealthyCluster(first);
  const stderrWith = (...texts: readonly string[]) => ({ stderr: expect.stringMatching(texts.join('[^]*')) });

  expect(await awaitExit(start('first'))).toMatchObject({
    code: 5,
    ...stderrWith('in use by process \\d+', 'Stop'),
  });
  expect(await awaitExit(start('second'))).toMatchObject({
    code: 6,
    ...stderrWith("'etcd' is connected", 'Stop that scheduler'),
  });
  expect(await first.stop()).toBe(0);

  const unknown = start('second');
  expect(await awaitExit(unknown)).toMatchObject({
    code: 8,
    ...stderrWith('a different order key', 'key file'),
  });
  const nothing = start('third', '--framework-name', 'other', '--bootstrap', 'adopt');
  expect(await awaitExit(nothing)).toMatchObject({ code: 8, ...stderrWith("'other'", '--bootstrap=adopt') });
  const renamed = start(
    copyOfState('renamed', () => undefined),
    '--framework-name',
    'other',
  );
  expect(await awaitExit(renamed)).toMatchObject({
    code: 5,
    ...stderrWith("'etcd', not 'other'", 'cannot be renamed'),
  });
  const newer = copyOfState('newer', (state) => {
    changeRecord(state, (record) => {
      record['schemaVersion'] = 99;
    });
  });
  expect(await awaitExit(start(newer))).toMatchObject({
    code: 5,
    ...stderrWith('schema 99', 'newer release'),
  });
  const malformed = copyOfState('malformed', (state) => {
    changeRecord(state, (record) => {
      record['generation'] = 'many';
    });
  });
  expect(await awaitExit(start(malformed))).toMatchObject({
    code: 5,
    ...stderrWith('malformed', 'generation'),
  });
  const truncated = copyOfState('cut', (state) => {
    writeFileSync(join(state, 'record'), readFileSync(join(state, 'record')).subarray(0, -10));
  });
  expect(await awaitExit(start(truncated))).toMatchObject({
    code: 5,
    ...stderrWith('is damaged', 'from a copy'),
  });
  const keyless = copyOfState('keyless', (state) => rmSync(join(state, 'order-key.pem')));
  expect(await awaitExit(start(keyless))).toMatchObject({
    code: 5,
    ...stderrWith('order key', '--order-key-file'),
  });

  const after = await awaitHealthyCluster(start('first', '--cluster-size', '1'));
  expect(identities(after)).toEqual(identities(before));
  expect(after.framework.id).toBe(before.framework.id);
});

test('a volume with data from another cluster is never used, and its member is replaced', async () => {
  const scheduler = start('first', '--cluster-size', '3');
  const before = await awaitHealthyCluster(scheduler);
  const victim = before.members.find(({ slot }) => slot === 'etcd-1');
  const agent = cluster.agents.findIndex(({ hostname }) => hostname === victim?.hostname);
  const task = cluster.tasks(agent).find(({ taskId }) => taskId === victim?.task);
  if (task?.taskPid == null) throw new Error('etcd-1 has no process');
  // Access the sandbox through /proc because the task may have its own mount namespace.
  const identityFile = join('/proc', String(task.taskPid), 'cwd/etcd-volume/volume.json');
  writeFileSync(
    identityFile,
    readFileSync(identityFile, 'utf8').replace(before.cluster ?? '', 'another-cluster'),
  );
  process.kill(task.taskPid, 'SIGKILL');

  const problem = await until('the volume error to be reported', LIMIT_MS, async () => {
    const { story, members } = await scheduler.view();
    const texts = [
      ...story.flatMap(({ text, reason }) => [text, reason]),
      ...members.map((member) => member.problem),
    ];
    return texts.find((text) => text?.includes('belongs to cluster another-cluster') === true);
  });
  expect(problem).toContain(`not to ${before.cluster}`);
  const after = await until('the new member', LIMIT_MS, async () => {
    const view = await awaitHealthyCluster(scheduler);
    return view.members.some(({ seat }) => seat === victim?.seat) ? null : view;
  });
  const others = (view: PublishedView) => identities(view).filter(([slot]) => slot !== 'etcd-1');
  expect(others(after)).toEqual(others(before));
  const seats = readRecord(stateOf(join(directory, 'first'))).seats.map(({ id }) => id);
  const serving = etcdProcesses(before.cluster ?? '').map(({ seat }) => seat);
  expect(serving.toSorted()).toEqual(seats.toSorted());
});

test('a scheduler exits with an error when another scheduler takes over its framework', async () => {
  const first = start('first', '--cluster-size', '1');
  const { framework } = await awaitHealthyCluster(first);
  const rival = subscribe(cluster.masterUrl, framework.id, { principal: 'etcd-principal' });
  try {
    expect(await awaitExit(first)).toMatchObject({ code: 6, stderr: expect.stringContaining('failed over') });
  } finally {
    await rival.close();
  }
});
