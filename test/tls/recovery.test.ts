import { expect, test } from 'vitest';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import { listMembers } from '../e2e/etcd-on-mesos.ts';
import { releaseOf } from '../operations/releases.ts';
import { keysOf } from '../recovery/clients.ts';
import { loseMajority } from '../recovery/trial.ts';
import { startClosedCluster, startTlsTrial, type TlsTrial } from './closed-cluster.ts';
import { canWrite } from './requests.ts';

test.for([5, 6, 7])(
  'a closed cluster of etcd 3.%i is closed again after each recovery',
  async (minor, context) => {
    const binary = ['--etcd-binary', releaseOf(context, minor).path];
    const trial = await startTlsTrial(context);
    trial.start('--tls=required', '--archive', trial.archive, ...binary);
    const clients = await trial.startClients();
    await loseMajority(trial, clients);
    await expectClosed(trial);

    await trial.awaitArchived(await clients.awaitWrites(50));
    const seats = await trial.members();
    await trial.hosts.powerOff(...seats);
    const held = await trial.heldRevision();
    await trial.hosts.reinstall(...seats);
    await clients.expectReportedLoss(await trial.recovered(3), held);
    await expectClosed(trial);

    await clients.stop();
    await trial.scheduler().stop();
    const copy = await startClosedCluster(context, '--initial-snapshot', trial.archive, ...binary);
    await expectClosed(copy);
    expect((await keysOf((await copy.members())[0])).size).toBeGreaterThan(50);
  },
);

async function expectClosed(trial: TlsTrial): Promise<void> {
  const { seats } = (await trial.inStage('closed')).record;
  for (const seat of seats) {
    const listed = (await listMembers(clientUrlOf(seat))).flatMap(({ peerUrls }) => peerUrls);
    expect(listed.toSorted()).toEqual(
      seats.map(({ host, ports }) => `https://${host}:${ports.peer}`).toSorted(),
    );
    expect(await canWrite(seat.ports.client, {})).toBe(false);
  }
}
