import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, type Server } from 'node:net';
import path from 'node:path';
import { pipeline } from 'node:stream';
import { promisify } from 'node:util';
import { CodedError } from '../../src/base/errors.ts';
import { quote } from '../../src/base/shell-quote.ts';
import { needsCertificate } from '../../src/runtime/http/operator-credentials.ts';
import { createSystemClock } from '../../src/runtime/machine/clock.ts';
import { type LocalTrial, startLocalTrial } from '../../src/runtime/trial/local-up.ts';
import { startLocalCluster } from '../../src/runtime/trial/start-local-cluster.ts';
import { createSecret } from '../../src/runtime/trial/trial-settings.ts';
import { downloadsFrom, renderKubernetes, renderKubernetesNode } from '../package/kubernetes-app.ts';
import { CONTROL_PLANE_SCRIPT, NODE_SCRIPT, SECRETS_SCRIPT } from '../package/kubernetes-files.ts';
import { IMAGE, makeImages, SERVE } from './image.ts';
import { type App, startMarathon } from './marathon.ts';

/* The part of `./scripts/up --kubernetes` that runs in the private machine. It starts the packages' own apps. */

export interface TrialSettings {
  /** The directory with the Kubernetes programs. */
  readonly programs: string;
  readonly images: readonly string[];
  /** The machine's directory for temporary files. */
  readonly temporary: string;
  readonly keep: boolean;
  readonly schedulerArgs: readonly string[];
}

const DIST = path.resolve(import.meta.dirname, '../../dist');
const READY_MS_MAX = 600_000;
const RETRY_MS = 2_000;
const LOG_LINES = 15;
/** The disks are too small for etcd members, which therefore stay on their own agents. */
const SIZE = { cpus: 2, memMb: 2048, diskMb: 1 };
const CONTROL_PLANE = { ...SIZE, hostname: 'control-plane' };
const NODES = ['a', 'b'].map((rack, at) => ({ ...SIZE, hostname: `node-${at + 1}`, attributes: { rack } }));
const POD = `apiVersion: v1
kind: Pod
metadata: { name: web }
spec:
  nodeSelector: { mesos.apache.org/rack: b }
  terminationGracePeriodSeconds: 1
  containers: [{ name: web, image: "${IMAGE}", command: ${JSON.stringify(SERVE)} }]
`;

const proxyToken = createSecret();
const run = promisify(execFile);
const say = (line: string): void => void process.stdout.write(`${line}\n`);
const clock = createSystemClock();
const stop = new AbortController();
for (const event of ['disconnect', 'SIGTERM']) process.on(event, () => stop.abort());
if (!process.connected) stop.abort();
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => stop.abort());
try {
  const [settings, port] = (await once(process, 'message', stop)) as [TrialSettings, Server];
  await runTrial(settings, port);
} catch (error) {
  if (!stop.signal.aborted) {
    const hint = error instanceof CodedError && error.hint ? `\n${error.hint}` : '';
    process.stderr.write(`error: ${error instanceof Error ? error.message : String(error)}${hint}\n`);
    process.exitCode = 1;
  }
}
process.exit();

async function runTrial(settings: TrialSettings, port: Server): Promise<void> {
  const program = [process.execPath, path.join(DIST, 'etcd-mesos.js')] as const;
  // Only the trial's directory is to be seen from outside.
  const environment = { ...process.env };
  process.env['TMPDIR'] = settings.temporary;
  const trial = await startLocalTrial(
    { ...settings, environment, proxyToken, directory: null, size: 3, agents: 4, port: 0 },
    stop.signal,
    (mesos) => startLocalCluster({ ...mesos, agents: [...mesos.agents, CONTROL_PLANE, ...NODES], program }),
  );
  try {
    say(`starting etcd in ${trial.directory}`);
    await trial.follow(({ health }) => health.state === 'healthy', stop.signal);
    stop.signal.throwIfAborted();
    await Promise.race([runKubernetes(trial, settings, port), trial.follow(() => false, stop.signal)]);
  } finally {
    say('stopping all processes');
    await trial.close();
  }
}

