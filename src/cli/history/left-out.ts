import { printable } from '../../base/printable-text.ts';
import { countOf } from '../../base/quantities.ts';
import { lineOf } from '../../base/shell-quote.ts';
import type { ObjectKey } from '../../undo/kubernetes/keys.ts';
import type { Cause } from '../../undo/kubernetes/misfits.ts';
import { keyText, nameObject } from '../../undo/kubernetes/names.ts';
import type { UndoPlan } from '../../undo/plan.ts';
import type { PreparedUndo } from '../../undo/ports.ts';
import { paragraph } from '../common/text-layout.ts';
import type { UndoFlags } from './history-flags.ts';
import { shownKey } from './object-lists.ts';
import { revertCommands } from './recreated-keys.ts';
import { commandForKey, commandWith } from './undo-commands.ts';
import { retainCommand } from './volume-patches.ts';

/** Keys that an undo leaves out for one reason. */
export interface LeftOut {
  readonly keys: readonly string[];
  readonly reason: string;
  /** Removes the reason, or is `null` if only a person can. */
  readonly command: string | null;
}

type Role = Extract<Cause, { readonly kind: 'needs' }>['role'];

/** What the target of a reference is called, and what happens without it. */
const ROLES: Readonly<Record<Role, readonly [name: string, harm: string]>> = {
  owner: ['the owner', 'the garbage collector would delete what it owns'],
  namespace: ['the namespace', 'nothing in it would work'],
  definition: ['the definition', 'its objects could not be listed'],
  node: ['the node', 'Kubernetes would delete its pods'],
  claim: ['the claim', 'Kubernetes would ERASE its volume'],
  snapshot: ['the snapshot', 'its content could be ERASED'],
  service: ['the Service', 'Kubernetes would delete its address'],
  volume: ['the volume', 'its claim would be lost'],
  unread: [
    'the object',
    'an encrypted claim, volume or snapshot may depend on it, and Kubernetes could ERASE the data',
  ],
};
const STATES = { gone: 'is gone', terminating: 'is being deleted', different: 'is not the same any more' };
/** Nothing here shows whether the machine still runs. A Node without one would take pods that never start. */
const NODE_GONE =
  'If its machine still runs, restart its kubelet, which registers it again, and repeat this undo. Otherwise create the pods anew.';
const LOSES_DATA = 'If a new volume has data that you need, first give it the policy Retain.';
const REMEDIES = {
  gone: { advice: 'Bring it back', options: { cascade: true } },
  terminating: { advice: 'Stop its deletion now', options: { cascade: true, 'before-deletion': true } },
  different: { advice: 'Revert it', options: { overwrite: true } },
} as const;

export function leftOutOf(causes: UndoPlan['leftOut'], undo: PreparedUndo, flags: UndoFlags): LeftOut[] {
  const explained = [...causes].map(([{ key }, cause]) => ({ key, ...explain(cause, undo, flags) }));
  return [...Map.groupBy(explained, ({ reason }) => reason)].map(([reason, all]) => ({
    keys: all.map(({ key }) => key).sort(),
    reason,
    command: all[0]?.command ?? null,
  }));
}

export const leftOutLines = (all: readonly LeftOut[], etcdPrefixes: readonly string[]): string[] =>
  all.flatMap(({ keys, reason, command }) => [
    '',
    `${countOf(keys.length, 'key')} LEFT OUT:`,
    ...keys.map((key) => `    ${shownKey(key, etcdPrefixes)}`),
    ...paragraph(reason),
    ...(command === null ? [] : [`  ${printable(command)}`]),
  ]);

