import type { Mutant } from './mutant.ts';

const CHOICE = 'src/reconcile/cluster/slot-choice.ts';

/** Bugs in the choice of a scale-down's members, and in living with a gap in their names (rule H14). */
export const SLOT_MUTANTS: readonly Mutant[] = [
  {
    name: 'scale-down-keeps-the-dead',
    about: 'a scale-down chooses its members without regard to their health',
    scenario: 'scale-down',
    replace: { [CHOICE]: { conditionOf: () => () => 'serving' } },
  },
  {
    name: 'scale-down-chooses-once',
    about: 'a healthy member leaves although another has died since the scale-down began',
    scenario: 'scale-down',
    replace: {
      [CHOICE]: {
        chooseSlots: (original) => (pass, membership, size) =>
          size === pass.record.size
            ? (pass.record.slots ?? ['etcd-0', 'etcd-1', 'etcd-2', 'etcd-3', 'etcd-4'].slice(0, size))
            : original(pass, membership, size),
      },
    },
  },
  {
    name: 'scale-down-ignores-zones',
    about: 'a scale-down removes the only member of a zone',
    scenario: 'scale-down',
    replace: { [CHOICE]: { countEqualPairs: () => () => 0 } },
  },
  {
    name: 'restart-counts-as-death',
    about: 'a scale-down removes the member that is being restarted',
    scenario: 'scale-down',
    replace: {
      [CHOICE]: {
        conditionOf: () => (_pass, membership, _seat, memberId) =>
          membership.set.healthy.has(memberId) ? 'serving' : 'down',
      },
    },
  },
  {
    name: 'late-voter-gets-no-seat',
    about: 'a voter whose agent was unreachable during an adoption counts as dead for good',
    replace: { 'src/framework/adoption/late-seats.ts': { withLateSeats: () => (record) => record } },
  },
  {
    name: 'adoption-counts-the-gap',
    about: 'an adoption takes the size from the highest number that it finds',
    scenario: 'scale-down',
    replace: {
      'src/reconcile/cluster/adopted-slots.ts': {
        sizeFor: (original) => (pass, members) =>
          original(pass, Math.max(members, ...pass.record.seats.map(({ slot }) => Number(slot.at(-1)) + 1))),
      },
    },
  },
];
