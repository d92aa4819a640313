import { execFile } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { parse, stringify } from 'yaml';
import type { EtcdBinary } from '../real-etcd/binaries.ts';

/* The certificates and the flags come from the real kubeadm. Only addresses and paths are the tests' own. */

export type Flags = Readonly<Record<string, string>>;

/** kubeadm refuses a loopback address. This one is replaced before anything starts. */
export const PLACEHOLDER_ADDRESS = '192.0.2.10';
const run = promisify(execFile);

/** Returns the file's path. Without a version and an address, kubeadm would look for both in the network. */
export async function writeKubeadmConfig(
  directory: string,
  etcd: EtcdBinary,
  settings: object,
): Promise<string> {
  const { stdout: version } = await run('kubeadm', ['version', '-o', 'short']);
  const apiVersion = 'kubeadm.k8s.io/v1beta4';
  const node = {
    apiVersion,
    kind: 'InitConfiguration',
    localAPIEndpoint: { advertiseAddress: PLACEHOLDER_ADDRESS },
    nodeRegistration: { name: 'cp1', criSocket: `unix://${directory}/none.sock` },
  };
  const cluster = {
    apiVersion,
    kind: 'ClusterConfiguration',
    kubernetesVersion: version.trim().replace(/[-+].*/, ''),
    // The flags depend on etcd's version.
    etcd: { local: { imageTag: `${etcd.version.text}-0` } },
    ...settings,
  };

  const file = join(directory, 'kubeadm.yaml');
  writeFileSync(file, `${stringify(node)}---\n${stringify(cluster)}`);
  return file;
}

export function readManifestFlags(file: string): Flags {
  const pod = parse(readFileSync(file, 'utf8')) as { spec: { containers: [{ command: string[] }] } };
  const flags: Record<string, string> = {};

  for (const word of pod.spec.containers[0].command.slice(1)) {
    const equals = word.indexOf('=');
    flags[word.slice('--'.length, equals)] = word.slice(equals + 1);
  }
  return flags;
}

export function toArguments(flags: Flags): string[] {
  return Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
}

/** What kubeadm sets up for etcd on a control plane host. */
export interface EtcdSetUp {
  readonly directory: string;
  readonly binary: EtcdBinary;
  readonly flags: Flags;
  /** The files of the certificate `healthcheck-client`, by the names of etcdctl's flags. */
  readonly client: Readonly<Record<'cacert' | 'cert' | 'key', string>>;
  /** Replaces the CA and all certificates. */
  readonly issueCertificates: () => Promise<void>;
}

export async function setUpEtcd(directory: string, binary: EtcdBinary): Promise<EtcdSetUp> {
  const certificatesDir = join(directory, 'pki');
  const manifests = join(directory, 'manifests');
  const config = await writeKubeadmConfig(directory, binary, { certificatesDir });

  const runPhase = async (...words: readonly string[]): Promise<void> => {
    const env = { PATH: process.env['PATH'], KUBEADM_INIT_DRYRUN_DIR: manifests };
    await run('kubeadm', ['init', 'phase', ...words, '--config', config], { env });
  };
  const issueCertificates = async (): Promise<void> => {
    rmSync(certificatesDir, { recursive: true, force: true });
    for (const name of ['ca', 'server', 'peer', 'healthcheck-client'])
      await runPhase('certs', `etcd-${name}`);
  };

  await issueCertificates();
  await runPhase('etcd', 'local', '--dry-run');

  const client = {
    cacert: join(certificatesDir, 'etcd/ca.crt'),
    cert: join(certificatesDir, 'etcd/healthcheck-client.crt'),
    key: join(certificatesDir, 'etcd/healthcheck-client.key'),
  };
  return {
    directory,
    binary,
    flags: readManifestFlags(join(manifests, 'etcd.yaml')),
    client,
    issueCertificates,
  };
}
