import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { command, messageFields, sentences } from '../../src/base/message.ts';
import { defaultSchedulerUrl } from '../../src/cli/common/scheduler-flags.ts';
import { progressView } from '../../src/cli/operations/scheduler-restart.ts';
import { adminRouterRoute } from '../../src/runtime/http/admin-router.ts';
import { tokenIn } from '../../src/runtime/http/api-token.ts';
import { configuredCluster, configuredService } from '../../src/runtime/http/dcos-settings.ts';
import { createSchedulerClient, type SchedulerClient } from '../../src/runtime/http/scheduler-client.ts';
import { type ApiServer, startApiServer } from '../../src/runtime/scheduler/api-server.ts';
import { apiOf } from '../framework/api/api-fixture.ts';
import { OUTLOOK, viewWith } from '../framework/sample-recovery.ts';
import { sampleView } from '../framework/sample-view.ts';
import { lacks } from '../needs.ts';
import { until } from '../wait.ts';
import { type AdminRouter, LOGIN, startAdminRouter } from './admin-router.ts';
import { runCli } from './run-cli.ts';

const hinting = (text: string): object => ({ hint: expect.stringContaining(text) as unknown });

describe.skipIf(lacks('openssl'))('through the Admin Router', () => {
  let api: ReturnType<typeof apiOf>;
  let scheduler: ApiServer;
  let router: AdminRouter;
  let routerStatus: number | null;

  beforeAll(async () => {
    scheduler = await startApiServer(() => api, { listen: '127.0.0.1', port: 0 });
    router = await startAdminRouter('team/etcd', () => routerStatus ?? `http://127.0.0.1:${scheduler.port}`);
  });
  beforeEach(() => {
    api = apiOf(sampleView());
    routerStatus = null;
    router.requests.length = 0;
  });
  afterAll(async () => {
    await router.close();
    await scheduler.close();
  });

  async function clientWith(settings: Readonly<Record<string, string>> = {}): Promise<SchedulerClient> {
    const cluster = await configuredCluster({ ...router.environment, ...settings });
    return createSchedulerClient(adminRouterRoute(cluster, '/team/etcd'));
  }

  test('both tokens go to the selected service, and suggested commands name that service', async () => {
    api = apiOf(
      sampleView({
        blocked: [
          { code: 'paused', slot: null, ...messageFields(sentences`run ${command('member resume')}`) },
        ],
      }),
    );
    const { stdout } = await runCli(['--as-dcos-subcommand', '--name', '/team/etcd', 'status'], {
      ...router.environment,
      ETCD_MESOS_API_TOKEN: 'secret',
      ETCD_MESOS_SCHEDULER: `${router.url}/elsewhere`,
    });
    expect(stdout).toContain('run dcos etcd --name=/team/etcd member resume');
    expect(router.requests).toMatchObject([
      {
        line: 'GET /service/team/etcd/v1/view',
        headers: { authorization: `token=${LOGIN}`, 'x-etcd-mesos-token': 'secret' },
      },
    ]);
  });

  test('a step names the package’s keys', async () => {
    const warnings = [{ code: 'out-of-memory', message: 'etcd-0 needs more than --mem 512' }];
    const status = async (...args: readonly string[]): Promise<string> =>
      (await runCli(['--as-dcos-subcommand', '--name=/team/etcd', 'status', ...args], router.environment))
        .stdout;
    const framework = { ...sampleView().framework, name: '/team/etcd' };
    const scheduler = { ...sampleView().scheduler, packaged: true };
    const update = '  dcos etcd --name=/team/etcd update start --options=FILE\n';
    api = apiOf(sampleView({ framework, scheduler, warnings }));
    const [text, json] = await Promise.all([status('--warnings'), status('--json')]);
    expect(text).toContain('out-of-memory: etcd-0 needs more than --mem 512');
    expect(text).toContain('Raise `node.mem`.');
    expect(text).toContain('To see which members have it: dcos etcd --name=/team/etcd update status\n');
    expect(text).toContain(update);
    expect(json).not.toContain('node.mem');

    const outlook = { ...OUTLOOK, members: OUTLOOK.members.slice(0, 1) };
    api = apiOf({ ...viewWith({ outlook }), framework, scheduler, warnings });
    const outage = await status();
    expect(outage.replaceAll('\n', ' ')).toContain('Raise `node.mem`, which needs no quorum');
    expect(outage).toContain(update);
    expect(outage).toMatch(/Then:\ndcos etcd --name=\/team\/etcd status\n$/);
  });

  test.for([
    [307, 'not-a-scheduler', 'Redirects are not followed'],
    [401, 'not-logged-in', 'dcos auth login'],
    [403, 'unreachable', 'dcos:adminrouter:service:team/etcd full'],
    [404, 'unreachable', '--name'],
    [502, 'unreachable', 'may still be starting'],
    [504, 'unreachable', 'may have been executed'],
  ] as const)(
    'the router’s status %i is explained, and the request is not repeated',
    async ([status, code, hint]) => {
      routerStatus = status;
      const client = await clientWith();
      await expect(client.post('/v1/scale', { size: 5 })).rejects.toMatchObject({ code, ...hinting(hint) });
      expect(router.requests).toHaveLength(1);
    },
  );

  test('the scheduler’s errors are not mistaken for the router’s', async () => {
    const client = await clientWith();
    await expect(client.text('/v1/pod/etcd-9/info')).rejects.toMatchObject({ code: 'refused' });
    await expect(client.post('/v1/scale', { size: 5 })).rejects.toMatchObject(hinting('dcos task exec'));
    api = apiOf(null);
    await expect(client.view()).rejects.toMatchObject({ code: 'not-ready' });
  });

  test('a waiting command ignores what a restarted scheduler shows before its first pass', async () => {
    const ready = sampleView();
    api = apiOf(sampleView({ members: [], counters: { ...ready.counters, passes: 0 } }));
    const view = progressView(await clientWith());
    await until('the request is repeated', 30_000, () => router.requests.length >= 2);
    api = apiOf(ready);
    expect((await view).members).toEqual(ready.members);
  });

  test('nothing is sent to an untrusted server, unless verification is turned off', async () => {
    const strict = await clientWith({ DCOS_TLS_CA_PATH: '' });
    await expect(strict.view()).rejects.toMatchObject(hinting('core.ssl_verify'));
    expect(router.requests).toEqual([]);
    const insecure = await clientWith({ DCOS_TLS_CA_PATH: '', DCOS_TLS_INSECURE: '1' });
    expect((await insecure.view()).health.state).toBe('healthy');
  });

  test.for([
    [{ DCOS_URL: '' }, 'no DC/OS cluster is attached'],
    [{ DCOS_URL: '127.0.0.1' }, '"127.0.0.1" is not a valid URL'],
    [{ DCOS_ACS_TOKEN: 'two\nlines' }, 'contains whitespace'],
    [{ DCOS_TLS_CA_PATH: '/missing.crt' }, '/missing.crt (core.ssl_verify) cannot be used'],
  ] as const)('the setting %j is rejected', async ([settings, message]) => {
    await expect(clientWith(settings)).rejects.toThrow(message);
  });
});

