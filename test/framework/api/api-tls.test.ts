import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { createClientCertificates } from '../../../src/framework/tls/client-certificates.ts';
import { tlsWarningsOf } from '../../../src/framework/view/tls-warnings.ts';
import { type ApiToken, singleToken } from '../../../src/protocol/api/api-tokens.ts';
import { createKeyPair } from '../../../src/protocol/api/tls.ts';
import { recordSchema } from '../../../src/protocol/record/cluster-record.ts';
import { CLIENTS_MAX, revokedSerials } from '../../../src/protocol/tls/issued.ts';
import { timesOf } from '../../../src/reconcile/clocks.ts';
import { applyCertificateCommand } from '../../../src/reconcile/commands/certificate-commands.ts';
import type { OperatorCommand } from '../../../src/reconcile/commands.ts';
import { seenWithClocks } from '../../reconcile/seen-clocks.ts';
import { createMemoryAuthorities, readMemoryCertificate } from '../../sim/memory-authorities.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { CONFIG, record } from '../fixtures.ts';
import { sampleView } from '../sample-view.ts';
import { tlsRecordOf } from '../tls/tls-record.ts';
import { apiOf, gateOf, NEAR } from './api-fixture.ts';

const DAY_MS = 86_400_000;
const TOKEN = 'the-token-that-has-all-rights';
const { publicKey } = createKeyPair();

/** The routes, the signing and the commands, on a record in memory. The token's name is root. */
async function closedApi(otherTokens: readonly ApiToken[] = []) {
  const clock = createVirtualClock();
  const authorities = createMemoryAuthorities(clock);
  const authority = await authorities.create(null);
  let stored = record({ tls: tlsRecordOf([authority]) });
  /** How far the only member's clock is ahead, or `null` if it has not answered. */
  const member: { aheadMs: number | null } = { aheadMs: 0 };
  const seen = () => seenWithClocks(clock.wallMs(), ...(member.aheadMs === null ? [] : [member.aheadMs]));
  const submit = (command: OperatorCommand) => {
    if (command.kind !== 'certificate') throw new Error(`unexpected ${command.kind}`);
    const applied = applyCertificateCommand(stored, command, seen());
    stored = applied.record;
    return Promise.resolve(applied.answer);
  };
  const ids = { uuid: randomUUID };
  const certificates = createClientCertificates({
    authorities,
    tls: () => stored.tls,
    commands: { submit },
    config: CONFIG,
    times: () => timesOf(seen()),
    ids,
  });
  const api = apiOf(sampleView(), {
    submit,
    certificates: () => certificates,
    gate: gateOf(TOKEN, { tls: 'required', tokens: [singleToken(TOKEN), ...otherTokens] }),
  });
  const post = async (verb: string, body: unknown, token: string | null = TOKEN) => {
    const headers = token === null ? {} : { authorization: `Bearer ${token}` };
    const response = await api.request(
      `/v1/tls/${verb}`,
      { method: 'POST', headers, body: JSON.stringify(body) },
      NEAR,
    );
    return { status: response.status, ...((await response.json()) as Record<string, string>) } as Record<
      string,
      unknown
    >;
  };
  const issued = () => recordSchema.parse(stored).tls?.issued ?? [];
  const warnings = () =>
    tlsWarningsOf({ record: stored, observation: null, atMs: clock.wallMs() }).map(({ message }) =>
      String(message),
    );
  return { member, clock, authorities, post, issued, warnings };
}

const rsaKey = generateKeyPairSync('rsa', { modulusLength: 512 }).publicKey.export({
  type: 'spki',
  format: 'der',
});

test.for([
  [{ name: 'root', publicKey }, 'every right'],
  [{ name: 'Etcd-Mesos-Peer', publicKey }, 'reserved'],
  [{ name: 'a,CN=root', publicKey }, 'letters, digits'],
  [{ name: 'root\n', publicKey }, 'letters, digits'],
  [{ name: 'a', publicKey: rsaKey.toString('base64') }, 'P-256'],
  [{ name: 'a', publicKey: `${publicKey}AAAA` }, 'P-256'],
  [{ name: 'a', publicKey, hosts: ['etcd'] }, 'hosts'],
  [{ name: 'a', publicKey, lifetimeMs: 0 }, 'lifetimeMs'],
  [null, 'the request is not valid'],
] as const)('a wrong request issues nothing: %$', async ([body, error]) => {
  const { post, issued } = await closedApi();
  expect(await post('issue', body)).toMatchObject({ status: 400, error: expect.stringContaining(error) });
  expect(issued()).toEqual([]);
});

test('a local caller gets no certificate without a token', async () => {
  const { post, issued } = await closedApi();
  expect(await post('issue', { name: 'a', publicKey }, null)).toMatchObject({ status: 401 });
  expect(await post('proxy', { publicKey }, null)).toMatchObject({ status: 401 });
  expect(issued()).toEqual([]);
});

test('all certificates of a token’s proxies are revoked as one, and none is renewed until they are readmitted', async () => {
  const { post, issued } = await closedApi();
  const first = await post('proxy', { publicKey, name: 'ignored' });
  expect(readMemoryCertificate(String(first['certificate']))).toMatchObject({
    commonName: 'root',
    use: 'client',
    hosts: [],
  });
  expect(await post('proxy', { publicKey: createKeyPair().publicKey })).toMatchObject({
    serial: first['serial'],
  });
  expect(issued()).toHaveLength(1);
  expect(await post('revoke', { name: 'root' })).toMatchObject({
    message: expect.stringMatching(
      /cuts off the proxies .* has leaked, replace it first.* tls readmit root$/,
    ),
  });
  expect(await post('proxy', { publicKey })).toMatchObject({
    status: 409,
    hint: expect.stringContaining('readmit root'),
  });
  await post('readmit', { name: 'root' });
  const fresh = await post('proxy', { publicKey });
  expect([fresh['status'], fresh['serial'] === first['serial']]).toEqual([200, false]);
  expect(revokedSerials(issued())).toEqual([first['serial']]);
});

