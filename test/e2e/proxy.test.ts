import { expect, test } from 'vitest';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import { startLoad } from '../proxy/cluster/load.ts';
import { startMesosNames } from '../proxy/cluster/mesos-names.ts';
import { startProxy } from '../proxy/proxy-process.ts';
import { startRecoveryTrial } from '../recovery/trial.ts';

test('a proxy finds the cluster by its name, and follows a scheduler and a member to new addresses', async (context) => {
  const trial = await startRecoveryTrial(context, { agents: 2 });
  const startScheduler = () => trial.start('--framework-name', 'k8s', '--cluster-size', '1', '--port', '0');
  startScheduler();
  const proxy = await startProxy(context, [], {
    ETCD_MESOS_FRAMEWORK_NAME: 'k8s',
    ETCD_MESOS_MASTER: trial.mesos.masterAddress,
    ETCD_MESOS_SCHEDULER: '',
    ETCD_MESOS_PROXY_TOKEN_FILE: trial.proxyTokenFile,
    ETCD_MESOS_DNS_SERVERS: (await startMesosNames(context, trial.mesos)).address,
  });
  const before = (await trial.settled('one member')).record.seats.map(clientUrlOf);
  await proxy.awaitServing(before);
  const load = startLoad(context, proxy.url, 1);
  await load.awaitWrites();

  await trial.scheduler().kill();
  await load.awaitWrites();
  startScheduler();
  await proxy.awaitStatus('the new scheduler’s view', ({ view }) => view?.generation === 2);
  await trial.command('pod', 'replace', 'etcd-0');
  const after = (await trial.settled('the replacement')).record.seats.map(clientUrlOf);
  await proxy.awaitServing(after);
  await load.awaitWrites();
  expect(after).not.toEqual(before);
});
