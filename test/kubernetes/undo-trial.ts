import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Etcd3 } from 'etcd3';
import type { TestContext } from 'vitest';
import { renderKubernetes } from '../../scripts/package/kubernetes-app.ts';
import { releaseFrom } from '../operations/releases.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { startMesosNames } from '../proxy/cluster/mesos-names.ts';
import { startRecoveryTrial } from '../recovery/trial.ts';
import {
  type ControlPlane,
  KUBERNETES_DIR,
  makeSecretsFor,
  skipWithoutKubernetes,
  startControlPlane,
} from './control-plane.ts';
import type { KubeClient } from './kube-client.ts';

/** A control plane on one member with an archive. Everything ends with the test. */
export interface UndoTrial extends Pick<ControlPlane, 'api' | 'pids'> {
  readonly etcd3: Etcd3;
  /** For volumes. */
  readonly directory: string;
  /** The keys and certificates of the control plane. */
  readonly secrets: string;
  /** Lets a command find the archive and the scheduler. */
  readonly environment: Readonly<Record<string, string>>;
  /** Waits until everything so far is archived, and returns the revision. */
  archived(): Promise<string>;
  /** Runs a line in a shell in which kubectl and helm reach the cluster, and returns its output. */
  shell(line: string): Promise<string>;
  /** Starts the control plane anew with other entries in its encryption configuration, and returns its client. */
  restartWith(encryption: readonly object[]): Promise<KubeClient>;
}

interface Options {
  /** The resources that kube-apiserver encrypts. */
  readonly encrypted: readonly string[];
  readonly mediaType: string;
  /** Without roles, the controllers can do harm even after their roles, accounts and lease were deleted. */
  readonly hasRoles: boolean;
}

export async function startUndoTrial(context: TestContext, options: Options): Promise<UndoTrial> {
  skipWithoutKubernetes(context);
  const trial = await startRecoveryTrial(context, { agents: 1 });
  trial.start(
    '--etcd-binary',
    releaseFrom(context, 5).path,
    '--archive',
    trial.archive,
    '--cluster-size',
    '1',
  );
  await trial.settled('one member');

  const apiserver = ['--bind-address=127.0.0.1', `--storage-media-type=application/${options.mediaType}`];
  const controllers = ['--pvclaimbinder-sync-period=2s'];
  if (options.encrypted.length > 0) {
    const providers = [{ aescbc: { keys: [{ name: 'one', secret: randomBytes(32).toString('base64') }] } }];
    const file = writeEncryption(trial.directory, [{ resources: options.encrypted, providers }]);
    apiserver.push(`--encryption-provider-config=${file}`);
  }
  if (!options.hasRoles) {
    apiserver.push('--authorization-mode=AlwaysAllow');
    controllers.push('--use-service-account-credentials=false', '--leader-elect=false');
  }

  const app = renderKubernetes({
    kubernetes: {
      'etcd-mesos-framework-name': 'etcd',
      'etcd-tls': true,
      'apiserver-args': apiserver.join(' '),
      'controller-manager-args': controllers.join(' '),
    },
    mesos: { master: trial.mesos.masterAddress },
  });
  const secrets = makeSecretsFor(trial, 'secrets');
  const dnsServer = (await startMesosNames(context, trial.mesos)).address;
  const start = (): Promise<ControlPlane> =>
    startControlPlane(context, app, { directory: trial.directory, secrets, dnsServer });
  let plane = await start();
  const { api, pids } = plane;

  const kubeconfig = join(secrets, 'local.yaml');
  const admin = readFileSync(join(secrets, 'admin.yaml'), 'utf8');
  const pointKubectl = (): void =>
    writeFileSync(kubeconfig, admin.replace(/https:\/\/[\w.:-]+/, plane.apiUrl), { mode: 0o600 });
  pointKubectl();
  const env = {
    PATH: `${KUBERNETES_DIR}:${process.env['PATH']}`,
    HOME: trial.directory,
    KUBECONFIG: kubeconfig,
  };

  const etcd3 = new Etcd3({ hosts: (await trial.startProxy()).url });
  const directory = mkdtempSync('/tmp/etcd-mesos-volumes-');
  context.onTestFinished(() => {
    etcd3.close();
    rmSync(directory, { recursive: true });
  });

  return {
    api,
    pids,
    etcd3,
    directory,
    secrets,
    environment: {
      ETCD_MESOS_ARCHIVE: trial.archive,
      ETCD_MESOS_SCHEDULER: trial.apiUrl,
      ETCD_MESOS_TOKEN_FILE: trial.tokenFile,
    },
    archived: async () => {
      const { revision } = (await etcd3.kv.range({ key: Buffer.of(0) })).header;
      await trial.awaitArchived(BigInt(revision));
      return revision;
    },
    shell: async (line) =>
      (await promisify(execFile)('sh', ['-ec', line], { env, timeout: PHASE_MS_MAX })).stdout,
    restartWith: async (encryption) => {
      await plane.kill();
      writeEncryption(trial.directory, encryption);
      plane = await start();
      pointKubectl();
      return plane.api;
    },
  };
}

function writeEncryption(directory: string, resources: readonly object[]): string {
  const file = join(directory, 'encryption.json');
  const kind = { apiVersion: 'apiserver.config.k8s.io/v1', kind: 'EncryptionConfiguration' };

  writeFileSync(file, JSON.stringify({ ...kind, resources }));
  return file;
}
