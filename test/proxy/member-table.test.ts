import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { compareViews, type EndpointView } from '../../src/protocol/api/endpoint-view.ts';
import { bareAddress } from '../../src/proxy/members/address.ts';
import type { MemberReport } from '../../src/proxy/members/member-report.ts';
import { LEADERLESS_MS_MAX, mustDivert, PAUSE_MS_MAX } from '../../src/proxy/members/routing.ts';
import { reportOf, viewMember, viewOf } from './samples.ts';
import { ABC, healthy, nameOf, world } from './table-world.ts';

const savedWith = (view: EndpointView) => ({ saved: { view, dns: [], master: [] } });

describe('a new connection', () => {
  test('goes only to a member whose supervisor has been asked', () => {
    const { offer, check, connect } = world();
    offer(viewOf(ABC));
    expect(connect(1)).toBe('-');
    check(['b']);
    expect(connect(2)).toBe('bb');
  });

  test('goes to the member with the fewest connections', () => {
    const { member, connect } = healthy();
    member('a').connections = 2;
    expect(connect(7)).toBe('bcbcabc');
  });

  test.for([
    [{ health: 'learner' }, 'learner'],
    [{ health: 'no-leader' }, 'no-leader'],
    [{ health: 'bad-data' }, 'bad-data'],
    [{ health: 'defragmenting' }, 'defragmenting'],
    [{ cluster: 'theirs' }, 'other-cluster'],
    [{ clusterId: 'ff' }, 'other-cluster'],
    [{ seat: 'another' }, 'unreachable'],
    [null, 'unreachable'],
  ] as const)('waits rather than go to a member that reports %o', ([changes, expected]) => {
    const { check, connect, state } = healthy();
    check(ABC, changes);
    expect([connect(1), state('a')]).toEqual(['-', expected]);
  });

  test('does not rely on an old report', () => {
    const { pass, check, connect } = healthy();
    pass(LEADERLESS_MS_MAX);
    check(['a'], { ageMs: LEADERLESS_MS_MAX });
    expect(connect(1)).toBe('-');
  });

  test('prefers this host and its zone, but health comes first', () => {
    const { offer, check, connect } = world({ localHosts: ['c'] });
    offer(
      viewOf([
        viewMember('a', { zone: 'west' }),
        viewMember('b', { zone: 'east' }),
        viewMember('c', { zone: 'east' }),
      ]),
    );
    check(ABC);
    expect(connect(4)).toBe('bcbc');
    check(['b', 'c'], { health: 'leader' });
    expect(connect(3)).toBe('aaa');
  });

  test('goes to a draining member only if no other is usable', () => {
    const { offer, check, connect } = healthy();
    offer(viewOf([viewMember('a', { draining: true }), 'b', 'c'], { counter: 2 }));
    expect(connect(4)).toBe('bcbc');
    check(['b', 'c'], null);
    expect(connect(1)).toBe('a');
  });
});

describe('existing connections', () => {
  test.for(['no-leader', 'learner', 'down'] as const)(
    'leave a member that is %s for 3 s, if another has a quorum',
    (health) => {
      const { pass, check, member, eviction } = healthy();
      const evictionAfter = (durationMs: number, others: Partial<MemberReport>) => {
        pass(durationMs);
        check(['a'], { health });
        check(['b', 'c'], others);
        return eviction(member('a'));
      };
      expect(evictionAfter(LEADERLESS_MS_MAX - 1, {})).toBeNull();
      expect(evictionAfter(1, { health: 'leader' })).toBeNull();
      expect(evictionAfter(0, {})).toBe('member-failing');
    },
  );

  test('leave a member that names a leader but fails its reads, which returns after a probation', () => {
    const { pass, check, member, eviction, state, connect } = healthy();
    const during = (seconds: number, a: Partial<MemberReport>, others: Partial<MemberReport> = {}) => {
      for (let second = 0; second < seconds; second += 1) {
        pass(1_000);
        check(['b', 'c'], others);
        check(['a'], a);
      }
      return [state('a'), eviction(member('a'))];
    };
    const hung = { health: 'leader' } as const;
    expect(during(30, hung, hung)).toEqual(['serving', null]);
    expect(during(5, hung)).toEqual(['serving', null]);
    expect(during(1, hung)).toEqual(['stalled', 'member-failing']);
    expect(during(10, {})).toEqual(['stalled', 'member-failing']);
    expect(connect(4)).toBe('bcbc');
    expect(during(1, {})).toEqual(['serving', null]);
  });

  test('leave a draining member only for one that stays', () => {
    const { offer, check, member, eviction } = healthy();
    offer(
      viewOf([viewMember('a', { draining: true }), viewMember('b', { draining: true }), 'c'], { counter: 2 }),
    );
    expect(eviction(member('a'))).toBe('member-leaving');
    check(['c'], null);
    expect(eviction(member('a'))).toBeNull();
  });

  test('leave a member that the view no longer lists', () => {
    const { offer, member, eviction } = healthy();
    const a = member('a');
    offer(viewOf(['b', 'c'], { counter: 2 }));
    expect([eviction(a), eviction(member('b'))]).toEqual(['member-leaving', null]);
  });
});

