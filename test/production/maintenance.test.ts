import { afterEach, beforeEach, expect, test } from 'vitest';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { isRealMesos } from '../mesos-under-test.ts';
import { skipWithout } from '../needs.ts';
import { clock, until } from '../wait.ts';
import { drainingMachine, isAccepted } from './machines.ts';
import {
  expectOthersUnchanged,
  expectSameMembers,
  fixedPartsOf,
  type MembershipBounds,
  PHASE_MS_MAX,
  type SettledCluster,
  SLOTS,
  seatOf,
  startTrial,
  type Trial,
} from './trial.ts';

/* Tests that members move off a machine before its scheduled maintenance starts, under continuous writes. */

/** Time between scheduling the maintenance and its start. */
const NOTICE_MS = 60_000;
const DURATION_MS = 3_600_000;
/** How long the test checks that nothing else changes. */
const OBSERVE_MS = 3_000;

let trial: Trial;

beforeEach(async (context) => {
  skipWithout(context, 'etcd', 'setpriv');
  trial = await startTrial('maintenance', 5);
});
afterEach(async ({ task }) => await trial?.end(task.result?.state === 'fail'));

const scheduleMaintenance = async (...seats: readonly Seat[]): Promise<void> =>
  await trial.mesos.scheduleMaintenance(seats.map(trial.agentOf), {
    startInMs: NOTICE_MS,
    durationMs: DURATION_MS,
  });

/** Starts the maintenance. The local Mesos lacks START_MAINTENANCE, so its agent is shut down instead. */
async function takeDown(seat: Seat): Promise<void> {
  if (!isRealMesos) return await trial.mesos.shutDownAgent(trial.agentOf(seat));
  const machine = await drainingMachine(trial, seat.hostname);
  await trial.callMaster({ type: 'START_MAINTENANCE', start_maintenance: { machines: [machine?.id] } });
}

const awaitMove = async (...before: readonly Seat[]): Promise<SettledCluster> =>
  await trial.settled('every member has moved', ({ seats }) =>
    seats.every(({ agentId }) => before.every((seat) => seat.agentId !== agentId)),
  );

/**
 * Checks the orders that changed the member list: a learner is added first, and the old voter is removed only
 * when the learner has caught up.
 */
async function expectMoves(count: number): Promise<void> {
  const orders = await until('the membership changes of the moves', PHASE_MS_MAX, () => {
    // A retried order is logged with the same text, so the set removes the duplicate.
    const changes = new Set(trial.story().flatMap((text) => CHANGE.exec(text)?.[0] ?? []));
    return changes.size >= 3 * count && [...changes].map((text) => text.split(' ')[0]);
  });
  expect(orders).toEqual(Array.from({ length: count }, () => ['add', 'remove', 'promote']).flat());
}
/** Matches successful orders only. If etcd rejected an order, the log line has additional text. */
const CHANGE = /^(add a learner at|remove member|promote member) \S+$/;

/** Checks bounds instead of exact values, because polling may miss short-lived states. */
function expectOneAtATime(bounds: MembershipBounds): void {
  expect(bounds.votersMin).toBeGreaterThanOrEqual(SLOTS.length - 1);
  expect(bounds.votersMax).toBe(SLOTS.length);
  expect(bounds.membersMax).toBeLessThanOrEqual(SLOTS.length + 1);
  expect(bounds.lostMax).toBeLessThanOrEqual(1);
}

test('a member moves off an agent scheduled for maintenance, then the inverse offer is accepted', async () => {
  trial.start();
  const formed = await trial.settled('three members');
  const writer = await trial.startWriter();
  const watch = trial.watchMembership();

  const old = seatOf(formed, 'etcd-1');
  await scheduleMaintenance(old);
  const after = await awaitMove(old);
  const successor = seatOf(after, 'etcd-1');
  expect(successor.id).not.toBe(old.id);
  expect(after.voters.get('etcd-1')).not.toBe(formed.voters.get('etcd-1'));
  expectOthersUnchanged(formed, after, 'etcd-1');
  await until('the framework accepts the maintenance', PHASE_MS_MAX, async () =>
    isAccepted(await drainingMachine(trial, old.hostname)),
  );
  await expectMoves(1);
  expectOneAtATime(await watch.stop());

  await takeDown(old);
  await clock.sleep(OBSERVE_MS);
  const later = await trial.settled('three members as before');
  expectSameMembers(after, later);
  expectOthersUnchanged(after, later);
  await writer.awaitWrite();
  await trial.expectAllWrites(later, writer.ledger);
});

test('members move one after the other if the maintenance of two agents is scheduled together', async () => {
  trial.start();
  const formed = await trial.settled('three members');
  const writer = await trial.startWriter();
  const watch = trial.watchMembership();
  const old = [seatOf(formed, 'etcd-0'), seatOf(formed, 'etcd-2')];
  await scheduleMaintenance(...old);
  const after = await awaitMove(...old);
  expectOthersUnchanged(formed, after, 'etcd-0', 'etcd-2');
  await expectMoves(2);
  expectOneAtATime(await watch.stop());
  await writer.awaitWrite();
  await trial.expectAllWrites(after, writer.ledger);
});

test('the cluster keeps three members if maintenance is cancelled immediately', async () => {
  trial.start();
  const formed = await trial.settled('three members');
  const writer = await trial.startWriter();
  const watch = trial.watchMembership();
  await scheduleMaintenance(seatOf(formed, 'etcd-1'));
  await until('a member has to move', PHASE_MS_MAX, () =>
    trial.record().seats.some(({ lost }) => lost?.cause === 'maintenance'),
  );
  await trial.mesos.scheduleMaintenance([], { startInMs: 0, durationMs: 0 });
  const after = await trial.settled('three members again');
  // Either the member kept its seat, or the move had progressed too far to be cancelled.
  expectOthersUnchanged(formed, after, 'etcd-1');
  if (after.voters.get('etcd-1') === formed.voters.get('etcd-1')) expectSameMembers(formed, after);
  else expect(fixedPartsOf(seatOf(after, 'etcd-1'))).not.toEqual(fixedPartsOf(seatOf(formed, 'etcd-1')));
  expect(after.voters.size).toBe(SLOTS.length);
  expectOneAtATime(await watch.stop());
  await writer.awaitWrite();
  await trial.expectAllWrites(after, writer.ledger);
});
