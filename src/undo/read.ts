import type { UndoClient } from '../etcd/undo-port.ts';
import { awaitRevision } from './archive-guard.ts';
import type { PastKeys } from './history/keys-at.ts';
import { namedBy, type Selection, selectionOf } from './history/selection.ts';
import type { ControlledPods } from './kubernetes/controlled-pods.ts';
import { findChangingReleases } from './kubernetes/helm-releases.ts';
import { type Cause, isFailure, type Step } from './kubernetes/misfits.ts';
import type { ObjectName } from './kubernetes/names.ts';
import type { StoredObject } from './kubernetes/stored-objects.ts';
import type { PlannedWrites } from './planned-writes.ts';
import { type Comparison, compare } from './reading/compare.ts';
import { FitCheck } from './reading/fit-check.ts';
import { type TraceOptions, tracePeriod } from './reading/traced-keys.ts';
import { findWantedKeys, keysWithoutLog, type WantedKeys } from './reading/wanted-keys.ts';
import { checkPastNamespace, checkPastObjects } from './refusals.ts';
import type { Selected, UndoLog } from './select.ts';

/** All that the backup and the running cluster say about the selected keys. */
export interface Findings extends Pick<WantedKeys, 'others' | 'notCompared'> {
  readonly comparison: Comparison;
  readonly misfits: ReadonlyMap<Step, Cause>;
  /** The objects of the cluster that the steps touch or refer to. */
  readonly living: ReadonlyMap<string, StoredObject>;
  readonly controlled: ControlledPods;
  /** The names of `--object` that no object had at the point. */
  readonly unknownNames: readonly ObjectName[];
  /** The keys that a misfit needs, but whose deletion began after `--until`, and so was no part of the accident. */
  readonly deletedLater: ReadonlySet<string>;
  readonly writes: PlannedWrites;
  /** Judges the steps again while they are written. */
  readonly fit: FitCheck;
}

interface ReadOptions {
  readonly client: UndoClient;
  /** The keys whose mark the first phase has removed. */
  readonly stopped: ReadonlySet<string>;
  /** Empty so far. */
  readonly writes: PlannedWrites;
}

/** Changes nothing. */
export async function readFindings(
  selected: Selected,
  { client, stopped, writes }: ReadOptions,
): Promise<Findings> {
  const { request, scope, reach, state, log, etcdPrefixes } = selected;
  const fit = new FitCheck({ state, client, etcdPrefixes, isNamed: namedBy(scope) });

  const selection =
    reach === null ? selected.selection : await fit.cascade(selected.selection, reach, request.prune);
  if (request.beforeDeletion && log?.until === null)
    await awaitRevision(await client.revision(state.signal), log.guard);
  const past = await state.keys(selection);
  const unknownNames = await checkPast(selected, past);

  const changingReleases =
    request.overwrite || request.prune
      ? await findChangingReleases(past, etcdPrefixes, request.decryption ?? null)
      : new Set<string>();
  const wanted =
    log === null
      ? keysWithoutLog(past, selection)
      : await findWantedKeys(traceOptions(log, selection, etcdPrefixes), past, request, namedBy(scope));
  const comparison = await compare({ selected, wanted, stopped, changingReleases, client, writes }).finally(
    wanted.close,
  );
  await checkExceptions(selected, past);

  const { steps, unwritten, excepted } = comparison;
  const known = await fit.lostKeys(steps, request.encryptionKeys);
  for (const step of excepted) known.set(step, { kind: 'excepted' });

  const { misfits, living } =
    steps.length === 0
      ? { misfits: known, living: new Map<string, StoredObject>() }
      : await fit.judge(steps, known);
  for (const step of steps) {
    const cause = misfits.get(step);
    if (cause === undefined || isFailure(cause)) wanted.onWrite(Buffer.from(step.key), step.found === null);
  }

  return {
    comparison,
    misfits,
    living,
    controlled: fit.controlledAmong([...living.values(), ...unwritten.map(({ object }) => object)]),
    unknownNames,
    deletedLater: await findDeletedLater(selected, misfits.values()),
    others: wanted.others,
    notCompared: wanted.notCompared,
    writes,
    fit,
  };
}

/** Refuses a scope that did not exist at the point. Returns the names that did not, if others did. */
async function checkPast({ request, scope, state, log }: Selected, past: PastKeys): Promise<ObjectName[]> {
  const { revision } = state;
  if (scope.kind === 'object') return request.prune ? [] : await checkPastObjects(scope, past, revision);

  // With a prefix that was only guessed, a missing namespace may mean that the guess is wrong.
  const mayBeAbsent = request.prune && request.scope.etcdPrefix !== undefined;
  if (scope.kind === 'namespace')
    await checkPastNamespace(scope, past, { revision, mayBeAbsent, hasLog: log !== null });
  return [];
}

/** A selected key that needs no write is a harmless exception. */
async function checkExceptions({ exceptions }: Selected, past: PastKeys): Promise<void> {
  if (exceptions.areAllMatched) return;

  for await (const { key } of past) exceptions.has(key);
  exceptions.checkMatched();
}

async function findDeletedLater(
  { log, etcdPrefixes }: Selected,
  causes: Iterable<Cause>,
): Promise<Set<string>> {
  const needed = new Set<string>();
  for (const cause of causes)
    if (cause.kind === 'needs' && cause.state === 'gone' && cause.undoFirst !== null)
      needed.add(cause.undoFirst);
  if (log?.until == null || needed.size === 0) return new Set();

  const selection = {
    ...selectionOf({ kind: 'prefix', text: '' }),
    has: (key: Buffer) => needed.has(key.toString()),
  };
  const { keys } = await tracePeriod(traceOptions(log, selection, etcdPrefixes));
  return new Set([...needed].filter((key) => keys.problem === null && keys.find(Buffer.from(key)) === null));
}

function traceOptions(
  { guard, point, until }: UndoLog,
  selection: Selection,
  etcdPrefixes: readonly string[],
): TraceOptions {
  return { history: guard.history, point, until, selection, etcdPrefixes };
}
