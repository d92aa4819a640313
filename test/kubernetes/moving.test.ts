import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, type TestContext, test } from 'vitest';
import { renderKubernetes } from '../../scripts/package/kubernetes-app.ts';
import { SECRETS_SCRIPT } from '../../scripts/package/kubernetes-files.ts';
import { releaseFrom } from '../operations/releases.ts';
import { PHASE_MS_MAX, startTrial } from '../production/trial.ts';
import { startMesosNames } from '../proxy/cluster/mesos-names.ts';
import { awaitLeader, startPlainCluster } from '../real-etcd/plain-cluster.ts';
import { addProxyToken } from '../tls/proxy-users.ts';
import { freePorts, until } from '../wait.ts';
import { KUBERNETES_DIR, skipWithoutKubernetes, startControlPlane } from './control-plane.ts';
import { createKubeClient, type KubeClient } from './kube-client.ts';

/* Follows "From a snapshot" in docs/migrate.md. */

const SECRETS = '/api/v1/namespaces/shop/secrets';
interface List {
  readonly metadata: { readonly resourceVersion: string };
  readonly items: readonly object[];
}

/** Makes RSA keys, as kubeadm does, and lets make-secrets.sh add the rest. */
function adoptKeys(secrets: string): void {
  mkdirSync(secrets);
  const openssl = (words: string): unknown =>
    execFileSync('openssl', words.split(' '), { cwd: secrets, stdio: 'pipe' });
  openssl('req -x509 -newkey rsa:2048 -nodes -keyout ca.key -out ca.crt -subj /CN=kubernetes');
  openssl('genrsa -out service-account.key 2048');
  execFileSync(SECRETS_SCRIPT, ['--complete', secrets]);
}

/** Runs a kube-apiserver that knows nothing of Mesos. */
async function startApiServer(context: TestContext, secrets: string, etcdUrl: string) {
  const [port = 0] = await freePorts(1);
  const flags = `--etcd-servers=${etcdUrl} --secure-port=${port} --bind-address=127.0.0.1 --advertise-address=127.0.0.1
    --tls-cert-file=apiserver.pem --tls-private-key-file=apiserver.pem --client-ca-file=ca.crt
    --service-account-key-file=service-account.key --service-account-signing-key-file=service-account.key
    --service-account-issuer=https://kubernetes.default.svc.cluster.local --service-cluster-ip-range=10.96.0.0/12`;
  const child = spawn(join(KUBERNETES_DIR, 'kube-apiserver'), flags.split(/\s+/), {
    cwd: secrets,
    stdio: 'ignore',
  });
  const exited = once(child, 'exit');
  const stop = async (): Promise<void> => void (child.kill('SIGKILL') && (await exited));
  context.onTestFinished(stop);
  const api = createKubeClient(port, secrets);
  await until(
    'kube-apiserver',
    PHASE_MS_MAX,
    async () => (await api.request('GET', '/readyz')).status === 200,
  );
  return { api, stop };
}

async function firstEvent(api: KubeClient, resourceVersion: string): Promise<unknown> {
  const input = await api.stream(
    `${SECRETS}?watch&resourceVersion=${resourceVersion}`,
    AbortSignal.timeout(PHASE_MS_MAX),
  );
  const [line] = (await once(
    createInterface({ input }).on('error', () => undefined),
    'line',
  )) as [string];
  input.destroy();
  return JSON.parse(line);
}

test('an existing control plane moves its data onto etcd-mesos, and then moves onto Mesos itself', async (context) => {
  skipWithoutKubernetes(context);
  const etcd = releaseFrom(context, 5);
  const trial = await startTrial('moving', 3);
  context.onTestFinished(async ({ task }) => await trial.end(task.result?.state === 'fail'));
  const secrets = join(trial.directory, 'secrets');
  adoptKeys(secrets);
  addProxyToken(trial, 'kubernetes', readFileSync(join(secrets, 'etcd.token'), 'utf8'));
  const old = await startPlainCluster(etcd, 1);
  context.onTestFinished(old.close);
  await awaitLeader(old);
  const oldUrl = old.members[0]?.clientUrl ?? '';
  const before = await startApiServer(context, secrets, oldUrl);
  await before.api.json('POST', '/api/v1/namespaces', { metadata: { name: 'shop' } });
  await before.api.json('POST', '/api/v1/namespaces/shop/serviceaccounts', { metadata: { name: 'till' } });
  const { status } = await before.api.json<{ status: { token: string } }>(
    'POST',
    '/api/v1/namespaces/shop/serviceaccounts/till/token',
    {},
  );
  for (const name of ['a', 'b'])
    await before.api.json('POST', SECRETS, { metadata: { name }, stringData: { name } });
  const listed = await before.api.json<List>('GET', SECRETS);
  await before.stop();

  const snapshot = join(trial.directory, 'kubernetes.db');
  execFileSync(join(dirname(etcd.path), 'etcdctl'), [`--endpoints=${oldUrl}`, 'snapshot', 'save', snapshot], {
    stdio: 'pipe',
  });
  trial.start('--etcd-binary', etcd.path, '--artifact', 'checkout', '--initial-snapshot', snapshot);
  await trial.settled('the new cluster');
  const dnsServer = (await startMesosNames(context, trial.mesos)).address;
  const proxy = await trial.startProxy();
  const after = await startApiServer(context, secrets, proxy.url);
  expect((await after.api.json<List>('GET', SECRETS)).items).toEqual(listed.items);
  const added = await after.api.json<List>('POST', SECRETS, { metadata: { name: 'c' } });
  expect(BigInt(added.metadata.resourceVersion)).toBeGreaterThan(BigInt(listed.metadata.resourceVersion));
  // A client that kept running either gets the next change, or is told to list again.
  expect(await firstEvent(after.api, listed.metadata.resourceVersion)).toBeOneOf([
    { type: 'ADDED', object: added },
    { type: 'ERROR', object: expect.objectContaining({ code: 410 }) },
  ]);
  const { items } = await after.api.json<List>('GET', SECRETS);
  await after.stop();

  const app = renderKubernetes({
    kubernetes: { 'etcd-tls': true, 'apiserver-args': '--bind-address=127.0.0.1' },
    mesos: { master: trial.mesos.masterAddress },
  });
  const { api } = await startControlPlane(context, app, { directory: trial.directory, secrets, dnsServer });
  expect((await api.json<List>('GET', SECRETS)).items).toEqual(items);
  const review = await api.request(
    'POST',
    '/apis/authentication.k8s.io/v1/selfsubjectreviews',
    {},
    status.token,
  );
  expect(review.text).toContain('system:serviceaccount:shop:till');
});
