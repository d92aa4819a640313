import type { KvHashAt } from '../../src/protocol/member-status.ts';
import type { Mutant } from './mutant.ts';

/** By the clock of each scheduler. */
const remembered = new WeakMap<object, Map<string, KvHashAt>>();

/** Bugs that act on an answer to an earlier question, or on no answer (rules E8 and E9). */
export const EVIDENCE_MUTANTS: readonly Mutant[] = [
  {
    name: 'refused-member-condemned',
    about: 'a member that etcd refuses to start is replaced, whichever member is damaged',
    scenario: 'damage',
    replace: {
      'src/reconcile/space/corruption.ts': {
        condemn: (original) => (pass, membership, verdict) => {
          const differing = new Set(Object.keys(pass.record.space?.doubt?.refused ?? {}));
          original(pass, membership, differing.size > 0 ? { ...verdict, differing } : verdict);
        },
      },
    },
  },
  {
    name: 'refused-member-left-serving',
    about: 'a member that etcd refuses to start is started without the check, and its answer is ignored',
    scenario: 'damage',
    replace: {
      'src/reconcile/space/corruption.ts': { condemn: () => () => {} },
      'src/reconcile/space/refused-members.ts': { isWanted: () => () => true, stopEtcd: () => () => {} },
    },
  },
  {
    name: 'old-hashes-count',
    about: 'a member is not asked again for a revision that it has hashed before',
    scenario: 'damage',
    replace: {
      'src/framework/members/comparison-round.ts': {
        askMembers: (original) => (ports, question, hashesOf) =>
          original(ports, question, async (wanted) => {
            const known = remembered.get(ports.clock) ?? new Map<string, KvHashAt>();
            for (const [id, hash] of await hashesOf(wanted))
              if (known.get(id)?.revision !== hash.revision) known.set(id, hash);
            remembered.set(ports.clock, known);
            return known;
          }),
      },
    },
  },
  {
    name: 'filled-from-suspect',
    about: 'a new member copies a leader that is known to differ',
    scenario: 'damage',
    replace: { 'src/reconcile/members/suspects.ts': { sourcesOf: () => () => null } },
  },
  {
    name: 'copy-is-witness',
    about: 'a member that has received a snapshot votes like any other',
    scenario: 'outvoting',
    replace: { 'src/etcd/log-line.ts': { snapshotIndexIn: () => () => null } },
  },
  {
    name: 'outvoted-volume-destroyed',
    about: 'an outvoted member’s volume is released like that of any replaced member',
    scenario: 'outvoting',
    replace: { 'src/reconcile/destruction.ts': { holdsEvidence: () => () => false } },
  },
  {
    name: 'outvoted-volume-unmarked',
    about: 'only the record knows that a volume was outvoted',
    scenario: 'outvoting',
    replace: { 'src/reconcile/recovery/outvoted-volumes.ts': { orderMark: () => () => {} } },
  },
  {
    name: 'stray-destroyed-unread',
    about: 'a volume that the record does not know is released without a look at its mark',
    scenario: 'outvoting',
    replace: {
      'src/framework/adoption/seats-found-in-offers.ts': { withSeatToRead: () => (stray) => stray },
    },
  },
  {
    name: 'returned-agent-unasked',
    about: 'a task stays unreachable although its agent makes offers',
    scenario: 'launches-lost',
    replace: { 'src/framework/mesos/mesos-view.ts': { withoutReturned: () => (view) => view.answered } },
  },
  {
    name: 'old-epoch-adopted',
    about: 'an adoption starts members of an epoch that the archive shows to be replaced',
    scenario: 'old-majority-returns',
    replace: {
      'src/framework/adoption/archived-epoch.ts': { withArchivedEpoch: () => async (record) => record },
    },
  },
  {
    name: 'cure-spreads-harm',
    about: 'a member that goes down gets a change on which another one keeps crashing',
    scenario: 'cure',
    replace: { 'src/reconcile/updates/cures.ts': { holdersOf: () => () => [] } },
  },
];
