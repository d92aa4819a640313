import { join } from 'node:path';
import { expect, test } from 'vitest';
import { startDnsServer } from '../../production/dns-server.ts';
import { startRecoveryTrial } from '../../recovery/trial.ts';
import { freePorts } from '../../wait.ts';
import { startProxy } from '../proxy-process.ts';
import { startLoad } from './load.ts';

test('proxies follow a restore, but no new cluster of that name', async (context) => {
  const trial = await startRecoveryTrial(context, { agents: 1, isOpen: true });
  const awaitUrls = async (): Promise<readonly string[]> => {
    await trial.settled('one member');
    return (await trial.scheduler().view()).endpoints.client;
  };
  trial.start('--archive', trial.archive, '--cluster-size=1');
  let urls = await awaitUrls();

  const [port = 0] = await freePorts(1);
  const records = () => {
    const services = urls.map((url) => ({ target: 'members.example', port: Number(new URL(url).port) }));
    return {
      a: new Map([['members.example', ['127.0.0.1']]]),
      srv: new Map([['_etcd-client._tcp.example', services]]),
    };
  };
  context.onTestFinished((await startDnsServer({ address: '127.0.0.1', port, records })).close);
  const byHand = ['--discovery-srv=example', `--dns-servers=127.0.0.1:${port}`];
  const startByHand = () => startProxy(context, [...byHand, '--data-dir', join(trial.directory, 'by-hand')]);
  const [named, bare] = [await trial.startProxy(), await startByHand()];
  const write = async (): Promise<bigint> => {
    const load = startLoad(context, urls[0] ?? '', 1);
    await load.awaitWrites();
    await load.stop();
    return load.revisions[0]?.at(-1) ?? 0n;
  };
  for (const proxy of [named, bare]) await proxy.awaitServing(urls);

  const revision = await write();
  await trial.awaitArchived(revision);
  await trial.command('restore', '--into-cluster', `--to=${revision}`, '--yes');
  urls = await awaitUrls();
  const { clusterId } = trial.record().epoch;
  for (const proxy of [named, bare])
    await proxy.awaitStatus(
      'the next epoch',
      ({ ready, following }) => ready && following?.clusterId === clusterId,
    );

  // After its restart, this proxy knows no revision that the new cluster would have to reach.
  await bare.end('SIGTERM');
  await trial.command('uninstall', '--destroy-data');
  await trial.scheduler().stop();
  trial.start('--bootstrap=new', '--cluster-size=1');
  urls = await awaitUrls();
  await write();

  for (const proxy of [named, await startByHand()]) {
    const status = await proxy.awaitStatus('a refusal', ({ otherCluster }) => otherCluster?.from != null);
    expect(status).toMatchObject({ ready: false, following: { clusterId } });
  }
});
