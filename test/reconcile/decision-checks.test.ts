import { describe, expect, it } from 'vitest';
import type { OrderBody } from '../../src/protocol/orders.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import { type Seat, unknownOldData } from '../../src/protocol/record/seat.ts';
import { decide } from '../../src/reconcile/decide.ts';
import type { Action } from '../../src/reconcile/decision.ts';
import { type Proposal, violationOf } from '../../src/reconcile/decision-checks.ts';
import { SmallWorld } from './small-world.ts';

/* SmallWorld checks every decision, so the other tests in this directory show that valid decisions are accepted. */

const world = new SmallWorld();
world.until(() => world.isWhole());
const seen = world.observe(0);
const decision = decide(world.spec, world.record, seen);
const sound: Proposal = { before: world.record, seen, decision, after: decision.record };
const [first, second] = sound.before.seats as [Seat, Seat];
const ids = sound.before.seats.map(({ data }) => data?.memberId ?? '');
const [, , third = ''] = ids;
const voters = [...ids].sort();

/** The valid proposal with a bug added. */
function planted(change: {
  readonly record?: Partial<ClusterRecord>;
  readonly actions?: readonly Action[];
  readonly wants?: Proposal['decision']['wants'];
  readonly blocked?: Proposal['decision']['blocked'];
  /** IDs of the healthy members; by default all. */
  readonly healthy?: readonly string[];
}): Proposal {
  const record = { ...decision.record, ...change.record };
  const listed = decision.listed;
  if (listed === null) throw new Error('no quorum lists the members');
  const set = { ...listed.set, healthy: new Set(change.healthy ?? ids) };
  const { actions = [], wants = [], blocked = [] } = change;
  return {
    ...sound,
    after: record,
    decision: { ...decision, record, actions, wants, blocked, listed: { ...listed, set } },
  };
}

const order = (body: OrderBody, seat = first, reason = 'a bug'): Action => {
  const { number: epoch, attempt } = sound.before.epoch;
  return { kind: 'order', seat, body, epoch, attempt, reason };
};
const removal = order({ kind: 'member-remove', args: { memberId: third, voters } });
const promotion = order({ kind: 'member-promote', args: { memberId: third, voters } });
const kill: Action & { kind: 'kill' } = {
  kind: 'kill',
  task: first.task,
  agentId: first.agentId,
  graceMs: 1,
  reason: 'a bug',
};
const start = (changes: object, seat = first): Action => {
  const args = {
    mode: 'resume',
    token: 't',
    initialCluster: [],
    clusterId: null,
    memberId: null,
    floor: null,
  };
  return order({ kind: 'start', args: { ...args, ...changes } } as OrderBody, seat);
};
const intent = {
  id: 'intent-1',
  slot: 'etcd-2',
  reason: 'a bug',
  openedAtMs: 0,
  committed: true,
  remove: { memberId: third, seat: null },
  add: null,
};
const lost = { cause: 'volume-gone', message: 'its volume is gone' } as const;
const seats = (change: (seat: Seat) => Seat | readonly Seat[]): Partial<ClusterRecord> => ({
  seats: sound.before.seats.flatMap((seat) => (seat.id === first.id ? change(seat) : [seat])),
});
const withOldData = { ...first, id: 'old', data: null, oldData: unknownOldData() };
const release = (seat: string) => [{ kind: 'release', seat, reason: 'a bug' }] as const;
const stranger = { ...first, data: { epoch: 1, attempt: 1, started: true, memberId: 'ffff', floor: null } };

