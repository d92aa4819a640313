import type { KvHashAt } from '../../src/protocol/member-status.ts';
import type { Mutant } from './mutant.ts';

/** By the clock of each scheduler. */
const remembered = new WeakMap<object, Map<string, KvHashAt>>();

/** Bugs that act on an answer to an earlier question, or on no answer (rule E8). */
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
    name: 'cure-spreads-harm',
    about: 'a member that goes down gets a change on which another one keeps crashing',
    scenario: 'cure',
    replace: { 'src/reconcile/updates/cures.ts': { holdersOf: () => () => [] } },
  },
];
