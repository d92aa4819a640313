import type { DraftSeat, Pass } from '../../src/reconcile/pass.ts';
import { FOLLOWER_MUTANTS } from './follower/mutants.ts';
import type { Mutant } from './mutant.ts';
import { ARCHIVE_MUTANTS } from './mutants-of-archives.ts';
import { EVIDENCE_MUTANTS } from './mutants-of-evidence.ts';
import { MOVE_MUTANTS } from './mutants-of-moves.ts';
import { PLACE_MUTANTS } from './mutants-of-places.ts';
import { QUOTA_MUTANTS } from './mutants-of-quotas.ts';
import { SCHEDULER_MUTANTS } from './mutants-of-schedulers.ts';
import { SLOT_MUTANTS } from './mutants-of-slots.ts';
import { SPARE_MUTANTS } from './mutants-of-spares.ts';
import { TLS_MUTANTS } from './mutants-of-tls.ts';
import { WAIT_MUTANTS } from './mutants-of-waits.ts';
import { RECOVERY_MUTANTS } from './recovery/mutants.ts';

/*
 * Realistic bugs that the simulation must detect, as evidence that it would also detect real ones. Import only types
 * from src here, because a bug cannot be planted in a module that is already loaded.
 */

const unknownReservationsKept: Mutant['replace'] = {
  'src/reconcile/members/unknown-tasks.ts': {
    removeUnknown: (original) => (pass, membership) => {
      const { length } = pass.wants;
      const oldDisks = [...pass.record.oldDisks];
      original(pass, membership);
      pass.wants.length = length;
      pass.record.oldDisks = oldDisks;
    },
  },
};