function explain(cause: Cause, undo: PreparedUndo, flags: UndoFlags): Omit<LeftOut, 'keys'> {
  const show = (key: string): string => keyText(key, undo.etcdPrefixes);
  switch (cause.kind) {
    case 'needs': {
      const { role, target, state, undoFirst } = cause;
      const [name, harm] = ROLES[role];
      const shown = show(target);
      const what = shown === target || role === 'owner' ? `${name} ${shown}` : `the ${shown}`;
      const why = `They need ${what}, which ${STATES[state]}: ${harm}.`;
      if (role === 'node' && state === 'gone') return { reason: `${why} ${NODE_GONE}`, command: null };
      if (undoFirst !== null && undo.deletedLater.has(undoFirst)) {
        const later = `The deletion of ${show(undoFirst)} began after --until, and may have been meant.`;
        return {
          reason: `${why} ${later} If not, undo it first: backup log --summary lists it.`,
          command: null,
        };
      }
      if (undoFirst === null) {
        const step =
          flags.snapshot === undefined
            ? 'Find an earlier one with backup log --summary.'
            : 'Use an earlier snapshot.';
        return { reason: `${why} The chosen moment is too late for it. ${step}`, command: null };
      }
      if (state !== 'gone' && undo.whyOnlyMissing !== null) return { reason: why, command: null };

      const recreated = undo.plan.recreated.find(({ key }) => String(key) === undoFirst);
      const [revert] = recreated && state === 'different' ? revertCommands([recreated], undo, flags) : [];
      if (revert !== undefined) return { reason: `${why} Revert it:`, command: revert };

      const { advice, options } = REMEDIES[state];
      return {
        reason: `${why} ${advice}, and then repeat this undo:`,
        command: commandForKey(undoFirst, undo, flags, options),
      };
    }
    case 'needed': {
      const why = `${show(cause.by)} stays, and without ${ROLES[cause.role][0]}, ${ROLES[cause.role][1]}.`;
      if (cause.role === 'claim') {
        return {
          reason: `${why} Protect the volume, and then repeat this undo:`,
          command: retainCommand(cause.by.slice(cause.by.lastIndexOf('/') + 1)),
        };
      }
      // With --until, a cascade would not reach what was written later.
      const canReachMore =
        flags.until === undefined && !flags.beforeDeletion && !(flags.cascade && flags.prune);
      if (!canReachMore || cause.role === 'unread' || cause.role === 'volume')
        return { reason: `${why} If it may go, delete it first.`, command: null };
      return {
        reason: `${why} To remove all that was created on top of these keys:`,
        command: commandWith(undo, flags, { cascade: true, prune: true }),
      };
    }
    case 'hasPods':
      return {
        reason:
          `The ${show(cause.owner.key)} was created again, and its pods would go on without an owner. ${LOSES_DATA} ` +
          `To go back, delete it, which ENDS its pods, and when they are gone, ${repeatText(flags)}:`,
        command: deleteCommand(cause.owner),
      };
    case 'mounted':
      return {
        reason:
          `The ${show(cause.by)} would go on with the volume of the new claim. ${LOSES_DATA} To go back, stop the pod, ` +
          `as by scaling its controller to 0, and when it is gone, ${repeatText(flags)}.`,
        command: null,
      };
    case 'taken':
      return {
        reason: `The ${cause.value} now belongs to ${show(cause.by)}. Create the object anew, or free that and repeat this undo:`,
        command: commandWith(undo, flags, {}),
      };
    case 'controlled':
      return {
        reason: 'They were made for a pod that has ended. Its controller makes new ones.',
        command: null,
      };
    case 'excepted':
      return { reason: 'They need an object that --except leaves out.', command: null };
    case 'encryptionKey':
      return {
        reason:
          `No living object of their kind is stored with ${cause.name}. If kube-apiserver has lost that key or provider, ` +
          'nobody could list this kind any more. Once every kube-apiserver has it in its encryption configuration:',
        command: commandWith(undo, flags, {
          'apiserver-has-key': [...(flags.apiserverHasKey ?? []), cause.name].join(','),
        }),
      };
  }
}

/** With `--until`, an undo leaves alone what the remedy has deleted. */
function repeatText({ until }: UndoFlags): string {
  return until === undefined ? 'repeat this undo' : 'undo these objects with --object, and without --until';
}

function deleteCommand(object: ObjectKey): string | null {
  const name = nameObject(object);
  if (name === null) return null;

  const namespace = name.namespace === null ? [] : ['--namespace', name.namespace];
  return lineOf(['kubectl', 'delete', name.kind, name.name, ...namespace]);
}
