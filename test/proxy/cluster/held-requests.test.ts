import { expect, test } from 'vitest';
import { clientUrlOf } from '../../../src/protocol/launch.ts';
import { createKvClient } from '../../real-etcd/kv-client.ts';
import { startRecoveryTrial } from '../../recovery/trial.ts';
import { clock } from '../../wait.ts';
import { STEP_MS_MAX } from '../proxy-process.ts';

test.for(['etcd', 'supervisor'])(
  'once the leader’s %s is known to be dead, new writes wait and succeed',
  async (target, context) => {
    const trial = await startRecoveryTrial(context);
    trial.start();
    const urls = (await trial.settled('three members')).record.seats.map(clientUrlOf);
    const proxy = await trial.startProxy();
    await proxy.awaitServing(urls);
    const [leader] = await trial.members();
    // One connection for each member. These clients never repeat a request.
    const clients = urls.map(() => createKvClient({ url: proxy.url }, clock));
    context.onTestFinished(() => clients.forEach(({ close }) => void close()));
    const write = () =>
      Promise.all(clients.map((client) => client.put('key', '', AbortSignal.timeout(STEP_MS_MAX))));
    await write();
    if (target === 'etcd') trial.hosts.signalEtcd('SIGKILL', leader);
    else trial.hosts.signalSupervisor('SIGKILL', leader);
    await proxy.awaitStatus('the loss of the leader', ({ members }) =>
      members.some(({ slot, usable, connections }) => slot === leader.slot && !usable && connections === 0),
    );
    await expect(write()).resolves.toHaveLength(urls.length);
  },
);
