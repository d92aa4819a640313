import { exec } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { assert, expect, test } from 'vitest';
import { readSetup } from '../../../src/install/setup/setup.ts';
import { openMarathon } from '../../../src/install/start/marathon.ts';
import { createWaiter } from '../../../src/install/start/waiting.ts';
import { smallAgents } from '../../e2e/small-agents.ts';
import { startMesos } from '../../mesos-under-test.ts';
import { lacks } from '../../needs.ts';
import { silentPort } from '../../silent-port.ts';
import { clock, freePorts } from '../../wait.ts';

test.skipIf(lacks('curl'))(
  'the advice for a task that stages on a silent host works as typed',
  async (context) => {
    const directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-stalled-'));
    context.onTestFinished(() => rmSync(directory, { recursive: true }));
    const mesos = await startMesos({ directory: join(directory, 'mesos'), agents: smallAgents(['a']) });
    context.onTestFinished(() => mesos.close());
    const isOffered = async (): Promise<boolean> => {
      const state = await (await fetch(`${mesos.masterUrl}/slaves`)).json();
      return !(state as { slaves: [{ deactivated: boolean }] }).slaves[0].deactivated;
    };

    const [closed = 0] = await freePorts(1);
    const staging = { state: 'TASK_STAGING', host: '127.0.0.1' };
    const tasks = [
      { ...staging, id: 'etcd.pulling', slaveId: 'living', ports: [closed] },
      { ...staging, id: 'etcd.stalled', slaveId: mesos.agentId(0), ports: [await silentPort(context)] },
    ];
    const wipes: object[] = [];
    const marathon = createServer(({ method, url }, response) => {
      const answer = { app: { tasks }, marathon_config: { mesos_leader_ui_url: `${mesos.masterUrl}/` } };
      if (method === 'GET') return void response.end(JSON.stringify(answer));

      void isOffered().then((wasOffered) => {
        wipes.push({ url, wasOffered });
        response.end('{}');
      });
    });
    await once(marathon.listen(0, '127.0.0.1'), 'listening');
    context.onTestFinished(() => void marathon.close());

    writeFileSync(join(directory, 'options.json'), JSON.stringify({ master: `127.0.0.1:${closed}` }));
    writeFileSync(join(directory, 'marathon.json'), JSON.stringify({ id: '/etcd' }));
    const address = `http://127.0.0.1:${(marathon.address() as AddressInfo).port}`;
    const platform = await openMarathon(await readSetup(directory), address, createWaiter(clock));
    const sighting = await platform.look();
    assert(sighting.state === 'silent');
    expect(sighting.why).not.toContain('etcd.pulling');

    const follow = async (condition: string): Promise<void> => {
      const line = new RegExp(`${condition}, run: (.*)`).exec(sighting.why)?.[1];
      assert(line !== undefined, sighting.why);
      await promisify(exec)(line, { env: { PATH: process.env['PATH'], HOME: directory } });
    };
    mesos.stopAgent(0);
    await follow('If 127.0.0.1 is down');
    expect(wipes).toEqual([{ url: '/v2/apps/etcd/tasks/etcd.stalled?wipe=true', wasOffered: false }]);

    mesos.resumeAgent(0);
    await follow('Once it is back');
    expect(await isOffered()).toBe(true);
  },
);
