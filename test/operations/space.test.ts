import { afterEach, beforeEach, expect, test } from 'vitest';
import { EtcdError } from '../../src/etcd/port.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import { runCli } from '../cli/run-cli.ts';
import { stateOf } from '../e2e/scheduler-process.ts';
import { endpointAt } from '../member-access.ts';
import { skipWithout } from '../needs.ts';
import { createKvClient } from '../real-etcd/kv-client.ts';
import { ask } from '../tls/requests.ts';
import { clock, until } from '../wait.ts';
import { type OperationsTrial, PHASE_MS_MAX, type SettledCluster, startTrial } from './trial.ts';

/*
 * A client fills a small quota. The scheduler reclaims space from old revisions automatically, but only reports a quota
 * that is full of live data. Defragmentation makes at most one member unavailable at a time.
 */

const QUOTA_BYTES = 16 * 1024 * 1024;
const VALUE = 'x'.repeat(1024 * 1024);
/** These writes add up to 2.5 times the quota. */
const WRITES = 40;

let trial: OperationsTrial & { readonly initial: SettledCluster };

beforeEach(async (context) => {
  skipWithout(context, 'etcd', 'setpriv');
  trial = await startTrial('space', {
    agents: 3,
    schedulerArgs: ['--quota-backend-bytes', String(QUOTA_BYTES), '--compact-keep', '1'],
  });
});
afterEach(async ({ task }) => await trial?.end(task.result?.state === 'fail'));

/**
 * Writes one value, and retries while etcd rejects it for lack of space. Returns the number of rejections, or
 * `null` if `shouldStop` returned true.
 */
async function write(key: string, shouldStop: () => Promise<boolean>): Promise<number | null> {
  const [seat] = trial.record().seats;
  if (seat === undefined) throw new Error('the record has no member');
  const keys = createKvClient(endpointAt(clientUrlOf(seat)), clock);
  let refusals = 0;
  try {
    return await until(`${key} is written`, PHASE_MS_MAX, async () => {
      try {
        await keys.put(key, VALUE, AbortSignal.timeout(10_000));
        return { refusals };
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        if (error.code === 'no-space') refusals += 1;
        return (await shouldStop()) ? { refusals: null } : null;
      }
    }).then((written) => written.refusals);
  } finally {
    keys.close();
  }
}

async function needsOperator(): Promise<boolean> {
  const view = await trial.scheduler().view();
  return view?.blocked.some(({ code }) => code === 'no-space') === true;
}

/** Calls etcd's JSON gateway. */
async function callEtcd(
  path: string,
  body: Readonly<Record<string, string>>,
): Promise<Record<string, unknown>> {
  const [seat] = trial.record().seats;
  if (seat === undefined) throw new Error('the record has no member');
  const { status, text } = await ask(
    seat.ports.client,
    endpointAt(clientUrlOf(seat)).identity?.() ?? {},
    path,
    body,
  );
  expect(status, text).toBe(200);
  return JSON.parse(text) as Record<string, unknown>;
}

const base64 = (text: string): string => Buffer.from(text).toString('base64');
const alarms = async (): Promise<string> => await trial.command('alarm', 'list');
const isSpaceResolved = (record: SettledCluster['record']): boolean => record.space === null;

async function largestFile(): Promise<number> {
  const { members } = (await trial.scheduler().view()) ?? { members: [] };
  return Math.max(0, ...members.map(({ dbSizeBytes }) => dbSizeBytes ?? 0));
}

test('a quota filled with old revisions is resolved by compaction and defragmentation, without an operator', async () => {
  const report = await trial.observe(
    'a quota full of history',
    async () => {
      let refusals = 0;
      for (let count = 0; count < WRITES; count += 1) {
        refusals += (await write('history', () => Promise.resolve(false))) ?? 0;
      }
      expect(refusals).toBeGreaterThan(0);
    },
    isSpaceResolved,
  );
  expect(report.outMax).toBeLessThanOrEqual(1);
  expect(report.written).toBeGreaterThan(0);
  expect(await alarms()).toBe('no active alarms\n');
  expect(await trial.command('status')).not.toContain('no-space');
  for (const seat of report.cluster.record.seats) {
    expect(seat.task).toBe(trial.initial.record.seats.find(({ id }) => id === seat.id)?.task);
  }
  await trial.expectNoLostWrites();
});

