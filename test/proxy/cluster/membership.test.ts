import { expect, type TestContext, test } from 'vitest';
import { clientUrlOf } from '../../../src/protocol/launch.ts';
import { PHASE_MS_MAX } from '../../production/trial.ts';
import { keysOf, statusOf, TRIAL_NAME, withClient } from '../../recovery/clients.ts';
import { startRecoveryTrial } from '../../recovery/trial.ts';
import { until } from '../../wait.ts';
import { startProxy, temporaryDirectory } from '../proxy-process.ts';
import { startLoad } from './load.ts';
import { startMesosNames } from './mesos-names.ts';
import { replaceAllMembers } from './replace-all.ts';

/** A cluster with room for replacements, and a proxy that knows only the master and the framework's name. */
async function world(context: TestContext, ...schedulerArgs: readonly string[]) {
  const trial = await startRecoveryTrial(context, { agents: 6 });
  const names = await startMesosNames(context, trial.mesos);
  const startByName = (directory: string) =>
    startProxy(context, [
      `-master=${trial.mesos.masterAddress}`,
      '-framework-name=etcd',
      `-data-dir=${directory}`,
      `--dns-servers=${names.address}`,
      `--proxy-token-file=${trial.proxyTokenFile}`,
    ]);
  const proxy = await startByName(temporaryDirectory(context));
  trial.start(...schedulerArgs);
  const urls = () => trial.record().seats.map(clientUrlOf);
  await trial.settled('three members');
  await proxy.awaitServing(urls());
  return { trial, proxy, urls, startByName };
}

test('all three members are replaced under load, and no request fails', async (context) => {
  const { trial, proxy, urls } = await world(context);
  const load = startLoad(context, proxy.url, 6, 20);
  await load.awaitWrites();
  expect((await proxy.status()).members.map(({ connections }) => connections)).toEqual([2, 2, 2]);
  await replaceAllMembers(trial, () => load.awaitWrites());
  await proxy.awaitServing(urls());
  await load.stop();
  expect(load.failures).toEqual([]);
});

test('a killed or frozen member costs only the requests in flight on it', async (context) => {
  const { trial, proxy, urls } = await world(context);
  const load = startLoad(context, proxy.url, 6, 20);
  await load.awaitWrites();
  const [, killed, frozen] = await trial.members();
  const connectionsTo = async (url: string) =>
    (await proxy.status()).members.find(({ client }) => client === url)?.connections ?? 0;
  let inFlight = await connectionsTo(clientUrlOf(killed));
  trial.hosts.signalEtcd('SIGKILL', killed);
  await load.awaitWrites(100);
  await trial.settled('the killed member to return');
  await proxy.awaitServing(urls());
  inFlight += await connectionsTo(clientUrlOf(frozen));
  trial.hosts.freeze(frozen);
  await load.awaitWrites(100);
  trial.hosts.thaw(frozen);
  await load.stop();
  console.log(`${load.failures.length} requests failed, ${inFlight} were in flight`);
  expect(load.failures.length).toBeLessThanOrEqual(inFlight);
});

test('an old majority that still accepts writes gets no connection, whatever the proxy remembers', async (context) => {
  const { trial, proxy, urls, startByName } = await world(context, '--auto-reseed-max-loss', '10m');
  const outdated = [temporaryDirectory(context), temporaryDirectory(context)] as const;
  for (const directory of outdated) {
    const early = await startByName(directory);
    await early.awaitServing(urls());
    await early.end('SIGTERM');
  }
  const load = startLoad(context, proxy.url, 6, 20);
  await load.awaitWrites();
  const [leader, follower, survivor] = await trial.members();
  for (const seat of [leader, follower]) trial.hosts.freeze(seat);
  await trial.hosts.markGone(leader, follower);
  await trial.recovered(2);
  await load.awaitWrites();

  // Their agents stay frozen, so Mesos does not kill them.
  for (const seat of [leader, follower]) {
    trial.hosts.signalEtcd('SIGCONT', seat);
    trial.hosts.signalSupervisor('SIGCONT', seat);
  }
  await until('the old majority to accept a write', PHASE_MS_MAX, () =>
    withClient(leader, (client, signal) => client.put(`${TRIAL_NAME}/old`, '', signal)),
  );
  const { revision } = await statusOf(leader);
  const withScheduler = await startByName(outdated[0]);
  const loads = [load, startLoad(context, withScheduler.url, 3, 20)];
  await withScheduler.awaitServing(urls());
  await trial.scheduler().kill();
  const withoutScheduler = await startByName(outdated[1]);
  loads.push(startLoad(context, withoutScheduler.url, 3, 20));
  for (const each of loads) await each.awaitWrites(100);

  const old = [leader, follower].map(clientUrlOf);
  const { members } = await withoutScheduler.status();
  expect(members.filter(({ client }) => old.includes(client))).toMatchObject(
    old.map(() => ({ state: 'old-epoch', connections: 0 })),
  );
  expect((await statusOf(leader)).revision).toBe(revision);
  expect((await keysOf(survivor)).has(`${TRIAL_NAME}/old`)).toBe(false);
  for (const own of loads.flatMap(({ revisions }) => revisions))
    expect(own.filter((one, at) => one <= (own[at - 1] ?? 0n))).toEqual([]);
});
