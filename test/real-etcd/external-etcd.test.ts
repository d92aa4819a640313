import { once } from 'node:events';
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { createStreamClient } from '../../src/etcd/stream-client.ts';
import type { EtcdAccessOptions } from '../../src/protocol/options/etcd-access-options.ts';
import { type ProbeResult, probeEtcd } from '../../src/runtime/http/etcd-probe.ts';
import { type ExternalEtcd, openExternalEtcd } from '../../src/runtime/http/external-etcd.ts';
import { createLogger } from '../../src/runtime/log/logger.ts';
import { never } from '../backup/sample-log.ts';
import type { Cleanup } from '../cleanups.ts';
import { type OldCluster, type OldClusterOptions, pkiIn, startOldCluster } from '../recovery/old-etcd.ts';
import { CLIENT, filesOf, makePki, openssl } from '../tls/company-pki.ts';
import { clock, freePorts, until } from '../wait.ts';
import { etcdBinaries } from './binaries.ts';

const directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-external-'));
afterAll(() => rmSync(directory, { recursive: true }));

const pki = pkiIn(directory);
const TLS = { cacert: pki.ca, cert: `${pki.client}.crt`, key: `${pki.client}.key` };
const stranger = makePki(directory, 'stranger');
const expired = makePki(directory, 'expired', {
  by: filesOf(pki.ca, pki.ca.replace(/crt$/, 'key')),
  extensions: CLIENT,
  untilMs: Date.now() - 30_000,
});

type Options = Partial<EtcdAccessOptions>;

function write(name: string, text: string): string {
  writeFileSync(join(directory, name), text);
  return join(directory, name);
}

async function open(endpoints: readonly string[], options: Options = {}): Promise<ExternalEtcd> {
  const none = { cacert: null, cert: null, key: null, etcdUser: null, etcdPasswordFile: null };
  const etcd = await openExternalEtcd(
    { endpoints, ...none, ...options },
    clock,
    createLogger({ level: 'silent' }),
  );
  onTestFinished(() => etcd.close());
  return etcd;
}

async function probe(endpoints: readonly string[], options: Options = {}): Promise<ProbeResult> {
  return await probeEtcd(await open(endpoints, options), clock, never);
}

async function expectMistake(result: Promise<unknown>, code: string, text: string): Promise<void> {
  await expect(result).rejects.toMatchObject({ code, message: expect.stringContaining(text) });
}

