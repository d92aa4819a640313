import { copyFileSync, globSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { until } from '../wait.ts';
import { keysOf, resultOf, TRIAL_NAME, withClient } from './clients.ts';
import { type RecoveryTrial, startRecoveryTrial } from './trial.ts';

const PAGE_BYTES = 4096;

const databaseOf = (trial: RecoveryTrial, seat: Seat): string =>
  join(trial.volumeOf(seat), 'epoch-1/data/member/snap/db');

function overwrite(file: string, from: number, to?: number): void {
  writeFileSync(file, readFileSync(file).fill(0, from, to));
}

test('after a power cut that two databases do not survive, the logs bring every write back unasked', async (context) => {
  const trial = await startRecoveryTrial(context);
  const { hosts } = trial;
  // Only after a raft snapshot does etcd need its database.
  trial.start('--snapshot-count=20');
  const clients = await trial.startClients();
  const [leader, ...damaged] = await trial.members();
  const held = await trial.heldRevision(leader);

  await hosts.powerOff(leader, ...damaged);
  for (const seat of damaged) truncateSync(databaseOf(trial, seat));
  await hosts.powerOn(leader, ...damaged);

  await expect
    .poll(async () => (await trial.cli('status', '--warnings')).stdout, { timeout: 55_000, interval: 1_000 })
    .toMatch(/^etcd is quorum-lost.*\nnext:.*etcd-mesos recover/s);

  const report = await trial.recovered(2);
  expect([report.by, resultOf(report).loss.kind]).toEqual([null, 'complete']);
  await clients.expectReportedLoss(report, held);
});

test('if all three databases are torn, a log and a full backup bring every write back unasked', async (context) => {
  const trial = await startRecoveryTrial(context);
  trial.start('--archive', trial.archive, '--auto-reseed-max-loss=0s');
  const clients = await trial.startClients();
  const seats = await trial.members();
  const held = await trial.heldRevision(...seats);

  await trial.hosts.powerOff(...seats);
  overwrite(databaseOf(trial, seats[0]), 2 * PAGE_BYTES);
  overwrite(databaseOf(trial, seats[1]), 0, 2 * PAGE_BYTES);
  truncateSync(databaseOf(trial, seats[2]), 3 * PAGE_BYTES);
  await trial.hosts.powerOn(...seats);

  const { choices } = await until('all three to be called damaged', PHASE_MS_MAX, async () => {
    const { outlook } = (await trial.scheduler().view()).recovery;
    return outlook?.members.every(({ evidence }) => evidence.startsWith('its data is damaged')) && outlook;
  });
  expect(choices.map(({ loss }) => loss.kind)).not.toContain('complete');

  const report = await trial.recovered(2);
  expect([report.by, resultOf(report).loss.kind]).toEqual([null, 'complete']);
  await clients.expectReportedLoss(report, held);
});

test('if the only member’s database is deleted, its log and a full backup bring every write back', async (context) => {
  const trial = await startRecoveryTrial(context, { agents: 1 });
  trial.start(
    '--archive',
    trial.archive,
    '--cluster-size=1',
    '--snapshot-count=20',
    '--auto-reseed-max-loss=0s',
  );
  const [seat] = (await trial.settled('one member')).record.seats as [Seat];
  await trial.awaitArchived(await trial.heldRevision(seat));
  const key = `${TRIAL_NAME}/logged`;
  for (let count = 1; count <= 50; count += 1)
    await withClient(seat, (client, signal) => client.put(key, String(count), signal));

  await trial.hosts.powerOff(seat);
  rmSync(databaseOf(trial, seat));
  await trial.hosts.powerOn(seat);

  const report = await trial.recovered(2);
  expect(report).toMatchObject({ by: null, result: { sourceSeat: seat.id, loss: { kind: 'complete' } } });
  expect((await keysOf(trial.record().seats[0] as Seat)).get(key)).toBe('50');
});

test('if the only member is torn and has no backup, the advice leads to a cluster with a snapshot’s keys', async (context) => {
  const trial = await startRecoveryTrial(context, { agents: 1 });
  trial.start('--cluster-size=1');
  const [seat] = (await trial.settled('one member')).record.seats as [Seat];
  const [key, snapshot] = [`${TRIAL_NAME}/saved`, join(trial.directory, 'etcd.db')];
  await withClient(seat, (client, signal) => client.put(key, 'kept', signal));
  await until('the database to have the write', PHASE_MS_MAX, () =>
    readFileSync(databaseOf(trial, seat)).includes(key),
  );

  await trial.hosts.powerOff(seat);
  copyFileSync(databaseOf(trial, seat), snapshot);
  overwrite(databaseOf(trial, seat), 2 * PAGE_BYTES);
  await trial.hosts.powerOn(seat);

  await until('the member to be called damaged', PHASE_MS_MAX, async () => {
    const { outlook } = (await trial.scheduler().view()).recovery;
    return outlook?.members[0]?.isDamaged;
  });
  const { stdout, stderr } = await trial.cli('recover', '--yes');
  expect(stdout + stderr).toContain('docs/recovery.md#if-nothing-is-left');

  await trial.command('uninstall', '--destroy-data');
  await trial.scheduler().stop();
  trial.start('--cluster-size=1', '--initial-snapshot', snapshot);
  const [successor] = (await trial.settled('the new cluster')).record.seats as [Seat];
  expect((await keysOf(successor)).get(key)).toBe('kept');
});

test('the only member is recovered unasked from the archive, if its database and its log are torn', async (context) => {
  const trial = await startRecoveryTrial(context, { agents: 1 });
  // Less than the crash loop lasts.
  trial.start('--archive', trial.archive, '--cluster-size=1', '--auto-reseed-max-loss=45s');
  const [seat] = (await trial.settled('one member')).record.seats as [Seat];
  const key = `${TRIAL_NAME}/archived`;
  // The loss has a bound only once the scheduler has seen several probes.
  for (const value of ['first', 'second', 'kept']) {
    const { revision } = await withClient(seat, (client, signal) => client.put(key, value, signal));
    await until('the scheduler to see the write', PHASE_MS_MAX, async () => {
      const { members } = await trial.scheduler().view();
      return members[0]?.revision === String(revision);
    });
  }
  await trial.awaitArchived(await trial.heldRevision(seat));

  await trial.hosts.powerOff(seat);
  overwrite(databaseOf(trial, seat), 2 * PAGE_BYTES);
  for (const segment of globSync(join(trial.volumeOf(seat), 'epoch-1/**/*.wal')))
    overwrite(segment, 200, 210);
  await trial.hosts.powerOn(seat);

  const report = await trial.recovered(2);
  expect(report).toMatchObject({ by: null, result: { sourceSeat: null, loss: { kind: 'possible' } } });
  expect((await keysOf(trial.record().seats[0] as Seat)).get(key)).toBe('kept');
});
