import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Hono } from 'hono';
import { describe, expect, type TestContext, test } from 'vitest';
import { newRecord } from '../../src/protocol/record/cluster-record.ts';
import { serializeRecord } from '../../src/protocol/record/stored-record.ts';
import { createOrderKey } from '../../src/protocol/signature.ts';
import { defaultsOf, merge } from '../../src/runtime/dcos/package-template.ts';
import { startApiServer } from '../../src/runtime/scheduler/api-server.ts';
import { encodeStateFile } from '../../src/runtime/state/state-header.ts';
import { sampleView } from '../framework/sample-view.ts';
import { lacks } from '../needs.ts';
import { renderApp } from '../package/cosmos.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { startAdminRouter } from './admin-router.ts';
import { runCli } from './run-cli.ts';

/* A DC/OS that is seen only through its Admin Router, as from an operator's laptop. */

const CONFIG = JSON.parse(readFileSync(join(import.meta.dirname, '../../package/config.json'), 'utf8'));
const SWITCHED = { wanted: 'required', isChanging: false, servesPlain: true, servesTls: true } as const;

interface Site {
  readonly options?: object;
  readonly statePath?: string;
  readonly otherApps?: readonly object[];
}

async function openDcos(
  context: TestContext,
  { options = {}, statePath = '/etcd-mesos', otherApps = [] }: Site,
) {
  const { pem } = createOrderKey();
  const framework = { name: 'etcd', id: 'id' };
  const record = newRecord({ cluster: 'bare', framework, size: 5, token: 'token', openedAtMs: 1 });
  const nodes: Readonly<Record<string, Uint8Array>> = {
    [`${statePath}/etcd/record`]: encodeStateFile({ version: 1, bytes: serializeRecord(record) }),
    [`${statePath}/etcd/order-key`]: Buffer.from(pem),
  };
  const tls = { ...SWITCHED, notices: [], authorities: [], members: [], issued: [] };

  const site = new Hono()
    .get('/exhibitor/exhibitor/v1/explorer/node-data', ({ req }) => {
      const data = Buffer.from(nodes[req.query('key') ?? ''] ?? []);
      return Response.json({
        bytes: [...data].map((byte) => `${byte.toString(16)} `).join(''),
        str: `${data}`,
      });
    })
    .post('/cosmos/service/describe', () =>
      Response.json({
        package: { version: '1', config: CONFIG },
        upgradesTo: [],
        downgradesTo: [],
        resolvedOptions: merge(defaultsOf(CONFIG), { ...options }),
      }),
    )
    .get('/v1/view', () => Response.json(sampleView({ tls })))
    .post('/v1/tls/close', () => Response.json({ accepted: true, message: 'closing' }));
  const server = await startApiServer(() => site, { listen: '127.0.0.1', port: 0 });
  context.onTestFinished(async () => await server.close());

  const url = `http://127.0.0.1:${server.port}`;
  // The ZooKeeper of this address answers nobody.
  const zooKeeper = `zk://127.0.0.1:${server.port}`;
  const places = { mesos: { master: `${zooKeeper}/mesos` }, scheduler: { zk: `${zooKeeper}/etcd-mesos` } };
  const app = { ...renderApp(merge(places, options)), tasks: [] };
  const answers: Readonly<Record<string, object>> = {
    '/v2/apps/etcd': { app },
    '/v2/apps': { apps: [app, ...otherApps] },
  };
  const router = await startAdminRouter(
    'etcd',
    () => url,
    url,
    (path) => answers[path] ?? null,
  );
  context.onTestFinished(async () => await router.close());

  const home = temporaryDirectory(context);
  const directory = join(home, 'etcd');
  const run = (...words: readonly string[]) => runCli(words, router.environment);
  const text = (name: string): string => readFileSync(join(directory, name), 'utf8');
  return {
    pem,
    home,
    directory,
    router,
    run,
    text,
    json: (name: string) => JSON.parse(text(name)),
    adopt: (...flags: readonly string[]) =>
      run('init', '--adopt', '--run-with=dcos', '--no-check', `--config=${directory}`, ...flags),
  };
}

describe.skipIf(lacks('openssl'))('a bare service on DC/OS', () => {
  test.for(['/etcd-mesos', '/etcd'])('keeps its key from %s and its options', async (statePath, context) => {
    const options = {
      service: { role: 'mine', api_token: 'a-token-that-anyone-could-see' },
      etcd: { 'mem-limit': 3000 },
      scheduler: { mem: 2000 },
    };
    const { adopt, pem, text, json } = await openDcos(context, { options, statePath });
    expect(await adopt('--archive=/mnt/archive')).toMatchObject({ code: 0 });

    expect(text('order-key.pem')).toBe(pem);
    expect(json('adopted.json')).toMatchObject({ cluster: 'bare', readableKey: expect.any(String) });
    expect(json('dcos.json')).toMatchObject({
      service: { role: 'mine', tls: 'required', api_roles_secret: 'roles' },
      node: { count: 5, mem: 3000 },
      archive: { directory: '/mnt/archive', key_secret: 'archive.key' },
      scheduler: { mem: 2000, standby: false, zk_auth_secret: 'zk.auth' },
    });
    expect(text('options.json')).not.toMatch(/api-token|compaction|quota|image|state-dir/);
  });

  test('keeps an archive as it is', async (context) => {
    const { adopt, json } = await openDcos(context, { options: { archive: { directory: '/mnt/old' } } });
    expect((await adopt('--archive=/mnt/new')).stderr).toContain('it keeps its --archive, which is /mnt/old');
    expect(await adopt()).toMatchObject({ code: 0 });
    expect(json('dcos.json').archive).toEqual({ directory: '/mnt/old' });
  });

  test('needs a copy of each secret, and gets no new key in its place', async (context) => {
    const options = {
      archive: { directory: '/mnt/old', key_secret: 'key' },
      scheduler: { secrets_directory: '/etc/mine' },
    };
    const { adopt, home, directory, text } = await openDcos(context, { options });
    expect((await adopt()).stderr).toContain('--archive-key-file FILE');
    expect(existsSync(directory)).toBe(false);

    writeFileSync(join(home, 'key'), 'ab'.repeat(32));
    expect(await adopt(`--archive-key-file=${home}/key`)).toMatchObject({ code: 0 });
    expect(text('archive.key')).toBe('ab'.repeat(32));
  });

  test('is not closed over a Kubernetes that has no token', async (context) => {
    const app = (id: string, env: object): object => ({ id, instances: 1, env });
    const otherApps = [
      app('/plain', { ETCD_MESOS_FRAMEWORK_NAME: 'etcd', ETCD_MESOS_PROXY_TOKEN_FILE: '' }),
      app('/events', { ETCD_MESOS_FRAMEWORK_NAME: 'other', KUBE_EVENTS_FRAMEWORK_NAME: 'etcd' }),
      app('/secure', { ETCD_MESOS_FRAMEWORK_NAME: 'etcd', ETCD_MESOS_PROXY_TOKEN_FILE: 'etcd.token' }),
      app('/elsewhere', { ETCD_MESOS_FRAMEWORK_NAME: 'other' }),
    ];
    const { run, router } = await openDcos(context, { otherApps });
    const close = (...flags: readonly string[]) =>
      run('--as-dcos-subcommand', '--name=etcd', 'tls', 'close', ...flags);
    const closings = (): number =>
      router.requests.filter(({ line }) => /^POST .*tls\/close/.test(line)).length;

    expect(await close('--force')).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('etcd: /plain, /events\n'),
    });
    expect(closings()).toBe(0);
    await close('--lock-out');
    expect(closings()).toBe(1);
  });
});
