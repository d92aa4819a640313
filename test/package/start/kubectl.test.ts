import { chmod, readdir, stat, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import path from 'node:path';
import { pipeline } from 'node:stream';
import { afterAll, beforeAll, describe, expect, type TestContext, test } from 'vitest';
import { silentPort } from '../../silent-port.ts';
import { freePorts } from '../../wait.ts';
import {
  type KubectlSite,
  lacksKubectlSite,
  listen,
  type Plane,
  type Plugin,
  startKubectlSite,
  taskAt,
  unpackPlugin,
} from './kubectl-site.ts';

const NAME_FLAG = '--tls-server-name=kubernetes';
const FAILING = {
  instances: 1,
  tasks: [],
  versionInfo: { lastConfigChangeAt: new Date().toISOString() },
  lastTaskFailure: { taskId: 'kube.2', host: '10.0.0.8', message: "No such user 'kube'", version: '1' },
};

let plugin: Plugin;

beforeAll(async () => {
  if (!lacksKubectlSite) plugin = await unpackPlugin();
});
afterAll(() => plugin?.remove());

/** Starts a site whose app `kubernetes` has two control planes. Only the first is ready. */
async function start(context: TestContext): Promise<{ site: KubectlSite; first: Plane; second: Plane }> {
  const site = await startKubectlSite(context, plugin);
  const [first, second] = [await site.startPlane(), await site.startPlane()];
  second.readiness = () => 500;
  site.apps.set('kubernetes', { tasks: [taskAt(1, 'TASK_UNREACHABLE'), second.task, first.task] });
  return { site, first, second };
}

function hang(plane: Plane): void {
  plane.readiness = () => null;
  plane.read = () => null;
}

describe.skipIf(lacksKubectlSite)('the arguments of dcos kubectl', () => {
  test.for([
    [['get', 'pods'], []],
    [[], ['-n', 'a b', 'get', '', '$(id)', '*']],
    [
      ['exec', 'web'],
      ['--', 'ls', '--help'],
    ],
  ] as const)('passes on %j and %j, with the address between them', async ([before, after], context) => {
    const { site, first } = await start(context);
    expect(await site.run([...before, ...after])).toEqual({
      code: 0,
      lines: [site.kubeconfig, ...before, first.flag, NAME_FLAG, ...after],
      stderr: '',
    });
  });

  test('passes on standard input and the exit code', async (context) => {
    const { site } = await start(context);
    const { code, lines } = await site.run(['apply', '-f', '-']);
    expect([code, lines.at(-1)]).toEqual([7, 'kind: Pod']);
  });

  test.for([[['--kubeconfig', '/own']], [['--kubeconfig=/own']]] as const)(
    'uses the kubeconfig of %j for its own requests too',
    async ([own], context) => {
      const { site, first } = await start(context);
      const { lines } = await site.run(['get', ...own], { DCOS_KUBECTL_KUBECONFIG: '/none' });
      expect(lines).toEqual(['/own', 'get', first.flag, NAME_FLAG, ...own]);
    },
  );

  test.for([[[]], [['get', '--help']], [['version', '--client']], [['config', 'view']]] as const)(
    '%j needs no cluster',
    async ([args], context) => {
      const { site } = await start(context);
      const { lines } = await site.run(args, { DCOS_ACS_TOKEN: 'expired', DCOS_KUBECTL_KUBECONFIG: '/none' });
      expect(lines).toEqual(['/none', ...args]);
    },
  );

  test('does not ask Marathon if the user names a server', async (context) => {
    const { site } = await start(context);
    const own = ['--server', 'https://api.example'];
    const { lines } = await site.run(['get', ...own], { DCOS_ACS_TOKEN: 'expired' });
    expect(lines).toEqual([site.kubeconfig, 'get', NAME_FLAG, ...own]);
  });

  test.for([
    [{ DCOS_KUBECTL_SERVICE_NAME: 'other' }, 'Marathon has no app named other'],
    [{ DCOS_KUBECTL_SERVICE_NAME: 'starting' }, 'Marathon has no running task of starting'],
    [{ DCOS_KUBECTL_SERVICE_NAME: '/team/failing' }, 'etcd-mesos deliver'],
    [{ DCOS_KUBECTL_KUBECONFIG: '/none' }, 'there is no kubeconfig at /none'],
    [{ DCOS_ACS_TOKEN: 'expired' }, 'dcos auth login'],
    [{ DCOS_TLS_CA_PATH: '' }, 'core.ssl_verify'],
  ] as const)('with %j, it does not run kubectl and says %s', async ([variables, message], context) => {
    const { site, second } = await start(context);
    site.apps.set('team/failing', FAILING);
    site.apps.set('starting', { tasks: [{ ...second.task, state: 'TASK_STAGING' }] });

    const { code, lines, stderr } = await site.run(['get', 'pods'], variables);
    expect([code === 0, lines]).toEqual([false, []]);
    expect(stderr).toMatch(/^dcos kubectl: /);
    expect(stderr).toContain(message);
  });
});

describe.skipIf(lacksKubectlSite)('the choice of a control plane', () => {
  test('costs one request to Marathon and two to the control plane', async (context) => {
    const { site, first } = await start(context);
    await site.run(['get']);
    expect([site.routerRequests.length, first.requests.length]).toEqual([1, 2]);
  });

  test('passes over a silent, a closed, a hung and a stopping one', async (context) => {
    const { site, first, second } = await start(context);
    const hung = await site.startPlane();
    hang(hung);
    second.readiness = () => 429;
    const absent = [await silentPort(context), ...(await freePorts(1))].map((port) => taskAt(port));
    site.apps.set('kubernetes', { tasks: [...absent, hung.task, second.task, first.task] });

    expect((await site.run(['get'])).lines).toContain(first.flag);
  });

  test('waits for the survivor that becomes ready when etcd has elected', async (context) => {
    const { site, first, second } = await start(context);
    first.readiness = () => (first.requests.length > 3 ? 200 : 500);
    site.apps.set('kubernetes', { tasks: [taskAt(await silentPort(context)), second.task, first.task] });

    expect((await site.run(['get'])).lines).toContain(first.flag);
    expect(first.requests.filter((url) => url === '/readyz')).toHaveLength(4);
  });

  test('takes one that stays unready rather than a silent one', async (context) => {
    const { site, second } = await start(context);
    site.apps.set('kubernetes', { tasks: [taskAt(await silentPort(context)), second.task] });

    expect((await site.run(['get'])).lines).toContain(second.flag);
  });

  test('is made again if the host dies right after it was ready', async (context) => {
    const { site, first, second } = await start(context);
    first.read = () => {
      hang(first);
      second.readiness = () => 200;
      return null;
    };

    expect((await site.run(['get'])).lines).toContain(second.flag);
  });

  test('goes through the proxy that kubectl uses', async (context) => {
    const { site, first, second } = await start(context);
    const [closed = 0] = await freePorts(1);
    const proxy = createServer().on('connect', ({ url }, client) => {
      if (url !== `127.0.0.1:${closed}`) return void client.destroy();
      client.write('HTTP/1.1 200 OK\r\n\r\n');
      pipeline(client, connect(first.task.ports[0] ?? 0, '127.0.0.1'), client, () => undefined);
    });
    second.readiness = () => 200;
    site.apps.set('kubernetes', { tasks: [second.task, taskAt(closed)] });

    const outcome = await site.run(['get'], {
      HTTPS_PROXY: `http://127.0.0.1:${await listen(context, proxy)}`,
    });
    expect(outcome.lines).toContain(`--server=https://127.0.0.1:${closed}`);
    expect(outcome.stderr).toBe('');
  });

  test('offers to replace a task only if its host is silent', async (context) => {
    const { site } = await start(context);
    const [closed = 0] = await freePorts(1);
    site.apps.set('kubernetes', { tasks: [taskAt(closed)] });
    const refused = await site.run(['get']);
    expect(refused.stderr).toContain(`dcos task log kube.${closed} stderr`);
    expect(refused.stderr).not.toContain('--wipe');

    const silent = await silentPort(context);
    site.apps.set('kubernetes', { tasks: [taskAt(silent)] });
    expect((await site.run(['get'])).stderr).toContain(`dcos marathon task stop --wipe kube.${silent}`);
  });
});

describe.skipIf(lacksKubectlSite)('dcos kubectl without Marathon', () => {
  /** Makes one call, and then lets the control plane that it has used die. */
  async function startAndFailOver(context: TestContext): ReturnType<typeof start> {
    const { site, first, second } = await start(context);
    site.apps.set('kubernetes', { tasks: [first.task, { ...second.task, state: 'TASK_STAGING' }] });
    await site.run(['get']);

    hang(first);
    second.readiness = () => 200;
    return { site, first, second };
  }

  test.for([404, 502])(
    'turns to the other control plane if the router answers %i',
    async (status, context) => {
      const { site, second } = await startAndFailOver(context);
      site.marathon = status;

      const { lines, stderr } = await site.run(['get']);
      expect(lines).toContain(second.flag);
      expect(stderr).toMatch(/^dcos kubectl: using the last known address: .*\n$/);
    },
  );

  test('turns to it if the router is down', async (context) => {
    const { site, second } = await startAndFailOver(context);
    await site.closeRouter();

    // The router's CA file has gone with it.
    expect((await site.run(['get'], { DCOS_TLS_INSECURE: '1' })).lines).toContain(second.flag);
  });

  test('neither waits for a hung Marathon to time out, nor asks it again', async (context) => {
    const { site, second } = await startAndFailOver(context);
    site.marathon = 'hangs';
    second.read = () => ({ metadata: {}, items: [] });
    const before = site.routerRequests.length;

    const { lines, stderr } = await site.run(['get']);
    expect(lines).toContain(second.flag);
    expect([stderr, site.routerRequests.length - before]).toEqual(['', 1]);
  });

  test('does not take another Kubernetes at an old address', async (context) => {
    const { site, first, second } = await startAndFailOver(context);
    const { key, certificate: cert } = plugin.certificates[1];
    second.server.setSecureContext({ key, cert });
    first.server.close();
    site.marathon = 502;

    const { lines, stderr } = await site.run(['get']);
    expect([lines, second.requests]).toEqual([[], ['/readyz']]);
    expect(stderr).toContain('is down or restarting');
  });

  test('knows nothing of another app', async (context) => {
    const { site } = await startAndFailOver(context);
    site.marathon = 502;

    expect((await site.run(['get'], { DCOS_KUBECTL_SERVICE_NAME: 'new' })).lines).toEqual([]);
  });

  test.for([
    ['that others can write', (file: string) => chmod(file, 0o666)],
    ['that is damaged', (file: string) => writeFile(file, '{"identity":"","urls":["https://:"]}')],
  ] as const)('ignores a file %s, and replaces it', async ([, spoil], context) => {
    const { site, second } = await startAndFailOver(context);
    const folder = path.join(site.home, '.kube/cache/etcd-mesos');
    const files = (await readdir(folder)).map((name) => path.join(folder, name));
    for (const file of files) expect((await stat(file)).mode & 0o777).toBe(0o600);
    await Promise.all(files.map(spoil));

    site.marathon = 502;
    const { lines, stderr } = await site.run(['get']);
    expect(lines).toEqual([]);
    expect(stderr).toContain('is down or restarting');

    site.marathon = 'answers';
    site.apps.set('kubernetes', { tasks: [second.task] });
    await site.run(['get']);
    site.marathon = 502;
    expect((await site.run(['get'])).lines).toContain(second.flag);
  });
});
