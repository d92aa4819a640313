import { renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { runCli } from '../cli/run-cli.ts';
import { outputOf, PHASE_MS_MAX } from '../production/trial.ts';
import { awaitCopied } from '../recovery/second-site.ts';
import { startRecoveryTrial } from '../recovery/trial.ts';
import { until } from '../wait.ts';
import { LAST_RELEASE, releasedProgram } from './released-program.ts';

test.for(['serves', 'is lost'])(
  'the copy and the filled spool of the last release are taken over with nothing lost, if the member %s',
  async (member, context) => {
    const released = await releasedProgram(context, LAST_RELEASE);
    const trial = await startRecoveryTrial(context, { agents: 1 });
    const [copy, away] = [join(trial.directory, 'copy'), `${trial.archive}-away`];
    const args = [
      '--cluster-size=1',
      '--auto-reseed=false',
      `--archive=${trial.archive}`,
      `--archive-copy=${copy}`,
    ];
    trial.startBuilt(released, ...args);
    const clients = await trial.startClients();
    await awaitCopied(trial, await clients.awaitWrites(1));
    const { seats } = trial.record();
    renameSync(trial.archive, away);
    writeFileSync(trial.archive, '');
    const spooled = await clients.awaitWrites(100);
    await clients.awaitWrites(100);
    await until('the spool', PHASE_MS_MAX, async () =>
      Boolean((await trial.scheduler().view()).archive?.spooledBytes),
    );
    await trial.scheduler().stop();
    rmSync(trial.archive);
    if (member === 'is lost') await trial.hosts.powerOff(...seats);

    trial.start(...args);
    if (member === 'serves') await awaitCopied(trial, await clients.awaitWrites(1));
    rmSync(trial.archive, { recursive: true, force: true });
    renameSync(away, trial.archive);
    if (member === 'serves') expect(await clients.lostWrites()).toEqual([]);
    else {
      await trial.hosts.replace(...seats);
      await trial.awaitOutlook('asking');
      await trial.command('recover', '--yes');
      await clients.expectReportedLoss(await trial.recovered(2), spooled);
    }
    const last = await clients.awaitWrites(20);
    await trial.awaitArchived(last);
    await awaitCopied(trial, last);
    for (const place of [trial.archive, copy]) {
      const to = ['--epoch', '1', '--to', String(spooled), '--snapshot-file', `${place}.db`];
      outputOf(await runCli(['restore', '--archive', place, ...to], {}, null, PHASE_MS_MAX));
      outputOf(await runCli(['backup', 'verify', '--archive', place], {}, null, PHASE_MS_MAX));
    }
  },
);
