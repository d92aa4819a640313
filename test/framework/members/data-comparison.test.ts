import { describe, expect, it, vi } from 'vitest';
import { ProofTaker } from '../../../src/backup/archiver/proof-taker.ts';
import { DataComparison } from '../../../src/framework/members/data-comparison.ts';
import { MemberScans } from '../../../src/framework/members/member-scans.ts';
import type { OrderAction } from '../../../src/framework/members/order-sender.ts';
import { LONG_SCAN_BYTES } from '../../../src/protocol/long-scans.ts';
import type { MemberStatus } from '../../../src/protocol/member-status.ts';
import type { ClusterRecord } from '../../../src/protocol/record/cluster-record.ts';
import type { MemberState } from '../../../src/reconcile/decision.ts';
import { NO_SPACE_WORK } from '../../../src/reconcile/space/space.ts';
import { SmallWorld } from '../../reconcile/small-world.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createMemoryStore } from '../../sim/memory-store.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { done, probe, status } from '../fake-master.ts';
import { record, seat } from '../fixtures.ts';

const SLOTS = ['etcd-0', 'etcd-1', 'etcd-2'];
const seats = SLOTS.map((slot) => seat({ id: slot, slot, task: `${slot}__one` }));
const formed: ClusterRecord = record({
  seats,
  epoch: { ...record().epoch, phase: 'formed', clusterId: 'c1' },
});

const INTENT = {
  id: 'i',
  slot: 'etcd-1',
  reason: 'r',
  openedAtMs: 0,
  remove: null,
  add: null,
  committed: false,
};
const NOTHING_SEEN = new SmallWorld().observe(0);
const voters = new Set(['m0', 'm1', 'm2']);
const LISTED = { members: [], set: { voters, healthy: voters }, leaderId: 'm1' };

interface Data {
  revision: string;
  applied: string;
  hash: number;
  compactRevision: string;
}

/** Simulates an idle cluster with one scheduler pass per second. Tests can modify one of the members. */
function world(store = createMemoryStore(), dbSizeInUseBytes = 1_000) {
  const clock = createVirtualClock({ settleTurns: 3 });
  const data = SLOTS.map((): Data => ({ revision: '7', applied: '20', hash: 1, compactRevision: '3' }));
  const [changed = data.at(-1) as Data] = data;
  const asked: string[] = [];
  const told: string[] = [];
  const statuses: Partial<MemberStatus>[] = SLOTS.map(() => ({}));
  const leader = { id: 'm1', moves: 0, scans: 0 };
  const scans = new MemberScans(
    clock,
    {
      ask: async ({ seat: { slot }, body }: OrderAction) => {
        if (leader.id === `m${SLOTS.indexOf(slot)}`) leader.scans += 1;
        await clock.sleep(100);
        const { hash, compactRevision } = data[SLOTS.indexOf(slot)] ?? changed;
        const revision = body.kind === 'hash-kv' ? body.args.revision : '';
        asked.push(`${slot} at ${revision}`);
        const order = { id: 'x' } as Parameters<typeof done>[0];
        return { ...done(order), finding: { kind: 'hash-kv', revision, hash, compactRevision } };
      },
    },
    () =>
      Promise.resolve(
        Object.assign(leader, { id: leader.id === 'm1' ? 'm2' : 'm1', moves: leader.moves + 1 }),
      ),
  );
  const comparison = new DataComparison({
    clock,
    scans,
    store,
    onFound: (text, reason) => void told.push(`${text}: ${reason}`),
    onChange: () => undefined,
  });
  const members = (): readonly MemberState[] =>
    seats.map(({ id, task }, at) => {
      const { revision, applied: raftAppliedIndex } = data[at] ?? changed;
      const probed = probe({
        revision,
        clusterId: 'c1',
        raftIndex: raftAppliedIndex,
        raftAppliedIndex,
        dbSizeInUseBytes,
        memberId: `m${at}`,
        leaderId: leader.id,
      });
      const reported = status({ seat: id, task, phase: 'running', probe: probed, ...statuses[at] });
      return {
        seat: id,
        memberId: `m${at}`,
        role: 'voter',
        healthy: reported.probe !== null,
        status: reported,
      };
    });
  let ours = formed;
  return {
    clock,
    scans,
    leader,
    comparison,
    data,
    changed,
    asked,
    told,
    statuses,
    changeRecord: (changes: Partial<ClusterRecord>) => {
      ours = { ...ours, ...changes };
    },
    live: async (minutes: number): Promise<void> => {
      for (let second = 0; second < minutes * 60; second += 1) {
        const states = members();
        const views = states.map(
          ({ seat: id, status }) => [id, { status, ageMs: 0, failingMs: 0, notServingMs: 0 }] as const,
        );
        const seen = { ...NOTHING_SEEN, monotonicMs: clock.monotonicMs(), members: new Map(views) };
        for (const part of [scans, comparison])
          part.afterPass({ record: ours, seen, decision: { members: states, listed: LISTED } });
        await clock.advance(1_000);
      }
    },
  };
}

