import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { statusOf } from './clients.ts';
import { startRecoveryTrial } from './trial.ts';

test('a restore from a damaged backup stops no member, and works from a verified one', async (context) => {
  const trial = await startRecoveryTrial(context);
  trial.start('--archive', trial.archive);
  const clients = await trial.startClients();
  const target = await clients.awaitWrites(20);
  await trial.awaitArchived(await clients.awaitWrites(20));
  for (const name of globSync(join(trial.archive, 'epochs/*/fulls/*/data'))) {
    const bytes = readFileSync(name);
    writeFileSync(name, bytes.fill(0x55, bytes.length - 8));
  }
  // Stopping the members would end in an election.
  const terms = async () =>
    (await Promise.all(trial.record().seats.map(statusOf))).map(({ raftTerm }) => raftTerm);
  const before = await terms();
  const refused = await trial.cli('restore', '--into-cluster', `--to=${target}`, '--yes');
  expect([refused.code, refused.stdout]).toEqual([1, expect.stringContaining('/data is damaged')]);
  expect(await terms()).toEqual(before);
  expect(await clients.lostWrites()).toEqual([]);

  expect(await trial.command('backup', 'now')).toContain('taken and verified');
  const later = await clients.awaitWrites(20);
  await trial.awaitArchived(later);
  await trial.command('restore', '--into-cluster', `--to=${later}`, '--yes');
  expect(trial.record().epoch.number).toBe(2);
});
