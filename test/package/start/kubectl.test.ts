import { execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer as createHttpServer, type Server } from 'node:http';
import { createServer } from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, type TestContext, test } from 'vitest';
import { packKubectlCli } from '../../../scripts/dcos-cli.ts';
import { type AdminRouter, startAdminRouter } from '../../cli/admin-router.ts';
import { lacks } from '../../needs.ts';
import { makeCertificates } from '../../runtime/certificates.ts';
import { freePorts } from '../../wait.ts';

/* The unpacked zip of `dcos kubectl`, with a kubectl that prints what it was given. test/kubernetes/ uses the real one. */

const KUBECTL = `#!/bin/sh
printf '%s\\n' "$KUBECONFIG" "$@"
[ "$1" != apply ] || { cat; exit 7; }
`;
const [PORT = 0, CLOSED_PORT = 0] = await freePorts(2);
const FLAGS = [`--server=https://127.0.0.1:${PORT}`, '--tls-server-name=kubernetes'];
const running = (host: string, port: number): object => ({
  id: 'kube.1',
  state: 'TASK_RUNNING',
  host,
  ports: [port, 1],
});
const FAILING = {
  ...{ instances: 1, cpus: 1, mem: 1, tasks: [], version: '1' },
  versionInfo: { lastConfigChangeAt: new Date().toISOString() },
  lastTaskFailure: { taskId: 'kube.2', host: '10.0.0.8', message: "No such user 'kube'", version: '1' },
};
const isSkipped = process.arch !== 'x64' || lacks('openssl', 'unzip');

let home: string;
let router: AdminRouter;
let marathon: Server;
let apiserver: Server;
let isMarathonAway = false;
const apps = new Map<string, readonly object[]>([
  [
    'kubernetes',
    [{ state: 'TASK_UNREACHABLE', host: '10.0.0.6', ports: [31000] }, running('127.0.0.1', PORT)],
  ],
  ['failing', []],
  ['closed', [running('127.0.0.1', CLOSED_PORT)]],
  ['starting', [{ state: 'TASK_STAGING', host: '10.0.0.7', ports: [31000] }]],
]);
const kubeconfig = (): string => path.join(home, '.kube/etcd-mesos/admin.yaml');

async function listen(server: Server, port = 0): Promise<number> {
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve));
  return (server.address() as AddressInfo).port;
}

/** Linux drops the packets for a listener whose queue is full. This one accepts nothing, and its queue holds two. */
async function silentPort(context: TestContext): Promise<number> {
  const program = `require('net').createServer().listen({ host: '127.0.0.1', port: 0, backlog: 1 }, function () {
    require('fs').writeSync(1, String(this.address().port));
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 60_000);
    process.exit();
  })`;
  const child = spawn(process.execPath, ['-e', program]);
  context.onTestFinished(() => void child.kill('SIGKILL'));
  const port = Number(await once(child.stdout, 'data'));
  const fill = () =>
    once(
      connect(port, '127.0.0.1').on('error', () => undefined),
      'connect',
    );
  await Promise.all([fill(), fill()]);
  return port;
}

async function dcosKubectl(args: readonly string[], variables: Readonly<Record<string, string>> = {}) {
  const env = {
    PATH: '/usr/bin:/bin',
    HOME: home,
    KUBECONFIG: '/another/cluster',
    ...router.environment,
    ...variables,
  };
  return await new Promise<{ code: number | null; lines: string[]; stderr: string }>((resolve) => {
    const child = execFile(
      path.join(home, 'the plugin/bin/dcos-kubectl'),
      ['kubectl', ...args],
      { env },
      (_error, stdout, stderr) =>
        resolve({ code: child.exitCode, lines: stdout.split('\n').slice(0, -1), stderr }),
    );
    child.stdin?.on('error', () => undefined).end('kind: Pod\n');
  });
}