describe('members that have the same data', () => {
  it('are compared soon after the start of a scheduler, one after the other, and then once an hour', async () => {
    const { comparison, asked, told, live } = world();
    await live(2);
    expect(asked).toEqual(SLOTS.map((slot) => `${slot} at 7`));
    expect(comparison.newest()).toMatchObject({ revision: '7', differing: [] });
    await live(55);
    expect(asked).toHaveLength(3);
    await live(10);
    expect(asked).toHaveLength(6);
    expect(told).toEqual([]);
  });
});

describe('uncompacted history', () => {
  it('is reported with its age until it is compacted or there is none', async () => {
    const { comparison, data, live } = world();
    await live(2);
    expect(comparison.uncompactedMs()).toBeLessThan(2 * 60_000);
    await live(180);
    expect(comparison.uncompactedMs()).toBeGreaterThan(180 * 60_000);
    for (const one of data) one.compactRevision = '5';
    await live(62);
    expect(comparison.uncompactedMs()).toBeLessThan(62 * 60_000);
    for (const one of data) one.compactRevision = one.revision;
    await live(240);
    expect(comparison.uncompactedMs()).toBeLessThan(62 * 60_000);
  });
});

describe('a member that differs from the others', () => {
  it('is reported after two consecutive mismatches, until it no longer differs', async () => {
    const { comparison, changed, asked, told, live } = world();
    changed.hash = 2;
    await live(1.5);
    expect(asked).toHaveLength(3);
    expect(comparison.newest()).toBeNull();
    await live(1);
    expect(comparison.newest()?.differing).toEqual(['etcd-0']);
    changed.hash = 1;
    await live(2);
    expect(comparison.newest()?.differing).toEqual([]);
    expect(told).toEqual([
      'members differ: etcd-0 differs from the others at revision 7',
      'member data is consistent again: compared at revision 7',
    ]);
  });

  it('is still reported after a restart, until a comparison agrees or a new epoch begins', async () => {
    const store = createMemoryStore();
    const first = world(store);
    first.changed.hash = 2;
    await first.live(3);
    const recovered = world(store);
    recovered.changeRecord({ epoch: { ...formed.epoch, number: 2 } });
    await recovered.live(0.1);
    expect(recovered.comparison.newest()).toBeNull();

    const second = world(store);
    second.statuses[2] = { probe: null };
    await second.live(10);
    expect(second.comparison.newest()?.differing).toEqual(['etcd-0']);
    second.statuses[2] = {};
    await second.live(1.1);
    expect(second.comparison.newest()?.differing).toEqual([]);
    const third = world(store);
    await third.live(0.1);
    expect(third.comparison.newest()).toBeNull();
  });

  it('is found if it lacks a revision although it has applied the same entries as the others', async () => {
    const { comparison, changed, asked, live } = world();
    changed.revision = '6';
    await live(3);
    expect(comparison.newest()).toMatchObject({ revision: '7', differing: ['etcd-0'] });
    expect(asked.slice(0, 3)).toEqual(['etcd-0 at 6', 'etcd-1 at 7', 'etcd-2 at 7']);
    const other = world();
    other.changed.revision = '8';
    await other.live(3);
    expect(other.comparison.newest()).toMatchObject({ revision: '8', differing: ['etcd-0'] });
  });

  it('is not found if it only lags behind, or was compacted at another revision', async () => {
    const lagging = world();
    Object.assign(lagging.changed, { revision: '6', applied: '19' });
    await lagging.live(5);
    expect(lagging.comparison.newest()).toBeNull();
    Object.assign(lagging.changed, { revision: '7', applied: '20', hash: 2, compactRevision: '5' });
    await lagging.live(30);
    expect(lagging.comparison.newest()).toBeNull();
  });
});

