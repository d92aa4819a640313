import { expect, test } from 'vitest';
import { renderKubernetes } from '../../scripts/package/kubernetes-app.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import type { RecoveryReport } from '../../src/protocol/record/recovery.ts';
import { readProxyStatus } from '../../src/runtime/proxy/read-proxy-status.ts';
import { isReported, startConfigMaps } from '../kubernetes/config-maps.ts';
import {
  type ControlPlane,
  makeSecretsFor,
  skipWithoutKubernetes,
  startControlPlane,
} from '../kubernetes/control-plane.ts';
import { releaseFrom } from '../operations/releases.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { startMesosNames } from '../proxy/cluster/mesos-names.ts';
import { acceptedEtcds } from '../real-etcd/binaries.ts';
import { resultOf, withClient } from '../recovery/clients.ts';
import { type RecoveryTrial, startRecoveryTrial } from '../recovery/trial.ts';
import { clock, until } from '../wait.ts';
import { enableAuthentication, etcdctlOf } from './proxy-users.ts';

/*
 * The Kubernetes package runs on a cluster with TLS and authentication, through everything that can happen to it. It is
 * given only a token. Certificates are short-lived, so renewals go on during every step.
 */

/** Resolves with the report if the event leads to a new epoch. */
type Event = () => Promise<RecoveryReport | undefined>;

/** Only etcd's clients matter here, so the controllers get nothing to do. */
const KUBERNETES = {
  'etcd-tls': true,
  'apiserver-args': '--bind-address=127.0.0.1',
  'controller-manager-args': '--controllers=ttl --leader-elect=false',
  'scheduler-args': '--leader-elect=false',
};

test('kube-apiserver needs no certificate, and is restarted only for a new epoch', async (context) => {
  skipWithoutKubernetes(context);
  const etcd = releaseFrom(context, 5);
  const trial = await startRecoveryTrial(context, { agents: 4 });
  const { directory } = trial;
  const secrets = makeSecretsFor(trial, 'secrets');
  const args = ['--tls-lifetime=2m', '--archive', trial.archive];
  trial.start(...args, '--etcd-binary', etcd.path);
  const { record } = await trial.inStage('closed');
  const root = await trial.issue('root', '--allow-root');
  const asRoot = etcdctlOf(etcd, `--endpoints=${record.seats.map(clientUrlOf).join()}`, ...root.flags);
  await enableAuthentication(asRoot, 'kubernetes');
  // Nobody renews this certificate, so it would hold up the replacement of the CA.
  await trial.command('tls', 'revoke', 'root');

  const app = renderKubernetes({ kubernetes: KUBERNETES, mesos: { master: trial.mesos.masterAddress } });
  const dnsServer = (await startMesosNames(context, trial.mesos)).address;
  const plane = await startControlPlane(context, app, { directory, secrets, dnsServer });
  const processes = () => [plane.pids('kube-apiserver'), plane.pids('--listen-client-urls')];
  const first = await certificateOf(plane);
  const maps = await startConfigMaps(context, () => plane.api, 1);
  const ledger = await startLedger(trial);

  const next = acceptedEtcds().find(({ version }) => version.minor === etcd.version.minor + 1);
  const events: Readonly<Record<string, Event>> = {
    ...eventsOf(trial, plane, ledger.nextRevision),
    [next === undefined ? 'a setting is rolled out' : `etcd is upgraded to ${next.version.text}`]:
      async () => {
        await trial.scheduler().stop();
        trial.start(...args, '--etcd-binary', (next ?? etcd).path, '--snapshot-count=5000');
        if (next !== undefined)
          await until('the update', PHASE_MS_MAX, () => trial.command('update', 'start'));
        await until('every member to run the version', 2 * PHASE_MS_MAX, async () => {
          const { members } = await trial.scheduler().view();
          return (
            members.length === 3 &&
            members.every(({ etcdVersion }) => etcdVersion === (next ?? etcd).version.text)
          );
        });
        await trial.settled(
          'the update to end',
          ({ rollout, seats }) =>
            rollout === null && seats.every(({ pinned }) => pinned.etcd.snapshotCount === 5000),
        );
      },
  };
  for (const [name, event] of Object.entries(events)) {
    await trial.awaitArchived(await ledger.nextRevision());
    const sinceMs = clock.wallMs();
    const before = processes();
    const report = await event();
    await maps.awaitWrites();
    await trial.inStage('closed');
    const lost = [...(await maps.check()).lost, ...(await ledger.newlyLost())];
    console.log(
      `${name}: ${(maps.longestPauseMs(sinceMs) / 1000).toFixed(1)} s without writes, ${lost.length} lost`,
    );
    expect(lost.filter((ack) => !isReported(ack, report))).toEqual([]);
    if (report === undefined) expect(processes(), name).toEqual(before);
  }

  await until('the first certificate to expire', PHASE_MS_MAX, () => clock.wallMs() > first.notAfterMs);
  const asProxy = etcdctlOf(etcd, `--endpoints=${(await readProxyStatus(plane.proxyUrl)).listen.join()}`);
  expect(await asProxy('auth status')).toContain('Authentication Status: true');
  expect(await asProxy('user list')).toBe('kubernetes\nroot\n');
});

