import type { Mutant } from './mutant.ts';

/** Bugs in the choice of an agent for a new member, and in giving one up (rule H14). */
export const SPARE_MUTANTS: readonly Mutant[] = [
  {
    name: 'empty-learner-kept',
    about: 'a learner that receives nothing stays where it is',
    scenario: 'spares',
    replace: { 'src/reconcile/members/empty-learner.ts': { lossOfEmptyLearner: () => () => null } },
  },
  {
    name: 'slow-learner-given-up',
    about: 'a learner counts as empty for as long as its etcd does not answer',
    scenario: 'spares',
    replace: {
      'src/reconcile/members/empty-learner.ts': {
        isEmptyLearner: () => (pass, membership, seat) =>
          pass.seen.members.get(seat.id)?.status?.probe === null &&
          membership?.members.some(({ id, isLearner }) => isLearner && id === seat.data?.memberId) === true,
      },
    },
  },
  {
    name: 'empty-learner-holds-its-room',
    about: 'the seat of a learner that was given up is kept until its slot has a voter',
    scenario: 'spares',
    replace: { 'src/reconcile/members/empty-learner.ts': { hasNeverServed: () => () => false } },
  },
  {
    name: 'later-window-refused',
    about: 'a member does not leave for an agent whose maintenance comes after that of its own',
    scenario: 'spares',
    replace: { 'src/framework/placement/maintenance-rule.ts': { comesAfter: () => () => false } },
  },
  {
    name: 'earlier-window-taken',
    about: 'a member leaves for an agent whose maintenance comes before that of its own',
    scenario: 'spares',
    replace: { 'src/framework/placement/maintenance-rule.ts': { comesAfter: () => () => true } },
  },
  {
    name: 'past-window-counts',
    about: 'an agent is avoided for as long as its window is listed',
    scenario: 'spares',
    replace: { 'src/framework/mesos/maintenance-window.ts': { isOver: () => () => false } },
  },
];
