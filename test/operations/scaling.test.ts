import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { skipWithout } from '../needs.ts';
import { until } from '../wait.ts';
import { type OperationsTrial, PHASE_MS_MAX, type SettledCluster, seatOf, startTrial } from './trial.ts';

/*
 * Tests scaling while a client writes continuously. No acknowledged write may be lost, at most one voter may be
 * unavailable at a time, and the remaining members must not be restarted.
 */

/** The longest allowed gap between writes, which covers one leader election on a busy machine. */
const GAP_MS_MAX = 10_000;

let trial: OperationsTrial & { readonly initial: SettledCluster };

beforeEach((context) => skipWithout(context, 'etcd', 'setpriv'));
afterEach(async ({ task }) => await trial?.end(task.result?.state === 'fail'));

async function scaleTo(size: number, duringScaling: () => Promise<unknown> = () => Promise.resolve()) {
  const what = `${trial.record().size} → ${size} members`;
  const slots = trial.record().seats.map(({ slot }) => slot);
  const report = await trial.observe(
    what,
    async () => {
      expect(await trial.command('scale', String(size))).toContain(`to ${size} members`);
      await duringScaling();
    },
    (record) => record.size === size && record.scaling === null,
  );
  expect(report.outMax).toBeLessThanOrEqual(1);
  expect(report.gapMs).toBeLessThan(GAP_MS_MAX);
  const leaving = slots.filter((slot) => !report.cluster.voters.has(slot));
  for (const slot of report.out) expect(leaving).toContain(slot);
  return report;
}

function expectUnchanged(before: SettledCluster, after: SettledCluster, slots: readonly string[]): void {
  for (const slot of slots) {
    expect(seatOf(after, slot).task).toBe(seatOf(before, slot).task);
    expect(after.voters.get(slot)).toBe(before.voters.get(slot));
  }
}

test('a cluster scales from three to five members and back, while schedulers are killed and the leader is removed', async () => {
  trial = await startTrial('scaling', { agents: 6 });
  const { initial } = trial;
  const refused = await trial.cli('scale', '4');
  expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining('no more failures than 3')]);

  const grown = await scaleTo(5, async () => {
    await until('the fourth member to join', PHASE_MS_MAX, () => trial.record().intent?.committed === true);
    await trial.crash();
  });
  expectUnchanged(initial, grown.cluster, ['etcd-0', 'etcd-1', 'etcd-2']);
  expect([...grown.cluster.voters.keys()].sort()).toEqual(['etcd-0', 'etcd-1', 'etcd-2', 'etcd-3', 'etcd-4']);

  await trial.command('leader', 'move', '--to', 'etcd-4');
  const shrunk = await scaleTo(3, async () => {
    await until(
      'the first member to be removed',
      PHASE_MS_MAX,
      () => trial.record().intent?.committed === true,
    );
    expect(await trial.command('endpoints', 'etcd-servers')).not.toContain(clientOf(grown.cluster, 'etcd-4'));
    await trial.crash();
  });
  expectUnchanged(initial, shrunk.cluster, ['etcd-0', 'etcd-1', 'etcd-2']);
  await trial.expectNoLostWrites();
});

test('a cluster scales from one to three members and back', async () => {
  trial = await startTrial('scaling-one', { agents: 3, schedulerArgs: ['--cluster-size', '1'] });
  const { initial } = trial;
  const grown = await scaleTo(3);
  expectUnchanged(initial, grown.cluster, ['etcd-0']);
  const shrunk = await scaleTo(1);
  expectUnchanged(initial, shrunk.cluster, ['etcd-0']);
  await trial.expectNoLostWrites();
});

test('the members that live stay, and keep their names through a lost record and a scale-up', async () => {
  trial = await startTrial('scaling-gap', { agents: 4 });
  const { initial } = trial;
  await trial.command('plan', 'pause', 'recovery');
  await trial.mesos.drainAgent(trial.agentOf(seatOf(initial, 'etcd-0')), { markGone: true });
  await until('etcd-0 to be lost', PHASE_MS_MAX, () =>
    trial.record().seats.some(({ lost }) => lost !== null),
  );

  await trial.command('scale', '1');
  const shrunk = await trial.settled('one member', ({ size, scaling }) => size === 1 && scaling === null);
  expect([...shrunk.voters.keys()]).toEqual(['etcd-1']);
  expect((await trial.command('pod', 'list')).trim()).toBe('etcd-1');
  expect(await trial.command('endpoints', 'etcd-servers')).toContain(clientOf(initial, 'etcd-1'));
  expect(await trial.command('plan', 'show', 'deploy')).not.toContain('etcd-0');
  const { nameTask } = seatOf(shrunk, 'etcd-1');
  expect(nameTask?.task).toMatch(/^etcd-1-client__/);

  await trial.scheduler().kill();
  await rm(join(trial.directory, 'state', 'record'));
  trial.start('--cluster-size', '1');
  const adopted = await trial.settled('the adopted member');
  expectUnchanged(initial, adopted, ['etcd-1']);
  expect(adopted.record.slots).toEqual(['etcd-1']);

  await trial.command('scale', '3');
  const grown = await trial.settled('three members', ({ size, scaling }) => size === 3 && scaling === null);
  expect([...grown.voters.keys()].sort()).toEqual(['etcd-0', 'etcd-1', 'etcd-2']);
  await trial.expectNoLostWrites();
});

function clientOf(cluster: SettledCluster, slot: string): string {
  const { host, ports } = seatOf(cluster, slot);
  return `${host}:${ports.client}`;
}