test('readmitting fails for a name without proxies, says who can be readmitted, and may be repeated', async () => {
  const { post } = await closedApi();
  await post('proxy', { publicKey });
  await post('issue', { name: 'alice', publicKey });
  for (const name of ['root', 'alice']) await post('revoke', { name });

  for (const name of ['rot', 'alice']) {
    expect(await post('readmit', { name })).toMatchObject({
      status: 409,
      hint: expect.stringContaining('Only the proxies of root are revoked'),
    });
  }

  expect(await post('readmit', { name: 'root' })).toMatchObject({ status: 200, outcome: 'done' });
  expect(await post('readmit', { name: 'root' })).toMatchObject({ status: 200, outcome: 'already' });
  expect(await post('readmit', { name: 'rot' })).toMatchObject({
    status: 409,
    hint: expect.stringContaining('No proxies are revoked'),
  });
});

test('after a leak, the advice is a token with another name, which needs no readmitting', async () => {
  const tokens = ['client', 'client-2'].map(
    (name) => ({ name, secret: name.repeat(4), role: 'proxy' }) as const,
  );
  const { post } = await closedApi(tokens);
  const [leaked = '', fresh = ''] = tokens.map(({ secret }) => secret);
  const { serial } = await post('proxy', { publicKey }, leaked);
  const advice =
    /has leaked, give them a new one with another name.* Otherwise run etcd-mesos tls readmit client$/;

  expect((await post('revoke', { name: serial }))['message']).toMatch(advice);
  expect((await post('proxy', { publicKey }, leaked))['hint']).toMatch(advice);
  expect(await post('proxy', { publicKey }, fresh)).toMatchObject({ status: 200 });
  expect(await post('proxy', { publicKey }, leaked)).toMatchObject({ status: 409 });
});

test('revoking a client spares the proxies of the same name, however often it is repeated', async () => {
  const { post, issued } = await closedApi();
  await post('proxy', { publicKey });
  const { serial } = await post('issue', { name: 'root', publicKey, allowRoot: true });
  for (const outcome of ['done', 'already']) {
    expect(await post('revoke', { name: 'root' })).toMatchObject({
      outcome,
      message: expect.stringContaining('--proxies'),
    });
  }
  expect(revokedSerials(issued())).toEqual([serial]);
  await post('revoke', { name: 'root', proxies: true });
  expect(revokedSerials(issued())).toHaveLength(2);
});

test('a full list refuses only clients, and forgets only what has long ended by two clocks', async () => {
  const { clock, member, post, issued, warnings } = await closedApi();
  for (let count = 0; count < CLIENTS_MAX; count += 1) {
    // A year of daily certificates is no reason for a warning.
    if (count === 400) expect(warnings()).toEqual([]);
    await post('issue', { name: 'a', publicKey });
  }
  expect(warnings()).toEqual([expect.stringContaining(`${CLIENTS_MAX} of at most`)]);
  expect(await post('issue', { name: 'b', publicKey })).toMatchObject({ status: 409 });
  expect(await post('proxy', { publicKey })).toMatchObject({ status: 200 });
  expect(await post('issue', { name: 'a', publicKey, transient: true })).toMatchObject({ status: 200 });
  for (const name of ['a', 'root']) await post('revoke', { name });
  clock.jumpWall(366 * DAY_MS);
  expect(await post('issue', { name: 'b', publicKey })).toMatchObject({ status: 409 });
  clock.jumpWall(7 * DAY_MS);
  for (const aheadMs of [null, -7 * DAY_MS]) {
    member.aheadMs = aheadMs;
    expect(await post('issue', { name: 'b', publicKey })).toMatchObject({ status: 409 });
  }
  member.aheadMs = 0;
  await post('issue', { name: 'b', publicKey });
  expect(issued().map(({ name }) => name)).toEqual(['root', 'b']);
});

test('a warning begins 30 days before a client’s certificate ends, and a new certificate ends it', async () => {
  const { clock, post, warnings } = await closedApi();
  await post('proxy', { publicKey });
  const { serial } = await post('issue', { name: 'alice', publicKey });
  await post('issue', { name: 'alice', publicKey, lifetimeMs: 333 * DAY_MS, transient: true });
  clock.jumpWall(334 * DAY_MS);
  expect(warnings()).toEqual([]);
  clock.jumpWall(2 * DAY_MS);
  expect(warnings()).toEqual([expect.stringContaining('the certificate of alice ends in 29 days')]);
  await post('issue', { name: 'alice', publicKey });
  await post('revoke', { name: serial });
  expect(warnings()).toEqual([]);
  clock.jumpWall(3200 * DAY_MS);
  expect(warnings()).toEqual([expect.stringContaining('the CA ends in')]);
});

test('without the CA’s key nothing is listed as issued, and the answer gives the way out', async () => {
  const { authorities, post, issued } = await closedApi();
  authorities.loseKeys();
  expect(await post('issue', { name: 'a', publicKey })).toMatchObject({
    status: 409,
    hint: expect.stringContaining('rotate-ca'),
  });
  expect(issued()).toEqual([]);
});
