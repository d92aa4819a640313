import { spawn } from 'node:child_process';
import { openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'vitest';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { freePorts, until } from '../wait.ts';
import { KUBERNETES_DIR } from './control-plane.ts';
import { createKubeClient } from './kube-client.ts';

export const CONTROLLERS = ['kube-controller-manager', 'kube-scheduler'];

/** Starts kube-apiserver and these controllers without our package, so that nothing restarts them. */
export async function startKubernetes(
  context: TestContext,
  secrets: string,
  etcdFlags: string,
  names = CONTROLLERS,
) {
  const run = (program: string, flags: string): number => {
    const log = openSync(join(secrets, `${program}.log`), 'a');
    const child = spawn(join(KUBERNETES_DIR, program), flags.split(/\s+/), {
      cwd: secrets,
      stdio: ['ignore', log, log],
    });
    context.onTestFinished(() => void child.kill('SIGKILL'));
    return child.pid ?? 0;
  };
  const [port = 0] = await freePorts(1);
  const apiserver = run(
    'kube-apiserver',
    `${etcdFlags} --secure-port=${port} --bind-address=127.0.0.1 --advertise-address=127.0.0.1
    --tls-cert-file=apiserver.pem --tls-private-key-file=apiserver.pem --client-ca-file=ca.crt
    --service-account-key-file=service-account.key --service-account-signing-key-file=service-account.key
    --service-account-issuer=https://kubernetes.default.svc.cluster.local --service-cluster-ip-range=10.96.0.0/12`,
  );
  const api = createKubeClient(port, secrets);
  await until(
    'kube-apiserver',
    PHASE_MS_MAX,
    async () => (await api.request('GET', '/readyz')).status === 200,
  );
  const config = readFileSync(join(secrets, 'admin.yaml'), 'utf8').replace(
    /https:[^"]*/,
    `https://127.0.0.1:${port}`,
  );
  writeFileSync(join(secrets, 'local.yaml'), config);
  const controllers = names.map((name) => run(name, '--kubeconfig=local.yaml --secure-port=0'));
  return { api, pids: [apiserver, ...controllers] };
}
