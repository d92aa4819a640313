import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { awaitOldSchedulers, explainAbsence } from '../../../src/runtime/dcos/absent-scheduler.ts';
import { adminRouterRoute } from '../../../src/runtime/http/admin-router.ts';
import { configuredCluster } from '../../../src/runtime/http/dcos-settings.ts';
import { createSchedulerClient } from '../../../src/runtime/http/scheduler-client.ts';
import { type ApiServer, startApiServer } from '../../../src/runtime/scheduler/api-server.ts';
import { type AdminRouter, startAdminRouter } from '../../cli/admin-router.ts';
import { apiOf } from '../../framework/api/api-fixture.ts';
import { sampleView } from '../../framework/sample-view.ts';
import { lacks } from '../../needs.ts';
import { silentPort } from '../../silent-port.ts';
import { clock, freePorts } from '../../wait.ts';

const EXITED = {
  taskId: 'etcd.instance-1._app.9',
  state: 'TASK_FAILED',
  message: 'Command exited with status 2',
  version: 'now',
};
const failing = (changes: object = {}): object => ({ lastTaskFailure: { ...EXITED, ...changes } });

describe.skipIf(lacks('openssl'))('when no scheduler answers through the Admin Router', () => {
  let scheduler: ApiServer;
  let router: AdminRouter;
  let agent: Server;
  let statuses: number[];
  let app: object;
  beforeAll(async () => {
    const api = apiOf(sampleView());
    scheduler = await startApiServer(() => api, { listen: '127.0.0.1', port: 0 });
    const upstream = () => statuses.shift() || `http://127.0.0.1:${scheduler.port}`;
    // The router passes each path that it does not know to this address.
    agent = createServer(({ url }, response) =>
      response.writeHead(url === '/agent/living/health' ? 200 : 502).end(),
    );
    await once(agent.listen(0, '127.0.0.1'), 'listening');
    const agentUrl = `http://127.0.0.1:${(agent.address() as AddressInfo).port}`;
    router = await startAdminRouter('team/etcd', upstream, agentUrl, (path) =>
      path === '/v2/apps/team/etcd' ? { app } : null,
    );
  });
  afterAll(async () => await Promise.all([router.close(), scheduler.close(), once(agent.close(), 'close')]));

  /** The router answers with `failures` first, and passes the request on for a 0. Each pause of the client counts as a minute. */
  async function clientOf(changes: object, ...failures: number[]) {
    [app, statuses] = [{ instances: 1, version: 'now', tasks: [], ...changes }, failures];
    const service = { cluster: await configuredCluster(router.environment), name: 'team/etcd' };
    let minutes = 0;
    const fast = { ...clock, monotonicMs: () => minutes * 60_000, sleep: async () => void minutes++ };
    const onAbsence = explainAbsence(service, fast, () => undefined);
    return createSchedulerClient({ ...adminRouterRoute(service.cluster, service.name), onAbsence });
  }

  test.for([
    ['a first task', {}],
    ['the update that mends a failure', failing({ version: 'before' })],
    ['the successor of a killed task', failing({ message: 'Command terminated with signal Killed' })],
  ] as const)('a query waits for %s', async ([, changes]) => {
    expect((await (await clientOf(changes, 404, 502)).view()).health.state).toBe('healthy');
  });

  test.for([
    [failing(), [404], 'dcos task log --completed etcd.instance-1._app.9 stderr'],
    [{ instances: 0 }, [404], 'dcos marathon app start team/etcd'],
    [{}, [404, 404, 404], 'dcos marathon debug details /team/etcd'],
    [{}, [403], 'Ask an administrator'],
  ] as const)(
    'with the app %j and the statuses %j, the advice is: %s',
    async ([changes, failures, advice]) => {
      const client = await clientOf(changes, ...failures);
      await expect(client.view()).rejects.toMatchObject({ hint: expect.stringContaining(advice) });
    },
  );

  test('a change is repeated only if it cannot have arrived', async () => {
    const client = await clientOf({}, 0, 404, 502, 502);
    await expect(client.post('/v1/scale', {})).rejects.toMatchObject({
      hint: expect.stringContaining('may have been executed'),
    });
    expect(statuses).toEqual([502]);
  });

  test('a change waits for a scheduler that is starting, and is sent once', async () => {
    const client = await clientOf({}, 502, 502);
    router.requests.length = 0;
    await expect(client.post('/v1/scale', {})).rejects.toMatchObject({ code: 'refused' });
    expect(router.requests.filter(({ line }) => line.startsWith('POST'))).toHaveLength(1);
  });

  test('an update of the members waits for the end of the old scheduler, but not for ever', async () => {
    const service = { cluster: await configuredCluster(router.environment), name: 'team/etcd' };
    const task = { id: 'old', state: 'TASK_RUNNING', host: '127.0.0.1', ports: [1] };
    const runs = (version: string): void => {
      app = { versionInfo: { lastConfigChangeAt: '2026-02-01' }, tasks: [{ ...task, version }] };
    };
    let minutes = 0;
    const pausing = (then: () => void) => ({
      ...clock,
      monotonicMs: () => minutes * 60_000,
      sleep: async () => void [minutes++, then()],
    });
    runs('2026-01-01');
    await expect(
      awaitOldSchedulers(
        service,
        pausing(() => undefined),
      ),
    ).rejects.toThrow('is still running');
    await awaitOldSchedulers(
      service,
      pausing(() => runs('2026-02-01')),
    );
    expect(minutes).toBe(3);
  });

  test('the advice removes the task of a dead host, and not the standby', async () => {
    const running = { state: 'TASK_RUNNING', host: '127.0.0.1', startedAt: '2020-01-01T00:00:00.000Z' };
    const tasks = [
      { ...running, id: 'dead', slaveId: 'S1', ports: await freePorts(1) },
      { ...running, id: 'standby', ports: [scheduler.port] },
    ];
    const client = await clientOf({ ...failing(), instances: 2, tasks }, 504);
    await expect(client.view()).rejects.toMatchObject({
      hint: expect.stringMatching(/deactivate S1 && dcos marathon task stop --wipe dead\n.*reactivate S1$/),
    });
  });

  test('a task that stages on a silent host is not waited for', async (context) => {
    const task = { id: 'new', state: 'TASK_STAGING', host: '127.0.0.1', slaveId: 'S2' };
    const client = await clientOf(
      { instances: 2, tasks: [{ ...task, ports: [await silentPort(context)] }] },
      404,
    );

    await expect(client.view()).rejects.toMatchObject({
      message: expect.stringContaining('starting a task on 127.0.0.1, from where no answer comes'),
      hint: expect.stringContaining('dcos node deactivate S2 && dcos marathon task stop --wipe new'),
    });
  });

  test('one whose host is silent only from outside the cluster is waited for', async (context) => {
    const task = { id: 'new', state: 'TASK_STAGING', host: '127.0.0.1', slaveId: 'living' };
    const client = await clientOf({ tasks: [{ ...task, ports: [await silentPort(context)] }] }, 404);

    expect((await client.view()).health.state).toBe('healthy');
  });
});
