import { expect, test } from 'vitest';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import { listMembers } from '../e2e/etcd-on-mesos.ts';
import { expectSameMembers, PHASE_MS_MAX } from '../production/trial.ts';
import { canWrite } from '../tls/requests.ts';
import { until } from '../wait.ts';
import { type Clients, resultOf } from './clients.ts';
import { loseMajority, PAST_RESEED_TIMEOUT_MS, type RecoveryTrial, startRecoveryTrial } from './trial.ts';

/* One cluster goes through every disaster in turn, so each recovery also tests what the previous one left behind. */

const MISSED_WRITES = 20;

test('a cluster survives one disaster after another, and stays closed', async (context) => {
  const trial = await startRecoveryTrial(context);
  const args = ['--archive', trial.archive];
  trial.start(...args);
  const clients = await trial.startClients();

  const interrupted = (): Promise<void> => interrupt(trial, args);
  const disasters = {
    'all hosts lose power': () => cutPower(trial, clients),
    'all hosts are reinstalled': () => loseEverything(trial, clients),
    'the majority is destroyed, and the recovery is interrupted': () =>
      loseMajority(trial, clients, interrupted),
    'all hosts are reinstalled, and the recovery is interrupted': () =>
      loseEverything(trial, clients, interrupted),
    'only a lagging member survives, and the recovery is interrupted': () =>
      keepLaggingMember(trial, clients, interrupted),
  };
  for (const [name, run] of Object.entries(disasters)) {
    console.log(name);
    // The loss bound includes the previous outage until the archive has caught up.
    await trial.awaitArchived(await clients.awaitWrites(50));
    await run();
    await expectClosed(trial);
  }
});

async function expectClosed(trial: RecoveryTrial): Promise<void> {
  const { seats } = (await trial.inStage('closed')).record;
  for (const seat of seats) {
    const listed = (await listMembers(clientUrlOf(seat))).flatMap(({ peerUrls }) => peerUrls);
    expect(listed.toSorted()).toEqual(
      seats.map(({ host, ports }) => `https://${host}:${ports.peer}`).toSorted(),
    );
    expect(await canWrite(seat.ports.client, {})).toBe(false);
  }
}

async function cutPower(trial: RecoveryTrial, clients: Clients): Promise<void> {
  const before = await trial.settled('three members');
  const seats = await trial.members();
  await trial.hosts.powerOff(...seats);
  await trial.awaitOutlook('waiting');
  await trial.hosts.powerOn(...seats);
  expectSameMembers(before, await trial.settled('the members to return', ({ outage }) => outage === null));
  expect(await clients.lostWrites()).toEqual([]);
}

/** Unless the recovery must be held, nobody marks the agents as gone. Only their new IDs show that the disks are lost. */
async function loseEverything(
  trial: RecoveryTrial,
  clients: Clients,
  duringRecovery?: () => Promise<void>,
): Promise<void> {
  const seats = await trial.members();
  const { epoch } = trial.record();
  await trial.hosts.powerOff(...seats);
  const held = await trial.heldRevision();
  if (duringRecovery === undefined) await trial.hosts.reinstall(...seats);
  else {
    const [first, ...others] = seats;
    await trial.hosts.markGone(...seats);
    await trial.hosts.reinstall(first);
    await duringRecovery();
    await trial.hosts.reinstall(...others);
  }
  const report = await trial.recovered(epoch.number + 1);
  expect(report).toMatchObject({ by: null, result: { sourceSeat: null, loss: { kind: 'possible' } } });
  await clients.expectReportedLoss(report, held);
}

async function keepLaggingMember(
  trial: RecoveryTrial,
  clients: Clients,
  duringRecovery: () => Promise<void>,
): Promise<void> {
  const { hosts } = trial;
  const [leader, follower, survivor] = await trial.members();
  const { epoch } = trial.record();
  hosts.freeze(survivor);
  await trial.awaitArchived(await clients.awaitWrites(MISSED_WRITES));
  await hosts.powerOff(leader, follower);
  const held = await trial.heldRevision();
  await hosts.markGone(leader, follower);
  await trial.expectNoRecovery(PAST_RESEED_TIMEOUT_MS);
  // Otherwise etcd would catch up from the buffers of its sockets.
  hosts.signalEtcd('SIGKILL', survivor);
  hosts.thaw(survivor);
  await duringRecovery();
  await hosts.reinstall(leader, follower);
  const report = await trial.recovered(epoch.number + 1);
  const { sourceSeat, file } = resultOf(report);
  expect(sourceSeat).toBe(survivor.id);
  expect(BigInt(file.diskRevision ?? held)).toBeLessThan(held);
  await clients.expectReportedLoss(report, held);
}

/** Kills the scheduler, and then the builder's supervisor. The recovery must still be waiting for agents. */
async function interrupt(trial: RecoveryTrial, args: readonly string[]): Promise<void> {
  await until('a builder', PHASE_MS_MAX, () => trial.record().recovery?.builder);
  await trial.scheduler().kill();
  trial.start(...args);
  await trial.awaitStep('fetch');
  const { seats, recovery } = trial.record();
  const builder = seats.find(({ id }) => id === recovery?.builder?.seat);
  trial.hosts.signalSupervisor('SIGKILL', builder ?? expect.unreachable('the recovery has no builder'));
}
