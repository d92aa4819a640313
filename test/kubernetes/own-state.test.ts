import { execFileSync } from 'node:child_process';
import { globSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { Etcd3 } from 'etcd3';
import { expect, type TestContext, test } from 'vitest';
import { renderKubernetes } from '../../scripts/package/kubernetes-app.ts';
import { SECRETS_SCRIPT } from '../../scripts/package/kubernetes-files.ts';
import { releaseFrom } from '../operations/releases.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { startMesosNames } from '../proxy/cluster/mesos-names.ts';
import { startRecoveryTrial } from '../recovery/trial.ts';
import { until } from '../wait.ts';
import {
  type ControlPlane,
  makeSecretsFor,
  skipWithoutKubernetes,
  startControlPlane,
} from './control-plane.ts';

const SECRETS = '/api/v1/namespaces/kube-system/secrets';
const STORED = '/registry/secrets/kube-system/password';
const CLAIM = '/registry/etcd-mesos-claim';
const PASSWORD = 'correct horse';
const ENCRYPTING = { 'encryption-key': true };

async function startEtcd(context: TestContext) {
  skipWithoutKubernetes(context);
  const trial = await startRecoveryTrial(context, { agents: 1 });
  trial.start('--etcd-binary', releaseFrom(context, 5).path, '--archive', trial.archive, '--cluster-size=1');
  await trial.settled('one member');

  const { directory, mesos } = trial;
  const dnsServer = (await startMesosNames(context, mesos)).address;
  const etcd3 = new Etcd3({ hosts: (await trial.startProxy()).url });
  context.onTestFinished(() => etcd3.close());

  const start = (secrets: string, options: object = {}): Promise<ControlPlane> => {
    const kubernetes = {
      'secrets-directory': '',
      'etcd-tls': true,
      'apiserver-args': '--bind-address=127.0.0.1',
      'controller-manager-args':
        '--controllers=root-ca-certificate-publisher-controller --leader-elect=false',
      ...options,
    };
    const app = renderKubernetes({ kubernetes, mesos: { master: mesos.masterAddress } });
    return startControlPlane(context, app, { directory, secrets, dnsServer });
  };
  /** Returns the output of a control plane that must not start. */
  const refusal = async (secrets: string, options: object = {}): Promise<string> => {
    const outputs = (): readonly string[] => globSync(join(directory, 'sandbox-*/output'));
    const earlier = outputs();
    await expect(start(secrets, options)).rejects.toThrow('the task exited with 2');
    return readFileSync(outputs().find((file) => !earlier.includes(file)) ?? '', 'utf8');
  };
  return { trial, etcd3, start, refusal };
}

/** Returns the revision. */
async function createSecret({ api }: ControlPlane): Promise<string> {
  const secret = { metadata: { name: 'password' }, stringData: { password: PASSWORD } };
  const { metadata } = await until('the Secret', PHASE_MS_MAX, () =>
    api.json<{ metadata: { resourceVersion: string } }>('POST', SECRETS, secret),
  );
  return metadata.resourceVersion;
}

async function awaitSecret({ api }: ControlPlane): Promise<void> {
  await until('the Secret to be listed', PHASE_MS_MAX, async () => {
    const { items } = await api.json<{ items: { data: { password: string } }[] }>('GET', SECRETS);
    return items.map(({ data }) => atob(data.password)).join() === PASSWORD;
  });
}

test('a new Kubernetes encrypts its Secrets, and reads them after an undo and after a restore', async (context) => {
  const { trial, etcd3, start, refusal } = await startEtcd(context);
  const secrets = makeSecretsFor(trial, 'secrets');
  const plane = await start(secrets, ENCRYPTING);
  const revision = await createSecret(plane);
  expect(await etcd3.get(STORED).string()).toMatch(/^k8s:enc:secretbox:/);
  expect(await etcd3.get(STORED).string()).not.toContain(PASSWORD);

  // No encrypted value is left that would show which key kube-apiserver has.
  const deleteSecret = async (): Promise<void> => {
    const { header } = await etcd3.delete().key(STORED);
    await trial.awaitArchived(BigInt(header.revision));
  };
  await deleteSecret();
  await trial.command('backup', 'undo', STORED, `--to=${revision}`, '--yes', '--archive', trial.archive);
  await awaitSecret(plane);

  await deleteSecret();
  await trial.command('restore', '--into-cluster', `--to=${revision}`, '--yes');
  await awaitSecret(plane);

  expect(await refusal(secrets)).toMatch(/encrypted with the key \w+, which this control plane lacks/);
});

test('a prefix stays with its Kubernetes, also with one that has made no claim, until it is taken over', async (context) => {
  const { trial, etcd3, start, refusal } = await startEtcd(context);
  const [own, other] = [makeSecretsFor(trial, 'own'), makeSecretsFor(trial, 'other')];
  const first = await start(own);
  await createSecret(first);
  await until('the CA to be published', PHASE_MS_MAX, () =>
    etcd3.get('/registry/configmaps/kube-system/kube-root-ca.crt').exists(),
  );
  await first.kill();

  await etcd3.delete().key(CLAIM);
  expect(await refusal(other)).toContain('the prefix /registry belongs to another Kubernetes');

  execFileSync('openssl', 'req -x509 -key ca.key -subj /CN=kubernetes-ca -out ca.crt'.split(' '), {
    cwd: own,
  });
  rmSync(join(own, 'apiserver.pem'));
  execFileSync(SECRETS_SCRIPT, ['--complete', own]);
  const renewed = await start(own);
  await awaitSecret(renewed);
  await renewed.kill();
  expect(await etcd3.get(CLAIM).json()).toMatchObject({ hasFirstNode: false, encryption: null });

  const [, id] = /take-over-prefix .* to "(\w+)"/.exec(await refusal(other)) ?? [];
  await awaitSecret(await start(other, { ...ENCRYPTING, 'take-over-prefix': id }));
  expect(await refusal(own)).toContain('belongs to another Kubernetes');
});
