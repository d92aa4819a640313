import type { Mutant } from './mutant.ts';

/** Bugs that wait in vain, or not long enough (rules E10 and H14). */
export const WAIT_MUTANTS: readonly Mutant[] = [
  {
    name: 'dead-host-waits-long',
    about: 'a single dead host is awaited for the whole --unreachable-timeout',
    scenario: 'waits',
    replace: { 'src/reconcile/members/silence.ts': { isSilentTooLong: () => () => false } },
  },
  {
    name: 'outage-counts-as-silence',
    about: 'the last host to boot after a power cut is replaced at once',
    scenario: 'waits',
    replace: { 'src/reconcile/members/silence.ts': { quorumMsOf: () => () => Number.POSITIVE_INFINITY } },
  },
  {
    name: 'rejected-data-awaited',
    about: 'members that reject their own data are awaited for the whole --volume-timeout',
    scenario: 'waits',
    replace: { 'src/reconcile/recovery/waiting.ts': { keepsRejectingData: () => () => false } },
  },
  {
    name: 'timeout-permits-loss',
    about: 'writes are given up although the disks that hold them have only timed out',
    scenario: 'agents-drained',
    replace: { 'src/reconcile/recovery/waiting.ts': { findReturnableDisk: () => () => undefined } },
  },
];
