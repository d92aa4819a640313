import { spawn } from 'node:child_process';
import { randomBytes, randomInt, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { readEvent } from '../src/backup/format/events.ts';
import { createStreamClient } from '../src/etcd/stream-client.ts';
import { never } from '../test/backup/sample-log.ts';
import { makeSecrets, programOf } from '../test/kubernetes/control-plane.ts';
import { createKubeClient, type KubeClient } from '../test/kubernetes/kube-client.ts';
import { clock, freePorts, until } from '../test/wait.ts';
import { startBenchEtcd } from './bench-etcd.ts';
import { MissingRequirement } from './harness.ts';
import { keepRecording, RECORDING, type Recording } from './recording.ts';

const NODES = 200;
const PODS_PER_NODE = 5;
const APPS = 50;
const WRITES = 8_000;

/** Records what a real kube-apiserver writes for a busy cluster, unless an earlier run has done so. */
export async function recordKubernetes(note: (line: string) => void): Promise<void> {
  if (existsSync(RECORDING)) return;
  if (!existsSync(programOf('kube-apiserver')))
    throw new MissingRequirement(
      'the first run records the writes of kube-apiserver, which is neither in KUBERNETES_DIR nor in PATH; ./scripts/check kubernetes builds it',
    );
  note('recording the writes of kube-apiserver, once');
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-bench-'));
  const etcd = await startBenchEtcd(directory, null);
  try {
    await withApiServer(directory, etcd.url, work);
    await keepRecording(await recordingOf(etcd.url), WRITES);
  } finally {
    await etcd.stop();
    await rm(directory, { recursive: true });
  }
}

async function recordingOf(url: string): Promise<Recording> {
  const client = createStreamClient({ url }, clock);
  try {
    const last = BigInt((await client.status(never)).revision);
    const events: Uint8Array[] = [];
    for await (const response of client.watchAll(2n, never)) {
      events.push(...[...response.events].map((event) => Uint8Array.from(event)));
      const newest = [...response.events].at(-1);
      if (newest !== undefined && readEvent(newest).modRevision >= last) break;
    }
    return { events, snapshot: await buffer(client.snapshot(never)) };
  } finally {
    client.close();
  }
}

async function withApiServer(
  directory: string,
  etcdUrl: string,
  use: (api: KubeClient) => Promise<void>,
): Promise<void> {
  const secrets = makeSecrets(directory, 'secrets');
  const [port = 0] = await freePorts(1);
  const flags = {
    'etcd-servers': etcdUrl,
    // A compaction would remove the writes before they are read.
    'etcd-compaction-interval': 0,
    'bind-address': '127.0.0.1',
    'advertise-address': '127.0.0.1',
    'secure-port': port,
    'endpoint-reconciler-type': 'none',
    'disable-admission-plugins': 'ServiceAccount',
    'tls-cert-file': 'apiserver.pem',
    'tls-private-key-file': 'apiserver.pem',
    'client-ca-file': 'ca.crt',
    'service-account-issuer': 'https://kubernetes.default.svc',
    'service-account-key-file': 'service-account.key',
    'service-account-signing-key-file': 'service-account.key',
  };
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const server = spawn(programOf('kube-apiserver'), args, { cwd: secrets, stdio: 'ignore' });
  await once(server, 'spawn');
  const ended = once(server, 'exit');
  try {
    const api = createKubeClient(port, secrets);
    await until('kube-apiserver', 120_000, async () => (await api.request('GET', '/readyz')).status === 200);
    await use(api);
  } finally {
    server.kill('SIGKILL');
    await ended;
  }
}

interface Stored {
  readonly metadata: { readonly name: string };
  readonly spec: object;
  readonly status: object;
}

const LEASES = '/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases';
const PODS = '/api/v1/namespaces/default/pods';
const hex = (bytes: number): string => randomBytes(bytes).toString('hex');
const imageOf = (app: number): string => `registry.example/shop/service-${app}:1.${app}`;
const DIGESTS = Array.from({ length: APPS }, () => `sha256:${hex(32)}`);

/** Half of the writes renew a node's lease, as kubelets do. The others are statuses, events, and pods that are replaced. */
async function work(api: KubeClient): Promise<void> {
  const [nodes, leases, pods]: [Stored[], Stored[], Stored[]] = [[], [], []];
  const update = async (
    all: Stored[],
    path: string,
    part: 'spec' | 'status',
    change: object,
  ): Promise<void> => {
    const at = randomInt(all.length);
    const old = all[at] as Stored;
    const address = `${path}/${old.metadata.name}${part === 'status' ? '/status' : ''}`;
    all[at] = await api.json('PUT', address, { ...old, [part]: { ...old[part], ...change } });
  };
  for (let index = 0; index < NODES; index += 1) {
    const metadata = { name: `node-${index}` };
    nodes.push(await api.json('POST', '/api/v1/nodes', { metadata, status: nodeStatus() }));
    const spec = { holderIdentity: metadata.name, leaseDurationSeconds: 40 };
    leases.push(await api.json('POST', LEASES, { metadata, spec }));
    for (let left = PODS_PER_NODE; left > 0; left -= 1) pods.push(await api.json('POST', PODS, newPod()));
  }
  for (let index = 0; index < WRITES; index += 1) {
    const [turn, now] = [index % 20, new Date().toISOString()];
    if (turn % 2 === 0) await update(leases, LEASES, 'spec', { renewTime: now.replace('Z', '000Z') });
    else if (turn < 8) await update(pods, PODS, 'status', podStatus(now));
    else if (turn < 14) await api.json('POST', '/api/v1/namespaces/default/events', newEvent(pods));
    else if (turn === 15) await update(nodes, '/api/v1/nodes', 'status', { conditions: ready(now) });
    else if (turn === 17) pods.push(await api.json('POST', PODS, newPod()));
    else await api.json('DELETE', `${PODS}/${pods.shift()?.metadata.name}?gracePeriodSeconds=0`);
  }
}

const ready = (now: string): object[] => [
  { type: 'Ready', status: 'True', lastTransitionTime: now, message: `ready since ${now}` },
];

function nodeStatus(): object {
  const images = DIGESTS.map((digest, app) => ({ names: [imageOf(app), `${imageOf(app)}@${digest}`] }));
  return {
    capacity: { cpu: '16', memory: '64Gi', pods: '110' },
    nodeInfo: { machineID: hex(16), systemUUID: randomUUID(), bootID: randomUUID() },
    images: images.filter(() => randomInt(2) === 0),
  };
}

function newPod(): object {
  const app = randomInt(APPS);
  const container = {
    name: 'service',
    image: imageOf(app),
    env: ['DATABASE', 'CACHE', 'QUEUE', 'TRACES', 'SEARCH', 'USERS'].map((name) => ({
      name: `${name}_URL`,
      value: `https://${name.toLowerCase()}-${app}.shop.svc:8443`,
    })),
    resources: { requests: { cpu: '250m', memory: '256Mi' }, limits: { memory: '512Mi' } },
    livenessProbe: { httpGet: { path: '/healthz', port: 8080 } },
  };
  return {
    metadata: { generateName: `service-${app}-`, labels: { app: `service-${app}` } },
    spec: { nodeName: `node-${randomInt(NODES)}`, containers: [container] },
  };
}

function podStatus(now: string): object {
  const app = randomInt(APPS);
  const ids = { image: imageOf(app), imageID: DIGESTS[app], containerID: `containerd://${hex(32)}` };
  const container = { name: 'service', ready: true, ...ids, state: { running: { startedAt: now } } };
  return { phase: 'Running', conditions: ready(now), containerStatuses: [container] };
}

function newEvent(pods: readonly Stored[]): object {
  const name = pods[randomInt(pods.length)]?.metadata.name;
  return {
    metadata: { name: `${name}.${hex(8)}` },
    involvedObject: { kind: 'Pod', namespace: 'default', name, uid: randomUUID() },
    reason: 'Started',
    message: 'Started container service',
  };
}
