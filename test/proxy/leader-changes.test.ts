import { expect, test } from 'vitest';
import { SETTLE_MS } from '../../src/proxy/members/leader-changes.ts';
import type { MemberReport } from '../../src/proxy/members/member-report.ts';
import { MemberTable } from '../../src/proxy/members/member-table.ts';
import { evictionOf, type KnownMember, LEADERLESS_MS_MAX, stateOf } from '../../src/proxy/members/routing.ts';
import { silentLogger } from '../silent-logger.ts';
import { reportOf, viewOf } from './samples.ts';

type Role = NonNullable<MemberReport['raft']>['role'];

/** `a` leads `b` and `c` in term 2. */
function world(sequence: number | null = 1) {
  let nowMs = 100_000;
  const newLeaders: string[] = [];
  const table = new MemberTable({
    clock: { wallMs: () => nowMs, monotonicMs: () => nowMs, sleep: () => Promise.resolve() },
    ...{ log: silentLogger, saved: null, localHosts: [], zone: null, onChange: () => undefined },
    onNewLeader: (change) => newLeaders.push(change),
  });
  table.offerView(viewOf(['a', 'b', 'c']), 'scheduler');
  const { members } = table.routing();
  const member = (name: string) => members.find(({ address }) => address.slot === name) as KnownMember;
  const check = (name: string, result: NonNullable<KnownMember['check']>): void => {
    nowMs += 1;
    table.noteCheck(member(name), result, nowMs);
  };
  const report = (name: string, term: number, role: Role, changes: Partial<MemberReport> = {}): void => {
    const health = role === 'leaderless' ? 'no-leader' : 'quorum';
    check(name, {
      report: reportOf(name, { raft: { term: BigInt(term), role }, sequence, health, ...changes }),
    });
  };
  for (const name of 'abc') report(name, 2, name === 'a' ? 'leader' : 'follower');
  return {
    ...{ newLeaders, check, report },
    pass: (durationMs: number) => {
      nowMs += durationMs;
    },
    held: () => [...'abc'].filter((name) => table.routing().leadership.holds(member(name), nowMs)).join(''),
    fateOf: (name: string) => [
      stateOf(member(name), table.routing()),
      evictionOf(member(name), 'c1', table.routing()),
    ],
  };
}

const DISCONNECTED = { problem: 'reset', isDisconnected: true };

test.for([
  ['its etcd has exited', { report: reportOf('a', { health: 'down' }) }],
  ['its supervisor has died', DISCONNECTED],
] as const)(
  'requests wait for each member to know the new leader, if the old one is lost because %s',
  ([, result]) => {
    const { check, report, held, newLeaders } = world();
    expect([held(), newLeaders]).toEqual(['', []]);
    check('a', result);
    expect(held()).toBe('abc');
    report('b', 3, 'leader');
    expect([held(), newLeaders]).toEqual(['c', ['lost']]);
    report('c', 3, 'follower');
    expect([held(), newLeaders]).toEqual(['', ['lost']]);
  },
);

test('nothing waits for a lost follower, a slow supervisor, or a leader that only the proxy has lost', () => {
  const { check, report, held } = world();
  check('c', DISCONNECTED);
  check('a', { problem: 'timed out' });
  expect(held()).toBe('');
  check('a', DISCONNECTED);
  report('b', 2, 'follower', { ageMs: 100 });
  expect(held()).toContain('b');
  report('b', 2, 'follower');
  expect(held()).not.toContain('b');
});

test('without a quorum, requests wait only for a bounded time', () => {
  const { check, report, held, pass } = world();
  check('a', DISCONNECTED);
  report('b', 2, 'leaderless');
  pass(LEADERLESS_MS_MAX);
  check('a', DISCONNECTED);
  report('b', 2, 'leaderless');
  expect(held()).toBe('');
});

test.for([
  ['sends events', 1, SETTLE_MS],
  ['is polled', null, 1_000],
] as const)(
  'a frozen leader that %s loses its connections, until it knows the new term',
  ([, sequence, limitMs]) => {
    const { report, fateOf, pass } = world(sequence);
    report('b', 3, 'leader');
    pass(limitMs - 1);
    expect(fateOf('a')).toEqual(['deposed', null]);
    pass(1);
    report('a', 2, 'leader');
    expect(fateOf('a')).toEqual(['deposed', 'leader-lost']);
    report('a', 3, 'follower');
    expect(fateOf('a')).toEqual(['serving', null]);
  },
);

