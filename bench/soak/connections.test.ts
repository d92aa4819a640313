import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { expect, test } from 'vitest';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import { PHASE_MS_MAX } from '../../test/production/trial.ts';
import { startProxy } from '../../test/proxy/proxy-process.ts';
import { startRecoveryTrial } from '../../test/recovery/trial.ts';
import { until } from '../../test/wait.ts';

test('10,000 connections leave nothing behind', async (context) => {
  const trial = await startRecoveryTrial(context, { isOpen: true });
  trial.start();
  const urls = (await trial.settled('three members')).record.seats.map(clientUrlOf);
  // A leak of a socket and its buffers for each connection would exhaust this heap.
  const proxy = await startProxy(context, [`--scheduler=${trial.apiUrl}`], {
    NODE_OPTIONS: '--max-old-space-size=32',
  });
  await proxy.awaitServing(urls);
  const descriptors = () => readdirSync(`/proc/${proxy.pid}/fd`).length;
  const residentMb = () =>
    Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${proxy.pid}/status`, 'utf8'))?.[1]) / 1024;
  const visit = async (index: number): Promise<void> => {
    const socket = connect(proxy.port, '127.0.0.1');
    await once(socket, 'connect');
    if (index % 4 > 0) socket.write('GET /version HTTP/1.1\r\nhost: etcd\r\n\r\n');
    if (index % 4 > 1) await once(socket, 'data');
    if (index % 2 === 0) socket.resume().end();
    else socket.resetAndDestroy();
    await once(socket, 'close');
  };
  const round = async (): Promise<number> => {
    for (let done = 0; done < 10_000; done += 100)
      await Promise.all(Array.from({ length: 100 }, (_, at) => visit(at)));
    await proxy.awaitStatus(
      'no connection',
      ({ connections, members }) =>
        connections.open + connections.waiting === 0 && members.every((member) => member.connections === 0),
    );
    return residentMb();
  };
  const before = descriptors();
  const memory = [await round(), await round(), await round()];
  console.log(`resident MB after each 10,000 connections: ${memory.map(Math.round).join(', ')}`);
  await until('the descriptors to be closed', PHASE_MS_MAX, () => descriptors() <= before + 2);
  expect((await proxy.status()).connections.accepted).toBe(30_000);
});
