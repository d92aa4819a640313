import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { renderKubernetes } from '../../scripts/package/kubernetes-app.ts';
import { startMesosNames } from '../proxy/cluster/mesos-names.ts';
import { resultOf } from '../recovery/clients.ts';
import { awaitCopied, startSecondSite } from '../recovery/second-site.ts';
import { type RecoveryTrial, startRecoveryTrial } from '../recovery/trial.ts';
import { expectAccepted } from '../tls/etcdctl.ts';
import { addProxyToken } from '../tls/proxy-users.ts';
import { isReported, startConfigMaps } from './config-maps.ts';
import { type ControlPlane, makeSecrets, skipWithoutKubernetes, startControlPlane } from './control-plane.ts';

const KUBERNETES = {
  'etcd-tls': true,
  'apiserver-args': '--bind-address=127.0.0.1',
  'controller-manager-args': '--controllers=ttl --leader-elect=false',
  'scheduler-args': '--leader-elect=false',
};
/** A write that was on its way to the archive can be older than the last one that has arrived. */
const IN_FLIGHT_MS = 2_000;

test('Kubernetes returns at another site, from the copy and the kept files', async (context) => {
  skipWithoutKubernetes(context);
  const { args, directory: kept } = await startSecondSite(context);
  const secrets = makeSecrets(kept, 'secrets');
  const startPlane = async ({ mesos, directory }: RecoveryTrial): Promise<ControlPlane> => {
    const app = renderKubernetes({ kubernetes: KUBERNETES, mesos: { master: mesos.masterAddress } });
    const dnsServer = (await startMesosNames(context, mesos)).address;
    return await startControlPlane(context, app, { directory, secrets, dnsServer });
  };
  const startSite = async (): Promise<RecoveryTrial> => {
    const site = await startRecoveryTrial(context);
    addProxyToken(site, 'kubernetes', readFileSync(join(secrets, 'etcd.token'), 'utf8'));
    return site;
  };

  const old = await startSite();
  old.start('--archive', old.archive, ...args);
  const { seats } = (await old.inStage('closed')).record;
  const alice = await old.issue('alice');
  let plane = await startPlane(old);
  const maps = await startConfigMaps(context, () => plane.api, 1);
  await maps.awaitWrites();
  const copied = await awaitCopied(old, maps.acks.at(-1)?.version ?? 0n);
  await old.scheduler().kill();
  await maps.awaitWrites(10);
  await Promise.all([old.hosts.powerOff(...seats), plane.kill()]);
  await old.mesos.close();
  old.deleteState();
  for (const lost of [old.archive, old.mesos.directory]) rmSync(lost, { recursive: true });

  const site = await startSite();
  const { code, stderr } = await site.start('--archive', site.archive, ...args).ended;
  expect([code, stderr]).toEqual([8, expect.stringContaining('--bootstrap=restore')]);
  site.start('--archive', site.archive, '--bootstrap=restore', ...args);
  expect((await site.awaitOutlook('asking')).message).toContain('only the archive knows the CA');
  await site.command('recover', '--yes');
  const report = await site.recovered(2);
  await expectAccepted(alice, (await site.inStage('closed')).record.seats);
  plane = await startPlane(site);

  const { lost } = await maps.check();
  const { loss, estimateMs = 0 } = resultOf(report);
  expect(loss).toEqual({ kind: 'possible', boundMs: null });
  expect(lost.length).toBeGreaterThanOrEqual(10);
  expect(lost.filter((ack) => ack.version <= copied || !isReported(ack, report))).toEqual([]);
  expect(lost.filter(({ atMs }) => atMs < report.openedAtMs - estimateMs - IN_FLIGHT_MS)).toEqual([]);
  await awaitCopied(site, maps.acks.at(-1)?.version ?? 0n);
  expect(await site.cli('backup', 'status')).toMatchObject({ code: 0 });
});
