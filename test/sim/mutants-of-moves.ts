import type { RecoveryDisk } from '../../src/member/recovery/recovery-disk.ts';
import type { Mutant } from './mutant.ts';

/** Bugs in a move from a running etcd. */
export const MOVE_MUTANTS: readonly Mutant[] = [
  {
    name: 'foreign-alarm-lifted',
    about: 'an abort lifts every alarm of the old cluster (M1)',
    scenario: 'move-in',
    replace: {
      'src/reconcile/recovery/old-etcd.ts': {
        alarmsToLift: (original) => (pass, move) => [
          ...new Set([...original(pass, move), ...(pass.seen.recovery.old?.state?.alarms ?? [])]),
        ],
      },
    },
  },
  {
    name: 'commit-without-comparison',
    about: 'a cut-over is committed although the old cluster has a later revision (M3)',
    scenario: 'move-in',
    replace: { 'src/reconcile/recovery/move-steps.ts': { differenceOf: () => () => null } },
  },
  {
    name: 'trial-takes-writes',
    about: 'the data of a rehearsal’s cluster has no alarm (M8)',
    scenario: 'move-in',
    replace: {
      'src/member/recovery/job-work.ts': {
        createJobWork: (original) => (options) => {
          const writeTrial: RecoveryDisk['writeTrial'] = (job) => options.disk.writeTrial(job, '');
          return original({ ...options, disk: { ...options.disk, writeTrial } });
        },
      },
    },
  },
  {
    name: 'fence-without-trial',
    about: 'a rehearsal passes although the new members have not run (M8)',
    scenario: 'move-in',
    replace: {
      'src/reconcile/recovery/rehearsal.ts': {
        awaitMembers: () => () => null,
        awaitProxies: () => () => null,
      },
    },
  },
  {
    name: 'one-old-member-vouches',
    about: 'the first old member’s hash stands for the majority’s (M3)',
    scenario: 'move-in',
    replace: {
      'src/reconcile/recovery/old-votes.ts': {
        countVotes: (original) => (votes, voters) => ({
          ...original(votes.slice(0, 1), voters),
          differing: votes.slice(1).map(({ id }) => ({ id, name: id })),
        }),
      },
    },
  },
  {
    name: 'late-alarm-stays',
    about: 'an alarm that arrives after its abort is never lifted (M4)',
    scenario: 'move-in',
    replace: {
      'src/reconcile/recovery/old-etcd.ts': {
        alarmsToLift: (original) => (pass, move) => (move.cutOver === null ? [] : original(pass, move)),
      },
    },
  },
  {
    name: 'lifted-before-stored',
    about: 'the alarm is lifted although the abort could not be stored (M4)',
    scenario: 'move-in',
    replace: {
      'src/framework/record-keeper.ts': {
        createRecordKeeper: (original) => (store, clock) => {
          const keeper = original(store, clock);
          const { keep } = keeper;
          keeper.keep = (next) =>
            keep(next).catch((error: unknown) =>
              next.recovery === null ? 'deferred' : Promise.reject(error),
            );
          return keeper;
        },
      },
    },
  },
  {
    name: 'started-without-a-look',
    about:
      'a new scheduler starts the members although the old cluster has taken writes since the commit (M5)',
    scenario: 'move-in',
    replace: {
      'src/reconcile/recovery/move-in.ts': {
        awaitStart: (original) => (pass, move) => {
          original(pass, move);
          return 'continue';
        },
      },
    },
  },
];
