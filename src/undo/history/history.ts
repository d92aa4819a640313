import { hashOf } from '../../backup/backend/key-positions.ts';
import { type Ancestry, withHoles } from '../../backup/restore/ancestry.ts';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import type { RestorePlan } from '../../backup/restore/restore-plan.ts';
import type { WorkDirectory } from '../../backup/restore/work-directory.ts';
import { ETCD_PREFIX_DEFAULT } from '../kubernetes/keys.ts';
import type { ObjectName } from '../kubernetes/names.ts';
import { etcdPrefixesAt, type HistoryItem, historyOf, type Reading } from './changes.ts';
import { type PastKeys, readNewestFirst, spool } from './keys-at.ts';
import { type ValueVisitor, visitLaterValues } from './later-values.ts';
import { narrowed, type Scope, type Selection, selectionOf } from './selection.ts';

/** The keys that a command line selects. */
export type ScopeArguments =
  | { readonly kind: 'key' | 'prefix' | 'namespace'; readonly text: string | Buffer }
  | { readonly kind: 'object'; readonly names: readonly ObjectName[] };

export type GivenScope = ScopeArguments & {
  /** If absent, the prefix is looked for in the archive. */
  readonly etcdPrefix: string | undefined;
  /** Narrows a namespace to one kind. */
  readonly objectKind?: string;
};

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

/** The keys at one revision, from an archive or from a snapshot file. */
export interface PastState extends Pick<History, 'work' | 'signal'> {
  readonly revision: bigint;
  /** The keys can be read until the command ends. */
  keys(selection: Selection): Promise<PastKeys>;
  /** Is empty without a log. */
  laterChanges(selection: Selection): AsyncIterable<HistoryItem> | Iterable<HistoryItem>;
  /** Visits the values that the keys got after the revision. A snapshot file has those up to its own. */
  visitLaterValues(selection: Selection, visit: ValueVisitor): Promise<void>;
}

export function stateAt(history: History, plan: RestorePlan): PastState {
  const { ancestry, revision } = plan;
  return {
    work: history.work,
    signal: history.signal,
    revision,
    keys: (selection) => history.keysAt(plan, selection),
    laterChanges: (selection) =>
      historyOf({ ancestry, after: revision, last: ancestry.head }, selection, history),
    visitLaterValues: (selection, visit) => visitLaterValues(history, plan, selection, visit),
  };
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
  const { ancestry, revision, needsPrefixes } = options;
  return await resolveScope(given, needsPrefixes, () => etcdPrefixesAt(ancestry, revision, reading));
}

/** Like {@link findScope}, for any way to find the prefixes. */
export async function resolveScope(
  given: GivenScope,
  needsPrefixes: boolean,
  findPrefixes: () => Promise<readonly string[]>,
): Promise<FoundScope> {
  const isOfKubernetes = given.kind === 'namespace' || given.kind === 'object';
  const isKnown = given.etcdPrefix !== undefined || (!isOfKubernetes && !needsPrefixes);
  const found = isKnown ? [] : await findPrefixes();
  const [etcdPrefix = given.etcdPrefix ?? ETCD_PREFIX_DEFAULT, ...others] = found;
  if (isOfKubernetes && others.length > 0) {
    throw new RestoreError('bad-target', `several Kubernetes clusters use this etcd: ${found.join(', ')}`, {
      hint: 'Select one with --etcd-prefix.',
    });
  }
  const scope = scopeBelow(etcdPrefix, given);
  return { scope, selection: selectionOf(scope), etcdPrefixes: [etcdPrefix, ...others] };
}

function scopeBelow(etcdPrefix: string, given: GivenScope): Scope {
  if (given.kind === 'object') return { kind: 'object', names: given.names, etcdPrefix };

  const { kind, text, objectKind } = given;
  return kind === 'namespace' ? { kind, text: String(text), etcdPrefix, objectKind } : { kind, text };
}

/** Reads the selected keys at two points. If the log leads from one to the other, it leaves out those not written between. */
export async function keysToCompare(
  history: History,
  from: RestorePlan,
  to: RestorePlan,
  selection: Selection,
): Promise<readonly [before: PastKeys, after: PastKeys]> {
  const ancestry = await findLogBetween(history, from, to);
  if (ancestry === null) return [await history.keysAt(from, selection), await history.keysAt(to, selection)];

  const span = { after: from.revision, last: to.revision };
  let written = selection;
  const after = await spool(await history.work.newFile('result'), history.signal, async (note, noted) => {
    await readNewestFirst({ ...history, ancestry, span, selection }, note, noted);
    written = narrowed(selection, (key) => noted.find(key, hashOf(key)) >= 0);
  });
  return [await history.keysAt(from, written), after];
}

/** Returns `null` unless the log has every revision between the two points. */
async function findLogBetween(
  history: Reading,
  from: RestorePlan,
  to: RestorePlan,
): Promise<Ancestry | null> {
  const span = { after: from.revision, last: to.revision };
  const isSameEpoch = from.ancestry.epoch.document.epoch === to.ancestry.epoch.document.epoch;
  if (!isSameEpoch || span.after > span.last) return null;

  const ancestry = await withHoles(history.archive, to.ancestry, span, history.signal);
  return ancestry.runs.some(({ after, last }) => after <= span.after && span.last <= last) ? ancestry : null;
}
