import { type Ancestry, withHoles } from '../restore/ancestry.ts';
import { RestoreError } from '../restore/restore-error.ts';
import type { RestorePlan } from '../restore/restore-plan.ts';
import type { WorkDirectory } from '../restore/work-directory.ts';
import { changedKeysIn } from './changed-keys.ts';
import { etcdPrefixesAt, type Reading } from './changes.ts';
import type { PastKeys } from './keys-at.ts';
import { ETCD_PREFIX_DEFAULT } from './kubernetes-keys.ts';
import { type Scope, type Selection, selectionOf } from './selection.ts';

/** The keys that a command line selects. */
export interface GivenScope {
  readonly kind: Scope['kind'];
  readonly text: Scope['text'];
  /** If absent, the prefix is looked for in the archive. */
  readonly etcdPrefix: string | undefined;
}

export interface FoundScope {
  readonly scope: Scope;
  readonly selection: Selection;
  readonly etcdPrefixes: readonly string[];
}

/** An open archive, for one command. */
export interface History extends Reading {
  readonly work: WorkDirectory;
  /** Rejects with a `RestoreError` if the archive does not cover the moment. */
  plan(moment: string, epoch: number | undefined): Promise<RestorePlan>;
  /** The keys can be read until the command ends. */
  keysAt(plan: RestorePlan, selection: Selection): Promise<PastKeys>;
}

/**
 * Finds out where Kubernetes kept its objects at `revision`, if that matters.
 * @param options.needsPrefixes whether it matters even if the scope is not a namespace
 */
export async function findScope(
  given: GivenScope,
  reading: Reading,
  options: { readonly ancestry: Ancestry; readonly revision: bigint; readonly needsPrefixes: boolean },
): Promise<FoundScope> {
  const { kind, text } = given;
  const isKnown = given.etcdPrefix !== undefined || (kind !== 'namespace' && !options.needsPrefixes);
  const found = isKnown ? [] : await etcdPrefixesAt(options.ancestry, options.revision, reading);
  const [etcdPrefix = given.etcdPrefix ?? ETCD_PREFIX_DEFAULT, ...others] = found;
  if (kind === 'namespace' && others.length > 0) {
    throw new RestoreError('bad-target', `several Kubernetes clusters use this etcd: ${found.join(', ')}`, {
      hint: 'Select one with --etcd-prefix.',
    });
  }
  const scope: Scope = kind === 'namespace' ? { kind, text: String(text), etcdPrefix } : { kind, text };
  return { scope, selection: selectionOf(scope), etcdPrefixes: [etcdPrefix, ...others] };
}

/** Narrows a selection to the keys that can differ between two points, if the log leads from one to the other. */
export async function mayDiffer(
  history: Reading,
  from: RestorePlan,
  to: RestorePlan,
  selection: Selection,
): Promise<Selection> {
  const span = { after: from.revision, last: to.revision };
  if (from.ancestry.epoch.document.epoch !== to.ancestry.epoch.document.epoch || span.after > span.last)
    return selection;
  const ancestry = await withHoles(history.archive, to.ancestry, span, history.signal);
  if (!ancestry.runs.some(({ after, last }) => after <= span.after && span.last <= last)) return selection;
  const changed = await changedKeysIn(span, ancestry, selection, history);
  return { ...selection, has: (key) => changed(key) !== null };
}
