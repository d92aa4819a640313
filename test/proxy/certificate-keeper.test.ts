import { expect, type TestContext, test } from 'vitest';
import type { Trust } from '../../src/protocol/api/api-trust.ts';
import { CertificateKeeper, type Held } from '../../src/proxy/certificate/certificate-keeper.ts';
import { silentLogger } from '../silent-logger.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';
import { createFakeAuthority } from './fake-authority.ts';

const [first, second] = [await createFakeAuthority(), await createFakeAuthority()];
const { key, cert: certificate } = await first.issue('client', 'kube');
const LIFETIME_MS = 300_000;
const OPEN: Trust = { framework: 'etcd', ca: null, signer: null, allowsPlain: true };
const CLOSED: Trust = { framework: 'etcd', ca: first.ca, signer: first.id, allowsPlain: false };

/** @param trust what the scheduler says, or `null` while it is away */
function start(context: TestContext, trust: Trust | null, saved: Held | null = null) {
  const clock = createVirtualClock();
  const world = {
    trust,
    saved,
    token: 'one',
    isRevoked: false,
    issued: 0,
    areMembersWith: true,
    problem: '',
  };
  const keeper = new CertificateKeeper({
    ...{ clock, log: silentLogger, saved },
    save: (held) => Object.assign(world, { saved: held }),
    problemOf: ({ ca }) => (ca === first.ca ? null : world.problem || null),
    readToken: async () => world.token,
    readTrust: async (url) => (url === 'real' ? world.trust : null) ?? Promise.reject(new Error('no proof')),
    certify: async () => {
      if (world.isRevoked) throw new Error('the name is revoked');
      world.issued += 1;
      const dates = { notAfterMs: clock.wallMs() + LIFETIME_MS, renewAtMs: clock.wallMs() + LIFETIME_MS / 3 };
      return { key, certificate, name: 'kube', authority: world.trust?.signer ?? '', ...dates };
    },
  });
  const ended = new AbortController();
  context.onTestFinished(() => ended.abort());
  void keeper.run(
    () => ({ schedulers: ['spoofed', 'real'], framework: 'etcd', cluster: 'ours' }),
    async () => world.areMembersWith,
    ended.signal,
  );
  return {
    world,
    keeper,
    pass: (durationMs = 6_000) => clock.during(clock.sleep(durationMs)),
    /** The access to a member that is said to be plain, and to one that is said to serve TLS. */
    access: () => [keeper.accessTo(false).kind, keeper.accessTo(true).kind],
  };
}

test.for([
  [OPEN, CLOSED],
  [CLOSED, OPEN],
  [CLOSED, { ...CLOSED, ca: second.ca, signer: second.id }],
] as const)(
  'the scheduler of another cluster changes nothing, although it knows the token (%#)',
  async ([own, other], context) => {
    const { world, keeper, pass, access } = start(context, { ...own, cluster: 'ours' });
    await pass();
    const before = [access(), world.saved, world.issued];

    world.trust = { ...other, cluster: 'new' };
    await pass();

    expect([access(), world.saved, world.issued]).toEqual(before);
    expect(keeper.status().warnings).toEqual([expect.stringContaining('real belongs to another cluster')]);
  },
);

test('only the scheduler’s word allows plain connections, through a switch to TLS and back', async (context) => {
  const { world, keeper, pass, access } = start(context, null);
  await pass();
  expect([access(), keeper.status().warnings]).toEqual([
    ['none', 'none'],
    [expect.stringContaining('no proof')],
  ]);
  for (const [trust, expected] of [
    [OPEN, ['plain', 'plain']],
    [{ ...CLOSED, allowsPlain: null }, ['plain', 'plain']],
    [{ ...CLOSED, allowsPlain: true }, ['plain', 'tls']],
    [CLOSED, ['tls', 'tls']],
    [{ ...OPEN, allowsPlain: null }, ['tls', 'tls']],
    [{ ...OPEN, framework: 'another' }, ['tls', 'tls']],
    [OPEN, ['plain', 'plain']],
  ] as const) {
    world.trust = trust;
    await pass();
    expect(access()).toEqual(expected);
  }
  expect([world.issued, world.saved?.own, keeper.status().warnings]).toEqual([1, null, []]);
});

