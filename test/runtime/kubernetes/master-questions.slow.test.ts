import { expect, test } from 'vitest';
import { createHttpTransport } from '../../../src/runtime/http/http-transport.ts';
import { createMasterQuestions } from '../../../src/runtime/kubernetes/master-questions.ts';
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

  const master = createMasterQuestions(mesos.masterUrl, { transport, clock });
  const door = { host: '127.0.0.1', port: mesos.agents[0]?.port };
  expect(await until('the agents', 60_000, master.readAgents)).toEqual([
    { host: 'a', cpus: 2, mem: 4096, door },
  ]);
  expect(await master.readTaskStates('no such&task')).toEqual([]);

  expect(await master.readGoneAgents()).toEqual([]);
  await mesos.markGone(1);
  expect(await master.readGoneAgents(), 'the list is kept').toEqual([]);
  expect(await createMasterQuestions(mesos.masterUrl, { transport, clock }).readGoneAgents()).toHaveLength(1);

  await expect(createMasterQuestions('', { transport, clock }).readAgents()).rejects.toThrow();
});
