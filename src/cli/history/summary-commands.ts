import { type Group, prefixOf } from '../../undo/causes/key-groups.ts';
import type { ScopeArguments } from '../../undo/history/history.ts';
import type { ObjectKey } from '../../undo/kubernetes/keys.ts';
import { hasStatus } from '../../undo/kubernetes/kinds.ts';
import { nameObject } from '../../undo/kubernetes/names.ts';
import { STATEFUL_SETS } from '../../undo/kubernetes/types.ts';
import { type Accident, periodOf } from '../../undo/summary/accidents.ts';
import type { Deletion } from '../../undo/summary/deletions.ts';
import type { Edit } from '../../undo/summary/edits.ts';
import type { LogFlags } from './history-flags.ts';
import { canBeTyped, type Options, undoCommand } from './history-text.ts';

const WORKLOADS = ['deployments', STATEFUL_SETS, 'daemonsets'];

/** The undo commands that a summary proposes. Each is `null` if nothing that can be typed selects the keys. */
export class SummaryCommands {
  readonly #flags: LogFlags;
  readonly #etcdPrefixes: readonly string[];
  readonly #target: Options;

  /** @param target the options that lead an undo to the same epoch and cluster */
  constructor(flags: LogFlags, etcdPrefixes: readonly string[], target: Options) {
    this.#flags = flags;
    this.#etcdPrefixes = etcdPrefixes;
    this.#target = target;
  }

  forAccident(accident: Accident): string | null {
    const { selector, etcdPrefix } = accident;
    const options = deletionOptions(accident);
    // What objects own or contain goes with them anyway. A Node does not own the pods that it takes along.
    if (selector.kind === 'object')
      return this.#command(selector, etcdPrefix, { ...options, cascade: accident.isOfNodes || undefined });

    const scope = scopeOfGroup(selector);
    return scope && this.#command(scope, selector.kind === 'namespace' ? selector.etcdPrefix : null, options);
  }

  /** Selects by key, prefix or namespace, as the rows of `--json` always have. */
  forDeletion(deletion: Deletion): string | null {
    const { group, origin } = deletion;
    if (group.kind === 'namespace')
      return this.#command(scopeOfNamespace(group), group.etcdPrefix, deletionOptions(deletion));

    const key = origin === null ? null : ({ kind: 'key', text: origin } as const);
    const scope = key !== null && canBeTyped(key) ? key : scopeOfGroup(group);
    return scope && this.#command(scope, null, deletionOptions(deletion));
  }

  /** It has no `--until`, because a status update after the edit would keep it from the object. */
  forEdit({ object, change, revision, reversal }: Edit): string | null {
    if (change === 'created' || reversal !== null) return null;
    return this.#command(scopeOfEdit(object), object.etcdPrefix, { to: revision - 1n, overwrite: true });
  }

  #command(scope: ScopeArguments, etcdPrefix: string | null, options: Options): string | null {
    if (!canBeTyped(scope)) return null;

    const needsPrefix =
      this.#etcdPrefixes.length > 1 && (scope.kind === 'namespace' || scope.kind === 'object');
    const shownPrefix = (needsPrefix ? etcdPrefix : null) ?? this.#flags.etcdPrefix;
    return undoCommand(this.#flags, scope, {
      'etcd-prefix': shownPrefix === '' ? '/' : shownPrefix,
      ...options,
      ...this.#target,
    });
  }
}

function deletionOptions(deletion: Accident | Deletion): Options {
  const { before, until } = periodOf([deletion]);
  return {
    cascade: deletion.hasDependents || undefined,
    to: before,
    until,
    'before-deletion': !deletion.isRoutine || undefined,
  };
}

function scopeOfNamespace({ name }: Group & { readonly kind: 'namespace' }): ScopeArguments {
  return { kind: 'namespace', text: name };
}

function scopeOfGroup(group: Group): ScopeArguments | null {
  if (group.kind === 'namespace') return scopeOfNamespace(group);

  const prefix = prefixOf(group);
  return prefix.length === 0 ? null : { kind: 'prefix', text: prefix };
}

/**
 * `--object` also brings back what the object has lost since. That is right for the claims of a StatefulSet that was
 * scaled down, but not for the Jobs of a CronJob or the contents of a Namespace.
 */
function scopeOfEdit(object: ObjectKey): ScopeArguments {
  const name = WORKLOADS.includes(object.resource) || !hasStatus(object) ? nameObject(object) : null;
  return name === null ? { kind: 'key', text: object.key } : { kind: 'object', names: [name] };
}
