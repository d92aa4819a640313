import { expect, test } from 'vitest';
import { createHttpTransport } from '../../../src/runtime/http/http-transport.ts';
import { readAgentRoom } from '../../../src/runtime/kubernetes/agent-room.ts';
import { startMesos } from '../../mesos-under-test.ts';
import { temporaryDirectory } from '../../proxy/proxy-process.ts';
import { clock, until } from '../../wait.ts';

test('an agent has room only while the master offers it', async (context) => {
  const agents = ['a', 'b'].map((hostname) => ({ hostname, cpus: 2, memMb: 4096, diskMb: 100 }));
  const mesos = await startMesos({ directory: temporaryDirectory(context), agents });
  context.onTestFinished(() => mesos.close());
  const transport = createHttpTransport();
  context.onTestFinished(() => transport.close());

  await mesos.deactivateAgent(1);

  const room = await until('the agents', 60_000, () => readAgentRoom(mesos.masterUrl, { transport, clock }));
  expect(room).toEqual([{ host: 'a', cpus: 2, mem: 4096 }]);
  await expect(readAgentRoom('', { transport, clock })).rejects.toThrow();
});
