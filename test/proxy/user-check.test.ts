import { expect, onTestFinished, test } from 'vitest';
import type { Right } from '../../src/base/rights.ts';
import { EtcdError } from '../../src/etcd/port.ts';
import type { Access } from '../../src/proxy/certificate/certificate-keeper.ts';
import { UserCheck } from '../../src/proxy/members/user-check.ts';
import { silentLogger } from '../silent-logger.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';
import { ABC, healthy } from './table-world.ts';

const TLS: Access = { kind: 'tls', contextFor: () => expect.unreachable() };
const NARROW: readonly Right[] = [{ mode: 'read', from: 'app/', to: 'app0' }];

/** @param hasUsers what the supervisors say of etcd's authentication */
function startCheck(hasUsers: boolean | undefined, access: Access = TLS) {
  const clock = createVirtualClock();
  const members = healthy();
  members.check(ABC, { hasUsers });

  const etcd = { rights: [] as readonly Right[], failure: null as Error | null, calls: [] as string[] };
  const certificate = { name: 'app', authority: 'ours', notAfterMs: 0 };
  const check = new UserCheck({
    clock,
    log: silentLogger,
    keeper: {
      accessTo: () => access,
      status: () => ({ tls: { allowsPlain: false, certificate }, warnings: [] }),
    },
    routing: () => members.table.routing(),
    openEtcd: async () => ({
      status: () => expect.unreachable(),
      confirmQuorum: () => expect.unreachable(),
      mayRead: async (key) => {
        etcd.calls.push('read');
        if (etcd.failure !== null) throw etcd.failure;
        return etcd.rights.some(({ mode, from }) => mode === 'read' && from === key);
      },
      rightsOf: async () => {
        etcd.calls.push('rights');
        return etcd.rights;
      },
      close: () => undefined,
    }),
  });

  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  void clock.sleep(1).then(() => check.run(stop.signal));
  return { clock, members, etcd, check };
}

test('a narrow role is no fault, and adds to the Raft log only once', async () => {
  const { clock, etcd, check } = startCheck(true);
  etcd.rights = NARROW;
  expect(check.problem()).toContain('has not told the rights of the user app');

  await clock.advance(60_000);
  expect(check.problem()).toBeNull();
  expect(etcd.calls.filter((call) => call === 'rights')).toHaveLength(1);
});

test('a lockout outlasts checks that fail, and ends with the authentication', async () => {
  const { clock, members, etcd, check } = startCheck(true);
  await clock.advance(1_000);
  expect(check.lockedOut()).toBe('app');

  etcd.failure = new EtcdError('timeout', 'timed out');
  await clock.advance(20_000);
  expect(check.lockedOut()).toBe('app');

  members.check(ABC, { hasUsers: false });
  await clock.advance(1_000);
  expect(check.problem()).toBeNull();
});

test('if no supervisor knows of the authentication for longer than an election, etcd is asked', async () => {
  const { clock, etcd, check } = startCheck(undefined);
  await clock.advance(5_000);
  expect(etcd.calls).toEqual([]);

  await clock.advance(10_000);
  expect(check.lockedOut()).toBe('app');
});

test('an etcd that takes no user from a certificate locks nobody out', async () => {
  const { clock, etcd, check } = startCheck(true);
  etcd.failure = new EtcdError('needs-user', 'user name is empty');

  await clock.advance(1_000);
  expect(check.problem()).toBeNull();
});

test.for([
  ['authentication', false, TLS],
  ['TLS', true, { kind: 'plain' }],
] as const)('without %s, etcd is not asked', async ([, hasUsers, access]) => {
  const { clock, etcd, check } = startCheck(hasUsers, access);

  await clock.advance(60_000);
  expect([check.problem(), etcd.calls]).toEqual([null, []]);
});
