import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, openSync } from 'node:fs';
import { join } from 'node:path';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import type { Cleanup } from '../cleanups.ts';
import { PHASE_MS_MAX, type Trial } from '../production/trial.ts';
import type { ProxyProcess } from '../proxy/proxy-process.ts';
import type { EtcdBinary } from '../real-etcd/binaries.ts';
import { CLIENT, makePki } from '../tls/company-pki.ts';
import { type Etcdctl, etcdctlOf } from '../tls/proxy-users.ts';
import { freePorts, until } from '../wait.ts';

/* The old cluster of a move: etcd as somebody else has set it up, with its default timing. */

export interface OldPki {
  readonly ca: string;
  /** Each is a path without the endings `.crt` and `.key`. */
  readonly server: string;
  readonly peer: string;
  readonly client: string;
}

/** Like kubeadm's, it has one CA and RSA keys. Its client is no user of etcd. */
export function pkiIn(directory: string): OldPki {
  const by = makePki(directory, 'old-ca');
  const issue = (name: string, extensions: readonly string[]): string =>
    makePki(directory, name, { by, extensions }).certificate.replace(/\.crt$/, '');
  const own = issue('old-server', ['subjectAltName=IP:127.0.0.1', 'extendedKeyUsage=serverAuth,clientAuth']);
  return { ca: by.certificate, server: own, peer: own, client: issue('nobody', CLIENT) };
}

export interface OldCluster {
  readonly urls: readonly string[];
  /** For the scheduler and the proxies. */
  readonly flags: readonly string[];
  readonly etcdctl: Etcdctl;
  /** Sends SIGKILL to these members. */
  kill(...members: readonly number[]): Promise<void>;
  /** Starts them again, and waits for a quorum. */
  start(...members: readonly number[]): Promise<void>;
}

export interface OldClusterOptions {
  readonly directory: string;
  readonly size?: number;
  readonly pki?: OldPki;
  /** They override the usual ones. */
  readonly flags?: readonly string[];
}

export async function startOldCluster(
  context: Cleanup,
  etcd: EtcdBinary,
  { directory, size = 3, pki, flags = [] }: OldClusterOptions,
): Promise<OldCluster> {
  mkdirSync(directory, { recursive: true });
  const all = (await freePorts(2 * size)).map((port) => `${pki ? 'https' : 'http'}://127.0.0.1:${port}`);
  const [urls, peers] = [all.slice(0, size), all.slice(size)];
  const tlsOf = (prefix: string, file = ''): string[] => [
    `--${prefix}cert-file=${file}.crt`,
    `--${prefix}key-file=${file}.key`,
    `--${prefix}trusted-ca-file=${pki?.ca}`,
    `--${prefix}client-cert-auth`,
  ];
  const flagsOf = (at: number): string[] => [
    `--name=old-${at}`,
    `--data-dir=${join(directory, `old-${at}`)}`,
    ...['listen', 'advertise'].map((verb) => `--${verb}-client-urls=${urls[at]}`),
    ...['listen', 'initial-advertise'].map((verb) => `--${verb}-peer-urls=${peers[at]}`),
    `--initial-cluster=${peers.map((url, other) => `old-${other}=${url}`)}`,
    ...(pki ? [...tlsOf('', pki.server), ...tlsOf('peer-', pki.peer)] : []),
    ...flags,
  ];
  const running = new Map<number, ChildProcess>();
  const access = pki ? [`--cacert=${pki.ca}`, `--cert=${pki.client}.crt`, `--key=${pki.client}.key`] : [];
  const files = { ca: pki?.ca, certificate: `${pki?.client}.crt`, key: `${pki?.client}.key` };
  const cluster: OldCluster = {
    urls,
    flags: [
      `--move-from=${urls}`,
      ...(pki ? Object.entries(files).map(([name, file]) => `--move-from-${name}-file=${file}`) : []),
    ],
    etcdctl: etcdctlOf(etcd, `--endpoints=${urls}`, ...access),
    kill: async (...members) => {
      for (const child of members.flatMap((at) => running.get(at) ?? []))
        if (child.exitCode === null && child.signalCode === null && child.kill('SIGKILL'))
          await once(child, 'exit');
    },
    start: async (...members) => {
      for (const at of members) {
        const log = openSync(join(directory, `old-${at}.log`), 'a');
        const words = ['--pdeathsig', 'KILL', etcd.path, ...flagsOf(at)];
        running.set(at, spawn('setpriv', words, { stdio: ['ignore', log, log] }));
      }
      await until('the old quorum', PHASE_MS_MAX, () => cluster.etcdctl('get none').then(() => true));
    },
  };
  context.onTestFinished(() => cluster.kill(...urls.keys()));
  await cluster.start(...urls.keys());
  return cluster;
}

/** Starts a proxy, and waits until a cut-over can begin. */
export async function startMovingProxy(
  trial: Trial,
  old: OldCluster,
  ...flags: readonly string[]
): Promise<ProxyProcess> {
  const proxy = await trial.startProxy(...old.flags, ...flags);
  await proxy.awaitServing(old.urls);
  await awaitReadyToMove(trial);
  return proxy;
}

export async function awaitReadyToMove(trial: Trial): Promise<void> {
  await until('the new members and the proxies', PHASE_MS_MAX, async () =>
    isReadyToMove(await trial.scheduler().view()),
  );
}

export function isReadyToMove({ move, members, blocked, endpointView, size }: PublishedView): boolean {
  const areProxiesReady = move?.proxies.length && move.proxies.every(({ obstacle }) => obstacle === null);
  const areIdle = endpointView?.members.length === size && members.every(({ phase }) => phase === 'idle');
  return areProxiesReady === true && areIdle && blocked.map(({ code }) => code).join() === 'move-waits';
}
