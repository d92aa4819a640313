import { execFile } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { QUICK_END_MS } from '../../src/reconcile/members/failing-launches.ts';
import { PROGRAM } from '../built-program.ts';
import { followStatus } from '../production/advice.ts';
import { expectSameMembers, PHASE_MS_MAX } from '../production/trial.ts';
import { writeScript } from '../runtime/artifact/fake-parts.ts';
import { until } from '../wait.ts';
import { PAST_RESEED_TIMEOUT_MS, type RecoveryTrial, startRecoveryTrial } from './trial.ts';

/* When the scheduler recovers by itself, when it asks, and when it waits. */

/** Runs `etcd-mesos recover` and types the answer. */
async function answerRecover(
  trial: RecoveryTrial,
  answer: string,
  ...more: readonly string[]
): Promise<{ code: number | null; output: string }> {
  const args = [PROGRAM, 'recover', '--scheduler', trial.apiUrl, '--token-file', trial.tokenFile, ...more];
  return await new Promise((resolve) => {
    const child = execFile(process.execPath, args, { timeout: PHASE_MS_MAX }, (_, stdout, stderr) =>
      resolve({ code: child.exitCode, output: stdout + stderr }),
    );
    child.stdin?.end(`${answer}\n`);
  });
}

test('with --auto-reseed=false, declining changes nothing and accepting recovers', async (context) => {
  const trial = await startRecoveryTrial(context);
  const { hosts } = trial;
  trial.start('--archive', trial.archive, '--auto-reseed=false');
  const clients = await trial.startClients();
  const [leader, follower, survivor] = await trial.members();
  expect((await trial.cli('recover', '--yes')).code).toBe(1);
  const pids = hosts.etcdPids(survivor);
  await hosts.powerOff(leader, follower);
  await hosts.replace(leader, follower);
  const { choices } = await trial.awaitOutlook('asking');
  expect(choices.map(({ source }) => source).toSorted()).toEqual(['all', 'archive', 'disks']);

  const declined = await answerRecover(trial, 'n', '--verbose');
  expect(declined).toEqual({ code: 1, output: expect.stringContaining('Nothing was changed') });
  for (const { source } of choices) expect(declined.output).toContain(`"${source}" keeps`);
  await trial.expectNoRecovery();
  expect(hosts.etcdPids(survivor)).toEqual(pids);

  const held = await trial.heldRevision(survivor);
  expect(await answerRecover(trial, 'y')).toEqual({
    code: 0,
    output: expect.stringContaining('loss possible'),
  });
  const report = await trial.recovered(2);
  expect(report.by).not.toBeNull();
  await clients.expectReportedLoss(report, held);
});

test('a pause holds a recovery back, and a second recovery soon afterwards needs approval', async (context) => {
  const trial = await startRecoveryTrial(context);
  trial.start('--auto-reseed-interval=6h');
  const clients = await trial.startClients();
  const destroyFollowers = async (): Promise<bigint> => {
    const [leader, ...followers] = await trial.members();
    await trial.hosts.powerOff(...followers);
    await trial.hosts.replace(...followers);
    await trial.expectNoRecovery();
    return await trial.heldRevision(leader);
  };
  await trial.command('plan', 'pause', 'recovery');
  const first = await destroyFollowers();
  await followStatus(trial, 'Nothing is recovered until you resume the plan');
  await clients.expectReportedLoss(await trial.recovered(2), first);

  const second = await destroyFollowers();
  expect((await trial.awaitOutlook('asking')).message).toContain('--auto-reseed-interval');
  await followStatus(trial, 'It shows a preview and asks', '--yes');
  await clients.expectReportedLoss(await trial.recovered(3), second);
});

test('unreachable hosts count as off only when the fence command succeeds, and late members join as learners', async (context) => {
  const trial = await startRecoveryTrial(context);
  const fence = join(trial.directory, 'fence');
  await writeScript(fence, 'echo "$1 $2" >>"$0.calls"; [ -f "$0.works" ]');
  trial.start('--archive', trial.archive, '--fence-command', fence, '--await-new-agents=false');
  const clients = await trial.startClients();
  const [survivor, ...lost] = await trial.members();
  await trial.hosts.powerOff(...lost);
  await until('a call of the fence command', PHASE_MS_MAX, () => existsSync(`${fence}.calls`));
  await trial.expectNoRecovery();
  const held = await trial.heldRevision(survivor);

  writeFileSync(`${fence}.works`, '');
  await clients.awaitWrites(10);
  const calls = new Set(readFileSync(`${fence}.calls`, 'utf8').trim().split('\n'));
  expect(calls).toEqual(new Set(lost.map(({ hostname, agentId }) => `${hostname} ${agentId}`)));
  await trial.hosts.replace(...lost);
  const report = await trial.recovered(2);
  expect(report).toMatchObject({ by: null, result: { founders: [survivor.slot] } });
  await clients.expectReportedLoss(report, held);
});

test('nothing happens until somebody vouches for the hosts, and a majority that returns cancels the recovery', async (context) => {
  const trial = await startRecoveryTrial(context);
  trial.start('--archive', trial.archive);
  const clients = await trial.startClients();
  const before = await trial.settled('three members');
  const [leader, follower, survivor] = await trial.members();
  const pids = trial.hosts.etcdPids(survivor);
  await trial.hosts.powerOff(leader, follower);
  await until('two unreachable members', PHASE_MS_MAX, async () => {
    const { members } = await trial.awaitOutlook('waiting');
    return members.filter(({ fate }) => fate === 'unreachable').length === 2;
  });
  await trial.expectNoRecovery(PAST_RESEED_TIMEOUT_MS);
  expect((await trial.cli('status')).stdout).toContain(`--host-off ${leader.hostname}`);
  expect((await trial.cli('recover', '--yes', '--host-off', leader.hostname)).code).toBe(1);
  expect(trial.hosts.etcdPids(survivor)).toEqual(pids);

  await trial.command(
    'recover',
    '--yes',
    '--no-wait',
    '--host-off',
    leader.hostname,
    '--host-off',
    follower.hostname,
  );
  await trial.awaitStep('fetch');
  // The end of a younger task counts as a failed launch, and its member may then be replaced.
  const launchedAtMs = Math.max(leader.launchedAtMs, follower.launchedAtMs);
  await until('the tasks to come of age', PHASE_MS_MAX, () => Date.now() - launchedAtMs > QUICK_END_MS);
  await trial.hosts.powerOn(leader, follower);
  const after = await trial.settled('the old members', ({ recovery }) => recovery === null);
  expectSameMembers(before, after);
  expect(after.record.recoveries).toMatchObject([{ state: 'cancelled' }]);
  expect(await clients.lostWrites()).toEqual([]);
});