describe('a doubt', () => {
  const doubtOf = (id: string, refused = {}): Partial<ClusterRecord> => ({
    space: { ...NO_SPACE_WORK, doubt: { id, alarms: [], refused } },
  });
  const hashesOf = ({ comparison }: ReturnType<typeof world>): unknown[] =>
    [...(comparison.observe().comparison?.asked.values() ?? [])].map(({ answer }) => answer?.hash);

  it('is answered by new hashes for each cause, whatever the supervisors remember', async () => {
    const cluster = world();
    const hash = { revision: '7', compactRevision: '3', hash: 1 };
    cluster.statuses.fill({ space: { defragmented: null, compacted: null, hash } });
    cluster.changeRecord(doubtOf('first'));
    await cluster.live(0.1);
    expect(hashesOf(cluster)).toEqual([1, 1, 1]);
    cluster.changed.hash = 2;
    cluster.changeRecord(doubtOf('second'));
    await cluster.live(0.1);
    expect(hashesOf(cluster)).toEqual([2, 1, 1]);
    expect(cluster.comparison.newest()?.differing).toEqual(['etcd-0']);
  });

  it('takes no hash that etcd remembers from a compaction', async () => {
    const cluster = world();
    cluster.statuses[0] = { compactionHash: { revision: '7', compactRevision: '3', hash: 1 } };
    cluster.changeRecord(doubtOf('first'));
    await cluster.live(0.1);
    expect(hashesOf(cluster)).toEqual([undefined, 1, 1]);
  });

  it('about a refused member is answered at the revision of its refusal', async () => {
    const cluster = world();
    const refusal = { revision: '5', compactRevision: '3', hash: 2 };
    cluster.statuses[0] = { phase: 'backing-off', probe: null, differs: true, refusal };
    cluster.changeRecord(doubtOf('first', { 'etcd-0': 0 }));
    await cluster.live(0.1);
    expect([cluster.asked, hashesOf(cluster)]).toEqual([
      ['etcd-1 at 5', 'etcd-2 at 5'],
      [1, 1, 2],
    ]);
  });
});

it('a new member counts as a copy, also for the next scheduler, until all are found equal', async () => {
  const store = createMemoryStore();
  const [first, next] = [world(store), world(store)];
  const add = { seat: 'etcd-1', peerUrl: 'http://m1', memberId: null };
  first.changeRecord({ intent: { ...INTENT, add } });
  await first.live(0.1);
  await next.live(0.1);
  expect(next.comparison.observe().copies).toEqual(['etcd-1']);
  first.changeRecord({ intent: null });
  await first.live(0.1);
  expect([first.asked.length, first.comparison.observe().copies]).toEqual([3, []]);
});

it('a snapshot makes a member a copy once, until all are found equal', async () => {
  const store = createMemoryStore();
  const identity = { epoch: 1, attempt: 1, token: 't', started: true, clusterId: 'c1', memberId: 'm1' };
  const copiesAfter = async (received: Partial<MemberStatus>, isComparable: boolean) => {
    const { statuses, live, comparison } = world(store);
    statuses[1] = { identity, ...received };
    if (!isComparable) statuses[2] = { probe: null };
    await live(2);
    return comparison.observe().copies;
  };
  expect(await copiesAfter({ snapshotIndex: '15' }, false)).toEqual(['etcd-1']);
  // The supervisor has restarted too, and no longer knows of the snapshot.
  expect(await copiesAfter({}, false)).toEqual(['etcd-1']);
  expect(await copiesAfter({ snapshotIndex: '15' }, true)).toEqual([]);
  expect(await copiesAfter({ snapshotIndex: '15' }, false)).toEqual([]);
  expect(await copiesAfter({ snapshotIndex: '19' }, false)).toEqual(['etcd-1']);
});

