import { globSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { openBackend } from '../../src/backup/backend/backend.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { createMemoryFile } from '../backup/memory-file.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { disableAuthentication, enableAuthentication, reenableAuthentication } from '../real-etcd/users.ts';
import { until } from '../wait.ts';
import { keysOf, resultOf, TRIAL_NAME, withClient } from './clients.ts';
import { loseMajority, startRecoveryTrial } from './trial.ts';

/* Which data a recovery uses. */

test('the archive wins over a former leader’s entries that were never committed', async (context) => {
  const trial = await startRecoveryTrial(context);
  const { hosts } = trial;
  trial.start('--archive', trial.archive);
  const clients = await trial.startClients();
  const [leader, ...followers] = await trial.members();
  const key = `${TRIAL_NAME}/never-committed`;
  hosts.signalEtcd('SIGSTOP', ...followers);
  await expect(
    withClient(leader, (client) => client.put(key, '', AbortSignal.timeout(1000))),
  ).rejects.toThrow();
  await hosts.powerOff(leader);
  // Resuming the followers would let them read the entry from their sockets.
  hosts.signalEtcd('SIGKILL', ...followers);
  await trial.awaitArchived(await clients.awaitWrites(100));
  await hosts.powerOff(...followers);
  const held = await trial.heldRevision();
  await hosts.markGone(...followers);
  await hosts.powerOn(leader);
  await hosts.reinstall(...followers);

  const report = await trial.recovered(2);
  expect(report.result).toMatchObject({ sourceSeat: leader.id, file: { forkRevision: expect.any(String) } });
  expect((await keysOf(leader)).has(key)).toBe(false);
  await clients.expectReportedLoss(report, held);
});

test('with --wal-disk, two logs prove that nothing was lost, although one of their databases is gone', async (context) => {
  const trial = await startRecoveryTrial(context);
  const { hosts } = trial;
  // After a raft snapshot, etcd crashes without its database. The scheduler gives up on it after the volume timeout.
  trial.start('--wal-disk=512', '--snapshot-count=20', '--volume-timeout=15s');
  const clients = await trial.startClients();
  const [leader, damaged, destroyed] = await trial.members();
  await hosts.powerOff(damaged, destroyed);
  const held = await trial.heldRevision(leader);
  rmSync(join(trial.volumeOf(damaged), 'epoch-1/data/member/snap/db'));
  await hosts.replace(destroyed);
  await hosts.powerOn(damaged);

  const report = await trial.recovered(2);
  const { loss, file } = resultOf(report);
  expect([loss.kind, file.headRevision]).toEqual(['complete', file.revision]);
  await clients.expectReportedLoss(report, held);
  await loseMajority(trial, clients);
});

test('with --wal-disk, the only member is recovered from its database after its log is lost', async (context) => {
  const trial = await startRecoveryTrial(context, { agents: 1 });
  trial.start('--cluster-size=1', '--wal-disk=512', '--volume-timeout=15s');
  const [seat] = (await trial.settled('one member')).record.seats as [Seat];
  const key = `${TRIAL_NAME}/in-the-database`;
  await withClient(seat, (client, signal) => client.put(key, 'kept', signal));
  const database = join(trial.volumeOf(seat), 'epoch-1/data/member/snap/db');
  // The key's bytes reach the file before the transaction is committed.
  await until('etcd to commit its database', PHASE_MS_MAX, async () => {
    return (await openBackend(createMemoryFile(readFileSync(database)))).revision > 1n;
  });
  await trial.hosts.powerOff(seat);
  const segments = globSync(
    join(trial.volumeOf({ ...seat, volumeId: seat.wal?.volumeId ?? '' }), '**/*.wal'),
  );
  expect(segments).not.toEqual([]);
  for (const segment of segments) rmSync(segment);
  await trial.hosts.powerOn(seat);

  await trial.awaitOutlook('asking');
  await trial.command('recover', '--yes');
  expect((await trial.recovered(2)).result).toMatchObject({
    sourceSeat: seat.id,
    loss: { kind: 'possible' },
  });
  expect((await keysOf(seat)).get(key)).toBe('kept');
});

test('five members recover from the more advanced of two disks, without an archive', async (context) => {
  const trial = await startRecoveryTrial(context, { agents: 5 });
  const { hosts } = trial;
  trial.start('--cluster-size=5');
  const clients = await trial.startClients();
  const [, lagging, current] = await trial.members();
  const lost = trial.record().seats.filter(({ id }) => id !== lagging.id && id !== current.id);
  hosts.signalEtcd('SIGSTOP', lagging);
  await clients.awaitWrites(100);
  await hosts.powerOff(...lost);
  const held = await trial.heldRevision(current);
  hosts.signalEtcd('SIGKILL', lagging);
  await hosts.replace(...lost);
  const report = await trial.recovered(2);
  expect(report.result).toMatchObject({ sourceSeat: current.id, loss: { kind: 'possible' } });
  expect(report.result?.founders).toHaveLength(5);
  await clients.expectReportedLoss(report, held);
});

test('with --storage=sandbox, the survivor’s sandbox is the source', async (context) => {
  const trial = await startRecoveryTrial(context);
  trial.start('--storage=sandbox');
  await loseMajority(trial, await trial.startClients());
});

test('an open cluster keeps its authentication, unless an operator agrees to lose it', async (context) => {
  const trial = await startRecoveryTrial(context, { isOpen: true });
  const { hosts } = trial;
  trial.start('--archive', trial.archive);
  const clients = await trial.startClients();
  const [survivor, ...lost] = await trial.members();
  const held = await clients.awaitWrites(1);
  const protect = async (enable: (url: string) => Promise<void>): Promise<void> => {
    await enable(clientUrlOf(survivor));
    await until('the scheduler to notice authentication', PHASE_MS_MAX, async () =>
      (await trial.scheduler().view()).blocked.some(({ code }) => code === 'needs-user'),
    );
  };
  await trial.awaitArchived(held);
  await protect(enableAuthentication);
  await hosts.powerOff(...lost);
  await hosts.replace(...lost);
  const report = await until('the new epoch to serve', PHASE_MS_MAX, () =>
    trial.record().recoveries.find(({ state }) => state !== 'starting'),
  );
  expect(resultOf(report).file.authentication).toBe(true);
  for (const seat of trial.record().seats) {
    await until(`${seat.slot} to ask for a user`, PHASE_MS_MAX, async () => {
      await expect(keysOf(seat)).rejects.toMatchObject({ code: 'needs-user' });
      return true;
    });
  }
  await disableAuthentication(clientUrlOf(survivor));
  expect(await clients.expectReportedLoss(await trial.recovered(2), held)).toEqual([]);

  // The archive cannot be extended while authentication is on, so its data is open to everybody.
  const seats = await trial.members();
  await protect(reenableAuthentication);
  await hosts.powerOff(...seats);
  await hosts.replace(...seats);
  expect(await trial.awaitOutlook('asking')).toMatchObject({ authentication: true });
  expect((await trial.cli('recover', '--yes')).code).toBe(1);
  expect(trial.record().epoch.number).toBe(2);
  await trial.command('recover', '--yes', '--allow-no-authentication');
  await clients.expectReportedLoss(await trial.recovered(3), held);
});
