import { execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify, stripVTControlCharacters } from 'node:util';
import { expect, type TestContext } from 'vitest';
import { packKubectlCli } from '../../scripts/dcos-cli.ts';
import { IMAGE, type Image, layerOf, makeImages, SERVE } from '../../scripts/kubernetes/image.ts';
import { hostOf, IN_PRIVATE_MACHINE, missingForNodes } from '../../scripts/kubernetes/machine.ts';
import { startMarathon, type Task } from '../../scripts/kubernetes/marathon.ts';
import type { KubernetesApp } from '../../scripts/package/kubernetes-app.ts';
import { PROGRAM } from '../built-program.ts';
import { startAdminRouter } from '../cli/admin-router.ts';
import { agentNames, smallAgents } from '../e2e/small-agents.ts';
import { skipUnless, skipWithout } from '../needs.ts';
import { releaseFrom } from '../operations/releases.ts';
import { keepApps, type MarathonApps } from '../package/marathon.ts';
import { type RecoveryTrial, startRecoveryTrial } from '../recovery/trial.ts';
import { until } from '../wait.ts';
import { KUBERNETES_DIR, makeSecretsFor, programOf } from './control-plane.ts';
import { createKubeClient, type KubeClient } from './kube-client.ts';

/* etcd, a control plane and two nodes as Mesos tasks in a private machine, with `dcos kubectl` in front of them. */

/** The timeout for a step. Kubernetes takes a minute to give a node up, and the machine may be busy. */
export const STEP_MS_MAX = 240_000;
export const PODS = '/api/v1/namespaces/default/pods';
export const PLANE_APP = 'team/kubernetes';
const PLANE_HOSTS = ['control-1', 'control-2', 'control-3'];
/** The disks are too small for etcd. */
const AGENT = { cpus: 2, memMb: 8192, diskMb: 100 };
const AGENTS = [
  ...PLANE_HOSTS.map((hostname) => ({ ...AGENT, hostname })),
  { ...AGENT, hostname: 'node-1', zone: 'aws/east', attributes: { rack: 'r1', path: '/no/label' } },
  { ...AGENT, hostname: 'node-2', zone: 'west', attributes: { rack: 'r2' } },
];

export interface Pod {
  readonly metadata: { readonly name: string };
  readonly spec: { readonly nodeName?: string };
  readonly status: {
    readonly phase: string;
    readonly podIP: string;
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
    readonly containerStatuses: readonly { readonly containerID: string; readonly restartCount: number }[];
  };
}

type Apps = MarathonApps<KubernetesApp, Task>;

export interface PodTrial {
  /** Keeps the control plane running. Nodes are single tasks, so that a test can look at what they leave. */
  readonly apps: Apps;
  readonly etcd: RecoveryTrial;
  readonly secrets: string;
  /** A client of the control plane that was started last. */
  api(): KubeClient;
  /** Runs `dcos kubectl`, and returns its output. */
  kubectl(...args: readonly string[]): Promise<string>;
  /** Runs `dcos kubectl create -f`. */
  create(...objects: readonly object[]): Promise<void>;
  /** Starts etcd's scheduler with further options. The previous one must have exited. */
  readonly startScheduler: (...args: readonly string[]) => unknown;
  /** Takes the apps, their scripts and the image of later launches from the checkout that has built this program. */
  usePackagesOf(program: string): Promise<void>;
  /** Deploys the app anew, with one copy. */
  startControlPlane(hostname: string, options?: object): Promise<Task>;
  scaleControlPlane(instances: number): Promise<readonly Task[]>;
  startNode(hostname: string, options?: object): Promise<Task>;
  agentOf(task: Task): number;
  /** The process that runs the app's command. */
  pidOf(task: Task): number;
  /** Waits until the pod is ready and answers HTTP with its name. */
  serving(name: string): Promise<Pod>;
}