test('a quota filled with live data is reported, and writes are rejected until an operator frees space', async () => {
  for (let count = 0; count < WRITES; count += 1) {
    if ((await write(`bulk/${String(count).padStart(3, '0')}`, needsOperator)) === null) break;
  }
  const view = await trial.scheduler().view();
  const blocked = view?.blocked.find(({ code }) => code === 'no-space')?.message;
  expect(blocked).toMatch(/etcd refuses writes: \d+ % of the quota is in use/);
  expect(await alarms()).toContain('NOSPACE');
  expect(blocked).toMatch(
    /Delete keys .* then run `etcd-mesos defragment`\. Or set --quota-backend-bytes \d/,
  );
  const { code, stdout } = await trial.cli('status');
  expect([code, stdout.split('\n')[0]]).toEqual([1, 'etcd is degraded: it refuses writes (alarm NOSPACE)']);
  expect(stdout).toContain('nearly-full');
  for (const route of ['/healthz', '/v1/health'])
    expect((await fetch(trial.apiUrl + route)).status).toBe(200);
  const shown = await trial.command('space');
  expect(shown).toMatch(/\d\d % +\d+ +bulk\//);
  expect(shown).toContain('NOSPACE on');
  // The alarm state must survive a scheduler crash.
  await trial.crash();
  await until('the next scheduler also reports the lack of space', PHASE_MS_MAX, needsOperator);
  const report = await trial.observe(
    'an operator frees space',
    async () => {
      await callEtcd('/v3/kv/deleterange', { key: base64('bulk/'), range_end: base64('bulk0') });
      await trial.command('defragment');
      await until(
        'the alarm is cleared',
        PHASE_MS_MAX,
        async () => (await alarms()) === 'no active alarms\n',
      );
    },
    isSpaceResolved,
  );
  expect(report.outMax).toBeLessThanOrEqual(1);
  expect(await largestFile()).toBeLessThan(QUOTA_BYTES / 2);
  await trial.expectNoLostWrites();
});

test('a larger quota ends NOSPACE although no agent has room for its disk, and cannot be taken back', async () => {
  const restartWith = async (...args: readonly string[]): Promise<void> => {
    await trial.scheduler().stop();
    trial.start(...args);
  };
  const refusal = async (): Promise<string | undefined> =>
    (await trial.scheduler().view())?.blocked.find(({ code }) => code === 'update-refused')?.message;
  const quotas = (): number[] => trial.record().seats.map(({ pinned }) => pinned.etcd.quotaBytes);
  for (let count = 0; count < WRITES; count += 1) {
    if ((await write(`bulk/${count}`, needsOperator)) === null) break;
  }

  await restartWith('--quota-backend-bytes=512MiB', '--disk', '100000');
  // A volume of 1024 MiB holds the log and two such databases.
  await until('the larger quota', PHASE_MS_MAX, () => quotas().every((bytes) => bytes === 256 * 1024 ** 2));
  await until('the move to wait', PHASE_MS_MAX, () => trial.record().seats.some(({ lost }) => lost !== null));
  await write('after the update', () => Promise.resolve(false));

  await restartWith('--disk', '560');
  expect(await until('the refusal', PHASE_MS_MAX, refusal)).toContain('a quota of 16MiB is too small');
  expect((await trial.cli('update', 'start')).stderr).toContain('too small');
  expect(await write('after the refusal', () => Promise.resolve(false))).toBe(0);

  const place = ['--master', trial.mesos.masterAddress, '--port', new URL(trial.apiUrl).port];
  const { stdout } = await runCli([
    'check',
    '--json',
    ...place,
    '--state-dir',
    stateOf(trial.directory),
    '--disk=560',
  ]);
  expect(stdout).toContain('a quota of 16MiB is too small');
  await trial.expectNoLostWrites();
});

test('defragmenting makes one member unavailable at a time, even if the scheduler crashes', async () => {
  const leader = await trial.leader();
  const report = await trial.observe(
    'defragmenting',
    async () => {
      expect(await trial.command('defragment')).toContain('defragmented: etcd-0');
    },
    isSpaceResolved,
  );
  expect(report.outMax).toBeLessThanOrEqual(1);
  expect(await trial.leader()).not.toBe(leader);
  const crashed = await trial.observe(
    'defragmenting, while the scheduler is killed',
    async () => {
      expect(await trial.command('defragment', '--no-wait')).toContain('one at a time, leader last');
      await trial.crash();
    },
    isSpaceResolved,
  );
  expect(crashed.outMax).toBeLessThanOrEqual(1);
  expect(crashed.cluster.voters).toEqual(trial.initial.voters);
  await trial.expectNoLostWrites();
});
