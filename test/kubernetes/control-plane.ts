import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, openSync, readFileSync, symlinkSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { TestContext } from 'vitest';
import type { KubernetesApp } from '../../scripts/package/kubernetes-app.ts';
import { CONTROL_PLANE_SCRIPT } from '../../scripts/package/kubernetes-files.ts';
import { PROGRAM } from '../built-program.ts';
import { findProgram, skipUnless, skipWithout } from '../needs.ts';
import { PHASE_MS_MAX, type Trial } from '../production/trial.ts';
import { addProxyToken } from '../tls/proxy-users.ts';
import { freePorts, GiveUp, until } from '../wait.ts';
import { createKubeClient, type KubeClient } from './kube-client.ts';
import { groupOf, processesWith } from './processes.ts';

/* Runs the package's app as Marathon would, but without a container. */

export const KUBERNETES_DIR = process.env['KUBERNETES_DIR'] || dirname(findProgram('kube-apiserver') ?? '/');
const PROGRAMS = ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler'];

export function skipWithoutKubernetes(context: TestContext): void {
  skipWithout(context, 'openssl', 'bash');
  const isThere = PROGRAMS.every((name) => existsSync(join(KUBERNETES_DIR, name)));
  skipUnless(
    context,
    isThere,
    `${PROGRAMS.join(', ')} in KUBERNETES_DIR or PATH; ./scripts/check kubernetes builds them`,
  );
}

/** Returns the file for the last part of a URI that an app fetches. */
export const programOf = (name: string): string =>
  join(/\.(sh|yml)$/.test(name) ? dirname(CONTROL_PLANE_SCRIPT) : KUBERNETES_DIR, name);

/** Runs make-secrets.sh and returns the directory. */
export function makeSecrets(parent: string, name: string): string {
  execFileSync(join(dirname(CONTROL_PLANE_SCRIPT), 'make-secrets.sh'), [
    join(parent, name),
    'kubernetes.example',
  ]);
  return join(parent, name);
}

/** Makes the secrets of a control plane, and lets its proxy into the trial's cluster. */
export function makeSecretsFor(trial: Trial, name: string): string {
  const secrets = makeSecrets(trial.directory, name);
  addProxyToken(trial, 'kubernetes', readFileSync(join(secrets, 'etcd.token'), 'utf8'));
  return secrets;
}

export interface ControlPlane {
  readonly api: KubeClient;
  readonly apiUrl: string;
  /** The address of the main proxy’s status. */
  readonly proxyUrl: string;
  /** The processes of the task whose command line contains `text`. */
  pids(text: string): readonly number[];
  /** Kills every process, as the loss of the host would. */
  kill(): Promise<void>;
  /** Sends SIGTERM to the script alone, and returns its exit code. */
  stop(): Promise<number | null>;
}

/** Starts one task in a new sandbox with new ports, and waits until kube-apiserver is ready. */
export async function startControlPlane(
  context: TestContext,
  app: KubernetesApp,
  {
    directory,
    secrets,
    dnsServer,
  }: { readonly directory: string; readonly secrets: string; readonly dnsServer: string },
): Promise<ControlPlane> {
  const sandbox = mkdtempSync(join(directory, 'sandbox-'));
  for (const name of app.fetch.map(({ uri }) => basename(uri)))
    symlinkSync(programOf(name), join(sandbox, name));
  for (const { containerPath, hostPath } of app.container.volumes) {
    mkdirSync(dirname(join(sandbox, containerPath)), { recursive: true });
    const source = hostPath === undefined ? join(secrets, basename(containerPath)) : secrets;
    symlinkSync(source, join(sandbox, containerPath));
  }
  const ports = await freePorts(app.portDefinitions.length);
  const env = {
    ...app.env,
    ...Object.fromEntries(
      app.portDefinitions.map(({ name }, at) => [`PORT_${name.toUpperCase()}`, String(ports[at])]),
    ),
    PATH: [dirname(PROGRAM), dirname(process.execPath), '/usr/bin:/bin'].join(':'),
    MESOS_SANDBOX: sandbox,
    TMPDIR: directory,
    LIBPROCESS_IP: '127.0.0.1',
    ETCD_MESOS_DNS_SERVERS: dnsServer,
  };
  const log = openSync(join(sandbox, 'output'), 'a');
  const task = spawn('setpriv', ['--pdeathsig', 'TERM', 'sh', '-c', app.cmd], {
    // Mesos starts the task in the image's working directory, not in the sandbox.
    cwd: '/',
    env,
    stdio: ['ignore', log, log],
    detached: true,
  });
  const exited = once(task, 'exit');
  const pids = (text: string): readonly number[] =>
    processesWith(text).filter((pid) => groupOf(pid) === task.pid);
  const kill = async (): Promise<void> => {
    if (pids('').length > 0) process.kill(-(task.pid ?? Number.NaN), 'SIGKILL');
    await exited;
  };
  context.onTestFinished(kill);
  const api = createKubeClient(ports[0] ?? 0, secrets);
  await until('kube-apiserver to be ready', PHASE_MS_MAX, async () => {
    if (task.exitCode !== null)
      throw new GiveUp(`the task exited with ${task.exitCode}; see ${sandbox}/output`);
    return (await api.request('GET', '/readyz')).status === 200;
  });
  const stop = async (): Promise<number | null> => {
    task.kill('SIGTERM');
    await exited;
    return task.exitCode;
  };
  const proxyUrl = `http://127.0.0.1:${ports[app.portDefinitions.findIndex(({ name }) => name === 'proxy')]}`;
  return { api, apiUrl: `https://127.0.0.1:${ports[0]}`, proxyUrl, pids, kill, stop };
}