describe('a pause', () => {
  const ANNOUNCED = { isPausing: true } as const;
  const DEFRAGMENTING = viewMember('a', { draining: true, defragmenting: true });

  function pausing() {
    const cluster = healthy();
    /** What happens to the connections of `a` if it reports this after that time. */
    const fateAfter = (durationMs: number, report: Partial<MemberReport> | null) => {
      cluster.pass(durationMs);
      cluster.check(['b', 'c']);
      cluster.check(['a'], report);
      const a = cluster.member('a');
      return cluster.eviction(a) ?? (mustDivert(a, cluster.table.routing()) ? 'diverted' : 'untouched');
    };
    return { ...cluster, fateAfter };
  }

  test.for(['leader', 'down', 'defragmenting'] as const)(
    'ends streams only at its limit, while the member reports %s',
    (health) => {
      const { fateAfter, connect } = pausing();
      expect(fateAfter(0, ANNOUNCED)).toBe('diverted');
      expect(connect(4)).toBe('bcbc');
      expect(fateAfter(PAUSE_MS_MAX - 1, { ...ANNOUNCED, health })).toBe('diverted');
      expect(fateAfter(1, { ...ANNOUNCED, health })).toBe('member-leaving');
    },
  );

  test('does not count the time in which the member still serves, as while it waits for an older proxy', () => {
    const { fateAfter } = pausing();
    for (let second = 0; second < 7; second += 1) expect(fateAfter(1_000, ANNOUNCED)).toBe('diverted');
    expect(fateAfter(PAUSE_MS_MAX - 1, { ...ANNOUNCED, health: 'down' })).toBe('diverted');
  });

  test('excuses the stale report at its end, and the next pause has the full time again', () => {
    const { fateAfter } = pausing();
    for (let count = 0; count < 2; count += 1) {
      expect(fateAfter(0, ANNOUNCED)).toBe('diverted');
      expect(fateAfter(PAUSE_MS_MAX - 1, { health: 'down' })).toBe('untouched');
      expect(fateAfter(1, {})).toBe('untouched');
    }
  });

  test('that is over excuses no later failure', () => {
    const { fateAfter } = pausing();
    fateAfter(0, ANNOUNCED);
    fateAfter(100, {});
    expect(fateAfter(LEADERLESS_MS_MAX, null)).toBe('member-failing');
  });

  test('does not hide a host that falls silent, or bad data', () => {
    const { fateAfter } = pausing();
    fateAfter(0, ANNOUNCED);
    expect(fateAfter(0, { ...ANNOUNCED, health: 'bad-data' })).toBe('member-leaving');
    expect(fateAfter(PAUSE_MS_MAX, null)).toBe('member-failing');
  });

  test('may be announced by the view alone, and may turn into a stop', () => {
    const { fateAfter, offer } = pausing();
    offer(viewOf([DEFRAGMENTING, 'b', 'c'], { counter: 2 }));
    expect(fateAfter(60_000, {})).toBe('diverted');
    expect(fateAfter(0, { health: 'defragmenting', reads: reportOf('a').reads })).toBe('diverted');
    offer(viewOf([viewMember('a', { draining: true }), 'b', 'c'], { counter: 3 }));
    expect(fateAfter(0, ANNOUNCED)).toBe('member-leaving');
  });

  test('touches no connection if there is no better member', () => {
    const { fateAfter, offer } = pausing();
    offer(
      viewOf([DEFRAGMENTING, ...['b', 'c'].map((name) => viewMember(name, { seat: 'other' }))], {
        counter: 2,
      }),
    );
    expect(fateAfter(0, ANNOUNCED)).toBe('untouched');
    expect(fateAfter(60_000, { ...ANNOUNCED, health: 'defragmenting' })).toBe('untouched');
  });
});

