import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { runCli } from '../cli/run-cli.ts';
import { releaseOf } from '../operations/releases.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { type OldPki, pkiIn, startMovingProxy, startOldCluster } from '../recovery/old-etcd.ts';
import { startRecoveryTrial } from '../recovery/trial.ts';
import { clock, until } from '../wait.ts';
import { startConfigMaps } from './config-maps.ts';
import { KUBERNETES_DIR, makeSecrets, skipWithoutKubernetes } from './control-plane.ts';
import type { KubeClient } from './kube-client.ts';
import { CONTROLLERS, startKubernetes } from './own-control-plane.ts';
import { isRunning } from './processes.ts';

/* Follows docs/migrate.md for a control plane as kubeadm sets it up, with the default timing of its elections. */

/** Not every installation of Kubernetes has kubeadm. */
function kubeadmPki(directory: string): OldPki {
  const kubeadm = join(KUBERNETES_DIR, 'kubeadm');
  if (!existsSync(kubeadm)) return pkiIn(directory);
  const config = join(directory, 'kubeadm.yaml');
  const version = execFileSync(kubeadm, ['version', '-o', 'short'], { encoding: 'utf8' }).trim();
  const head = 'apiVersion: kubeadm.k8s.io/v1beta4\nkind:';
  writeFileSync(
    config,
    `${head} InitConfiguration\nlocalAPIEndpoint: { advertiseAddress: 192.0.2.1 }\n---\n` +
      `${head} ClusterConfiguration\nkubernetesVersion: ${version}\ncertificatesDir: ${directory}/pki\n`,
  );
  for (const name of ['etcd-ca', 'etcd-server', 'etcd-peer', 'apiserver-etcd-client'])
    execFileSync(kubeadm, ['init', 'phase', 'certs', name, `--config=${config}`], { stdio: 'pipe' });
  const at = (name: string): string => join(directory, 'pki', name);
  return {
    ca: at('etcd/ca.crt'),
    server: at('etcd/server'),
    peer: at('etcd/peer'),
    client: at('apiserver-etcd-client'),
  };
}

interface Lease {
  readonly spec: {
    readonly holderIdentity: string;
    readonly acquireTime: string;
    readonly renewTime: string;
  };
}

/** Waits until each controller has renewed its leadership after this time, and returns who leads since when. */
async function leadersAfter(api: KubeClient, wallMs: number): Promise<readonly string[]> {
  return await Promise.all(
    CONTROLLERS.map((name) =>
      until(`${name} to lead`, PHASE_MS_MAX, async () => {
        const { spec } = await api.json<Lease>(
          'GET',
          `/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/${name}`,
        );
        return Date.parse(spec.renewTime) > wallMs && `${spec.holderIdentity} ${spec.acquireTime}`;
      }),
    ),
  );
}

/** How often kube-apiserver has filled each of its caches with a list from etcd. */
async function cacheFills(api: KubeClient): Promise<readonly string[]> {
  const { text } = await api.request('GET', '/metrics');
  return text.match(/^apiserver_watch_cache_initializations_total.*/gm) ?? [];
}

test('Kubernetes moves from three etcd 3.4 members to our 3.6 under writes, and does not notice', async (context) => {
  skipWithoutKubernetes(context);
  const [from, to] = [releaseOf(context, 4), releaseOf(context, 6)];
  const trial = await startRecoveryTrial(context);
  const pki = kubeadmPki(trial.directory);
  const old = await startOldCluster(context, from, { directory: join(trial.directory, 'old'), pki });
  const secrets = makeSecrets(trial.directory, 'secrets');
  const tls = `--etcd-cafile=${pki.ca} --etcd-certfile=${pki.client}.crt --etcd-keyfile=${pki.client}.key`;
  const direct = await startKubernetes(context, secrets, `--etcd-servers=${old.urls} ${tls}`, []);
  trial.start(
    `--etcd-binary=${to.path}`,
    '--artifact',
    'checkout',
    `--archive=${trial.archive}`,
    ...old.flags,
  );
  const proxy = await startMovingProxy(trial, old);
  const { api, pids } = await startKubernetes(context, secrets, `--etcd-servers=${proxy.url}`);
  // The clients move one at a time, so one kube-apiserver still writes directly while another uses the proxy.
  const early = await direct.api.json('POST', '/api/v1/namespaces', { metadata: { name: 'early' } });
  for (const pid of direct.pids) process.kill(pid, 'SIGKILL');
  const leaders = await leadersAfter(api, clock.wallMs());
  const maps = await startConfigMaps(context, () => api);
  await until('the controllers to work', PHASE_MS_MAX, () =>
    api.json('GET', '/api/v1/namespaces/ledger/serviceaccounts/default'),
  );
  await maps.awaitWrites();
  const fills = await cacheFills(api);
  expect(fills.length).toBeGreaterThan(30);

  const beganAtMs = clock.wallMs();
  console.log(await trial.command('move-in', 'cut-over', '--yes', '--max-pause=1m'));
  await old.kill(0, 1, 2);
  expect(await maps.check()).toEqual({ lost: [], relists: 0 });
  console.log(`the longest pause was ${maps.longestPauseMs(beganAtMs)} ms`);
  expect(maps.failures).toEqual([]);
  expect(await api.json('GET', '/api/v1/namespaces/early')).toEqual(early);
  expect(await leadersAfter(api, clock.wallMs())).toEqual(leaders);
  expect(pids.filter(isRunning)).toEqual(pids);
  expect(await cacheFills(api)).toEqual(fills);
  expect(trial.record().move?.rehearsal?.hasElections).toBe(true);

  await trial.recovered(1);
  const last = maps.acks.at(-1) ?? expect.unreachable('no write was acknowledged');
  await trial.awaitArchived(last.version);
  const snapshot = join(trial.directory, 'restored.db');
  const restored = await runCli([
    'restore',
    `--archive=${trial.archive}`,
    `--to=${last.version}`,
    `--snapshot-file=${snapshot}`,
  ]);
  expect(restored, restored.stderr).toMatchObject({ code: 0 });
  const content = readFileSync(snapshot);
  expect(
    [maps.acks[0], last].filter((ack) => !content.includes(`/registry/configmaps/ledger/${ack?.name}`)),
  ).toEqual([]);
});
