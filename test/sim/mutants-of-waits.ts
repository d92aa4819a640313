import type { Mutant } from './mutant.ts';

/** Bugs that wait in vain, or not long enough (rules E10, H14 and H15). */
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
    name: 'crash-restarts-bound',
    about: 'each failed start of etcd restarts the loss bound',
    scenario: 'crash-loop',
    replace: {
      'src/reconcile/recovery/stops.ts': { noteLogEnd: () => (_pass, _stopped, _member, stop) => stop },
    },
  },
  {
    name: 'grown-log-ignored',
    about: 'a start that nobody has watched is taken to have served nobody, although the log has grown',
    scenario: 'crash-loop',
    replace: {
      'src/reconcile/recovery/stops.ts': {
        noteLogEnd: (note) => (pass, stopped, member, stop) =>
          note(pass, stopped, { ...member, status: member.status && { ...member.status, logEnd: '' } }, stop),
      },
    },
  },
  {
    name: 'rejected-data-loses-nothing',
    about: 'a recovery from rejected data may lose nothing, although no disk can return',
    scenario: 'crash-loop',
    replace: { 'src/reconcile/recovery/waiting.ts': { allowedLossMs: () => () => 0 } },
  },
  {
    name: 'torn-database-not-replaced',
    about: 'an intact log is given up together with its torn database',
    scenario: 'crash-loop',
    replace: {
      'src/backup/recovery/disk-source.ts': { replaceDatabase: () => (error) => Promise.reject(error) },
    },
  },
  {
    name: 'timeout-permits-loss',
    about: 'writes are given up although the disks that hold them have only timed out',
    scenario: 'agents-drained',
    replace: { 'src/reconcile/recovery/waiting.ts': { findReturnableDisk: () => () => undefined } },
  },
];