describe('an epoch', () => {
  test('ends with the view of the next, even if no new member serves yet', () => {
    const { offer, check, member, eviction, connect, state } = healthy();
    offer(viewOf(['a', 'd'], { epoch: 2 }));
    check(['a']);
    expect([eviction(member('a')), state('a'), connect(1)]).toEqual(['old-epoch', 'old-epoch', '-']);
    check(['a'], { epoch: 2 });
    expect(connect(1)).toBe('a');
  });

  test('ends for good when one supervisor knows a later one', () => {
    const { offer, check, member, eviction, connect } = healthy();
    check(['a'], { epoch: 2, clusterId: null, health: 'down' });
    expect([eviction(member('b')), connect(1)]).toEqual(['old-epoch', '-']);
    check(['a'], null);
    offer(viewOf(ABC, { counter: 2 }));
    check(['b', 'c']);
    expect(connect(1)).toBe('-');
    check(['a'], { epoch: 2 });
    expect(connect(2)).toBe('aa');
  });

  test('never goes back, in whatever order the views arrive', () => {
    const order = fc.record({
      epoch: fc.integer({ min: 1, max: 3 }),
      generation: fc.integer({ min: 1, max: 3 }),
      counter: fc.integer({ min: 1, max: 3 }),
    });
    fc.assert(
      fc.property(fc.array(order, { minLength: 1 }), (orders) => {
        const { table, offer } = world();
        const views = orders.map((one) => viewOf(ABC, one));
        for (const view of views) offer(view);
        const highest = views.toSorted(compareViews).at(-1);
        expect(table.known.view).toEqual(highest);
        expect(table.routing().followed?.clusterId).toBe(highest?.clusterId);
      }),
    );
  });

  test('keeps serving through an older view if the members of the newest are gone', () => {
    const { table, offer, check, connect } = world();
    offer(viewOf(['a'], { generation: 9 }));
    offer(viewOf(['d'], { generation: 8 }));
    check(['a', 'd']);
    expect(connect(2)).toBe('aa');
    check(['a'], null);
    expect([connect(1), table.known.view?.generation]).toEqual(['d', 9]);
  });
});

describe('a saved view', () => {
  test('is used only after the sources were tried and every member was asked', () => {
    const { table, check, connect } = world(savedWith(viewOf(ABC)));
    check(['a', 'b']);
    expect(connect(1)).toBe('-');
    table.noteSourcesTried();
    expect(connect(1)).toBe('-');
    check(['c'], null);
    expect(connect(2)).toBe('ab');
  });

  test('of an old epoch leads only to the survivor', () => {
    const { table, check, connect } = world(savedWith(viewOf(ABC)));
    table.noteSourcesTried();
    check(['a', 'b']);
    check(['c'], { epoch: 2 });
    expect(connect(3)).toBe('ccc');
  });

  test('remembers a later epoch that only a supervisor has reported', () => {
    const before = healthy();
    before.check(['c'], { epoch: 2 });
    const { table, check, connect } = world({ saved: before.table.known });
    table.noteSourcesTried();
    check(['a', 'b']);
    check(['c'], null);
    expect(connect(1)).toBe('-');
  });
});

describe('addresses without a view', () => {
  function fromDns(hasSupervisors: boolean) {
    const made = world();
    const addresses = ABC.map((name) => viewMember(name)).map(({ client, supervisor }) =>
      bareAddress(client, hasSupervisors ? supervisor : null),
    );
    made.table.offerAddresses('dns', addresses);
    made.table.noteSourcesTried();
    return made;
  }

  test('lead to the latest epoch, even if an old member responds first', () => {
    const { check, connect } = fromDns(true);
    check(['a', 'b']);
    expect(connect(1)).toBe('-');
    check(['c'], { epoch: 2 });
    expect(connect(2)).toBe('cc');
  });

  test('do not lead to another cluster that has taken over a port', () => {
    const { check, connect } = fromDns(true);
    check(['a'], { cluster: 'theirs', epoch: 9 });
    check(['b', 'c']);
    expect(connect(3)).toBe('bcb');
  });

  test('without supervisors lead to the highest revision, and never back', () => {
    const { check, connect } = fromDns(false);
    const direct = { cluster: null, epoch: null };
    check(['a', 'b'], { ...direct, clusterId: 'c1', revision: 10n });
    check(['c'], { ...direct, clusterId: 'c2', revision: 1_000_000_010n, beganWithData: true });
    expect(connect(2)).toBe('cc');
    check(['c'], null);
    expect(connect(1)).toBe('-');
  });

  test('are forgotten when a view arrives', () => {
    const { table, offer } = fromDns(true);
    offer(viewOf(['a', 'd']));
    expect(table.routing().members.map(nameOf)).toEqual(['a', 'd']);
  });
});