describe('members are not compared', () => {
  it.each([
    ['while one is busy', { busy: 'defragmenting' }],
    ['while one does not serve', { probe: null }],
    ['while etcd requires a user', { needsUser: { quorum: true } }],
  ] as const)('%s', async (_, changes) => {
    const { statuses, asked, live } = world();
    statuses[1] = changes;
    await live(10);
    expect(asked).toEqual([]);
    statuses[1] = {};
    await live(1);
    expect(asked).toHaveLength(3);
  });

  it('while one of them is being changed', async () => {
    const { changeRecord, asked, live } = world();
    changeRecord({ intent: INTENT });
    await live(10);
    expect(asked).toEqual([]);
    changeRecord({ intent: null });
    await live(1);
    expect(asked).toHaveLength(3);
  });
});

describe('large databases', () => {
  const largeWorld = (store = createMemoryStore()) => {
    const large = world(store, LONG_SCAN_BYTES);
    const compact = (revision: string, ...hashes: readonly number[]): void => {
      for (const [at, hash] of hashes.entries())
        large.statuses[at] = { compactionHash: { revision, compactRevision: '3', hash } };
    };
    return { ...large, compact };
  };

  it('are not scanned while the hashes of their compactions agree', async () => {
    const { comparison, asked, leader, live, compact } = largeWorld();
    compact('5', 1, 1);
    await live(3);
    expect(comparison.newest()).toBeNull();
    compact('5', 1, 1, 1);
    await live(235);
    expect([comparison.newest(), asked]).toMatchObject([{ revision: '5', differing: [] }, []]);
    // No other compaction has followed.
    await live(10);
    expect(asked).toHaveLength(3);
    expect(leader).toMatchObject({ moves: 1, scans: 0 });
  });

  it.each([
    ['a changed value', 2, ['etcd-0']],
    ['a wrong hash in the log', 1, []],
  ])('are scanned if those hashes differ: %s', async (_, hash, differing) => {
    const { comparison, changed, live, compact } = largeWorld();
    changed.hash = hash;
    compact('5', 2, 1, 1);
    await live(3);
    expect(comparison.newest()).toMatchObject({ revision: '7', differing });
  });

  it.each<[string, Partial<MemberStatus>, string[]]>([
    ['serves', {}, ['etcd-2 at 7']],
    ['is down', { probe: null }, []],
    ['is hashing', { isPausing: true }, []],
  ])(
    'give the archive a hash only from a follower that can be spared: the other one %s',
    async (_, other, scanned) => {
      const { clock, scans, statuses, asked, live } = largeWorld();
      statuses[0] = other;
      await live(0.1);
      const connect = vi.fn<() => never>();
      const watched = { clusterId: 'c1', member: () => 'http://m0', seenRevision: () => 7n, connect };
      const taker = new ProofTaker({ ...watched, spare: scans, clock, logger: silentLogger, intervalMs: 1 });
      const [proof] = await Promise.all([taker.take(new AbortController().signal), live(1)]);
      expect([asked, connect.mock.calls]).toEqual([scanned, []]);
      expect(proof?.memberId).toBe(scanned.length > 0 ? 'm2' : undefined);
    },
  );

  it('still differ for the next scheduler, although an earlier compaction agrees', async () => {
    const store = createMemoryStore();
    const [first, next] = [world(store), largeWorld(store)];
    next.compact('5', 1, 1, 1);
    for (const { changed, live, comparison } of [first, next]) {
      changed.hash = 2;
      await live(3);
      expect(comparison.newest()?.differing).toEqual(['etcd-0']);
    }
  });

  it('are scanned one at a time', async () => {
    const { scans, asked, live } = largeWorld();
    await live(0.1);
    for (const revision of ['6', '7']) void scans.proofAt(revision, new AbortController().signal);
    const onePass = live(1 / 60);
    expect(scans.scanning).toBe('etcd-2');
    await onePass;
    expect(asked).toEqual(['etcd-2 at 6']);
    await live(0.1);
    expect(asked).toHaveLength(2);
  });
});
