import { expect, test } from 'vitest';
import { LIVE_DRILLS } from '../../../src/protocol/live-drill.ts';
import { expectSameMembers, PHASE_MS_MAX, type SettledCluster } from '../../production/trial.ts';
import { until } from '../../wait.ts';
import { type DrillCommand, expectRefusal, startDrill } from './drill-process.ts';
import { type RealCluster, startRealCluster } from './real-cluster.ts';

const LIVE = ['--live', '--yes'];
const ALLOWED = '--allow-drills';

const launchesIn = ({ record }: SettledCluster): number =>
  record.seats.reduce((sum, { launches }) => sum + launches, 0);

/** Starts a drill and keeps it half-way: without offers, no task is launched and no replacement is placed. */
async function heldDrill(cluster: RealCluster, name: string) {
  const agents = [...cluster.mesos.agents.keys()];
  for (const agent of agents) await cluster.mesos.deactivateAgent(agent);
  const command: DrillCommand = cluster.drill([name, ...LIVE]);
  await until('the fault', PHASE_MS_MAX, () =>
    cluster.record().seats.some((seat) => seat.lost ?? seat.taskEnd),
  );
  expect(await cluster.drillKeys()).toBeGreaterThan(0);
  const release = async (): Promise<void> => {
    for (const agent of agents) await cluster.mesos.reactivateAgent(agent);
  };
  return { command, release };
}

test('a live drill is refused until it is allowed, has the token, a verified backup and a healthy cluster', async (context) => {
  const cluster = await startRealCluster(context);
  const before = await cluster.atRest();
  const drill = (): DrillCommand => cluster.drill(['kill-leader', ...LIVE]);
  await expectRefusal(drill(), /does not allow drills.*--allow-drills/);
  await cluster.replaceScheduler(ALLOWED, '--archive=ARCHIVE');
  await cluster.atRest();
  await expectRefusal(
    startDrill(['kill-leader', ...LIVE, `--scheduler=${cluster.apiUrl}`]),
    /API token is needed/,
  );
  await expectRefusal(drill(), /no backup has been verified.*backup now/);
  await cluster.awaitArchived(1n);
  await cluster.command('backup', 'now');
  const [, follower] = await cluster.members();
  await cluster.command('pod', 'pause', follower.slot);
  await expectRefusal(drill(), /all voters must be healthy, but only 2 of 3 are/);
  await cluster.command('pod', 'resume', follower.slot);
  const after = await cluster.atRest();
  expectSameMembers(before, after);
  expect(await cluster.history()).toEqual([]);
  const { members } = await cluster.scheduler().view();
  expect(members.map(({ revision }) => revision)).toEqual(['1', '1', '1']);
  expect(await drill().reports(0)).toMatchObject([{ outcome: 'passed' }]);
});

test('every live drill passes, and loses no other client’s write', async (context) => {
  const cluster = await startRealCluster(context, ALLOWED);
  const before = await cluster.atRest();
  const writer = await cluster.startWriter();
  const reports = await cluster.drill(['all', ...LIVE]).reports(0);
  expect(reports).toMatchObject(
    LIVE_DRILLS.map((name) => ({ name, place: 'live', outcome: 'passed', writes: { missing: 0 } })),
  );
  expect(await cluster.drillKeys()).toBe(0);
  const after = await cluster.atRest();
  await writer.stop();
  await cluster.expectAllWrites(after, writer.ledger);
  const kept = [...after.voters].filter(([slot, id]) => before.voters.get(slot) === id);
  expect(kept).toHaveLength(2);
  expect(cluster.story().filter((line) => /^kill the \w+ process$/.test(line))).toHaveLength(3);

  await cluster.replaceScheduler();
  expect((await cluster.history()).map(({ id }) => id)).toEqual(reports.map(({ id }) => id));
  const metrics = await (await fetch(`${cluster.apiUrl}/v1/metrics/prometheus`)).text();
  expect(metrics).toContain('etcd_mesos_drill_failed{drill="kill-leader",place="live"} 0');
});

test('an aborted drill takes its replacement back', async (context) => {
  const cluster = await startRealCluster(context, ALLOWED);
  const before = await cluster.atRest();
  const { command, release } = await heldDrill(cluster, 'replace-member');
  await expectRefusal(cluster.drill(['kill-follower', ...LIVE]), /replace-member of .* has not finished/);
  const abort = await cluster.command('drill', 'abort', `--work-dir=${cluster.directory}`);
  expect(abort).toContain('aborted the drill replace-member');
  expect(await command.reports(1)).toMatchObject([{ outcome: 'aborted' }]);
  expect(await cluster.drillKeys()).toBe(0);
  await release();
  expectSameMembers(before, await cluster.atRest());
  expect(await cluster.history()).toMatchObject([{ name: 'replace-member', outcome: 'aborted' }]);
});

test('after SIGKILL of the command, the scheduler ends the drill and its keys go', async (context) => {
  const cluster = await startRealCluster(context, ALLOWED);
  const before = await cluster.atRest();
  const { command, release } = await heldDrill(cluster, 'kill-supervisor');
  command.kill('SIGKILL');
  await release();
  expectSameMembers(before, await cluster.atRest());
  expect(await cluster.history()).toMatchObject([
    { outcome: 'aborted', problems: [expect.stringContaining('command was silent')] },
  ]);
});

test('a drill outlasts its scheduler, and the next one does not kill again', async (context) => {
  const cluster = await startRealCluster(context, ALLOWED);
  const before = await cluster.atRest();
  const { command, release } = await heldDrill(cluster, 'kill-supervisor');
  await cluster.replaceScheduler(ALLOWED);
  await release();
  expect(await command.reports(0)).toMatchObject([{ outcome: 'passed', writes: { missing: 0 } }]);
  const after = await cluster.atRest();
  expectSameMembers(before, after);
  expect(launchesIn(after)).toBe(launchesIn(before) + 1);
  expect(await cluster.history()).toMatchObject([{ outcome: 'passed' }]);
});

test('the scheduler ends a drill as failed if writes stop', async (context) => {
  const cluster = await startRealCluster(context, ALLOWED, '--auto-reseed=false', '--reseed-timeout=10m');
  const before = await cluster.atRest();
  const { command, release } = await heldDrill(cluster, 'kill-supervisor');
  const others = cluster.record().seats.filter(({ taskEnd }) => taskEnd === null);
  cluster.hosts.signalEtcd('SIGSTOP', ...others);
  await until('the drill to end', PHASE_MS_MAX, () => cluster.record().drill?.ended !== null);
  cluster.hosts.signalEtcd('SIGCONT', ...others);
  await release();
  expect(await command.reports(1)).toMatchObject([{ outcome: 'failed' }]);
  expectSameMembers(before, await cluster.atRest());
  expect((await cluster.history())[0]?.problems[0]).toContain('writes stopped for longer than 10s');
});
