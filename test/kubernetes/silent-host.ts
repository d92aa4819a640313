import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { assert, expect, type TestContext } from 'vitest';
import { HUB_ADDRESS, hostOf } from '../../scripts/kubernetes/machine.ts';
import type { Task } from '../../scripts/kubernetes/marathon.ts';
import { PINGS_OF_DCOS } from '../package/start/test-dcos.ts';
import { makeCertificates } from '../runtime/certificates.ts';
import { clock, until } from '../wait.ts';
import { createKubeClient } from './kube-client.ts';
import { onHost, PLANE_APP, PODS, type PodTrial, podOf, STEP_MS_MAX, startPodTrial } from './pod-trial.ts';
import { descendantsOf } from './processes.ts';

const TUNNEL_PORT_INDEX = 5;
/** kube-apiserver answers a request without TLS with a 400. One address in two could be right by luck. */
export const REACH_API = `for n in $(seq 8); do
  printf 'GET / HTTP/1.0\\r\\n\\r\\n' | timeout 2 nc 10.96.0.1 443 | grep -q '400 Bad Request' || exit 1
done`;

/**
 * Silences the host of the control plane that the nodes use and whose controllers lead. Returns after how many seconds
 * each thing worked again.
 */
export async function silenceLeadingHost(
  context: TestContext,
  instances: number,
): Promise<Readonly<Record<string, number>>> {
  const trial = await startPodTrial(context, 1, [], PINGS_OF_DCOS);
  // The other copies come later, so the first one is sure to lead.
  const [first] = await Promise.all([
    trial.startControlPlane('control-1'),
    trial.startNode('node-1'),
    trial.startNode('node-2'),
  ]);
  await trial.create(podOf('client', 'r1'), ...(await webhook(context)));
  await trial.serving('client');
  const planes = await trial.scaleControlPlane(instances);
  expect(planes).toContain(first);
  for (const plane of planes) {
    const tunnel = `${hostOf(plane.host, false).address}:${plane.ports[TUNNEL_PORT_INDEX]}`;
    for (const node of ['node-1', 'node-2']) {
      await until(`a tunnel from ${node} to ${plane.host}`, STEP_MS_MAX, async () =>
        (await onHost(node, 'ss', '-Htn', 'state', 'established')).includes(tunnel),
      );
    }
    await until(`the webhook through ${plane.host}`, STEP_MS_MAX, () => asksWebhook(trial, plane));
  }
  await trial.kubectl('exec', 'client', '--', 'sh', '-c', REACH_API);
  const pods = (): Promise<string> =>
    trial.kubectl(
      'get',
      'pods',
      'client',
      'hook',
      '-o',
      'jsonpath={..containerID} {..restartCount} {..conditions}',
    );
  const before = await pods();
  const survivor = planes.find((plane) => plane !== first);
  assert(survivor !== undefined);

  // Nothing that the node needs may come from the master, which could be on the same host.
  trial.etcd.mesos.stopMaster(0);
  silence(trial, first);
  const sinceMs = clock.monotonicMs();
  const checks = {
    'dcos kubectl works': () => trial.kubectl('get', 'nodes'),
    'a webhook answers': () => asksWebhook(trial, survivor),
    'a pod reaches the API': () => trial.kubectl('exec', 'client', '--', 'sh', '-c', REACH_API),
    'a new pod runs': () => runsJob(trial, survivor),
  };
  const seconds = await Promise.all(
    Object.entries(checks).map(async ([what, check]) => {
      await until<unknown>(what, STEP_MS_MAX, check);
      return [what, Math.round(clock.monotonicMs() - sinceMs) / 1000] as const;
    }),
  );
  trial.etcd.mesos.resumeMaster(0);
  expect(await pods()).toBe(before);
  expect(trial.apps.answer(`/v2/apps/${PLANE_APP}/tasks`)).toMatchObject({
    tasks: planes.map(({ host }) => ({ host, state: 'TASK_RUNNING', healthCheckResults: [{ alive: true }] })),
  });
  return Object.fromEntries(seconds);
}

/** No connection is closed or refused. */
function silence(trial: PodTrial, task: Task): void {
  execFileSync('iptables', ['-I', 'INPUT', '-d', hostOf(task.host, false).address, '-j', 'DROP']);
  trial.etcd.mesos.stopAgent(trial.agentOf(task));
  for (const pid of descendantsOf(trial.pidOf(task), '')) process.kill(pid, 'SIGSTOP');
}

/** A Job needs the controllers, the scheduler and a kubelet. */
async function runsJob({ secrets }: PodTrial, plane: Task): Promise<boolean> {
  const api = createKubeClient(plane.ports[0] ?? 0, secrets);
  const { metadata, spec } = podOf('later', null);
  const template = { metadata, spec: { ...spec, restartPolicy: 'Never' } };
  await api.request('POST', '/apis/batch/v1/namespaces/default/jobs', { metadata, spec: { template } });
  const query = 'labelSelector=app=later&fieldSelector=status.phase=Running';
  return (await api.json<{ items: object[] }>('GET', `${PODS}?${query}`)).items.length > 0;
}

async function asksWebhook({ secrets }: PodTrial, plane: Task): Promise<true> {
  const api = createKubeClient(plane.ports[0] ?? 0, secrets);
  const { text } = await api.request('POST', '/api/v1/namespaces/default/secrets?dryRun=All', {
    metadata: { name: 'a' },
  });
  expect(text).toContain('the webhook says no');
  return true;
}

/** Returns the objects of a webhook that refuses Secrets. BusyBox serves no TLS, so its pod relays to this process. */
async function webhook(context: TestContext): Promise<readonly object[]> {
  const { key, certificate: cert, ca, remove } = await makeCertificates('DNS:hook.default.svc');
  const server = createServer({ key, cert }, (incoming, outgoing) => {
    void json(incoming).then((body) => {
      const { request, ...review } = body as { request: { uid: string } };
      const response = { uid: request.uid, allowed: false, status: { message: 'the webhook says no' } };
      outgoing
        .writeHead(200, { 'content-type': 'application/json', connection: 'close' })
        .end(JSON.stringify({ ...review, response }));
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  context.onTestFinished(remove);
  context.onTestFinished(() => server.close().closeAllConnections());
  const relay = `nc -ll -p 443 -e nc ${HUB_ADDRESS} ${(server.address() as AddressInfo).port}`;
  const metadata = { name: 'hook' };
  const hook = {
    name: 'hook.example.com',
    admissionReviewVersions: ['v1'],
    sideEffects: 'None',
    clientConfig: { service: { ...metadata, namespace: 'default' }, caBundle: btoa(ca) },
    rules: [{ operations: ['CREATE'], apiGroups: [''], apiVersions: ['v1'], resources: ['secrets'] }],
  };
  return [
    podOf('hook', 'r2', { command: relay.split(' ') }),
    {
      apiVersion: 'v1',
      kind: 'Service',
      metadata,
      spec: { selector: { app: 'hook' }, ports: [{ port: 443 }] },
    },
    {
      apiVersion: 'admissionregistration.k8s.io/v1',
      kind: 'ValidatingWebhookConfiguration',
      metadata,
      webhooks: [hook],
    },
  ];
}
