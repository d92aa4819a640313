import { execFileSync } from 'node:child_process';
import { mkdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { runCli } from '../cli/run-cli.ts';
import { outputOf, PHASE_MS_MAX } from '../production/trial.ts';
import { expectAccepted, expectRefused } from '../tls/etcdctl.ts';
import { clock, until } from '../wait.ts';
import { awaitCopied, startSecondSite } from './second-site.ts';
import { type RecoveryTrial, startRecoveryTrial } from './trial.ts';

async function awaitWarning(trial: RecoveryTrial, wanted: string): Promise<string> {
  return await until(wanted, PHASE_MS_MAX, async () => {
    const { warnings } = await trial.scheduler().view();
    return warnings.find(({ code }) => code === wanted)?.message;
  });
}

test('a lagging copy stands in for the archive, which later comes back', async (context) => {
  const { server, args, flags, environment } = await startSecondSite(context);
  const trial = await startRecoveryTrial(context);
  trial.start('--archive', trial.archive, '--auto-reseed=false', ...args);
  const clients = await trial.startClients();
  const members = await trial.members();
  const copied = await awaitCopied(trial, await clients.awaitWrites(1));
  await until('a test of the copy', PHASE_MS_MAX, async () =>
    /its test restore .*verified against/.test((await trial.cli('backup', 'status')).stdout),
  );

  server.signal('SIGKILL');
  const archived = await clients.awaitWrites(100);
  await trial.awaitArchived(archived);
  renameSync(trial.archive, `${trial.archive}-away`);
  await trial.hosts.powerOff(...members);
  await server.start();
  await trial.hosts.replace(...members);
  await trial.awaitOutlook('asking');
  expect(await trial.command('recover', '--yes')).toMatch(
    /reads\s+the\s+second\s+backup\s+location\s+s3:\/\/bucket\/copy/,
  );
  await trial.settled('the new epoch', ({ epoch }) => epoch.number === 2);
  expect(await awaitWarning(trial, 'archive-refused')).toContain('set --archive to s3://bucket/copy');

  rmSync(trial.archive, { recursive: true, force: true });
  renameSync(`${trial.archive}-away`, trial.archive);
  const report = await trial.recovered(2);
  expect(report.reason).toContain('The second backup location was read');
  expect(report.result?.loss).toEqual({ kind: 'possible', boundMs: expect.any(Number) });
  const lost = await clients.expectReportedLoss(report, copied);
  expect(lost.map(({ revision }) => revision)).toContain(archived);
  await awaitCopied(trial, await clients.awaitWrites(1));
  const to = ['--epoch', '1', '--to', String(archived), '--snapshot-file', join(trial.directory, 'lost.db')];
  outputOf(await runCli(['restore', ...flags, ...to], environment, null, PHASE_MS_MAX));
  outputOf(await runCli(['backup', 'verify', ...flags], environment, null, PHASE_MS_MAX));

  server.signal('SIGSTOP');
  await trial.awaitArchived(await clients.awaitWrites(100));
  const startMs = clock.monotonicMs();
  await trial.scheduler().stop();
  expect(clock.monotonicMs() - startMs).toBeLessThan(8_000);
});

test('the cluster is taken back in time from the second location alone, and that can be reverted', async (context) => {
  const trial = await startRecoveryTrial(context);
  trial.start('--archive', trial.archive, '--archive-copy', join(trial.directory, 'copy'));
  const clients = await trial.startClients();
  const target = await clients.awaitWrites(20);
  await awaitCopied(trial, await clients.awaitWrites(20));
  renameSync(trial.archive, `${trial.archive}-lost`);
  const last = await clients.awaitWrites(20);

  const output = await trial.command('restore', '--into-cluster', `--to=${target}`, '--yes');
  expect(output).toMatch(/second\s+backup\s+location/);
  expect((await trial.recovered(2)).result?.file.revision).toBe(String(target));

  await trial.command('restore', '--into-cluster', '--epoch=1', '--to=head', '--yes');
  expect(Number((await trial.recovered(3)).result?.file.revision)).toBeGreaterThanOrEqual(last);
});

test('a scheduler without state takes the CA from the copy, and can go on archiving there', async (context) => {
  const { args } = await startSecondSite(context);
  const trial = await startRecoveryTrial(context);
  const [orderKey = '', copy, third] = [
    args[0],
    join(trial.directory, 'copy'),
    join(trial.directory, 'third'),
  ];
  trial.start('--archive', trial.archive, '--archive-copy', copy, orderKey);
  const clients = await trial.startClients();
  const [kept, revoked] = [await trial.issue('kept'), await trial.issue('revoked')];
  await trial.command('tls', 'revoke', 'revoked');
  await awaitCopied(trial, await clients.awaitWrites(100));
  await trial.scheduler().kill();
  trial.deleteState();
  renameSync(trial.archive, `${trial.archive}-lost`);

  trial.start('--archive', trial.archive, '--archive-copy', copy, orderKey);
  const fresh = await until('a certificate', PHASE_MS_MAX, () => trial.issue('fresh'));
  const { seats } = (await trial.inStage('closed')).record;
  await expectAccepted(kept, seats);
  await expectRefused(revoked, fresh, seats);
  await awaitCopied(trial, await clients.awaitWrites(1));
  await trial.scheduler().stop();

  trial.start('--archive', copy, '--archive-copy', third, orderKey);
  await awaitCopied(trial, await clients.awaitWrites(20));
  const listed = outputOf(
    await runCli(['backup', 'verify', '--archive', third, '--json'], {}, null, PHASE_MS_MAX),
  );
  expect(JSON.parse(listed)).toMatchObject({
    epochs: [{ runs: expect.arrayContaining([expect.objectContaining({ from: '2' })]) }],
    problems: [],
  });
});

test('a copy on a mount that hangs delays neither the archive nor the scheduler’s end', async (context) => {
  const trial = await startRecoveryTrial(context);
  trial.start('--archive', trial.archive);
  await trial.settled('three members');
  await trial.scheduler().stop();
  const copy = join(trial.directory, 'copy');
  mkdirSync(copy);
  // Opening a pipe that has no writer blocks a thread, as a dead mount does.
  execFileSync('mkfifo', [join(copy, 'archive.json')]);
  trial.start('--archive', trial.archive, '--archive-copy', copy);
  const clients = await trial.startClients();
  expect(await awaitWarning(trial, 'archive-copy-stalled')).toContain('did not respond');
  await trial.awaitArchived(await clients.awaitWrites(20));
  const startMs = clock.monotonicMs();
  await trial.scheduler().stop();
  expect(clock.monotonicMs() - startMs).toBeLessThan(8_000);
});