test('the certificate is renewed when it is due, for a new CA, and for a new token', async (context) => {
  const { world, keeper, pass } = start(context, CLOSED);
  await pass(LIFETIME_MS / 3 + 6_000);
  expect(world.issued).toBe(2);
  world.trust = { ...CLOSED, ca: first.ca + second.ca };
  await pass();
  expect([world.issued, keeper.identity()?.ca]).toEqual([2, first.ca + second.ca]);
  world.trust = { ...world.trust, signer: second.id };
  await pass();
  expect([world.issued, world.saved?.own?.authority]).toEqual([3, second.id]);
  world.token = 'two';
  await pass();
  expect(world.issued).toBe(4);
});

test.for([
  ['is away', null],
  ['has lost the CA’s key', { ...CLOSED, ca: null, signer: null }],
] as const)(
  'while the scheduler %s, the saved certificate serves until it expires',
  async ([, trust], context) => {
    const before = start(context, CLOSED);
    await before.pass();
    const { world, pass, access } = start(context, trust, before.world.saved);
    await pass();
    expect(access()).toEqual(['tls', 'tls']);
    await pass(LIFETIME_MS);
    expect(access()).toEqual(['none', 'none']);
    world.trust = CLOSED;
    await pass();
    expect(access()).toEqual(['tls', 'tls']);
  },
);

test.for([
  ['names another CA', { ...CLOSED, ca: second.ca, signer: second.id }],
  ['takes the cluster to be open', OPEN],
] as const)(
  'if the scheduler %s, the proxy keeps what it has until a member agrees',
  async ([, trust], context) => {
    const { world, keeper, pass } = start(context, CLOSED);
    await pass();
    const before = keeper.identity();
    Object.assign(world, { trust, areMembersWith: false });
    await pass();
    expect([keeper.identity(), keeper.accessTo(true).kind, world.saved?.trust.ca]).toEqual([
      before,
      'tls',
      first.ca,
    ]);
    world.areMembersWith = true;
    await pass();
    expect(world.saved?.trust.ca).toBe(trust.ca);
  },
);

test('a certificate that fails on this host does not replace one that passes', async (context) => {
  const { world, keeper, pass } = start(context, CLOSED);
  await pass();
  Object.assign(world, { trust: { ...CLOSED, ca: second.ca, signer: second.id }, problem: 'not valid yet' });
  await pass();
  expect(keeper.status()).toMatchObject({
    tls: { certificate: { authority: first.id } },
    warnings: [expect.stringContaining('not valid yet')],
  });
});

test('a saved permission for plain connections counts only after the scheduler was asked', async (context) => {
  const { pass, access } = start(context, null, { trust: OPEN, own: null });
  expect(access()).toEqual(['none', 'none']);
  await pass(500);
  expect(access()).toEqual(['plain', 'plain']);
});

test('a closed cluster is never used in plain, even if no certificate is granted', async (context) => {
  const { world, keeper, pass, access } = start(context, OPEN);
  await pass();
  Object.assign(world, { trust: CLOSED, isRevoked: true });
  await pass();
  expect([access(), keeper.status().warnings]).toEqual([
    ['none', 'none'],
    [expect.stringContaining('revoked')],
  ]);
});

test('many failed handshakes lead to one new certificate, and to a warning that ends', async (context) => {
  const { world, keeper, pass } = start(context, CLOSED);
  await pass();
  for (let count = 0; count < 10; count += 1) {
    keeper.noteRefusal('bad certificate');
    await pass(2_000);
  }
  expect([world.issued, keeper.status().warnings]).toEqual([2, ['bad certificate']]);
  await pass(11_000);
  expect(keeper.status().warnings).toEqual([]);
});