async function listen(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test('names the option whose file cannot be used', async () => {
  const locked = write('locked.key', openssl(directory, `pkey -in ${TLS.key} -aes128 -passout pass:secret`));
  const damaged = write('damaged.crt', '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n');
  const cases: readonly (readonly [Options, string])[] = [
    [{ cacert: join(directory, 'absent') }, '(--cacert) cannot be read'],
    [{ cacert: damaged }, '(--cacert) has a damaged certificate'],
    [{ cert: TLS.key, key: TLS.cert }, '(--cert) has no certificate'],
    [{ key: null }, '(--key) has no private key'],
    [{ key: stranger.key }, '(--key) is not the key of the certificate'],
    [{ key: locked }, '(--key) has a key with a passphrase'],
    [{ cert: null }, '--key needs --cert'],
    [{ etcdUser: 'backup' }, '--etcd-user needs --etcd-password-file'],
  ];
  for (const [options, text] of cases) await expect(open([], { ...TLS, ...options })).rejects.toThrow(text);
});

test('tells another kind of server from a load balancer that has no etcd behind it', async () => {
  const web = (status: number): Server =>
    createHttpServer((_, response) => response.writeHead(status).end('Hello'));
  const mail = createServer((socket) =>
    socket
      .on('error', () => undefined)
      .resume()
      .end('220 mail\r\n'),
  );
  for (const server of [web(200), web(404), mail])
    await expectMistake(probe([await listen(server)]), 'not-etcd', 'is not etcd');

  for (const server of [web(503), createServer((socket) => socket.destroy())])
    expect(await probe([await listen(server)])).toMatchObject({ kind: 'away' });
});

describe.for(etcdBinaries().map((binary) => [binary.version.text, binary] as const))(
  'etcd %s',
  ([, binary]) => {
    async function start(options: Partial<OldClusterOptions> = {}): Promise<OldCluster> {
      const own = mkdtempSync(join(directory, 'cluster-'));
      const cleanup: Cleanup = {
        onTestFinished: (end) => onTestFinished(async (outcome) => void (await end(outcome))),
      };
      return await startOldCluster(cleanup, binary, { directory: own, size: 1, ...options });
    }

    test('explains a wrong port, a wrong scheme and a second cluster', async () => {
      const metrics = `http://127.0.0.1:${await freePorts(1)}`;
      const [{ urls, etcdctl }, other] = await Promise.all([
        start({ flags: [`--listen-metrics-urls=${metrics}`] }),
        start(),
      ]);
      const addresses = urls.map((url) => new URL(url).host);
      const peers: string[] = JSON.parse(await etcdctl('member list -w json')).members[0].peerURLs;

      expect(await probe(addresses)).toMatchObject({ kind: 'serving', members: [{ url: urls[0] }] });
      await expectMistake(probe(addresses, TLS), 'wrong-scheme', 'does not use TLS');
      // Before 3.6, etcd serves its clients' API on that port too.
      if (binary.version.minor < 6) expect(await probe(peers)).toMatchObject({ kind: 'serving' });
      else await expectMistake(probe(peers), 'wrong-port', 'port for peers');
      await expectMistake(probe([metrics]), 'wrong-port', 'port for metrics');
      await expectMistake(probe([...urls, ...other.urls]), 'several-clusters', `${other.urls} is in cluster`);

      await other.kill(0);
      expect(await probe([...other.urls, ...urls])).toMatchObject({
        kind: 'serving',
        members: [{ url: urls[0] }],
      });
      expect(await probe(other.urls)).toEqual({
        kind: 'away',
        reason: expect.stringContaining('ECONNREFUSED'),
      });
    });

    test('takes a cluster with users and without a quorum for away', async () => {
      const { urls, etcdctl, kill } = await start({ size: 2 });
      for (const line of ['user add root:secret', 'user grant-role root root', 'auth enable'])
        await etcdctl(line);
      const root = { etcdPasswordFile: write('root', 'secret\n') };

      await until('both members', 30_000, async () => (await probe(urls, root)).kind === 'serving');
      await expectMistake(probe(urls), 'no-rights', 'no user was given');

      await kill(1);
      expect(await probe(urls, root)).toMatchObject({ kind: 'away' });
    });

    test('explains wrong certificates, and takes renewed ones', async () => {
      const { urls } = await start({ pki });
      const addresses = urls.map((url) => new URL(url).host);
      const byName = urls.map((url) => url.replace('127.0.0.1', 'localhost'));

      expect(await probe(addresses, TLS)).toMatchObject({ kind: 'serving' });
      await expectMistake(probe(addresses), 'wrong-scheme', 'uses TLS');
      await expectMistake(probe(urls), 'untrusted-server', 'is not trusted');
      await expectMistake(
        probe(urls, { ...TLS, cacert: stranger.certificate }),
        'untrusted-server',
        'is not trusted',
      );
      await expectMistake(probe(byName, TLS), 'untrusted-server', 'localhost');
      await expectMistake(
        probe(urls, { cacert: pki.ca }),
        'certificate-refused',
        'asks for a client certificate',
      );
      await expectMistake(
        probe(urls, { ...TLS, cert: stranger.certificate, key: stranger.key }),
        'certificate-refused',
        'CN=stranger',
      );

      const files = { cert: join(directory, 'renewed.crt'), key: join(directory, 'renewed.key') };
      copyFileSync(expired.certificate, files.cert);
      copyFileSync(expired.key, files.key);
      const etcd = await open(urls, { ...TLS, ...files });
      // Half a renewal leaves the old pair in use.
      copyFileSync(TLS.cert, files.cert);
      await expectMistake(probeEtcd(etcd, clock, never), 'certificate-refused', 'valid until');
      copyFileSync(TLS.key, files.key);
      expect(await probeEtcd(etcd, clock, never)).toMatchObject({ kind: 'serving' });
    });

    test('explains wrong users, and takes a new password', async () => {
      const { urls, etcdctl } = await start({ pki, flags: ['--bcrypt-cost=4'] });
      for (const user of ['root', 'backup', 'guest']) await etcdctl(`user add ${user}:of-${user}`);
      for (const line of ['user grant-role root root', 'user grant-role backup root', 'auth enable'])
        await etcdctl(line);
      const etcdPasswordFile = write('password', 'of-guest');

      await expectMistake(probe(urls, TLS), 'no-rights', 'the name in the client certificate');
      await expectMistake(
        probe(urls, { ...TLS, etcdUser: 'guest', etcdPasswordFile }),
        'no-rights',
        'lacks the role root',
      );

      const etcd = await open(urls, { ...TLS, etcdUser: 'backup', etcdPasswordFile });
      await expectMistake(
        probeEtcd(etcd, clock, never),
        'wrong-password',
        'refuses the user or the password',
      );
      write('password', 'of-backup');
      expect(await probeEtcd(etcd, clock, never)).toMatchObject({ kind: 'serving' });

      // The certificate's user can now read every key, but a snapshot still needs the login.
      const reader = [
        'role add reader',
        'role grant-permission reader read  --prefix',
        'user add nobody:x',
        'user grant-role nobody reader',
      ];
      for (const line of reader) await etcdctl(`--user=root:of-root ${line}`);
      const stream = createStreamClient(await etcd.endpoint(urls[0] ?? ''), clock, etcd.http);
      onTestFinished(() => stream.close());
      expect(Buffer.concat(await Array.fromAsync(stream.snapshot(never))).includes('guest')).toBe(true);
    });
  },
);