test('an announced handover holds all requests until the new term', () => {
  const { report, held, fateOf, pass, newLeaders } = world();
  report('a', 2, 'leader', { handover: 1 });
  expect(held()).toBe('abc');
  report('b', 3, 'leader');
  expect([held(), newLeaders]).toEqual(['ac', ['planned']]);
  pass(SETTLE_MS);
  expect([held(), fateOf('a')]).toEqual(['', ['deposed', null]]);
  report('a', 3, 'follower');
  expect(fateOf('a')).toEqual(['serving', null]);
  report('c', 4, 'leader');
  expect(newLeaders).toEqual(['planned', 'lost']);
});

test('a leader that dies after its notice is lost, and one that freezes loses its connections', () => {
  const [died, froze] = [world(), world()];
  for (const { report } of [died, froze]) report('a', 2, 'leader', { handover: 1 });
  died.check('a', DISCONNECTED);
  for (const { report } of [died, froze]) report('b', 3, 'leader');
  froze.pass(1_000);
  expect([died.newLeaders, froze.fateOf('a')]).toEqual([['lost'], ['deposed', 'leader-lost']]);
});

test('a leader that sends no events may have handed over', () => {
  const { report, newLeaders } = world(null);
  report('b', 3, 'leader');
  expect(newLeaders).toEqual(['unknown']);
});

test('a notice ends when it is withdrawn or too old, and a new supervisor may use its number again', () => {
  const { report, held, pass } = world();
  report('a', 2, 'leader', { handover: 1 });
  report('a', 2, 'leader');
  expect(held()).toBe('');
  pass(60_000);
  report('a', 2, 'leader', { handover: 1 });
  expect(held()).toBe('abc');
  pass(2_000);
  report('a', 2, 'leader', { handover: 1 });
  expect(held()).toBe('');
});

test('a notice that arrives together with the new term makes no change planned', () => {
  const { report, held, newLeaders, pass } = world();
  report('a', 3, 'follower', { handover: 1 });
  pass(SETTLE_MS);
  report('a', 3, 'follower', { handover: 1 });
  expect([held(), newLeaders]).toEqual(['', ['lost']]);
});

// etcd names its leader at once, but reports a new term only once it has applied an entry of that term.
test('a handover is planned however long its first entry takes, and the old leader keeps its connections', () => {
  const { report, fateOf, pass, newLeaders } = world();
  report('a', 2, 'leader', { handover: 1 });
  report('a', 2, 'leaderless', { handover: 1, handedOverTerm: 2n });
  pass(2_500);
  report('a', 2, 'follower', { handedOverTerm: 2n });
  report('b', 3, 'leader');
  pass(1_000);
  expect([newLeaders, fateOf('a')]).toEqual([['planned'], ['serving', null]]);
});

test('an old leader that follows the new one keeps its connections while it applies the new term', () => {
  const { report, fateOf, pass } = world();
  report('a', 2, 'leader', { handover: 1 });
  report('b', 3, 'leader');
  report('a', 2, 'follower');
  pass(1_000);
  expect(fateOf('a')).toEqual(['serving', null]);
});

test('a handover is planned if the proxy has missed the notice, or if the old leader stops right after it', () => {
  const [missed, stopped] = [world(), world()];
  missed.report('a', 3, 'follower', { handedOverTerm: 2n });
  stopped.report('a', 2, 'follower', { handedOverTerm: 2n });
  stopped.check('a', DISCONNECTED);
  stopped.report('b', 3, 'leader');
  expect([missed.newLeaders, stopped.newLeaders]).toEqual([['planned'], ['planned']]);
});

test('a handover excuses neither the loss of the next leader, nor a term that was skipped', () => {
  const [later, skipped] = [world(), world()];
  later.report('a', 3, 'follower', { handedOverTerm: 2n });
  later.report('b', 3, 'leader');
  later.report('a', 4, 'follower', { handedOverTerm: 2n });
  later.pass(SETTLE_MS);
  skipped.report('a', 4, 'follower', { handedOverTerm: 2n });
  expect([later.newLeaders, later.fateOf('b')]).toEqual([
    ['planned', 'lost'],
    ['deposed', 'leader-lost'],
  ]);
  expect(skipped.newLeaders).toEqual(['lost']);
});

test('a member of another cluster can neither hold requests nor end them', () => {
  const { report, held, newLeaders } = world();
  report('c', 9, 'leader', { cluster: 'theirs', clusterId: 'other', handover: 1 });
  expect([held(), newLeaders]).toEqual(['', []]);
});