/** Runs the current test again in a private machine, because a process cannot move into one. */
export async function runInPrivateMachine(
  context: TestContext,
  programs: readonly string[] = [],
): Promise<void> {
  skipUnless(context, programs.map(programOf).every(existsSync), `${programs.join(', ')} in KUBERNETES_DIR`);
  skipWithout(context, 'etcd', 'unzip');
  releaseFrom(context, 5);
  skipUnless(context, process.arch === 'x64', 'x86-64, for dcos kubectl');
  const missing = missingForNodes(KUBERNETES_DIR);
  skipUnless(context, missing.length === 0, missing.join(', '));
  const { name, file } = context.task;
  const directory = mkdtempSync(join(tmpdir(), 'pods-'));
  const vitest = [process.execPath, join(import.meta.dirname, '../../node_modules/vitest/vitest.mjs'), 'run'];
  const only = ['--project', file.projectName ?? '', file.filepath, '-t', name, '--reporter', 'verbose'];
  const [program, ...args] = [...IN_PRIVATE_MACHINE, 'env', `TMPDIR=${directory}`, ...vitest, ...only];
  const child = spawn(program, args, { signal: context.signal });
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (text) => (output += text)).pipe(process.stdout, { end: false });
  const [code] = await once(child, 'close');
  expect([code, /Tests +1 passed/.test(stripVTControlCharacters(output))]).toEqual([0, true]);
  rmSync(directory, { recursive: true });
}

/** The name of the image in one of the examples. */
export const imageIn = (example: string): string =>
  /image: (\S+)/.exec(readFileSync(programOf(example), 'utf8'))?.[1] ?? '';

export const coreDnsImage = (): Image => ({
  names: [imageIn('coredns.yml')],
  layers: [layerOf({ coredns: programOf('coredns') })],
  config: { Entrypoint: ['/coredns'] },
});

async function packagesOf(program: string) {
  const root = dirname(dirname(program));
  const apps = (await import(
    join(root, 'scripts/package/kubernetes-app.ts')
  )) as typeof import('../../scripts/package/kubernetes-app.ts');
  return {
    ...apps,
    downloads: apps.downloadsFrom(KUBERNETES_DIR),
    programOf: (name: string) =>
      name.endsWith('.sh') ? join(root, 'examples/kubernetes', name) : programOf(name),
    PATH: [dirname(program), dirname(process.execPath), '/usr/local/bin:/usr/bin:/bin'].join(':'),
  };
}

