import { execFileSync } from 'node:child_process';
import { readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { runCli } from '../cli/run-cli.ts';
import { stateOf } from '../e2e/scheduler-process.ts';
import { outputOf, PHASE_MS_MAX } from '../production/trial.ts';
import { until } from '../wait.ts';
import { awaitCopied } from './second-site.ts';
import { startRecoveryTrial } from './trial.ts';

test('an archive whose mount hangs after a power cut keeps no member down, and the copy takes the writes', async (context) => {
  const trial = await startRecoveryTrial(context, { agents: 1 });
  const copy = join(trial.directory, 'copy');
  const args = ['--cluster-size=1', `--archive=${trial.archive}`, `--archive-copy=${copy}`];
  trial.start(...args);
  const clients = await trial.startClients();
  await awaitCopied(trial, await clients.awaitWrites(1));
  await trial.scheduler().kill();
  await trial.mesos.killHost(0);
  const document = join(trial.archive, 'archive.json');
  renameSync(document, `${trial.archive}.json`);
  // Opening a pipe that has no writer blocks a thread, as a dead mount does.
  execFileSync('mkfifo', [document]);
  await trial.mesos.restartAgent(0);

  trial.start(...args);
  await awaitCopied(trial, await clients.awaitWrites(20));
  await until(
    'the spool',
    PHASE_MS_MAX,
    async () => (await trial.scheduler().view()).archive?.spooledBytes || null,
  );
  await trial.issue('alice');
  await trial.command('backup', 'now');
  await until('the warning', PHASE_MS_MAX, async () =>
    (await trial.scheduler().view()).warnings.some(({ code }) => code === 'archive-away'),
  );
  await trial.scheduler().stop();

  rmSync(document);
  renameSync(`${trial.archive}.json`, document);
  const direct = await runCli([
    'status',
    '--direct',
    '--state-dir',
    stateOf(trial.directory),
    ...args.slice(1),
  ]);
  expect(direct.stdout).toContain(copy);
  trial.start(...args);
  const last = await clients.awaitWrites(20);
  await trial.awaitArchived(last);
  await awaitCopied(trial, last);
  for (const place of [trial.archive, copy])
    outputOf(await runCli(['backup', 'verify', '--archive', place], {}, null, PHASE_MS_MAX));
});

test('a scheduler that starts in order to uninstall first archives the last writes, in both places', async (context) => {
  const trial = await startRecoveryTrial(context, { agents: 1 });
  const copy = join(trial.directory, 'copy');
  const args = ['--cluster-size=1', `--archive=${trial.archive}`, `--archive-copy=${copy}`];
  trial.start(...args);
  const clients = await trial.startClients();
  await trial.scheduler().stop();
  const last = await clients.awaitWrites(50);

  trial.start(...args, '--uninstall=true', '--destroy-data=true');
  await until('the volumes to go', PHASE_MS_MAX, async () => (await trial.reservations()).size === 0);
  for (const place of [trial.archive, copy]) {
    const to = ['--to', String(last), '--snapshot-file', `${place}.db`];
    outputOf(await runCli(['restore', '--archive', place, ...to], {}, null, PHASE_MS_MAX));
  }

  const logged = (text: string): boolean =>
    readFileSync(join(trial.directory, 'scheduler.log'), 'utf8').includes(text);
  await until('the end of the uninstall', PHASE_MS_MAX, () => logged('the backups are kept'));
  await trial.scheduler().stop();
  trial.start(...args, '--bootstrap=restore', '--restore-with-new-ca');
  await trial.recovered(2);
  expect([logged('restoring cluster'), logged('the restore waits')]).toEqual([true, false]);
});

test('a recovery does not take a forgotten archive for absent', async (context) => {
  // An empty variable is no value, and keeps the trial from typing `none`.
  const environment = { ETCD_MESOS_ARCHIVE: '', ETCD_MESOS_ARCHIVE_KEY_FILE: '' };
  const trial = await startRecoveryTrial(context, { agents: 1, environment });
  const backups = [`--archive=${trial.archive}`, `--archive-key-file=${join(trial.directory, 'key')}`];
  trial.start('--cluster-size=1', ...backups);
  const clients = await trial.startClients();
  const archived = await clients.awaitWrites(1);
  await trial.awaitArchived(archived);
  await trial.scheduler().stop();

  trial.start();
  const { record } = await trial.settled('the member');
  await trial.hosts.powerOff(...record.seats);
  await trial.hosts.replace(...record.seats);
  await until('the recovery to miss the archive', PHASE_MS_MAX, async () => {
    const { outlook } = (await trial.scheduler().view()).recovery;
    return outlook?.unread?.includes('--archive is not set') === true;
  });
  await trial.expectNoRecovery();
  await trial.scheduler().stop();

  trial.start(...backups, '--auto-reseed=false');
  await trial.awaitOutlook('asking');
  await trial.command('recover', '--yes');
  const { result } = await trial.recovered(2);
  expect(BigInt(result?.file.revision ?? 0)).toBeGreaterThanOrEqual(archived);
});
