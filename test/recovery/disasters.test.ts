import { expect, test } from 'vitest';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { releaseOf } from '../operations/releases.ts';
import { expectSameMembers, PHASE_MS_MAX } from '../production/trial.ts';
import { until } from '../wait.ts';
import { type Clients, resultOf } from './clients.ts';
import { loseMajority, PAST_RESEED_TIMEOUT_MS, type RecoveryTrial, startRecoveryTrial } from './trial.ts';

/* One cluster goes through every disaster in turn, so each recovery also tests what the previous one left behind. */

/** How long the lagging survivor stays away. The default exceeds the shortened timeouts of Mesos and the scheduler. */
const AWAY_MS = Number(process.env['RECOVERY_AWAY_S'] ?? 0) * 1000 || PAST_RESEED_TIMEOUT_MS;
const MISSED_WRITES = 1_000;

test.for([4, 5, 6])('etcd 3.%i survives one disaster after another', async (minor, context) => {
  const { path } = releaseOf(context, minor);
  const trial = await startRecoveryTrial(context);
  const args = ['--etcd-binary', path, '--archive', trial.archive];
  trial.start(...args);
  const clients = await trial.startClients();
  const disasters = {
    'the majority loses power': () => cutPower(trial, clients, 2),
    'the majority is destroyed': () => loseMajority(trial, clients),
    'all hosts lose power': () => cutPower(trial, clients, 3),
    'all hosts are reinstalled': () => loseEverything(trial, clients),
    'only a lagging member survives': () => keepLaggingMember(trial, clients),
    'the scheduler and a supervisor are killed during a recovery': () =>
      keepLaggingMember(trial, clients, (survivor) => interrupt(trial, survivor, args)),
  };
  for (const [name, run] of Object.entries(disasters)) {
    console.log(name);
    // The loss bound includes the previous outage until the archive has caught up.
    await trial.awaitArchived(await clients.awaitWrites(200));
    await run();
  }
});

async function cutPower(trial: RecoveryTrial, clients: Clients, count: number): Promise<void> {
  const before = await trial.settled('three members');
  const seats = (await trial.members()).slice(0, count);
  await trial.hosts.powerOff(...seats);
  await trial.awaitOutlook('waiting');
  await trial.hosts.powerOn(...seats);
  expectSameMembers(before, await trial.settled('the members to return', ({ outage }) => outage === null));
  expect(await clients.lostWrites()).toEqual([]);
}

/** Nobody marks the agents as gone. Their new IDs are the only evidence that the disks are lost. */
async function loseEverything(trial: RecoveryTrial, clients: Clients): Promise<void> {
  const seats = await trial.members();
  const { epoch } = trial.record();
  await trial.hosts.powerOff(...seats);
  const held = await trial.heldRevision();
  await trial.hosts.reinstall(...seats);
  const report = await trial.recovered(epoch.number + 1);
  expect(report).toMatchObject({ by: null, result: { sourceSeat: null, loss: { kind: 'possible' } } });
  await clients.expectReportedLoss(report, held);
}

async function keepLaggingMember(
  trial: RecoveryTrial,
  clients: Clients,
  duringRecovery?: (survivor: Seat) => Promise<void>,
): Promise<void> {
  const { hosts } = trial;
  const [leader, follower, survivor] = await trial.members();
  const { epoch } = trial.record();
  hosts.freeze(survivor);
  await trial.awaitArchived(await clients.awaitWrites(MISSED_WRITES));
  await hosts.powerOff(leader, follower);
  const held = await trial.heldRevision();
  await hosts.markGone(leader, follower);
  await trial.expectNoRecovery(AWAY_MS);
  hosts.thaw(survivor);
  await duringRecovery?.(survivor);
  await hosts.reinstall(leader, follower);
  const report = await trial.recovered(epoch.number + 1);
  const { sourceSeat, file } = resultOf(report);
  expect(sourceSeat).toBe(survivor.id);
  expect(BigInt(file.diskRevision ?? held)).toBeLessThan(held);
  await clients.expectReportedLoss(report, held);
}

async function interrupt(trial: RecoveryTrial, survivor: Seat, args: readonly string[]): Promise<void> {
  const current = (): Seat => trial.record().seats.find(({ id }) => id === survivor.id) ?? survivor;
  await until('a builder', PHASE_MS_MAX, () => trial.record().recovery?.builder);
  await trial.scheduler().kill();
  trial.start(...args);
  await trial.awaitStep('fetch');
  trial.hosts.signalSupervisor('SIGKILL', current());
}
