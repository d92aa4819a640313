import { truncateSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { resultOf } from './clients.ts';
import { startRecoveryTrial } from './trial.ts';

test('after a power cut that two databases do not survive, the logs bring every write back unasked', async (context) => {
  const trial = await startRecoveryTrial(context);
  const { hosts } = trial;
  // Only after a raft snapshot does etcd need its database.
  trial.start('--snapshot-count=20');
  const clients = await trial.startClients();
  const [leader, ...damaged] = await trial.members();
  const held = await trial.heldRevision(leader);

  await hosts.powerOff(leader, ...damaged);
  for (const seat of damaged) truncateSync(join(trial.volumeOf(seat), 'epoch-1/data/member/snap/db'));
  await hosts.powerOn(leader, ...damaged);

  await expect
    .poll(async () => (await trial.cli('status', '--warnings')).stdout, { timeout: 55_000, interval: 1_000 })
    .toMatch(/^etcd is quorum-lost.*\nnext:.*etcd-mesos recover/s);

  const report = await trial.recovered(2);
  expect([report.by, resultOf(report).loss.kind]).toEqual([null, 'complete']);
  await clients.expectReportedLoss(report, held);
});
