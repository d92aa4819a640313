import { afterEach, beforeEach, expect, test } from 'vitest';
import { skipWithout } from '../needs.ts';
import { until } from '../wait.ts';
import { type OperationsTrial, PHASE_MS_MAX, type SettledCluster, seatOf, startTrial } from './trial.ts';

/*
 * Tests the commands that act on a single member while a client writes continuously. No other member may be affected,
 * and no acknowledged write may be lost.
 */

const SLOTS = ['etcd-0', 'etcd-1', 'etcd-2'];
/** The longest allowed gap between writes, which covers one leader election on a busy machine. */
const GAP_MS_MAX = 10_000;

let trial: OperationsTrial & { readonly initial: SettledCluster };

beforeEach(async (context) => {
  skipWithout(context, 'etcd', 'setpriv');
  trial = await startTrial('pods', { agents: 5 });
});
afterEach(async ({ task }) => await trial?.end(task.result?.state === 'fail'));

function expectOnlyAffected(
  slot: string,
  before: SettledCluster,
  report: Awaited<ReturnType<OperationsTrial['observe']>>,
): void {
  expect(report.outMax).toBeLessThanOrEqual(1);
  expect([slot]).toEqual(expect.arrayContaining([...report.out]));
  expect(report.gapMs).toBeLessThan(GAP_MS_MAX);
  for (const other of SLOTS.filter((candidate) => candidate !== slot)) {
    expect(seatOf(report.cluster, other).task).toBe(seatOf(before, other).task);
    expect(report.cluster.voters.get(other)).toBe(before.voters.get(other));
  }
}

test('members can be restarted, paused, resumed and replaced, and the leadership moved, without affecting others', async () => {
  const { initial } = trial;
  const leader = await trial.leader();
  const [follower = '', nextLeader = ''] = SLOTS.filter((slot) => slot !== leader);

  const restarted = await trial.observe('restart of a follower', async () => {
    expect(await trial.command('pod', 'restart', follower)).toContain(`${follower} was restarted`);
  });
  expectOnlyAffected(follower, initial, restarted);
  const seatProperties = ({ id, volumeId, agentId, pinned }: ReturnType<typeof seatOf>) => ({
    id,
    volumeId,
    agentId,
    pinned,
  });
  expect(seatProperties(seatOf(restarted.cluster, follower))).toEqual(
    seatProperties(seatOf(initial, follower)),
  );
  expect(seatOf(restarted.cluster, follower).launches).toBe(2);
  expect(restarted.cluster.voters).toEqual(initial.voters);

  const leaderRestarted = await trial.observe('restart of the leader', async () => {
    expect(await trial.command('pod', 'restart', leader)).toContain(`${leader} was restarted`);
  });
  expectOnlyAffected(leader, restarted.cluster, leaderRestarted);
  expect(await trial.leader()).not.toBe(leader);

  const moved = await trial.observe('leadership transfer', async () => {
    await trial.command('leader', 'move', '--to', leader);
    expect(await trial.leader()).toBe(leader);
    expect(await trial.command('leader', 'move', '--to', nextLeader)).toContain(
      `${nextLeader} is the leader`,
    );
  });
  expect(moved.outMax).toBe(0);
  expect(await trial.leader()).toBe(nextLeader);

  const paused = await trial.observe('pause and resume of the leader', async () => {
    await trial.command('pod', 'pause', nextLeader);
    expect(await trial.command('pod', 'status', nextLeader)).toContain('(PAUSED)');
    const refused = await trial.cli('pod', 'restart', follower);
    expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining('is paused')]);
    await trial.command('pod', 'resume', nextLeader);
  });
  expectOnlyAffected(nextLeader, leaderRestarted.cluster, paused);
  expect(seatOf(paused.cluster, nextLeader).task).toBe(seatOf(initial, nextLeader).task);
  expect(paused.cluster.voters).toEqual(initial.voters);

  const replaced = await trial.observe(
    'replacement of a healthy member',
    async () => {
      expect(await trial.command('pod', 'replace', follower)).toContain(`${follower} was replaced`);
    },
    ({ seats }) => seats.every(({ id }) => id !== seatOf(initial, follower).id),
  );
  expectOnlyAffected(follower, paused.cluster, replaced);
  expect(seatOf(replaced.cluster, follower).agentId).not.toBe(seatOf(initial, follower).agentId);
  expect(replaced.cluster.voters.get(follower)).not.toBe(initial.voters.get(follower));
  await trial.expectNoLostWrites();
});

test('commands survive a scheduler crash, a failed member is replaced at once, and an unsafe restart needs --force', async () => {
  const { initial } = trial;
  const leader = await trial.leader();
  const [follower = '', other = ''] = SLOTS.filter((slot) => slot !== leader);

  const crashed = await trial.observe(
    'restart of a follower during a scheduler crash',
    async () => {
      await trial.command('pod', 'restart', follower, '--no-wait');
      await trial.crash();
    },
    ({ seats }) => seats.some(({ slot, launches }) => slot === follower && launches === 2),
  );
  expectOnlyAffected(follower, initial, crashed);
  expect(crashed.cluster.voters).toEqual(initial.voters);

  const held = await trial.observe('pause of a follower during a scheduler crash', async () => {
    await trial.command('pod', 'pause', follower);
    await trial.crash();
    await until('the next scheduler reports the pause', PHASE_MS_MAX, async () =>
      (await trial.command('pod', 'status', follower)).includes('(PAUSED)'),
    );
    await trial.command('pod', 'resume', follower);
  });
  expectOnlyAffected(follower, crashed.cluster, held);

  const failed = seatOf(held.cluster, follower);
  const replaced = await trial.observe(
    'replacement of a member whose host is down',
    async () => {
      await trial.command('plan', 'pause', 'recovery');
      await trial.mesos.killHost(trial.agentOf(failed));
      await until('the status reports the failed member', PHASE_MS_MAX, async () =>
        (await trial.cli('status')).stdout.includes('2 of 3'),
      );
      const held = await trial.cli('pod', 'replace', follower);
      expect([held.code, held.stderr]).toEqual([1, expect.stringContaining('the recovery plan is paused')]);
      expect(await trial.command('plan', 'show', 'recovery')).toContain(`${follower}:[server]`);
      await trial.command('plan', 'resume', 'recovery');
      expect(await trial.command('pod', 'replace', follower)).toContain(`${follower} was replaced`);
      await trial.mesos.restartAgent(trial.agentOf(failed));
    },
    ({ seats }) => seats.every(({ id }) => id !== failed.id),
  );
  expectOnlyAffected(follower, held.cluster, replaced);

  const forced = await trial.observe('forced restart while another member is paused', async () => {
    await trial.command('pod', 'pause', other);
    const refused = await trial.cli('pod', 'restart', follower);
    expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining('will not accept writes')]);
    expect(await trial.command('pod', 'restart', follower, '--force')).toContain('forced');
    await trial.command('pod', 'resume', other);
  });
  expect(forced.outMax).toBe(2);
  expect(forced.cluster.voters).toEqual(replaced.cluster.voters);
  await trial.expectNoLostWrites();
});
