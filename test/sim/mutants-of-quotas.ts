import type { Mutant } from './mutant.ts';

/** Bugs that do not judge a change against the data and the room of today (rule H13). */
export const QUOTA_MUTANTS: readonly Mutant[] = [
  {
    name: 'quota-below-data',
    about: 'a quota is rolled out although the data does not fit',
    scenario: 'obstacles',
    replace: { 'src/reconcile/updates/quotas.ts': { objectionToQuota: () => () => null } },
  },
  {
    name: 'quota-waits-for-disk',
    about: 'a larger quota comes only with the larger volume',
    scenario: 'obstacles',
    replace: { 'src/protocol/options/disk-and-memory.ts': { largestQuotaBytes: () => () => 0 } },
  },
  {
    name: 'quota-beyond-volume',
    about: 'a member gets a quota that its volume cannot hold',
    scenario: 'obstacles',
    replace: {
      'src/protocol/options/disk-and-memory.ts': { largestQuotaBytes: () => () => Number.POSITIVE_INFINITY },
    },
  },
  {
    name: 'waiting-move-holds-up',
    about: 'a member that waits for room to move keeps the others from being updated',
    scenario: 'obstacles',
    replace: {
      'src/reconcile/cluster/waiting-moves.ts': {
        isBeingReplaced: () => (record) => record.seats.some(({ lost }) => lost !== null),
      },
    },
  },
  {
    name: 'update-outlasts-alarm',
    about: 'an update goes on after its step has raised an alarm',
    scenario: 'obstacles',
    replace: { 'src/reconcile/updates/update-steps.ts': { failureByAlarm: () => () => null } },
  },
];
