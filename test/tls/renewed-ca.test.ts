import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { DAY_MS } from '../../src/base/duration.ts';
import { authorityOf } from '../../src/protocol/tls/authority.ts';
import { LAST_RELEASE, releasedProgram } from '../compatibility/released-program.ts';
import { stateOf } from '../e2e/scheduler-process.ts';
import { skipWithout } from '../needs.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { type RecoveryTrial, startRecoveryTrial } from '../recovery/trial.ts';
import { until } from '../wait.ts';
import { awaitStatus } from './await-status.ts';
import { filesOf, makePki, openssl, type PkiFiles, textOf, withChain } from './company-pki.ts';
import { expectAccepted } from './etcdctl.ts';
import { canWrite } from './requests.ts';

beforeEach((context) => skipWithout(context, 'etcdctl', 'openssl'));

const endOf = ({ certificate }: PkiFiles): number => authorityOf(textOf(certificate)).notAfterMs;

const awaitRenewal = (trial: RecoveryTrial, renewed: PkiFiles) =>
  trial.settled(
    'the renewed CA',
    ({ tls }) => tls?.change === null && tls.authorities[0]?.notAfterMs === endOf(renewed),
  );

/** Each makes a CA, and returns the function that renews it. */
const TOOLS: Readonly<Record<string, (directory: string) => readonly [PkiFiles, () => PkiFiles]>> = {
  openssl(directory) {
    const by = makePki(directory, 'root');
    const first = makePki(directory, 'ca', { by, untilMs: Date.now() + DAY_MS });
    return [withChain(first, by), () => withChain(makePki(directory, 'next', { by, renews: first }), by)];
  },
  cfssl(cwd) {
    const generate = (name: string, ...args: readonly string[]): PkiFiles => {
      const input = execFileSync('cfssl', ['gencert', ...args], { cwd, stdio: 'pipe' });
      execFileSync('cfssljson', ['-bare', name], { cwd, input });
      return filesOf(join(cwd, `${name}.pem`), join(cwd, 'ca-key.pem'));
    };
    const request = {
      CN: 'etcd',
      key: { algo: 'ecdsa', size: 256 },
      names: [{ O: 'Example' }],
      ca: { expiry: '24h' },
    };
    writeFileSync(join(cwd, 'csr.json'), JSON.stringify(request));
    return [
      generate('ca', '-initca', 'csr.json'),
      () => generate('next', '-renewca', '-ca', 'ca.pem', '-ca-key', 'ca-key.pem'),
    ];
  },
  kubeadm(directory) {
    // Without a version and an address, kubeadm looks for both in the network.
    const version = execFileSync('kubeadm', ['version', '-o', 'short']).toString().trim();
    const apiVersion = 'kubeadm.k8s.io/v1beta4';
    const config = [
      {
        apiVersion,
        kind: 'InitConfiguration',
        localAPIEndpoint: { advertiseAddress: '192.0.2.1' },
        nodeRegistration: { name: 'test', criSocket: `unix://${directory}/none` },
      },
      { apiVersion, kind: 'ClusterConfiguration', kubernetesVersion: version, certificatesDir: directory },
    ];
    const file = join(directory, 'kubeadm.yaml');
    writeFileSync(file, config.map((one) => JSON.stringify(one)).join('\n---\n'));
    execFileSync('kubeadm', ['init', 'phase', 'certs', 'etcd-ca', '--config', file], { stdio: 'pipe' });
    const key = join(directory, 'etcd/ca.key');
    // kubeadm renews no CA, so its users turn to openssl.
    const renew = (): PkiFiles => {
      openssl(directory, `x509 -in etcd/ca.crt -signkey ${key} -days 5000 -out next.crt`);
      return filesOf(join(directory, 'next.crt'), key);
    };
    return [filesOf(join(directory, 'etcd/ca.crt'), key), renew];
  },
};

test.for(Object.entries(TOOLS))(
  'etcd serves under a CA from %s and its renewal, which outlasts the scheduler’s state',
  async ([tool, make], context) => {
    skipWithout(context, tool);
    const trial = await startRecoveryTrial(context, { agents: 1 });
    const [first, renew] = make(trial.directory);
    const args = [
      '--cluster-size=1',
      `--archive=${trial.archive}`,
      `--order-key-file=${join(trial.directory, 'order-key.pem')}`,
    ];
    trial.start(...args, ...first.args);
    const { seats } = (await trial.inStage('closed')).record;
    const alice = await trial.issue('alice');
    await expectAccepted(alice, seats);

    // cfssl rounds its dates to minutes.
    const renewed = await until('a later end', PHASE_MS_MAX, () => {
      const files = renew();
      return endOf(files) > endOf(first) && files;
    });
    await trial.scheduler().stop();
    trial.start(...args, ...renewed.args);
    await awaitStatus(trial, 'for the renewed CA');
    await trial.command('tls', 'rotate-ca', '--interrupt');
    const { id } = (await awaitRenewal(trial, renewed)).record.tls?.signer ?? {};
    const bob = await trial.issue('bob');
    expect(authorityOf(bob.identity.ca).notAfterMs).toBe(endOf(renewed));
    for (const client of [alice, bob]) await expectAccepted(client, seats);

    const keyText = (): string => readFileSync(join(stateOf(trial.directory), `ca-${id}.pem`), 'utf8');
    const stored = keyText();
    await trial.scheduler().stop();
    trial.deleteState();
    trial.start(...args, ...first.args, '--bootstrap=adopt');
    await until('the archive to give the renewal back', PHASE_MS_MAX, () => keyText() === stored);
    await awaitRenewal(trial, renewed);
  },
);

test('a CA that has ended under the last release is renewed, and its members and a proxy serve again unasked', async (context) => {
  const released = await releasedProgram(context, LAST_RELEASE);
  const trial = await startRecoveryTrial(context);
  const by = makePki(trial.directory, 'root');
  const brief = makePki(trial.directory, 'brief', { by, untilMs: Date.now() + 120_000 });
  trial.startBuilt(released, ...brief.args);
  const proxy = await trial.startProxy();
  const before = await trial.inStage('closed');
  const alice = await trial.issue('alice');
  await trial.scheduler().stop();
  await until('the CA to end', 2 * PHASE_MS_MAX, () => Date.now() > endOf(brief));

  const renewed = makePki(trial.directory, 'renewed', { by, renews: brief });
  trial.start(...renewed.args);
  const after = await awaitRenewal(trial, renewed);
  expect([after.voters, after.record.epoch.number]).toEqual([before.voters, 1]);
  await expectAccepted({ flags: [...alice.flags, '--cacert', by.certificate] }, after.record.seats);
  await until('a write through the proxy', PHASE_MS_MAX, () => canWrite(proxy.port, {}));
});
