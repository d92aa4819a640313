import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import { LAST_RELEASE, releasedProgram } from '../compatibility/released-program.ts';
import { releaseFrom } from '../operations/releases.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { startLoad } from '../proxy/cluster/load.ts';
import { startMesosNames } from '../proxy/cluster/mesos-names.ts';
import { startProxy, temporaryDirectory } from '../proxy/proxy-process.ts';
import { startRecoveryTrial } from '../recovery/trial.ts';
import { clock, until } from '../wait.ts';
import { addProxyToken, enableAuthentication, etcdctlOf } from './proxy-users.ts';

const TOKENS = { app: 'the-token-of-the-application', owner: 'the-token-of-the-owner' };

async function world(context: TestContext) {
  const etcd = releaseFrom(context, 5);
  const trial = await startRecoveryTrial(context);
  const names = await startMesosNames(context, trial.mesos);
  for (const [name, token] of Object.entries(TOKENS)) addProxyToken(trial, name, token);
  const common = ['--etcd-binary', etcd.path];
  const byName = [`--master=${trial.mesos.masterAddress}`, `--dns-servers=${names.address}`];
  const proxyOf = (name: keyof typeof TOKENS, directory: string, ...more: readonly string[]) => {
    writeFileSync(join(directory, 'token'), TOKENS[name]);
    const listen = `--listen-client-urls=127.0.0.1:0,https://127.0.0.1:0,unix://${directory}/etcd.sock`;
    return startProxy(context, [
      ...byName,
      `--proxy-token-file=${directory}/token`,
      `--data-dir=${directory}`,
      listen,
      ...more,
    ]);
  };
  return {
    etcd,
    trial,
    names,
    byName,
    proxyOf,
    start: (...args: string[]) => trial.start(...common, ...args),
  };
}

test('a proxy follows a switch to TLS and back, and each address has the right scheme', async (context) => {
  const released = await releasedProgram(context, LAST_RELEASE);
  const { etcd, trial, names, byName, proxyOf, start } = await world(context);
  start('--tls=off');
  await trial.inStage('open');
  const directory = temporaryDirectory(context);
  const old = await startProxy(context, [...byName, `--data-dir=${directory}`], {}, [], released);
  const proxy = await proxyOf('app', temporaryDirectory(context));
  const load = startLoad(context, proxy.url, 2, 20);
  const expectPublished = async (scheme: string, service: string, hasBoth = false): Promise<void> => {
    const urls = trial.record().seats.map(({ host, ports }) => `${scheme}://${host}:${ports.client}`);
    const client = JSON.parse(await trial.command('endpoints', 'client')) as { secureUrl?: string[] };
    expect(client).toMatchObject({ url: urls, srv: `_${service}._tcp.etcd.mesos` });
    expect(client.secureUrl).toEqual(hasBoth ? urls.map((url) => url.replace('http', 'https')) : undefined);
    await until(`three records of ${service} alone`, PHASE_MS_MAX, async () => {
      const { srv } = await names.refresh();
      const counts = ['etcd-client', 'etcd-client-ssl'].map(
        (one) => srv.get(`_${one}._tcp.etcd.mesos`)?.length ?? 0,
      );
      return counts.join() === (service === 'etcd-client' ? '3,0' : '0,3');
    });
    await proxy.awaitServing(urls);
    await load.awaitWrites();
  };
  await expectPublished('http', 'etcd-client');

  await trial.scheduler().stop();
  start('--tls=required');
  await trial.inStage('peers');
  await expectPublished('http', 'etcd-client', true);
  await proxy.awaitStatus(
    'TLS only, before the old scheme is closed',
    ({ tls }) => tls?.allowsPlain === false,
  );
  await etcdctlOf(etcd, `--endpoints=${old.url}`)('put through the-released-proxy');

  await old.end('SIGTERM');
  await trial.scheduler().stop();
  const tokenless = await startProxy(context, [...byName, `--data-dir=${directory}`]);
  await tokenless.awaitStatus(
    'the released proxy’s view',
    ({ ready, view }) => ready && view?.from === 'saved',
  );
  start('--tls=required');
  await trial.inStage('peers');
  await trial.command('tls', 'close');
  await trial.inStage('closed');
  await expectPublished('https', 'etcd-client-ssl');
  await tokenless.awaitStatus('a hint', ({ warnings }) => warnings.join().includes('--proxy-token-file'));

  await trial.scheduler().stop();
  start('--tls=off');
  await until('the switch back', PHASE_MS_MAX, () => trial.command('tls', 'disable'));
  await trial.inStage('clients');
  await expectPublished('http', 'etcd-client', true);
  await trial.command('tls', 'close');
  await trial.inStage('open');
  await expectPublished('http', 'etcd-client');
  await proxy.awaitStatus(
    'no certificate',
    ({ tls, warnings }) => tls?.certificate === null && warnings.length === 0,
  );
  await tokenless.awaitServing(trial.record().seats.map(clientUrlOf));
  await load.stop();
  expect(load.failures).toEqual([]);
});

test('a proxy is its token’s etcd user, renews an expired certificate, and can be revoked', async (context) => {
  const { etcd, trial, proxyOf, start } = await world(context);
  const args = ['--tls=required', '--cluster-size=1'];
  start(...args, '--tls-lifetime=20s');
  const urls = (await trial.inStage('closed')).record.seats.map(clientUrlOf);
  const [appDirectory, adminDirectory] = [temporaryDirectory(context), temporaryDirectory(context)];
  const [app] = await Promise.all([proxyOf('app', appDirectory), proxyOf('owner', adminDirectory)]);
  const asApp = etcdctlOf(etcd, `--endpoints=unix://${appDirectory}/etcd.sock`);
  const asAdmin = etcdctlOf(etcd, `--endpoints=unix://${adminDirectory}/etcd.sock`);
  await enableAuthentication(asAdmin, 'owner');
  for (const line of [
    'role add app',
    'role grant-permission app --prefix readwrite app/',
    'user add app --no-password',
    'user grant-role app app',
  ])
    await asAdmin(line);
  await asApp('put app/key value');
  await expect(asApp('put other value')).rejects.toThrow('permission denied');
  const { flags } = await trial.issue('root', '--allow-root');
  await etcdctlOf(
    etcd,
    `--endpoints=${(await app.status()).listen[1]}`,
    ...flags,
  )('put other passed-through');

  await trial.scheduler().stop();
  const { tls } = await app.awaitStatus(
    'the expiry',
    ({ members }) => members[0]?.problem?.includes('expired certificate') === true,
  );
  expect(tls?.certificate?.notAfterMs).toBeLessThanOrEqual(clock.wallMs());
  start(...args);
  await app.awaitServing(urls);
  await until(
    'a read',
    PHASE_MS_MAX,
    async () => (await asApp('get app/key --print-value-only')) === 'value\n',
  );

  await trial.command('tls', 'revoke', 'app');
  await app.awaitStatus(
    'the refusal',
    ({ ready, warnings }) => !ready && warnings.join().includes('revoked'),
  );
  await trial.command('tls', 'readmit', 'app');
  await app.awaitServing(urls);
  await asApp('put app/key again');
});