export const MUTANTS: readonly Mutant[] = [
  {
    name: 'promote-without-catching-up',
    about: 'a learner is promoted as soon as it is listed',
    replace: { 'src/reconcile/members/membership.ts': { hasCaughtUp: () => () => true } },
  },
  {
    name: 'remove-without-quorum',
    about: 'a voter is removed even if no quorum remains',
    fault: 'maintenance announced',
    replace: { 'src/reconcile/quorum.ts': { objectionToRemoval: () => () => null } },
  },
  {
    name: 'quorum-off-by-one',
    about: 'a quorum is one voter too small',
    fault: 'hung disk, and another member is to be stopped',
    replace: {
      'src/reconcile/quorum.ts': { quorumOf: () => (voters) => Math.max(1, Math.floor(voters / 2)) },
    },
  },
  {
    name: 'remove-before-successor',
    about: 'a lost voter is removed as soon as its successor has a seat, before the seat is prepared',
    replace: {
      'src/reconcile/cluster/next-intent.ts': {
        successorOf: () => (pass, _membership, slot) =>
          pass.record.seats.find((seat) => seat.slot === slot && seat.lost === null && seat.taskEnd === null),
      },
      'src/reconcile/cluster/current-intent.ts': {
        continueIntent: (original) => (pass, membership, intent) => {
          const isListed = membership.members.some(({ id }) => id === intent.remove?.memberId);
          original(pass, membership, isListed ? { ...intent, add: null } : intent);
        },
      },
    },
  },
  {
    name: 'intent-closed-early',
    about: 'a membership change is forgotten while it is in progress',
    fault: 'agent unreachable',
    replace: {
      'src/reconcile/cluster/current-intent.ts': {
        isDone: (original) => (pass, membership, intent) =>
          intent.committed || original(pass, membership, intent),
      },
    },
  },
  {
    name: 'promotion-forgotten',
    about: 'the promotion of a learner is reported as done without being sent to etcd',
    replace: { 'src/member/cluster-orders.ts': { promote: () => async () => {} } },
  },
  {
    name: 'start-removed-data',
    about: 'a member that was removed is started again on its data',
    fault: 'maintenance announced',
    replace: {
      'src/member/restart-policy.ts': {
        decideRestart: (original) => (seen) =>
          original({ ...seen, exit: { ...seen.exit, code: 1 }, loggedRemoval: false }),
      },
    },
  },
  {
    name: 'prepare-twice',
    about: 'founding members that were started are prepared again until they serve',
    replace: {
      'src/reconcile/cluster/formation.ts': {
        form: (original) => (pass) => {
          original(pass);
          const { phase, number: epoch, attempt, token } = pass.record.epoch;
          for (const seat of phase === 'go' ? pass.record.seats : []) {
            if (pass.seen.members.get(seat.id)?.status?.phase === 'prepared') continue;
            const body = { kind: 'prepare', args: { token } } as const;
            pass.actions.push({ kind: 'order', seat, body, epoch, attempt, reason: 'again' });
          }
        },
      },
      'src/member/member-decisions.ts': {
        workFor: (original) => (view, order) => {
          const { identity } = view;
          const isAgain = order.kind === 'prepare' && identity?.started && identity.attempt === order.attempt;
          return original(isAgain ? { ...view, identity: null } : view, order);
        },
      },
    },
  },
  {
    name: 'destroy-before-replaced',
    about: 'the volume of a lost member is destroyed as soon as the member is removed, before it is replaced',
    replace: {
      'src/reconcile/cluster/repair.ts': {
        retireReplaced: (original) => (pass, membership) => {
          const listed = membership.members.map(({ id }) => id);
          releaseLost(pass, ({ data }) => !listed.includes(data?.memberId ?? ''));
          original(pass, membership);
        },
      },
    },
  },
  {
    name: 'destroy-while-listed',
    about: 'the volume of a lost member is destroyed while the cluster still lists the member',
    replace: {
      'src/reconcile/cluster/repair.ts': {
        retireReplaced: (original) => (pass, membership) => {
          releaseLost(pass, () => true);
          original(pass, membership);
        },
      },
    },
  },
  {
    name: 'running-member-replaced',
    about: 'a member is abandoned immediately although its task is running',
    replace: {
      'src/reconcile/members/find-loss.ts': {
        lossByTimeout: (original) => (pass, seat) => {
          const isMember = pass.record.epoch.phase === 'formed' && seat.data?.started === true;
          if (isMember && seat.taskEnd === null) return { cause: 'unreachable', message: 'out of sight' };
          return original(pass, seat);
        },
      },
    },
  },
  {
    name: 'stale-task-list',
    about: 'a task that the master has not reported yet counts as ended',
    replace: {
      'src/reconcile/seats/evidence.ts': {
        recordTaskState: (original) => (pass, membership, seat) => {
          const { mesos, wallMs: atMs } = pass.seen;
          const isUnknown = !mesos.tasks.has(seat.task) || mesos.unanswered.has(seat.task);
          if (!mesos.subscribed || !isUnknown) original(pass, membership, seat);
          else seat.taskEnd ??= { ...NO_DETAILS, standing: 'ended', state: 'TASK_LOST', atMs };
        },
      },
    },
  },
  {
    name: 'orphans-left',
    about: 'a supervisor does not stop the etcd left behind by an earlier supervisor',
    fault: 'supervisor killed, etcd orphaned',
    replace: {
      'src/member/supervisor.ts': {
        createSupervisor: (original) => (options) =>
          original({ ...options, orphans: { sweep: async () => ({ killed: [], foreign: [] }) } }),
      },
    },
  },
  {
    name: 'unknown-reservations-kept',
    about: 'reservations that are not in the record are not released',
    scenario: 'stray-reservation',
    replace: unknownReservationsKept,
  },
  {
    name: 'leaving-forgotten',
    about: 'a seat that is awaiting release is forgotten as soon as its task has ended',
    replace: {
      ...unknownReservationsKept,
      'src/reconcile/seats/release.ts': {
        releaseLeavingSeats: (original) => (pass, membership) => {
          const { record, seen } = pass;
          record.leaving = record.leaving.filter(
            ({ seat }) => seen.mesos.tasks.get(seat.task)?.kind === 'alive',
          );
          original(pass, membership);
        },
      },
    },
  },
  {
    name: 'old-data-taken-for-empty',
    about: 'during an outage, a volume counts as empty if the current epoch has no data on it (E4)',
    scenario: 'lost-before-backup',
    replace: {
      'src/reconcile/destruction.ts': {
        objectionToOldData: (original) => (facts, listed, seat) =>
          facts.record.outage === null || seat.data !== null ? original(facts, listed, seat) : null,
      },
    },
  },
  {
    name: 'disturb-without-quorum',
    about: 'an operator can restart or pause a member even if no quorum remains',
    replace: {
      'src/reconcile/cluster/disruption.ts': {
        riskToQuorum: (original) => (pass, membership, seat) =>
          membership === null ? original(pass, membership, seat) : null,
        objectionToPausing: (original) => (pass, membership, seat) =>
          pass.record.disruption?.seat === seat.id ? null : original(pass, membership, seat),
      },
    },
  },
  {
    name: 'spinning-loop',
    about: 'the scheduler starts the next pass at once when there is nothing to do',
    replace: {
      'src/reconcile/pass.ts': {
        startPass: (original) => (spec, record, seen) => ({ ...original(spec, record, seen), wakeMs: 5 }),
      },
    },
  },
  {
    name: 'unstarted-member-kept',
    about: 'a member that was added and never started stays listed',
    fault: 'record lost around a move',
    replace: {
      'src/reconcile/cluster/next-intent.ts': {
        promotionOfLearner: () => () => undefined,
        removalOfUnknownMember: () => () => undefined,
      },
    },
  },
  {
    name: 'name-outlives-member',
    about: 'a name task is never killed, and does not exit when its member’s port closes',
    replace: {
      'src/reconcile/members/name-tasks.ts': { stopNameTask: () => () => {} },
      'test/sim/sim-name.ts': {
        startSimName: (original) => (options) => original({ ...options, listens: () => true }),
      },
    },
  },
  {
    name: 'two-changes-at-once',
    about: 'all lost voters are removed at the same time',
    replace: {
      'src/reconcile/cluster/repair.ts': {
        repair: (original) => (pass, membership) => {
          original(pass, membership);
          const { number: epoch, attempt } = pass.record.epoch;
          const voters = [...membership.set.voters].sort();
          for (const { lost, data } of pass.record.seats) {
            const memberId = data?.memberId ?? '';
            if (lost === null || !voters.includes(memberId)) continue;
            const { seat } = membership.contact;
            const body = { kind: 'member-remove', args: { memberId, voters } } as const;
            pass.actions.push({ kind: 'order', seat, body, epoch, attempt, reason: 'lost' });
          }
        },
      },
      'src/protocol/orders.ts': { isClusterChange: () => () => false },
    },
  },
  {
    name: 'sound-data-given-up',
    about: 'without a quorum, a member is permanently abandoned based on a report from its supervisor',
    fault: 'power failure, intact data considered damaged',
    replace: {
      'src/reconcile/seats/evidence.ts': {
        mayBeAbandoned: () => (pass) => pass.record.epoch.phase !== 'adopting',
      },
      'src/reconcile/losses.ts': {
        consequencesOf: (original) => (seat) => {
          const found = original(seat);
          return found?.takenBackOn === 'sound-data'
            ? { ...found, mayStartAgain: false, takenBackOn: null }
            : found;
        },
      },
    },
  },
  {
    name: 'leaderless-given-up',
    about: 'without a quorum, a member that has no leader is abandoned as unreachable',
    replace: {
      'src/reconcile/seats/evidence.ts': {
        mayBeAbandoned: () => (pass) => pass.record.epoch.phase !== 'adopting',
      },
      'src/reconcile/members/find-loss.ts': {
        dataLoss: (original) => (pass, seat) => {
          const probe = pass.seen.members.get(seat.id)?.status?.probe ?? null;
          if (probe === null || probe.leaderId !== null) return original(pass, seat);
          return { cause: 'unreachable', message: 'no leader' };
        },
      },
    },
  },
  {
    name: 'floor-ignored',
    about: 'a member is started on data that is older than its last reported log position',
    fault: 'disk restored',
    replace: {
      'src/member/member-decisions.ts': {
        workFor: (original) => (view, order) =>
          original(view, order.kind === 'start' ? { ...order, args: { ...order.args, floor: null } } : order),
        checkPollResult: (original) => (view, observation) => original({ ...view, floor: null }, observation),
      },
    },
  },
  {
    name: 'generation-ignored',
    about: 'a supervisor carries out orders of a scheduler that was replaced',
    fault: 'paused before an order is sent',
    replace: {
      'src/member/order-check.ts': {
        compareFences: (original) => (left, right) => Math.abs(original(left, right)),
      },
    },
  },
  {
    name: 'compacted-beyond-the-window',
    about: 'a full database is compacted up to its newest revision',
    replace: {
      'src/reconcile/space/space.ts': {
        windowOf:
          () =>
          (_pass, { contact }) =>
            BigInt(contact.probe.revision),
      },
    },
  },
  {
    name: 'disarmed-while-full',
    about: 'the alarm of a full database is disarmed although nothing was freed',
    fault: 'filled with live data',
    replace: {
      'src/reconcile/space/space.ts': {
        disarmAlarms: (original) => (pass, membership, relief) => original(pass, membership, relief, []),
      },
    },
  },
  {
    name: 'option-undoes-command',
    about: 'an unchanged option reverts the size that an operator has requested',
    fault: 'size changed by command',
    replace: {
      'src/reconcile/cluster/scaling.ts': {
        applySizeOption: (original) => (pass, membership) => {
          pass.record.sizeOption = null;
          original(pass, membership);
        },
      },
    },
  },
  ...SCHEDULER_MUTANTS,
  ...ARCHIVE_MUTANTS,
  ...PLACE_MUTANTS,
  ...EVIDENCE_MUTANTS,
  ...QUOTA_MUTANTS,
  ...SLOT_MUTANTS,
  ...RECOVERY_MUTANTS,
  ...TLS_MUTANTS,
  ...WAIT_MUTANTS,
  ...MOVE_MUTANTS,
  ...SPARE_MUTANTS,
  ...FOLLOWER_MUTANTS,
];

const NO_DETAILS = { source: '', reason: '', message: '' };

/** Releases the seats of lost members for which `shouldRelease` returns `true`. */
function releaseLost({ record, seen }: Pass, shouldRelease: (seat: DraftSeat) => boolean): void {
  const gone = record.seats.filter(
    (seat) => seat.lost !== null && seat.data?.started === true && shouldRelease(seat),
  );
  record.seats = record.seats.filter((seat) => !gone.includes(seat));
  for (const seat of gone) record.leaving.push({ seat, reason: 'lost', sinceMs: seen.wallMs });
}