describe.skipIf(isSkipped)('dcos kubectl', () => {
  beforeAll(async () => {
    home = await mkdtemp(path.join(tmpdir(), 'dcos-kubectl-'));
    await writeFile(path.join(home, 'kubectl'), KUBECTL);
    await packKubectlCli(path.join(home, 'cli.zip'), path.join(home, 'kubectl'));
    execFileSync('unzip', ['-q', 'cli.zip', '-d', 'the plugin'], { cwd: home });
    await mkdir(path.dirname(kubeconfig()), { recursive: true });
    await writeFile(kubeconfig(), '');
    marathon = createHttpServer(({ url = '' }, response) => {
      if (url === '/v2/apps/failing') return void response.end(JSON.stringify({ app: FAILING }));
      const tasks = apps.get(/^\/v2\/apps\/(.*)\/tasks$/.exec(url)?.[1] ?? '');
      response.writeHead(tasks === undefined ? 404 : 200).end(JSON.stringify({ tasks }));
    });
    const url = `http://127.0.0.1:${await listen(marathon)}`;
    router = await startAdminRouter('marathon', () => (isMarathonAway ? 502 : url));
    const { key, certificate: cert, remove } = await makeCertificates('DNS:kubernetes');
    await remove();
    apiserver = createServer({ key, cert }, (_request, response) => response.end());
    await listen(apiserver, PORT);
  });

  afterAll(async () => {
    await router.close();
    marathon.close();
    apiserver.close();
    await rm(home, { recursive: true });
  });

  test.for([
    [['get', 'pods'], []],
    [[], ['-n', 'a b', 'get', '', '$(id)', '*']],
    [
      ['exec', 'web'],
      ['--', 'ls', '--help'],
    ],
  ] as const)('passes on %j and %j, with the address between them', async ([before, after]) => {
    expect(await dcosKubectl([...before, ...after])).toEqual({
      code: 0,
      lines: [kubeconfig(), ...before, ...FLAGS, ...after],
      stderr: '',
    });
  });

  test('passes on standard input and the exit code', async () => {
    const { code, lines } = await dcosKubectl(['apply', '-f', '-']);
    expect([code, lines.at(-1)]).toEqual([7, 'kind: Pod']);
  });

  test.for([[[]], [['get', '--help']], [['version', '--client']], [['config', 'view']]] as const)(
    '%j needs no cluster',
    async ([args]) => {
      const { lines } = await dcosKubectl(args, {
        DCOS_ACS_TOKEN: 'expired',
        DCOS_KUBECTL_KUBECONFIG: '/none',
      });
      expect(lines).toEqual(['/none', ...args]);
    },
  );

  test('uses the last address while Marathon is away', async (context) => {
    await dcosKubectl(['get']);
    isMarathonAway = true;
    context.onTestFinished(() => {
      isMarathonAway = false;
    });
    expect(await dcosKubectl(['get'])).toMatchObject({ code: 0, lines: [kubeconfig(), 'get', ...FLAGS] });
    expect((await dcosKubectl(['get'], { DCOS_KUBECTL_SERVICE_NAME: 'new' })).stderr).toContain(
      'is down or restarting',
    );
  });

  test('does not ask Marathon if the user names a server', async () => {
    const own = ['--server', 'https://api.example'];
    const { lines } = await dcosKubectl(['get', ...own], { DCOS_ACS_TOKEN: 'expired' });
    expect(lines).toEqual([kubeconfig(), 'get', FLAGS[1], ...own]);
  });

  test('offers to replace a task only if its host is silent', async (context) => {
    const refused = await dcosKubectl(['get'], { DCOS_KUBECTL_SERVICE_NAME: 'closed' });
    expect(refused.stderr).toContain('dcos task log kube.1 stderr');
    expect(refused.stderr).not.toContain('--wipe');
    apps.set('dead', [running('127.0.0.1', await silentPort(context))]);
    const { stderr } = await dcosKubectl(['get'], { DCOS_KUBECTL_SERVICE_NAME: 'dead' });
    expect(stderr).toContain('dcos marathon task stop --wipe kube.1');
  });

  test('chooses the copy that is ready, although Marathon lists others as running', async (context) => {
    const certificates = await makeCertificates('DNS:kubernetes');
    context.onTestFinished(certificates.remove);
    const start = async (status: number | null): Promise<number> => {
      const server = createServer(
        { key: certificates.key, cert: certificates.certificate },
        (_request, response) => {
          if (status !== null) response.writeHead(status).end();
        },
      );
      context.onTestFinished(() => server.close().closeAllConnections());
      return await listen(server);
    };
    const ports = [...(await freePorts(1)), await start(null), await start(500), await start(200)];
    apps.set(
      'team/kube',
      ports.map((port) => running('127.0.0.1', port)),
    );
    const { lines } = await dcosKubectl(['get', 'pods'], { DCOS_KUBECTL_SERVICE_NAME: '/team/kube' });
    expect(lines).toContain(`--server=https://127.0.0.1:${ports.at(-1)}`);
  });

  test.for([
    [{ DCOS_KUBECTL_SERVICE_NAME: 'other' }, 'Marathon has no app named other'],
    [{ DCOS_KUBECTL_SERVICE_NAME: 'starting' }, 'Marathon has no running task of starting'],
    [{ DCOS_KUBECTL_SERVICE_NAME: 'failing' }, 'etcd-mesos deliver'],
    [{ DCOS_KUBECTL_KUBECONFIG: '/none' }, 'there is no kubeconfig at /none'],
    [{ DCOS_ACS_TOKEN: 'expired' }, 'dcos auth login'],
    [{ DCOS_TLS_CA_PATH: '' }, 'core.ssl_verify'],
  ] as const)('with %j, it does not run kubectl and says %s', async ([variables, message]) => {
    const { code, lines, stderr } = await dcosKubectl(['get', 'pods'], variables);
    expect([code === 0, lines]).toEqual([false, []]);
    expect(stderr).toMatch(/^dcos kubectl: /);
    expect(stderr).toContain(message);
  });
});
