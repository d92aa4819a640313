import { once } from 'node:events';
import { readdir, readFile, rename, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { type AddressInfo, connect, createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { createEtcdClient } from '../../src/etcd/client.ts';
import { createKeyPair } from '../../src/protocol/api/tls.ts';
import { judgeVersion } from '../../src/protocol/etcd-versions.ts';
import { peerUrlOf, supervisorUrlOf } from '../../src/protocol/launch.ts';
import type { MemberStatus } from '../../src/protocol/member-status.ts';
import type { TlsStage } from '../../src/protocol/tls/member-tls.ts';
import { createConnector } from '../../src/runtime/http/connector.ts';
import { probePort } from '../../src/runtime/scheduler/port-probe.ts';
import { keyFileOf } from '../member-access.ts';
import { skipWithout } from '../needs.ts';
import { etcdBinaries, scenarioEtcd } from '../real-etcd/binaries.ts';
import { createSupervisedMember, resume, type SupervisedMember } from '../real-etcd/supervised-member.ts';
import { clock, until } from '../wait.ts';
import { ecOf, makePki, textOf } from './company-pki.ts';
import { ask, canWrite } from './requests.ts';
import { createTestAuthority, EXPIRED_MS, type TestAuthority } from './test-authority.ts';

const PLAIN = {};
const TLS_HANDSHAKE = Buffer.of(0x16, 0x03);
const within = (): AbortSignal => AbortSignal.timeout(10_000);

const chosen = scenarioEtcd();

/** Long enough for the certificate to arrive before it expires. */
const SHORT_MS = 5_000;

describe.for(etcdBinaries().map((binary) => [binary.version.text, binary] as const))(
  'etcd %s',
  ([, binary]) => {
    let member: SupervisedMember;
    let authority: TestAuthority;
    beforeEach(async () => {
      member = await createSupervisedMember(binary.path);
      authority = await createTestAuthority();
      await member.start();
    });
    afterEach(async () => await member.close());

    const publicKey = async (): Promise<string> => (await member.status()).tls?.publicKey ?? '';
    const deliver = async (
      stage: TlsStage,
      changes?: Parameters<TestAuthority['order']>[2],
    ): Promise<void> => {
      const receipt = await member.order(await authority.order(await publicKey(), stage, changes));
      expect(receipt).toMatchObject({ outcome: 'done' });
    };
    const serving = async (stage: TlsStage): Promise<MemberStatus> =>
      await member.statusWhere(
        `etcd serves in the stage ${stage}`,
        ({ tls, probe }) =>
          tls?.running?.stage === stage && probe?.confirmedMembers != null && probe.clusterVersion !== null,
      );
    const relaunch = async (whileDown?: () => Promise<void>): Promise<void> => {
      member.signal('SIGTERM');
      await member.ended;
      await whileDown?.();
      await member.start();
    };
    const fileOf = (name: string): string => join(member.volumePath, 'tls', name);
    const plainKey = async (): Promise<string> =>
      await readFile(keyFileOf((await member.status()).etcd?.pid ?? Number.NaN), 'utf8');

    test('a closed member admits only valid certificates of its CA, and none of them as a peer', async () => {
      const [valid, revoked] = [await authority.client('app'), await authority.client('app')];
      await deliver('closed');
      await member.bootstrap();
      const { client, peer, supervisor } = member.launch.ports;
      expect(await canWrite(client, revoked)).toBe(true);
      await deliver('closed', { revoked: [revoked.serial] });
      const foreign = { ...(await (await createTestAuthority()).client('root')), ca: valid.ca };
      for (const caller of [
        PLAIN,
        { ca: valid.ca },
        foreign,
        revoked,
        await authority.client('app', EXPIRED_MS),
      ]) {
        expect(await canWrite(client, caller)).toBe(false);
        expect((await ask(client, caller, '/metrics')).status).not.toBe(200);
        expect((await ask(peer, caller, '/members')).status).not.toBe(200);
        expect((await ask(supervisor, caller, '/v1/status')).status).toBe(caller === PLAIN ? 426 : 401);
      }
      expect(await canWrite(client, valid)).toBe(true);
      const byOtherName = createEtcdClient(
        { url: `https://localhost:${client}`, identity: () => valid },
        clock,
      );
      await expect(byOtherName.status(within()).finally(byOtherName.close)).rejects.toMatchObject({
        code: 'unavailable',
      });
      expect((await ask(supervisor, valid, '/v1/status')).status).toBe(200);
      expect((await ask(peer, valid, '/members')).status).toBe(0);
      const own = { key: await plainKey(), cert: await readFile(fileOf('peer.pem'), 'utf8') };
      expect((await ask(peer, { ...valid, ...own }, '/members')).status).toBe(200);
      expect(await probePort(`https://127.0.0.1:${peer}/members`, within())).toMatchObject({
        publicKey: await publicKey(),
      });
      expect((await member.status()).etcd?.restarts).toBe(0);
    });

    test('a member keeps its certificates if its etcd cannot read the new chain', async (context) => {
      skipWithout(context, 'openssl');
      await deliver('closed');
      await member.bootstrap();
      const orderWith = async (curve: string) => {
        const issuer = makePki(dirname(member.volumePath), curve, { key: ecOf(curve) });
        const next = await createTestAuthority(textOf(issuer.certificate));
        return await member.order(await next.order(await publicKey(), 'closed'));
      };
      expect(await orderWith('brainpoolP384r1')).toMatchObject({
        outcome: 'failed',
        message: expect.stringContaining('unsupported elliptic curve'),
      });
      expect(await canWrite(member.launch.ports.client, await authority.client('app'))).toBe(true);
      expect(await orderWith('secp384r1')).toMatchObject({ outcome: 'done' });
    });

    test('a TCP health check passes, and leaves no warning in the log', async () => {
      await deliver('closed');
      await member.bootstrap();
      const { client } = member.launch.ports;
      await once(connect(client, '127.0.0.1').end().resume(), 'close');
      expect((await ask(client, { ca: '' }, '/health')).status).toBe(0);
      member.signal('SIGTERM');
      const rejections = (await member.ended).stderr
        .split('\n')
        .filter((line) => line.includes('rejected connection'));
      expect(rejections).toEqual([expect.stringContaining('certificate')]);
    });

    test('a member is switched stage by stage, and any restart applies the stored stage', async () => {
      const { identity } = await member.bootstrap();
      expect(await readdir(member.volumePath)).not.toContain('tls');
      const { client } = member.launch.ports;
      const [valid, revoked] = [await authority.client('app'), await authority.client('app')];
      const switchTo = async (stage: TlsStage): Promise<boolean[]> => {
        await deliver(stage, { revoked: [revoked.serial] });
        const { tls, etcd } = await member.status();
        expect(tls?.running?.stage).not.toBe(stage);
        process.kill(etcd?.pid ?? Number.NaN, 'SIGKILL');
        await serving(stage);
        expect(await canWrite(client, revoked)).toBe(false);
        return [await canWrite(client, PLAIN), await canWrite(client, valid)];
      };
      const mayRefuseHttp = judgeVersion(binary.version).warnings.some((text) => text.includes('#15495'));
      const both = [mayRefuseHttp ? expect.any(Boolean) : true, true];
      expect(await switchTo('clients')).toEqual(both);
      const memberId = identity?.memberId ?? '';
      const peerUrl = peerUrlOf({ ...member.launch, tls: { stage: 'peers' } });
      for (const _ of ['first', 'repeated']) {
        const receipt = await member.order({
          kind: 'member-update',
          args: { memberId, peerUrl, voters: [memberId] },
        });
        expect(receipt).toMatchObject({ outcome: 'done' });
      }
      expect(await switchTo('peers')).toEqual(both);
      expect(await switchTo('closed')).toEqual([false, true]);
      expect((await serving('closed')).probe?.confirmedMembers).toMatchObject([
        { id: memberId, peerUrls: [peerUrl] },
      ]);
      expect(await switchTo('open')).toEqual([true, false]);
    });

    test('expired certificates are renewed without restarting etcd', async () => {
      await deliver('closed');
      await member.bootstrap();
      const before = await publicKey();
      const expired = await member.order(await authority.order(before, 'closed', { lifetimeMs: EXPIRED_MS }));
      expect(expired.message).toContain('keeps its certificate');
      await deliver('closed', { lifetimeMs: SHORT_MS });
      await clock.sleep(SHORT_MS + 1_000);
      await relaunch();
      expect(await publicKey()).toBe(before);
      await member.order(resume());
      const { etcd } = await member.statusWhere(
        'etcd listens',
        (status) => status.etcd?.servesPeers === true,
      );
      const valid = await authority.client('app');
      expect(await canWrite(member.launch.ports.client, valid)).toBe(false);
      await deliver('closed');
      expect((await serving('closed')).etcd?.pid).toBe(etcd?.pid);
      expect(await canWrite(member.launch.ports.client, valid)).toBe(true);
    });

    // The remaining tests are about the supervisor alone.
    if (binary !== chosen) return;

    test('files that are lost are restored, and a damaged key is replaced', async () => {
      await deliver('closed');
      await member.bootstrap();
      expect((await stat(fileOf('.'))).mode & 0o077).toBe(0);
      const valid = await authority.client('app');
      await rm(fileOf('revoked.der'));
      await writeFile(fileOf('server.pem'), 'garbage');
      await until('the files are restored', 30_000, () => canWrite(member.launch.ports.client, valid));

      const before = await publicKey();
      const text = await readFile(fileOf('credentials.json'), 'utf8');
      await relaunch(
        async () => await writeFile(fileOf('credentials.json'), text.replace('closed', 'peers')),
      );
      expect(await member.status()).toMatchObject({ dataProblem: null, tls: { stored: null } });
      expect(await member.order(await authority.order(before, 'closed'))).toMatchObject({
        problem: 'malformed',
      });
      await deliver('closed');
      await member.order(resume());
      await serving('closed');
    });

    test('a key that cannot be read is not replaced, and the task ends once it can be', async () => {
      await deliver('closed');
      const [before, file] = [await publicKey(), fileOf('credentials.json')];
      const bytes = await readFile(file);
      await relaunch(async () => {
        await rm(file);
        await symlink(file, file);
      });
      expect(await member.status()).toMatchObject({ phase: 'failed', dataProblem: null });
      const receipt = await member.order(await authority.order(await publicKey(), 'closed'));
      expect(receipt.outcome).not.toBe('done');
      await writeFile(`${file}.good`, bytes);
      await rename(`${file}.good`, file);
      expect((await member.ended).stderr).toContain('the member’s key has become readable');
      await member.start();
      expect(await member.status()).toMatchObject({
        tls: { publicKey: before, stored: { setup: { stage: 'closed' } } },
      });
    });

    test('a connector with a certificate finds out that the port is closed, and verifies the member', async () => {
      await deliver('closed');
      const valid = await authority.client('proxy');
      const statusWith = async (identity: typeof valid | null) => {
        const connector = createConnector({ identity: () => identity });
        return await connector.members
          .status(supervisorUrlOf(member.launch), null, within())
          .finally(connector.close);
      };
      expect(await statusWith(valid)).toMatchObject({ task: member.launch.task });
      const { ca } = await (await createTestAuthority()).client('other');
      await expect(statusWith({ ...valid, ca })).rejects.toThrow('not trusted');
      await expect(statusWith(null)).rejects.toThrow('requires TLS');
    });

    test('a closed member asks the scheduler for the archive over TLS, although its URL is http', async (context) => {
      await deliver('closed');
      const first = Promise.withResolvers<Buffer>();
      const server = createServer((socket) =>
        socket.once('data', first.resolve).on('error', () => undefined),
      );
      await once(server.listen(0, '127.0.0.1'), 'listening');
      context.onTestFinished(() => void server.close());
      const schedulerUrl = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
      const job = { kind: 'build', source: { kind: 'initial-snapshot' }, raiseAbove: null } as const;
      const access = { schedulerUrl, ticket: 'the-ticket', sentAtMs: 0 };
      await member.order({ kind: 'run-job', args: { id: 'job', job } }, { access });
      expect((await first.promise).subarray(0, 2)).toEqual(TLS_HANDSHAKE);
    });

    test('nothing is sent to a supervisor that lacks the pinned key', async () => {
      const { publicKey: other } = createKeyPair();
      await expect(member.order({ kind: 'fence', args: {} }, {}, other)).rejects.toMatchObject({
        code: 'unreachable',
      });
      expect((await member.status()).fence).toEqual({ epoch: 0, generation: 0 });
      expect(await member.order({ kind: 'fence', args: {} }, {}, await publicKey())).toMatchObject({
        outcome: 'done',
      });
    });
  },
);