describe('a decision', () => {
  it('is accepted if it breaks no invariant', () => {
    expect(violationOf(sound)).toBeNull();
    expect(violationOf(planted({}))).toBeNull();
    expect(violationOf(planted({ actions: [removal], record: { intent } }))).toBeNull();
  });

  it.for<[string, Proposal, RegExp]>([
    [
      'sends an order without a reason',
      planted({ actions: [order({ kind: 'fence', args: {} }, first, ' ')] }),
      /^reasons: .* order/,
    ],
    [
      'reports a problem without a message',
      planted({ blocked: [{ code: 'unsafe', slot: null, message: '' }] }),
      /^reasons: /,
    ],
    [
      'removes a voter that the quorum needs',
      planted({ actions: [removal], record: { intent }, healthy: ids.slice(1) }),
      /^S1: /,
    ],
    [
      'changes the member list twice',
      planted({ actions: [removal, promotion], record: { intent } }),
      /^S2: .* at the same time/,
    ],
    [
      'removes a member without a matching intent',
      planted({ actions: [removal] }),
      /^S2: the order member-remove/,
    ],
    [
      'promotes a learner that lags behind the leader',
      {
        ...planted({
          actions: [promotion],
          record: { intent: { ...intent, add: { seat: first.id, peerUrl: 'http://p', memberId: third } } },
        }),
        seen: { ...seen, members: new Map() },
      },
      /^S3: /,
    ],
    [
      'starts a member that was removed',
      planted({ actions: [start({}, stranger)] }),
      /^S4: .* does not belong to any current etcd member/,
    ],
    [
      'starts a permanently lost member',
      planted({ actions: [start({}, { ...first, lost })] }),
      /^S4: .* permanently lost/,
    ],
    [
      'prepares a seat again',
      planted({ actions: [order({ kind: 'prepare', args: { token: 't' } })] }),
      /^S5: /,
    ],
    ['creates another cluster', planted({ actions: [start({ mode: 'bootstrap' })] }), /^S5: /],
    [
      'forgets that a seat was started',
      planted({ record: seats((seat) => ({ ...seat, data: null })) }),
      /^S5: /,
    ],
    [
      'forgets that the cluster has formed',
      planted({ record: { epoch: { ...sound.before.epoch, phase: 'preparing' } } }),
      /^S5: /,
    ],
    [
      'adds a second usable seat to a slot',
      planted({ record: seats((seat) => [seat, { ...seat, id: 'new' }]) }),
      /^seats: /,
    ],
    [
      'reuses a permanently lost seat',
      { ...sound, before: { ...sound.before, ...seats((seat) => ({ ...seat, lost })) } },
      /^seats: /,
    ],
    ['forgets a seat', planted({ record: seats(() => []) }), /^S8: .* dropped from the cluster record/],
    [
      'releases the seat of a member',
      planted({ record: { ...seats(() => []), leaving: [{ seat: first, reason: 'a bug', sinceMs: 0 }] } }),
      /^S8: .* member/,
    ],
    [
      'releases a volume with old data',
      planted({
        record: { leaving: [{ seat: withOldData, reason: 'a bug', sinceMs: 0 }] },
        wants: release('old'),
      }),
      /^E4: .* not recovered/,
    ],
    [
      'kills the task of a sandbox with old data',
      planted({
        record: {
          oldDisks: [
            {
              seat: { ...withOldData, storage: 'sandbox', task: 'old' },
              recovery: null,
              sinceMs: 0,
              state: 'kept',
            },
          ],
        },
        actions: [{ ...kill, task: 'old' }],
      }),
      /^E4: /,
    ],
    [
      'deletes old data without a proof',
      planted({ actions: [order({ kind: 'discard', args: { what: 'old-epochs' } }, withOldData)] }),
      /^E4: /,
    ],
    ['releases the volume of a current seat', planted({ wants: release(first.id) }), /^E4: /],
    ['releases an unknown reservation', planted({ wants: release('unknown') }), /^E4: /],
    [
      'starts an epoch without marking the old data',
      planted({ record: { epoch: { ...sound.before.epoch, number: 2 } } }),
      /^E4: .* forgotten/,
    ],
    ['kills a task without need', planted({ actions: [kill] }), /^S9: /],
    [
      'stops a voter that the quorum needs',
      planted({
        actions: [kill],
        record: { ...seats((seat) => ({ ...seat, paused: { by: 'alice', atMs: 0 } })) },
        healthy: [second.data?.memberId ?? ''],
      }),
      /^S9: /,
    ],
  ])('is rejected if it %s', ([, proposal, problem]) => {
    expect(violationOf(proposal)).toMatch(problem);
  });
});
