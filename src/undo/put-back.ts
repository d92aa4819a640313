import { withDeadline } from '../base/deadline.ts';
import { describeError } from '../base/errors.ts';
import type { UndoClient } from '../etcd/undo-port.ts';
import type { UndoNotice } from '../protocol/api/undo.ts';
import { type ArchiveGuard, awaitArchived, awaitRevision, checkStillContinued } from './archive-guard.ts';
import type { FoundScope, PastState } from './history/history.ts';
import { planUndo, WRITES } from './plan.ts';
import type { ClusterPorts, DoneUndo, PreparedUndo, UndoPoint, UndoReport, UndoRequest } from './ports.ts';
import { FitCheck } from './reading/fit-check.ts';
import type { TraceOptions } from './reading/traced-keys.ts';
import { findWantedKeys, keysWithoutLog } from './reading/wanted-keys.ts';
import { checkPastNamespace, checkPresentNamespace, checkQuota } from './refusals.ts';
import { protectVolumes } from './stop-deletion.ts';
import { type UndoResult, writeUndo } from './write.ts';

/* The second phase of an undo puts the keys back. From a snapshot file, it is the only one. */

/** The archive's log from the point on. */
export interface UndoLog extends TraceOptions {
  readonly guard: ArchiveGuard;
}

/** What both phases of an undo work on. */
export interface Undo extends FoundScope, Pick<PreparedUndo, 'point' | 'whyOnlyMissing'> {
  readonly request: UndoRequest;
  readonly ports: ClusterPorts;
  readonly state: PastState;
  /** If this is `null`, `whyOnlyMissing` must be set. */
  readonly log: UndoLog | null;
}

const LAST_REVISION_MS = 5_000;

/** @param stopped the keys whose mark the first phase has removed */
export async function putBack(
  undo: Undo,
  client: UndoClient,
  stopped: ReadonlySet<string>,
): Promise<Omit<UndoReport, 'stop'>> {
  const { request, ports, state, log, scope, point, etcdPrefixes, whyOnlyMissing } = undo;
  const { signal } = state;
  const checkPresent = async (): Promise<void> => {
    if (scope.kind === 'namespace') await checkPresentNamespace(scope, client, whyOnlyMissing, signal);
  };
  await checkPresent();

  const fit = new FitCheck({ state, client, etcdPrefixes });
  const selection = request.cascade ? await fit.cascade(undo.selection, request.prune) : undo.selection;
  if (request.beforeDeletion && log?.until === null)
    await awaitRevision(await client.revision(signal), log.guard);
  const past = await state.keys(selection);

  // With a prefix that was only guessed, a missing namespace may mean that the guess is wrong.
  const mayBeAbsent = request.prune && request.scope.etcdPrefix !== undefined;
  if (scope.kind === 'namespace')
    await checkPastNamespace(scope, past, { revision: point.revision, mayBeAbsent, hasLog: log !== null });

  const wanted =
    log === null
      ? keysWithoutLog(past, selection)
      : await findWantedKeys({ ...log, selection }, past, request);
  const file = await state.work.newFile('result');
  try {
    const choices = { ...request, ...wanted, stopped, isOnlyMissing: whyOnlyMissing !== null };
    const plan = await planUndo({ ...wanted, client, fit, choices, etcdPrefixes, file, signal });
    const { others, notCompared } = wanted;
    const isOwnArchive = log?.guard.isOwnArchive === true;
    const prepared = { scope, point, plan, others, notCompared, isOwnArchive, whyOnlyMissing };

    const found = plan.stages.flatMap(({ steps }) => steps.flatMap((step) => step.found ?? []));
    await protectVolumes(
      found.filter(({ isTerminating }) => isTerminating),
      { client, etcdPrefixes, protect: ports.protect, signal },
    );
    ports.preview(prepared);

    // A write is made only if its key has not changed since the plan, so no later value can be lost.
    const overwrites = log !== null && (plan.treatments.has('revert') || plan.treatments.has('prune'));
    if (overwrites) {
      const lost = 'so what this undo overwrites or deletes could be lost for good';
      await awaitArchived(await client.revision(signal), log.guard, lost);
    }

    const check = async (): Promise<void> => {
      checkQuota(plan, (await ports.view()).members);
      await checkPresent();
    };
    await check();
    if (plan.count === 0 || request.isDryRun || !(await ports.confirm(prepared)))
      return { ...prepared, done: null };

    await check();
    if (overwrites) await checkStillContinued(log.point, log.guard);
    return { ...prepared, done: await write(prepared, fit, undo) };
  } finally {
    await file.remove();
    await wanted.close();
  }
}

export async function auditEnd(
  notice: Omit<UndoNotice, 'command'>,
  point: UndoPoint,
  ports: ClusterPorts,
): Promise<void> {
  try {
    await ports.audit(notice, point);
  } catch (error) {
    ports.remark(`The audit log has the start of this undo, but not its end: ${describeError(error)}`);
  }
}

async function write(
  { plan, point, scope, isOwnArchive }: PreparedUndo,
  fit: FitCheck,
  { request, ports, state }: Undo,
): Promise<DoneUndo> {
  const { client, clock, remark } = ports;
  const { signal } = state;
  const before = await client.revision(signal);
  const revisionBefore = String(before);
  await ports.audit({ stage: 'writing', revisionBefore, keys: plan.count }, point);
  remark(`The cluster is at revision ${before}.`);
  const result: UndoResult = {
    outcomes: new Map(),
    leftOut: new Map(),
    deletedAgain: [],
    lastRevision: null,
  };
  const failure = await writeUndo(plan, { fit, startRevision: before }, result, { ...ports, signal }).then(
    () => null,
    (cause: unknown) => ({ cause }),
  );
  const written = WRITES.reduce((sum, kind) => sum + (result.outcomes.get(kind)?.count ?? 0), 0);
  await auditEnd(
    { stage: failure === null ? 'finished' : 'stopped', revisionBefore, keys: written },
    point,
    ports,
  );
  // A write that failed may have been applied all the same.
  const last =
    failure === null
      ? result.lastRevision
      : await withDeadline(clock, LAST_REVISION_MS, new AbortController().signal, (limited) =>
          client.revision(limited),
        ).catch(() => result.lastRevision);
  // What controllers have created since must not outlive a Namespace that is deleted again.
  const isWhole = (scope.kind === 'namespace' || request.cascade) && plan.bringsBackNamespace;
  const inverse =
    isOwnArchive && last !== null && last > before ? { to: before, until: isWhole ? undefined : last } : null;
  return { ...result, before, written, inverse, failure };
}
