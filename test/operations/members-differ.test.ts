import { afterEach, beforeEach, expect, type TestContext, test } from 'vitest';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { skipWithout } from '../needs.ts';
import { awaitStatus, followStatus } from '../production/advice.ts';
import { until } from '../wait.ts';
import { base64, call, rot, signalEtcd, storeValue } from './damage.ts';
import { releaseFrom, releaseOf } from './releases.ts';
import { type OperationsTrial, PHASE_MS_MAX, seatOf, startTrial } from './trial.ts';

/* A single transaction can make the members' data diverge without etcd noticing (etcd-io/etcd#18667). */

/** Allows for two data comparisons on a busy machine. Each comparison starts after a one-minute delay. */
const FOUND_MS_MAX = 300_000;

let openTrial: OperationsTrial | undefined;

beforeEach((context) => skipWithout(context, 'etcd', 'setpriv'));
afterEach(async ({ task }) => {
  await openTrial?.end(task.result?.state === 'fail');
  openTrial = undefined;
});

/** Writes a key on every member but this one. */
async function diverge(member: Seat, key: string): Promise<void> {
  const put = { key: base64('a'), value: base64('1') };
  await call(member, 'kv/put', put);
  await call(member, 'kv/put', put);
  const { header } = JSON.parse(await call(member, 'kv/put', put)) as { header: { revision: string } };
  // A member that has diverged before is behind, and must still be able to compact there.
  await call(member, 'kv/compaction', { revision: Number(header.revision) - 1 });
  const answer = await call(member, 'kv/txn', {
    success: [
      { requestPut: { key: base64(key), value: base64('written by some') } },
      { requestRange: { key: base64('a'), revision: '2' } },
    ],
  });
  expect(answer).toContain('compacted');
}

async function startWithDefect(context: TestContext): ReturnType<typeof startTrial> {
  // etcd 3.7 no longer has the defect.
  const schedulerArgs = ['--etcd-binary', releaseOf(context, 4).path];
  const trial = await startTrial('members-differ', { agents: 4, schedulerArgs });
  openTrial = trial;
  return trial;
}

test('a member whose data differs from the others is reported until it is replaced', async (context) => {
  const trial = await startWithDefect(context);
  await diverge(seatOf(trial.initial, 'etcd-0'), 'b');

  const warningOf = async (): Promise<string | undefined> =>
    (await trial.scheduler().view()).warnings.find(({ code }) => code === 'members-differ')?.message;
  const warning = await until('the difference to be found', FOUND_MS_MAX, warningOf);
  expect(warning).toMatch(/^etcd-0 differs from the others at revision \d+/);
  expect(await trial.cli('status')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('members-differ'),
  });

  // A new member copies the leader's data, so etcd-0 must not be the leader. The exit code is ignored because etcd-1
  // may already be the leader.
  await trial.cli('leader', 'move', '--to', 'etcd-1');
  await trial.command('pod', 'replace', 'etcd-0');
  await until('the warning to clear', FOUND_MS_MAX, async () => (await warningOf()) === undefined);
  expect((await trial.scheduler().view()).comparison?.differing).toEqual([]);
  await trial.expectNoLostWrites();
});

test('the alarm CORRUPT ends as status advises, whether no member differs, one, or all', async (context) => {
  const trial = await startWithDefect(context);
  const seat = (slot: string): Seat =>
    trial.record().seats.find((one) => one.slot === slot) ?? expect.unreachable(slot);
  const put = (): Promise<string> => call(seat('etcd-2'), 'kv/put', { key: base64('a') });
  const raiseAlarm = async (): Promise<void> => {
    await put();
    const memberID = String(BigInt(`0x${seat('etcd-0').data?.memberId}`));
    await call(seat('etcd-2'), 'maintenance/alarm', { action: 'ACTIVATE', alarm: 'CORRUPT', memberID });
    expect(await put()).toContain('corrupt cluster');
  };
  const awaitCure = async (): Promise<void> => {
    await until('a write', PHASE_MS_MAX, async () => (await put()).includes('"revision"'));
    await trial.settled('the members to agree', ({ space }) => space === null);
  };
  await trial.cli('leader', 'move', '--to', 'etcd-2');

  await raiseAlarm();
  await followStatus(trial, 'all voters have identical data');
  await awaitCure();

  await diverge(seat('etcd-0'), 'b');
  await raiseAlarm();
  await awaitCure();
  expect(seat('etcd-0').id).not.toBe(seatOf(trial.initial, 'etcd-0').id);

  const others = [seat('etcd-0'), seat('etcd-1')];
  for (const other of others) await diverge(other, other.slot);
  await raiseAlarm();
  expect(await awaitStatus(trial, 'cannot identify the corrupt member')).toMatch(
    /`alarm disarm CORRUPT`.*`leader move --to`.*`member replace` the others/,
  );
  await trial.command('alarm', 'disarm', 'CORRUPT');
  await awaitStatus(trial, 'the voters have inconsistent data');
  await trial.command('leader', 'move', '--to', 'etcd-2');
  for (const { slot } of others) await trial.command('pod', 'replace', slot);
  await awaitCure();
  await trial.expectNoLostWrites();
});

test('a refused start costs only the damaged member, whether that leads or is the refused one', async (context) => {
  // In so young a cluster, the check of etcd 3.4 passes at once, and refuses nobody.
  const schedulerArgs = ['--etcd-binary', releaseFrom(context, 6).path];
  const trial = await startTrial('refused-start', { agents: 4, schedulerArgs });
  openTrial = trial;
  for (const isLeaderDamaged of [true, false]) {
    const { record } = await trial.settled('the members to agree', ({ space }) => space === null);
    // Until a new member has been compared, it does not count towards a majority.
    await until('a comparison', FOUND_MS_MAX, async () => {
      const { comparison, story } = await trial.scheduler().view();
      const joined = story.findLast(({ text }) => text.startsWith('promote member'));
      return (
        isLeaderDamaged || (joined && comparison?.differing.length === 0 && comparison.atMs > joined.atMs)
      );
    });
    const leading = await trial.leader();
    const [leader, follower] = record.seats.toSorted(
      (a, b) => Number(b.slot === leading) - Number(a.slot === leading),
    );
    if (leader === undefined || follower === undefined) return expect.unreachable();
    const damaged = isLeaderDamaged ? leader : follower;
    const { key, right } = await storeValue(trial, leader, follower, damaged.id);
    await rot(trial, damaged, right);
    signalEtcd(trial, follower, 'SIGKILL');

    const after = await trial.settled(
      'the damaged member to be replaced',
      ({ seats, space }) => space === null && seats.every(({ id }) => id !== damaged.id),
    );
    const gone = record.seats.filter(({ id }) => after.record.seats.every((seat) => seat.id !== id));
    expect(gone).toEqual([damaged]);
    for (const seat of after.record.seats)
      expect(await call(seat, 'kv/range', { key })).toContain(base64(right));
  }
  await trial.expectNoLostWrites();
});