/** Never resolves. Rejects if Kubernetes does not start. */
async function runKubernetes(trial: LocalTrial, settings: TrialSettings, port: Server): Promise<void> {
  const at = (file: string): string => path.join(trial.directory, file);
  const kubeconfig = at('secrets/admin.yaml');
  const kubectl = (...args: readonly string[]): Promise<unknown> =>
    run(path.join(settings.programs, 'kubectl'), [
      `--kubeconfig=${kubeconfig}`,
      `--cache-dir=${at('cache')}`,
      ...args,
    ]);
  await run(SECRETS_SCRIPT, [at('secrets')]);
  writeFileSync(at('secrets/etcd.token'), proxyToken, { mode: 0o600 });
  await kubectl(
    'config',
    'set-cluster',
    'kubernetes',
    `--server=https://127.0.0.1:${(port.address() as AddressInfo).port}`,
  );
  writeFileSync(at('pod.yaml'), POD);
  makeImages(at('busybox.tar'));
  const images = new Map(settings.images.map((file, index) => [`${index}.image`, file]));
  const files = new Map([
    ...images,
    ...[CONTROL_PLANE_SCRIPT, NODE_SCRIPT].map((file) => [path.basename(file), file] as const),
  ]);
  const marathon = startMarathon({
    masterUrl: trial.cluster.masterUrl,
    login: trial.mesosLogin,
    programs: (name) => files.get(name) ?? path.join(settings.programs, name),
    secrets: at('secrets'),
    image: at('busybox.tar'),
    env: { PATH: `${DIST}:${process.env['PATH']}` },
  });

  say('starting the control plane and the nodes');
  const downloads = downloadsFrom(settings.programs);
  const { tls } = await trial.api.view();
  const controlPlane = renderKubernetes(
    {
      kubernetes: { 'etcd-tls': needsCertificate(tls), 'encryption-key': true, 'secrets-directory': '' },
      mesos: { master: trial.cluster.masterAddress },
    },
    downloads,
  );
  const node = renderKubernetesNode(
    {
      node: { cpus: 1, mem: 1024, 'secrets-directory': '' },
      mesos: { master: marathon.masterAddress },
    },
    downloads,
  );
  node.fetch.push(...[...images.keys()].map((uri) => ({ uri })));
  let apiPort = 0;
  let isReady = false;
  const keepRunning = async (app: App, hostname: string): Promise<never> => {
    for (;;) {
      const task = await marathon.launch(app, hostname, { isolated: app === node });
      if (app === controlPlane) apiPort = task.ports[0] ?? 0;
      const log = logOf(trial, hostname, task.id);
      await task.ended;
      stop.signal.throwIfAborted();
      if (!isReady) throw new Error(`the task on ${hostname} has ended:\n${log()}`);
      say(`the task on ${hostname} has ended, and is started again`);
      await clock.sleep(RETRY_MS, stop.signal);
    }
  };
  // The port belongs to the machine's network, and the connections that are made here to the private one.
  port.on('connection', (client) => pipeline(client, connect(apiPort, '127.0.0.1'), client, () => undefined));
  const announce = async (): Promise<void> => {
    await awaitNodes((...args) => kubectl(`--server=https://127.0.0.1:${apiPort}`, ...args));
    isReady = true;
    say(instructions(trial.directory, settings));
  };
  await Promise.all([
    keepRunning(controlPlane, CONTROL_PLANE.hostname),
    ...NODES.map(({ hostname }) => keepRunning(node, hostname)),
    announce(),
  ]);
}

async function awaitNodes(kubectl: (...args: readonly string[]) => Promise<unknown>): Promise<void> {
  const deadline = AbortSignal.timeout(READY_MS_MAX);
  const nodes = NODES.map(({ hostname }) => `node/${hostname}`);
  for (;;) {
    try {
      await kubectl('wait', '--for=condition=Ready', '--request-timeout=30s', ...nodes);
      // No pod can be created before this account.
      await kubectl('get', '--request-timeout=30s', 'serviceaccount/default');
      return;
    } catch (cause) {
      if (deadline.aborted)
        throw new Error('the nodes are not ready after ten minutes; add --keep to read the logs', { cause });
      await clock.sleep(RETRY_MS, stop.signal);
      stop.signal.throwIfAborted();
    }
  }
}

/** Returns a function that reads the end of a running task's stderr, also after the task has ended. */
function logOf({ cluster }: LocalTrial, hostname: string, id: string): () => string {
  const tasks = cluster.tasks(cluster.agents.findIndex((agent) => agent.hostname === hostname));
  const sandbox = tasks.find(({ taskId }) => taskId === id)?.sandbox;
  return () =>
    sandbox === undefined
      ? ''
      : readFileSync(path.join(sandbox, 'stderr'), 'utf8').trimEnd().split('\n').slice(-LOG_LINES).join('\n');
}

function instructions(directory: string, { programs, keep }: TrialSettings): string {
  return `Kubernetes is ready. In another terminal, as root:

  export KUBECONFIG=${quote(path.join(directory, 'secrets/admin.yaml'))} PATH=${quote(programs)}:$PATH
  kubectl create -f ${quote(path.join(directory, 'pod.yaml'))}
  kubectl wait --for=condition=Ready --timeout=5m pod/web
  kubectl get pods -o wide
  kubectl exec web -- wget -qO- localhost

  The nodes cannot reach a registry. They have ${IMAGE}, and the images that you pass with --image.
  Logs are in ${directory} (scheduler.log; the logs of tasks are under mesos/agents).
  Ctrl-C stops everything and ${keep ? 'keeps' : 'removes'} the directory.`;
}
