import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import type { ProxyStatus } from '../../../src/protocol/api/proxy-status.ts';
import { lacksZooKeeper, skipUnless, skipWithout } from '../../needs.ts';
import { startDnsServer } from '../../production/dns-server.ts';
import { PHASE_MS_MAX, startTrial } from '../../production/trial.ts';
import { freePorts, until } from '../../wait.ts';
import { startZooKeeper } from '../../zookeeper-server.ts';
import { startProxy, temporaryDirectory } from '../proxy-process.ts';
import { startLoad } from './load.ts';
import { startMesosNames } from './mesos-names.ts';

const NAME = '/team/k8s-etcd';

/**
 * A cluster whose scheduler keeps its state in a ZooKeeper with credentials. The proxies have none.
 * It is open, because a proxy gets no certificate from DNS, ZooKeeper or the master.
 */
async function world(context: TestContext) {
  skipWithout(context, 'etcd', 'setpriv');
  skipUnless(context, !lacksZooKeeper(), 'ZooKeeper');
  const [ofMasters, zooKeeper] = await Promise.all([startZooKeeper(), startZooKeeper()]);
  const trial = await startTrial('proxy', 5, { zookeeper: `zk://${ofMasters.address}/mesos`, isOpen: true });
  context.onTestFinished(async ({ task }) => {
    await trial.end(task.result?.state === 'fail');
    await Promise.all([ofMasters.dispose(), zooKeeper.dispose()]);
  });
  const authFile = join(trial.directory, 'zk-auth');
  writeFileSync(authFile, 'etcd:secret\n', { mode: 0o600 });
  const launch = () =>
    trial.start(
      '--framework-name',
      NAME,
      '--zk-framework-persist',
      `zk://${zooKeeper.address}/etcd`,
      '--zk-auth-file',
      authFile,
      '--order-key-file',
      join(trial.directory, 'order-key.pem'),
    );
  let scheduler = launch();
  const urls = () =>
    until('three healthy members', PHASE_MS_MAX, async () => {
      const { health, members, endpoints } = await scheduler.view();
      return (
        health.state === 'healthy' &&
        members.length === 3 &&
        endpoints.client.length === 3 &&
        endpoints.client
      );
    });
  const names = await startMesosNames(context, trial.mesos);
  await urls();
  await until(
    'all SRV records',
    PHASE_MS_MAX,
    async () => (await names.refresh()).srv.get('_etcd-client._tcp.teamk8s-etcd.mesos')?.length === 3,
  );
  const byName = [
    '--framework-name',
    NAME,
    '--master',
    trial.mesos.masterAddress,
    '--dns-servers',
    names.address,
  ];
  return {
    ...{ zooKeeper, ofMasters, names, urls, byName },
    killScheduler: () => scheduler.kill(),
    startScheduler: () => {
      scheduler = launch();
    },
    replace: async (slot: string) => {
      await urls();
      await until('the command to be accepted', PHASE_MS_MAX, () => trial.command('pod', 'replace', slot));
    },
  };
}

const sourcesAre =
  (expected: Readonly<Record<string, string>>) =>
  ({ sources }: ProxyStatus): boolean =>
    sources.every(({ name, state }) => (expected[name] ?? state) === state);

test('ZooKeeper, the scheduler and DNS may be away, one by one and together', async (context) => {
  const { zooKeeper, ofMasters, names, urls, byName, killScheduler, startScheduler, replace } =
    await world(context);
  const args = [...byName, '--data-dir', temporaryDirectory(context)];
  const proxy = await startProxy(context, args);
  await proxy.awaitStatus(
    'the node to be watched',
    sourcesAre({ zookeeper: 'ok', dns: 'unused', master: 'unused' }),
  );
  const load = startLoad(context, proxy.url, 2, 20);
  const expectServed = async (sources: Readonly<Record<string, string>>, served: readonly string[]) => {
    await proxy.awaitStatus(JSON.stringify(sources), sourcesAre(sources));
    await load.awaitWrites();
    const fresh = await startProxy(context, byName);
    await fresh.awaitServing(served);
    await fresh.end('SIGTERM');
  };

  await names.stop();
  const linesBefore = proxy.lines.length;
  await replace('etcd-0');
  const served = await urls();
  await proxy.awaitServing(served);
  // A replacement publishes several views. The occasional poll of the scheduler can be first to bring any one of them.
  expect(proxy.lines.slice(linesBefore).map((line) => JSON.parse(line) as unknown)).toContainEqual(
    expect.objectContaining({ event: 'new endpoint view', from: 'zookeeper' }),
  );
  const failures = load.failures.length;
  await killScheduler();
  await expectServed({ zookeeper: 'ok', scheduler: 'failed' }, served);

  await names.start();
  await names.refresh();
  await zooKeeper.stop();
  await expectServed({ zookeeper: 'failed', scheduler: 'failed', master: 'ok' }, served);

  await names.stop();
  ofMasters.pause();
  await load.awaitWrites();
  await load.stop();
  expect(load.failures.slice(failures)).toEqual([]);
  await proxy.end('SIGKILL');
  const [restarted, clueless] = [await startProxy(context, args), await startProxy(context, byName)];
  expect((await restarted.awaitServing(served)).view?.from).toBe('saved');
  await startLoad(context, restarted.url, 1).awaitWrites();
  expect(await clueless.status()).toMatchObject({ ready: false, members: [] });

  ofMasters.resume();
  await zooKeeper.start();
  startScheduler();
  await replace('etcd-1');
  for (const each of [restarted, clueless]) await each.awaitServing(await urls());
});

test('SRV records alone are enough, from Mesos-DNS or made by hand', async (context) => {
  const { names, urls, replace } = await world(context);
  const args = [
    '--discovery-srv',
    'teamk8s-etcd.mesos',
    '--dns-servers',
    names.address,
    '--data-dir',
    temporaryDirectory(context),
  ];
  const proxy = await startProxy(context, args);
  expect((await proxy.awaitServing(await urls())).following?.epoch).toBe(1);
  await replace('etcd-2');
  const served = await urls();
  await until('DNS to list the new member', PHASE_MS_MAX, async () => {
    const records = (await names.refresh()).srv.get('_etcd-server._client.teamk8s-etcd.mesos') ?? [];
    return served.every((url) => records.some(({ port }) => url.endsWith(`:${port}`)));
  });
  await proxy.awaitServing(served);
  await names.stop();
  await proxy.end('SIGTERM');
  await (await startProxy(context, args)).awaitServing(served);

  const [port = 0] = await freePorts(1);
  const services = served.map((url) => ({ target: 'members.example', port: Number(new URL(url).port) }));
  const records = () => ({
    a: new Map([['members.example', ['127.0.0.1']]]),
    srv: new Map([['_etcd-client._tcp.example', services]]),
  });
  context.onTestFinished((await startDnsServer({ address: '127.0.0.1', port, records })).close);
  const byHand = await startProxy(context, ['--discovery-srv=example', `--dns-servers=127.0.0.1:${port}`]);
  expect((await byHand.awaitServing(served)).following).toMatchObject({ epoch: null });
  await startLoad(context, byHand.url, 1).awaitWrites();
});