/** A second writer, which uses neither Kubernetes nor the proxy. */
async function startLedger(trial: RecoveryTrial) {
  const acks = new Map<string, { readonly version: bigint; readonly atMs: number }>();
  let last = 0n;
  const writer = await trial.startWriter((key, revision) => {
    last = BigInt(revision);
    acks.set(key, { version: last, atMs: clock.wallMs() });
  });
  const nextRevision = async (): Promise<bigint> => {
    const before = last;
    return await until('a write', PHASE_MS_MAX, () => last > before && last);
  };
  const newlyLost = async () => {
    await nextRevision();
    const missing = await Promise.all(
      trial.record().seats.map((seat) => withClient(seat, writer.ledger.missingFrom)),
    );
    const keys = [...new Set(missing.flat())];
    const lost = keys.flatMap((key) => acks.get(key) ?? []);
    for (const key of keys) acks.delete(key);
    return lost;
  };
  return { nextRevision, newlyLost };
}

async function certificateOf({ proxyUrl }: ControlPlane) {
  return (
    (await readProxyStatus(proxyUrl)).tls?.certificate ?? expect.unreachable('the proxy has no certificate')
  );
}

function eventsOf(
  trial: RecoveryTrial,
  plane: ControlPlane,
  nextRevision: () => Promise<bigint>,
): Readonly<Record<string, Event>> {
  return {
    'the leader is replaced': async () => {
      const [leader] = await trial.members();
      await trial.command('pod', 'replace', leader.slot);
      await trial.settled('a replacement', ({ seats }) => seats.every(({ id }) => id !== leader.id));
    },
    'a backup is taken and restored': async () => {
      expect(await trial.command('backup', 'now')).toContain('was taken and verified');
      const target = await nextRevision();
      await trial.awaitArchived(target);
      await trial.command('restore', '--into-cluster', `--to=${target}`, '--yes');
      const report = await trial.recovered(2);
      expect(resultOf(report).file.revision).toBe(`${target}`);
      return report;
    },
    'the CA is replaced': async () => {
      const { authority } = await certificateOf(plane);
      await trial.command('tls', 'rotate-ca');
      await until(
        'the proxy to use the new CA',
        PHASE_MS_MAX,
        async () => (await certificateOf(plane)).authority !== authority,
      );
      const { record } = await trial.settled(
        'the old CA to be dropped',
        ({ tls }) => tls?.change === null && tls.authorities.every(({ id }) => id !== authority),
      );
      expect((await certificateOf(plane)).authority).toBe(record.tls?.signer?.id);
    },
    'the majority is destroyed': async () => {
      const [leader, follower] = await trial.members();
      await trial.hosts.powerOff(leader, follower);
      await trial.hosts.replace(leader, follower);
      return await trial.recovered(3);
    },
  };
}
