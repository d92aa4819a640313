import { execFile, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer as createHttpServer, type Server, type ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { TestContext } from 'vitest';
import { packKubectlCli } from '../../../scripts/dcos-cli.ts';
import { startAdminRouter } from '../../cli/admin-router.ts';
import { lacks } from '../../needs.ts';
import { type Certificates, makeCertificates } from '../../runtime/certificates.ts';

/* The unpacked zip of `dcos kubectl`, with a kubectl that prints what it was given. test/kubernetes/ uses the real one. */

const KUBECTL = `#!/bin/sh
case \${2-} in --raw=*) exec curl --silent --insecure "\${3#*=}\${2#*=}" ;; esac
printf '%s\\n' "$KUBECONFIG" "$@"
[ "$1" != apply ] || { cat; exit 7; }
`;

export const lacksKubectlSite = process.arch !== 'x64' || lacks('openssl', 'unzip', 'curl');

export interface Plugin {
  readonly program: string;
  /** Those of two Kubernetes clusters. */
  readonly certificates: readonly [Certificates, Certificates];
  remove(): Promise<void>;
}

export async function unpackPlugin(): Promise<Plugin> {
  const folder = await mkdtemp(path.join(tmpdir(), 'dcos-kubectl-'));
  await writeFile(path.join(folder, 'kubectl'), KUBECTL);
  await packKubectlCli(path.join(folder, 'cli.zip'), path.join(folder, 'kubectl'));
  execFileSync('unzip', ['-q', 'cli.zip', '-d', 'the plugin'], { cwd: folder });

  const certificates = [
    await makeCertificates('DNS:kubernetes'),
    await makeCertificates('DNS:kubernetes'),
  ] as const;
  await Promise.all(certificates.map(({ remove }) => remove()));

  return {
    program: path.join(folder, 'the plugin/bin/dcos-kubectl'),
    certificates,
    remove: () => rm(folder, { recursive: true }),
  };
}

export interface Plane {
  readonly task: ReturnType<typeof taskAt>;
  /** The flag that sends kubectl to it. */
  readonly flag: string;
  readonly server: ReturnType<typeof createServer>;
  readonly requests: string[];
  /** Returns the status of `/readyz`, or `null` for no response. */
  readiness: () => number | null;
  /** Returns the body for any other path, or `null` for no response. */
  read: (path: string) => object | null;
}

export interface Outcome {
  readonly code: number | null;
  readonly lines: readonly string[];
  readonly stderr: string;
}

export interface KubectlSite {
  readonly home: string;
  readonly kubeconfig: string;
  /** Marathon's apps, by their IDs without the leading slash. */
  readonly apps: Map<string, { readonly tasks: readonly object[]; readonly [field: string]: unknown }>;
  /** What becomes of a request for Marathon. A number is the Admin Router's status. */
  marathon: 'answers' | 'hangs' | number;
  readonly routerRequests: readonly { readonly line: string }[];
  closeRouter(): Promise<void>;
  startPlane(): Promise<Plane>;
  run(args: readonly string[], variables?: Readonly<Record<string, string>>): Promise<Outcome>;
}

export const taskAt = (port: number, state = 'TASK_RUNNING') => ({
  id: `kube.${port}`,
  slaveId: `agent-${port}`,
  state,
  host: '127.0.0.1',
  ports: [port, 1],
});

export const nodeOf = (name: string, ready: 'True' | 'False' | 'Unknown'): object => ({
  metadata: { name },
  status: { conditions: [{ type: 'Ready', status: ready }] },
});

export async function listen(context: TestContext, server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  context.onTestFinished(() => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

/** One DC/OS cluster, and one user with an empty home. */
export async function startKubectlSite(context: TestContext, plugin: Plugin): Promise<KubectlSite> {
  const home = await mkdtemp(path.join(tmpdir(), 'dcos-kubectl-home-'));
  context.onTestFinished(() => rm(home, { recursive: true }));
  const kubeconfig = path.join(home, '.kube/etcd-mesos/admin.yaml');
  await mkdir(path.dirname(kubeconfig), { recursive: true });
  await writeFile(kubeconfig, '');

  const marathon = createHttpServer(({ url = '' }, response) => {
    if (site.marathon === 'answers') answerAsMarathon(site.apps, url, response);
  });
  const marathonUrl = `http://127.0.0.1:${await listen(context, marathon)}`;
  const router = await startAdminRouter('marathon', () =>
    typeof site.marathon === 'number' ? site.marathon : marathonUrl,
  );
  let closing: Promise<void> | undefined;
  const closeRouter = (): Promise<void> => (closing ??= router.close());
  context.onTestFinished(closeRouter);

  const env = { PATH: '/usr/bin:/bin', HOME: home, KUBECONFIG: '/another/cluster', ...router.environment };
  const site: KubectlSite = {
    home,
    kubeconfig,
    apps: new Map(),
    marathon: 'answers',
    routerRequests: router.requests,
    closeRouter,
    startPlane: () => startPlane(context, plugin.certificates[0]),
    run: (args, variables) => runPlugin(plugin, args, { ...env, ...variables }),
  };
  return site;
}

function answerAsMarathon(apps: KubectlSite['apps'], url: string, response: ServerResponse): void {
  const [, id = '', part] = /^\/v2\/apps\/(.*?)(\/tasks)?$/.exec(url) ?? [];
  const app = apps.get(id);
  if (app === undefined) return void response.writeHead(404).end('{}');

  const whole = { app: { instances: app.tasks.length, cpus: 1, mem: 1, version: '1', ...app } };
  response.end(JSON.stringify(part === undefined ? whole : { tasks: app.tasks }));
}

async function startPlane(context: TestContext, { key, certificate: cert }: Certificates): Promise<Plane> {
  const server = createServer({ key, cert }, ({ url = '' }, response) => {
    plane.requests.push(url);
    if (url === '/readyz') {
      const status = plane.readiness();
      if (status !== null) response.writeHead(status).end(status === 200 ? 'ok' : '');
      return;
    }

    const body = plane.read(url);
    if (body !== null) response.end(JSON.stringify(body));
  });
  const port = await listen(context, server);

  const plane: Plane = {
    task: taskAt(port),
    flag: `--server=https://127.0.0.1:${port}`,
    server,
    requests: [],
    readiness: () => 200,
    read: () => ({ metadata: {}, items: [nodeOf('10.0.0.15', 'True')] }),
  };
  return plane;
}

function runPlugin({ program }: Plugin, args: readonly string[], env: NodeJS.ProcessEnv): Promise<Outcome> {
  return new Promise((resolve) => {
    const child = execFile(program, ['kubectl', ...args], { env }, (_error, stdout, stderr) =>
      resolve({ code: child.exitCode, lines: stdout.split('\n').slice(0, -1), stderr }),
    );
    child.stdin?.on('error', () => undefined).end('kind: Pod\n');
  });
}