export async function startPodTrial(
  context: TestContext,
  members: number,
  images: readonly Image[] = [],
  pings: { readonly agentPingTimeoutMs?: number; readonly agentPingTimeoutsMax?: number } = {},
): Promise<PodTrial> {
  const agents = [...AGENTS, ...smallAgents(agentNames(members === 1 ? 1 : members + 1))];
  const etcd = await startRecoveryTrial(context, { agents, ...pings });
  const { directory, mesos } = etcd;
  const binary = releaseFrom(context, 5).path;
  const startScheduler = (...args: readonly string[]): unknown =>
    etcd.start('--etcd-binary', binary, '--cluster-size', `${members}`, '--archive', etcd.archive, ...args);
  startScheduler();
  const secrets = makeSecretsFor(etcd, 'the secrets');
  const image = join(directory, 'busybox.image');
  makeImages(image, images);
  let packages = await packagesOf(PROGRAM);
  const [programs, env] = [(name: string) => packages.programOf(name), { PATH: packages.PATH }];
  const { masterUrl } = mesos;
  const marathon = startMarathon({ masterUrl, programs, secrets, image, env });
  context.onTestFinished(marathon.close);
  let hosts: readonly string[] = [];
  const apps: Apps = keepApps(context, {
    hasSecrets: true,
    hosts: () => hosts,
    launch: (app: KubernetesApp, host) => marathon.launch(app, host),
  });
  const dcosKubectl = await installKubectl(context, apps, directory, secrets);
  const kubectl = async (...args: readonly string[]): Promise<string> =>
    (await dcosKubectl(...args)).stdout.trim();
  await etcd.settled('etcd');

  let api: KubeClient;
  const agentOf = ({ host }: Task): number => agents.findIndex(({ hostname }) => hostname === host);
  return {
    apps,
    etcd,
    secrets,
    kubectl,
    startScheduler,
    agentOf,
    api: () => api,
    usePackagesOf: async (program) => {
      packages = await packagesOf(program);
      env.PATH = packages.PATH;
    },
    pidOf: (task) =>
      mesos.tasks(agentOf(task)).find(({ taskId }) => taskId === task.id)?.taskPid ?? Number.NaN,
    create: async (...items) => {
      const file = join(directory, 'objects.json');
      writeFileSync(file, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
      // To validate a list, kubectl would download the whole API schema, which times out on a busy machine.
      await kubectl('create', '--validate=false', '-f', file);
    },
    startControlPlane: async (hostname, options) => {
      const kubernetes = {
        name: PLANE_APP,
        'etcd-mesos-framework-name': 'etcd',
        'etcd-tls': true,
        'secrets-directory': '',
        ...options,
      };
      const app = packages.renderKubernetes(
        { kubernetes, mesos: { master: mesos.masterAddress } },
        packages.downloads,
      );
      hosts = [hostname];
      apps.put(app);
      const [task] = await apps.deployed(PLANE_APP);
      hosts = [];
      api = createKubeClient(task.ports[0] ?? 0, secrets);
      await until('the control plane', STEP_MS_MAX, async () => {
        await api.json('GET', '/api/v1/namespaces/default/serviceaccounts/default');
        return (await api.request('GET', '/readyz')).status === 200;
      });
      return task;
    },
    scaleControlPlane: (instances) => {
      hosts = PLANE_HOSTS;
      apps.scaleUp(PLANE_APP, instances);
      return apps.deployed(PLANE_APP);
    },
    startNode: (hostname, options) => {
      const node = {
        'control-plane': PLANE_APP,
        cpus: 1,
        mem: 1024,
        labels: 'team=blue',
        'secrets-directory': '',
        ...options,
      };
      const app = packages.renderKubernetesNode(
        { node, mesos: { master: marathon.masterAddress } },
        packages.downloads,
      );
      return marathon.launch(app, hostname, { isolated: true });
    },
    serving: (name) =>
      until(`the pod ${name} to serve`, STEP_MS_MAX, async () => {
        const pod = await api.json<Pod>('GET', `${PODS}/${name}`);
        expect(pod.status.conditions).toContainEqual(
          expect.objectContaining({ type: 'Ready', status: 'True' }),
        );
        expect(await curl(pod.spec.nodeName ?? '', pod.status.podIP)).toBe(name);
        return pod;
      }),
  };
}

/** Returns a function that runs `dcos kubectl`, and rejects if that fails. */
export async function installKubectl(context: TestContext, apps: Apps, directory: string, secrets: string) {
  const router = await startAdminRouter('etcd', () => 404, undefined, apps.answer);
  context.onTestFinished(router.close);
  await packKubectlCli(join(directory, 'cli.zip'), join(KUBERNETES_DIR, 'kubectl'));
  execFileSync('unzip', ['-q', 'cli.zip', '-d', 'cli'], { cwd: directory });
  const env = {
    ...router.environment,
    PATH: '/usr/bin:/bin',
    HOME: directory,
    DCOS_KUBECTL_KUBECONFIG: join(secrets, 'admin.yaml'),
    DCOS_KUBECTL_SERVICE_NAME: PLANE_APP,
  };
  const program = join(directory, 'cli/bin/dcos-kubectl');
  return (...args: readonly string[]): Promise<{ readonly stdout: string; readonly stderr: string }> =>
    promisify(execFile)(program, ['kubectl', ...args], { env, timeout: STEP_MS_MAX });
}

async function run([program = '', ...args]: readonly string[]): Promise<string> {
  return (await promisify(execFile)(program, args, { timeout: STEP_MS_MAX })).stdout.trim();
}

/** Runs a command in the network of a node's host. */
export const onHost = (hostname: string, ...command: readonly string[]): Promise<string> =>
  run([...hostOf(hostname, true).enter, ...command]);

export const curl = (hostname: string, address: string): Promise<string> =>
  onHost(hostname, 'curl', '-fsS', '--noproxy', '*', '--max-time', '5', `http://${address}/`);

/** A web server on the agent with this attribute `rack`, or anywhere. */
export function podOf(name: string, rack: string | null, container: object = {}) {
  const spec = {
    nodeSelector: rack === null ? {} : { 'mesos.apache.org/rack': rack },
    containers: [{ name: 'main', image: IMAGE, command: SERVE, ...container }],
  };
  return { apiVersion: 'v1', kind: 'Pod', metadata: { name, labels: { app: name } }, spec };
}

export const SERVICE_ADDRESS = '10.96.0.80';
/** The Service for the pod `web`. */
export const SERVICE = {
  apiVersion: 'v1',
  kind: 'Service',
  metadata: { name: 'web' },
  spec: { clusterIP: SERVICE_ADDRESS, selector: { app: 'web' }, ports: [{ port: 80 }] },
};
