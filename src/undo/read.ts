import type { UndoClient } from '../etcd/undo-port.ts';
import { awaitRevision } from './archive-guard.ts';
import type { Cause, Step } from './kubernetes/misfits.ts';
import type { PlannedWrites } from './planned-writes.ts';
import { type Comparison, compare } from './reading/compare.ts';
import { FitCheck } from './reading/fit-check.ts';
import { findWantedKeys, keysWithoutLog, type WantedKeys } from './reading/wanted-keys.ts';
import { checkPastNamespace } from './refusals.ts';
import type { Selected } from './select.ts';

/** All that the backup and the running cluster say about the selected keys. */
export interface Findings extends Pick<WantedKeys, 'others' | 'notCompared'> {
  readonly comparison: Comparison;
  readonly misfits: ReadonlyMap<Step, Cause>;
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
  const { request, state, etcdPrefixes } = selected;
  const fit = new FitCheck({ state, client, etcdPrefixes });

  const wanted = await readWantedKeys(selected, fit, client);
  const comparison = await compare({ selected, wanted, stopped, client, writes }).finally(wanted.close);

  const { steps } = comparison;
  const lostKeys = await fit.lostKeys(steps, request.encryptionKeys);
  const misfits = steps.length === 0 ? lostKeys : (await fit.judge(steps, lostKeys)).misfits;
  return { comparison, misfits, writes, fit, others: wanted.others, notCompared: wanted.notCompared };
}

async function readWantedKeys(selected: Selected, fit: FitCheck, client: UndoClient): Promise<WantedKeys> {
  const { request, scope, state, log, etcdPrefixes } = selected;
  const selection = request.cascade
    ? await fit.cascade(selected.selection, request.prune)
    : selected.selection;
  if (request.beforeDeletion && log?.until === null)
    await awaitRevision(await client.revision(state.signal), log.guard);
  const past = await state.keys(selection);

  // With a prefix that was only guessed, a missing namespace may mean that the guess is wrong.
  const mayBeAbsent = request.prune && request.scope.etcdPrefix !== undefined;
  if (scope.kind === 'namespace')
    await checkPastNamespace(scope, past, { revision: state.revision, mayBeAbsent, hasLog: log !== null });

  if (log === null) return keysWithoutLog(past, selection);
  const { guard, point, until } = log;
  return await findWantedKeys(
    { history: guard.history, point, until, selection, etcdPrefixes },
    past,
    request,
  );
}
