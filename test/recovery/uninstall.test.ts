import { renameSync } from 'node:fs';
import { expect, test } from 'vitest';
import { runCli } from '../cli/run-cli.ts';
import { outputOf, PHASE_MS_MAX } from '../production/trial.ts';
import { until } from '../wait.ts';
import { type RecoveryTrial, startRecoveryTrial } from './trial.ts';

const WRITE_EVERY_MS = 1;

async function awaitWaitFor(trial: RecoveryTrial, cause: string): Promise<void> {
  await until(`the uninstall to wait, because "${cause}"`, PHASE_MS_MAX, async () =>
    (await trial.scheduler().view()).blocked.some(
      ({ code, message }) => code === 'uninstall-unarchived' && message.includes(cause),
    ),
  );
}

test('an uninstall keeps every write of a client that never pauses, and waits while the archive is away', async (context) => {
  const trial = await startRecoveryTrial(context);
  trial.start(`--archive=${trial.archive}`);
  await (await trial.startClients()).stop();
  const acknowledged: string[] = [];
  const writer = await trial.startWriter((_key, revision) => acknowledged.push(revision), WRITE_EVERY_MS);
  context.onTestFinished(writer.stop);

  renameSync(trial.archive, `${trial.archive}.away`);
  await trial.command('uninstall', '--destroy-data', '--no-wait');
  await awaitWaitFor(trial, 'lacks the last writes');
  const { stdout } = await trial.cli('status');
  expect(stdout).toMatch(/uninstall\s+--cancel[\s\S]*uninstall\s+--discard-unarchived/);
  await writer.awaitWrite();

  renameSync(`${trial.archive}.away`, trial.archive);
  expect(await trial.command('uninstall', '--destroy-data')).toContain('the cluster is uninstalled');
  await writer.stop();

  const to = ['--to', String(acknowledged.at(-1)), '--snapshot-file', `${trial.archive}.db`];
  outputOf(await runCli(['restore', '--archive', trial.archive, ...to], {}, null, PHASE_MS_MAX));
  expect((await trial.reservations()).size).toBe(0);
});

test('an uninstall that has ended the writes can be cancelled, and the next one can give the backups up', async (context) => {
  const trial = await startRecoveryTrial(context, { agents: 1 });
  trial.start('--cluster-size=1', `--archive=${trial.archive}`);
  const clients = await trial.startClients();

  // Only an offered volume can be destroyed, and a deactivated agent is not offered.
  const [agent = 0] = trial.mesos.agents.keys();
  await trial.mesos.deactivateAgent(agent);
  await trial.command('uninstall', '--destroy-data', '--no-wait');
  await until('the member to stop', PHASE_MS_MAX, () => trial.record().seats[0]?.taskEnd != null);
  await trial.command('uninstall', '--cancel');
  await trial.mesos.reactivateAgent(agent);
  await clients.awaitWrites(5);
  expect(await clients.lostWrites()).toEqual([]);

  renameSync(trial.archive, `${trial.archive}.away`);
  expect((await trial.cli('uninstall', '--discard-unarchived')).code).toBe(1);
  await trial.command('uninstall', '--destroy-data', '--no-wait');
  await awaitWaitFor(trial, 'lacks the last writes');
  expect(await trial.command('uninstall', '--discard-unarchived')).toContain('the cluster is uninstalled');
});
