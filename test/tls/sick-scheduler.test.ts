import { globSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, type TestContext, test } from 'vitest';
import { TLS_KEY } from '../../src/backup/format/object-keys.ts';
import { DAY_MS } from '../../src/base/duration.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { parseOrderKey } from '../../src/protocol/signature.ts';
import { openPack } from '../../src/runtime/tls/key-pack.ts';
import { startScheduler, stateOf } from '../e2e/scheduler-process.ts';
import { skipWithout } from '../needs.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { scenarioEtcd } from '../real-etcd/binaries.ts';
import { startRecoveryTrial } from '../recovery/trial.ts';
import { until } from '../wait.ts';
import { expectAccepted, expectRefused } from './etcdctl.ts';
import { enableAuthentication, etcdctlOf } from './proxy-users.ts';
import { ask, canWrite } from './requests.ts';

/* The scheduler's host fails in other ways than by stopping. The cluster has one member, and the README's set-up. */

beforeEach((context) => skipWithout(context, 'etcdctl'));

async function startCluster(context: TestContext) {
  const trial = await startRecoveryTrial(context, { agents: 1 });
  const orderKeyFile = join(trial.directory, 'order-key.pem');
  const args = ['--cluster-size=1', `--archive=${trial.archive}`, `--order-key-file=${orderKeyFile}`];
  trial.start(...args);
  const proxy = await trial.startProxy();
  await trial.inStage('closed');
  const awaitProxy = () => until('a write through the proxy', PHASE_MS_MAX, () => canWrite(proxy.port, {}));
  await awaitProxy();
  await trial.awaitArchived(2n);
  const pack = () =>
    openPack(readFileSync(join(trial.archive, TLS_KEY)), parseOrderKey(readFileSync(orderKeyFile, 'utf8')));
  return { trial, args, proxy, awaitProxy, pack };
}

test('the archive gives the CA and its revocations back, and asks if no member can confirm them', async (context) => {
  const { trial, args, proxy, awaitProxy, pack } = await startCluster(context);
  const [alice, bob, carol] = [
    await trial.issue('alice'),
    await trial.issue('bob'),
    await trial.issue('carol'),
  ];
  await trial.command('tls', 'revoke', 'bob');
  await until('the revocation to be archived', PHASE_MS_MAX, () =>
    /"revokedAtMs":\d/.test(pack()?.note ?? ''),
  );
  expect(readFileSync(join(trial.archive, TLS_KEY), 'latin1')).not.toContain('PRIVATE KEY');
  expect(await trial.command('status')).not.toContain('ca-key-single');

  await trial.scheduler().kill();
  trial.deleteState();
  trial.start(...args);
  await until('the list of certificates', PHASE_MS_MAX, async () => {
    const { tls, warnings } = await trial.scheduler().view();
    return (
      tls?.issued.some(({ name }) => name === 'carol') &&
      warnings.every(({ code }) => code === 'backups-on-own-disk')
    );
  });
  expect(await canWrite(proxy.port, {})).toBe(true);
  await expectAccepted(await trial.issue('dave'), trial.record().seats);

  const [seat] = trial.record().seats as [Seat];
  await trial.scheduler().kill();
  await trial.hosts.powerOff(seat);
  await trial.hosts.replace(seat);
  trial.deleteState();
  trial.start(...args, '--bootstrap=restore');
  expect((await trial.awaitOutlook('asking')).message).toContain('only the archive knows the CA');
  await trial.command('tls', 'revoke', 'carol');
  await trial.command('recover', '--yes');
  await trial.recovered(2);
  for (const revoked of [bob, carol]) await expectRefused(revoked, alice, trial.record().seats);
  await awaitProxy();
});

test('a clock that is months ahead, and then a lost key, cost no client its access', async (context) => {
  const { trial, args, proxy } = await startCluster(context);
  const alice = await trial.issue('alice');
  await trial.command('backup', 'now');
  const { seats } = trial.record();
  await trial.scheduler().stop();

  const ahead = `const now = Date.now; Date.now = () => now() + ${150 * DAY_MS};`;
  const sick = startScheduler({
    masterUrl: trial.mesos.masterAddress,
    directory: trial.directory,
    args: [
      ...args,
      '--artifact=checkout',
      '--cpus=0.1',
      '--mem=256',
      '--disk=1024',
      '--archive-keep-fulls=1',
      '--port',
      new URL(trial.apiUrl).port,
    ],
    environment: { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(ahead)}` },
  });
  context.onTestFinished(async () => void (await sick.stop()));
  await until('renewed certificates, a backup and a warning', PHASE_MS_MAX, async () => {
    const { tls, archive, warnings } = await sick.view();
    const isRenewed = (tls?.members[0]?.certificate?.notAfterMs ?? 0) > Date.now() + 400 * DAY_MS;
    const hasBackup = (archive?.lastFull?.startedAtMs ?? 0) > Date.now() + DAY_MS;
    return isRenewed && hasBackup && warnings.some(({ code }) => code === 'clock-differs');
  });
  expect((await sick.cli('backup', 'now')).code).toBe(0);
  await expectAccepted(alice, seats);
  expect(await canWrite(proxy.port, {})).toBe(true);
  await sick.stop();
  expect(globSync('epochs/*/fulls/*/full.json', { cwd: trial.archive })).toHaveLength(4);

  for (const file of [...globSync(join(stateOf(trial.directory), 'ca-*')), join(trial.archive, TLS_KEY)])
    rmSync(file);
  trial.start(...args);
  await proxy.awaitStatus('the proxy to learn of it', ({ warnings }) => warnings.join().includes('is lost'));
  expect(await canWrite(proxy.port, {})).toBe(true);

  await trial.hosts.powerOff(...seats);
  await trial.hosts.replace(...seats);
  await trial.awaitOutlook('stuck');
  expect((await trial.cli('status')).stdout).toContain('etcd-mesos tls rotate-ca --force');
  await trial.command('tls', 'rotate-ca', '--force');
  await until('a write through the proxy', PHASE_MS_MAX, async () => {
    if ((await trial.scheduler().view()).recovery.outlook?.state === 'asking')
      await trial.command('recover', '--yes');
    return await canWrite(proxy.port, {});
  });
});

test('with etcd’s authentication, a JSON client logs in through the proxy and directly', async (context) => {
  const { trial, proxy } = await startCluster(context);
  const [seat] = trial.record().seats as [Seat];
  const [root, app] = [await trial.issue('root', '--allow-root'), await trial.issue('app', '--no-user')];
  const etcdctl = etcdctlOf(scenarioEtcd(), `--endpoints=${clientUrlOf(seat)}`, ...root.flags);
  await etcdctl('user add app:secret');
  await enableAuthentication(etcdctl, 'kubernetes');
  const login = { name: 'app', password: 'secret' };
  for (const [port, caller] of [
    [proxy.port, {}],
    [seat.ports.client, app.identity],
  ] as const) {
    expect((await ask(port, caller, '/v3/auth/authenticate', login)).text).toContain('"token"');
    expect((await ask(port, caller, '/v3/kv/put', { key: 'YQ==' })).status).toBeGreaterThanOrEqual(400);
  }
  expect(await canWrite(proxy.port, {})).toBe(true);
  await trial.command('tls', 'revoke', 'app', '--wait');
  expect((await ask(seat.ports.client, app.identity, '/v3/auth/authenticate', login)).status).toBe(0);
});
