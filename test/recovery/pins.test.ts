import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { runCli } from '../cli/run-cli.ts';
import { outputOf, PHASE_MS_MAX } from '../production/trial.ts';
import { until } from '../wait.ts';
import { keysOf } from './clients.ts';
import { startRecoveryTrial } from './trial.ts';

test('a backup that was pinned before a restore is restored after its epoch has been pruned', async (context) => {
  const trial = await startRecoveryTrial(context);
  const places = [trial.archive, join(trial.directory, 'copy')];
  const args = [`--archive=${places[0]}`, `--archive-copy=${places[1]}`];
  const inPlace = async (place: string, line: string) =>
    outputOf(await runCli([...line.split(' '), `--archive=${place}`]));
  const awaitListed = async (text: string): Promise<void> => {
    for (const place of places)
      await until(`${text} in ${place}`, PHASE_MS_MAX, async () =>
        (await inPlace(place, 'backup list')).includes(text),
      );
  };
  trial.start(...args, '--archive-keep-thinned=monthly=12');
  const clients = await trial.startClients();
  const early = await clients.awaitWrites(1);
  await clients.awaitWrites(20);
  await clients.stop();
  await awaitListed('thinned: monthly=12');
  await trial.command('backup', 'now');
  await inPlace(trial.archive, 'backup pin before latest');
  const pinned = await keysOf((await trial.members())[0]);

  await trial.scheduler().stop();
  trial.start(...args);
  await trial.members();
  await trial.command('restore', '--into-cluster', `--to=${early}`, '--yes');
  await trial.recovered(2);
  expect((await keysOf((await trial.members())[0])).size).toBeLessThan(pinned.size);
  await trial.command('backup', 'now');
  await awaitListed('pin before');
  for (const place of places) {
    await until(`the log of epoch 1 to leave ${place}`, PHASE_MS_MAX, async () => {
      await inPlace(place, 'backup prune --keep=0 --keep-fulls=1 --yes');
      return globSync('epochs/00000001/log/*/*', { cwd: place }).length === 0;
    });
    expect(await inPlace(place, 'backup list')).toContain('can be restored: 2 thinned backups');
    await inPlace(place, 'backup verify');
  }

  await trial.command('restore', '--into-cluster', '--to=pin:before', '--yes');
  expect((await trial.recovered(3)).reason).toContain('of epoch 1, in full backup');
  expect(await keysOf((await trial.members())[0])).toEqual(pinned);
  await until('a status without warnings about the backups', PHASE_MS_MAX, async () => {
    const { warnings, archive } = await trial.scheduler().view();
    const isSurveyed = [archive, archive?.copy].every((one) => one?.lastSurvey?.reachesPresent === true);
    return isSurveyed && warnings.every(({ code }) => !code.startsWith('archive'));
  });
  expect(trial.story().join('\n')).toContain('keeps its own rule monthly=12');
});

test('a pin that only the copy has is restored, and a scheduled test finds its later damage', async (context) => {
  const trial = await startRecoveryTrial(context);
  const copy = join(trial.directory, 'copy');
  trial.start(`--archive=${trial.archive}`, `--archive-copy=${copy}`, '--archive-verify-schedule=* * * * *');
  const clients = await trial.startClients();
  await clients.awaitWrites(20);
  await clients.stop();
  const pinned = await keysOf((await trial.members())[0]);
  const { name } = JSON.parse(await trial.command('backup', 'now', '--json'));
  await until(
    'the backup to be pinned in the copy',
    PHASE_MS_MAX,
    async () => (await runCli(['backup', 'pin', 'before', name, `--archive=${copy}`])).code === 0,
  );
  await trial.command('restore', '--into-cluster', '--to=head', '--yes');
  await trial.recovered(2);
  await trial.command('backup', 'now');
  outputOf(
    await runCli(['backup', 'prune', '--keep=0', '--keep-fulls=1', '--yes', `--archive=${trial.archive}`]),
  );
  expect(globSync('epochs/00000001/fulls/*/data', { cwd: trial.archive })).toEqual([]);

  await trial.command('restore', '--into-cluster', '--to=pin:before', '--yes');
  expect((await trial.recovered(3)).reason).toContain(name);
  expect(await keysOf((await trial.members())[0])).toEqual(pinned);
  await trial.command('backup', 'now');
  for (const place of [trial.archive, copy])
    outputOf(await runCli(['backup', 'verify', `--archive=${place}`]));

  const data = join(copy, `epochs/00000001/fulls/${name}/data`);
  writeFileSync(data, readFileSync(data).reverse());
  await until('the failed test to be listed', 2 * PHASE_MS_MAX, async () => {
    const { stdout } = await runCli(['backup', 'list', `--archive=${copy}`]);
    return stdout.includes(`${name} has failed its last scheduled test`);
  });
});