test('a configured service name cannot lead to another path', async () => {
  await expect(configuredService({ DCOS_ETCD_SERVICE_NAME: '../marathon' })).rejects.toThrow(
    'not a valid service name',
  );
});

test('ETCD_MESOS_API_TOKEN may be empty or end in a newline, but must fit in a header', () => {
  expect(tokenIn({ ETCD_MESOS_API_TOKEN: '' })).toBeNull();
  expect(tokenIn({ ETCD_MESOS_API_TOKEN: 'secret\n' })).toBe('secret');
  expect(() => tokenIn({ ETCD_MESOS_API_TOKEN: 'two words' })).toThrow('contains whitespace');
});

test.for([
  [{ MARATHON_APP_LABEL_DCOS_PACKAGE_NAME: 'etcd' }, 31_000],
  [{ ETCD_MESOS_MASTER: 'leader.mesos' }, 31_000],
  [{ ETCD_MESOS_MASTER: 'leader.mesos', ETCD_MESOS_PORT: '9000' }, 9000],
  [{ MARATHON_APP_LABEL_DCOS_PACKAGE_NAME: 'kafka' }, 23_400],
  [{}, 23_400],
] as const)('in a Marathon task with %j, the default port is %i', ([variables, port]) => {
  const task = { MARATHON_APP_ID: '/app', PORT_API: '31000', ...variables };
  expect(defaultSchedulerUrl(task)).toBe(`http://127.0.0.1:${port}`);
});
