import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import type { UndoClient } from '../../etcd/undo-port.ts';
import type { UndoNotice } from '../../protocol/api/undo.ts';
import { findScope, type GivenScope, type History } from '../history/history.ts';
import type { Scope } from '../history/selection.ts';
import type { VolumesAtStake } from '../history/volumes-at-stake.ts';
import { RestoreError } from '../restore/restore-error.ts';
import type { RestorePlan } from '../restore/restore-plan.ts';
import {
  type ArchiveGuard,
  type ArchiveView,
  awaitArchived,
  awaitRevision,
  coveredPoint,
} from './archive-guard.ts';
import { FitCheck } from './fit-check.ts';
import { asIfUnmarked, DeletionStop, protectVolumes, type Unmarking } from './stop-deletion.ts';
import type { TraceOptions } from './traced-keys.ts';
import { checkPastNamespace, checkPresentNamespace, checkQuota, type MemberSpace } from './undo-checks.ts';
import { UndoError } from './undo-error.ts';
import { planUndo, type UndoChoices, type UndoPlan, WRITES } from './undo-plan.ts';
import { type UndoResult, writeUndo } from './undo-writes.ts';
import { findWantedKeys, type WantedKeys } from './wanted-keys.ts';

export interface UndoRequest extends Omit<UndoChoices, 'until' | 'deletions' | 'stopped'> {
  readonly scope: GivenScope;
  /** Whether the objects that depend on the selected ones are selected too. */
  readonly cascade: boolean;
  readonly to: string;
  readonly until: string | undefined;
  readonly epoch: number | undefined;
  /** Selects the keys whose deletion began between the two moments, each with the value that it had then. */
  readonly beforeDeletion: boolean;
  readonly isDryRun: boolean;
}

/** The archive, the cluster, its scheduler, and the person who runs the undo. */
export interface UndoPorts {
  readonly history: History;
  readonly client: UndoClient;
  readonly clock: Clock;
  readonly view: () => Promise<ArchiveView & { readonly members: readonly MemberSpace[] }>;
  audit(notice: Omit<UndoNotice, 'command'>, point: RestorePlan): Promise<void>;
  readonly protect: (volumes: VolumesAtStake) => void;
  previewStop(planned: PlannedStop): void;
  confirmStop(planned: PlannedStop): Promise<boolean>;
  onStopped(keys: readonly string[]): void;
  preview(prepared: PreparedUndo): void;
  confirm(prepared: PreparedUndo): Promise<boolean>;
  readonly remark: (text: string) => void;
  readonly onProgress: (done: number, total: number) => void;
}

export interface PlannedStop {
  readonly scope: Scope;
  readonly point: RestorePlan;
  readonly unmarkings: readonly Unmarking[];
}

export interface PreparedUndo extends Pick<WantedKeys, 'others' | 'notCompared'> {
  readonly scope: Scope;
  readonly point: RestorePlan;
  readonly plan: UndoPlan;
  /** Whether the archive will have the cluster's present keys, which are needed to take the undo back. */
  readonly isOwnArchive: boolean;
}

export interface UndoReport extends PreparedUndo {
  /** `null` if no write was tried. */
  readonly done: DoneUndo | null;
  /** `null` if no deletion was under way. `hasLasted` is `null` in a dry run. */
  readonly stop: { readonly keys: readonly string[]; readonly hasLasted: boolean | null } | null;
}

interface DoneUndo extends UndoResult {
  /** The cluster's revision before the first write. */
  readonly before: bigint;
  readonly written: number;
  /** The moments of the undo that takes this one back, or `null` if there is none. */
  readonly inverse: { readonly to: bigint; readonly until: bigint | undefined } | null;
  /** Why the undo has stopped half-way. */
  readonly failure: { readonly cause: unknown } | null;
}

const LAST_REVISION_MS = 5_000;

/** What both phases of an undo work on. */
interface Undo extends TraceOptions {
  readonly request: UndoRequest;
  readonly ports: UndoPorts;
  readonly guard: ArchiveGuard;
  readonly scope: Scope;
}

/**
 * Stops the deletions that are under way, and then puts back what is missing. Each phase is shown, checked, and carried
 * out if it is confirmed. Returns `null` if the first is declined. Rejects only before the first key comes back.
 */
export async function runUndo(request: UndoRequest, ports: UndoPorts): Promise<UndoReport | null> {
  const undo = await resolveUndo(request, ports);
  const { client, protect } = ports;
  const stop = new DeletionStop({ ...undo, client, protect, cascade: request.cascade });

  const unmarkings = await stop.plan();
  if (unmarkings.length === 0) return { ...(await putBack(undo, client, new Set())), stop: null };

  const planned = { scope: undo.scope, point: undo.point, unmarkings };
  ports.previewStop(planned);
  if (request.isDryRun) {
    const keys = new Set(unmarkings.map(({ object }) => object.key));
    const report = await putBack(undo, asIfUnmarked(client, unmarkings), keys);
    return { ...report, stop: { keys: [...keys], hasLasted: null } };
  }
  if (!(await ports.confirmStop(planned))) return null;

  await stopDeletion(stop, unmarkings.length, undo);
  const report = await putBack(undo, client, stop.stopped).catch((cause: unknown) => {
    throw unfinished('the deletion is stopped, but no missing key has come back', cause);
  });
  const hasLasted = await stop.removeMarks().then(
    (wasMarked) => !wasMarked,
    () => false,
  );
  return { ...report, stop: { keys: [...stop.stopped], hasLasted } };
}

async function resolveUndo(request: UndoRequest, ports: UndoPorts): Promise<Undo> {
  const { history, client } = ports;
  const isOwnArchive = (await ports.view()).archive?.id === history.archive.id;
  const guard = { ...ports, isOwnArchive };
  const known = await client.revision(history.signal);

  const point = await coveredPoint({ moment: request.to, epoch: request.epoch }, known, guard);
  const found = await findScope(request.scope, history, { ...point, needsPrefixes: true });
  const undo = { ...found, request, ports, guard, history, point };
  if (request.until === undefined) return { ...undo, until: null };

  const { epoch } = point.ancestry.epoch.document;
  const { revision: until } = await coveredPoint({ moment: request.until, epoch }, known, guard);
  if (until <= point.revision) {
    throw new RestoreError(
      'bad-target',
      `--until is revision ${until}, which is not after revision ${point.revision} of --to`,
    );
  }
  return { ...undo, until };
}

async function stopDeletion(stop: DeletionStop, keys: number, undo: Undo): Promise<void> {
  const { ports, point, history } = undo;
  const revisionBefore = String(await ports.client.revision(history.signal));
  await ports.audit({ stage: 'writing', revisionBefore, keys }, point);
  ports.remark('Removing the marks, until Kubernetes has marked and deleted nothing more for some seconds.');

  let isQuiet = false;
  try {
    isQuiet = await stop.run();
  } catch (cause) {
    if (stop.stopped.size === 0) throw cause;
    throw unfinished('marks were removed, but the deletion may still be under way', cause);
  } finally {
    const stage = isQuiet ? 'finished' : 'stopped';
    await auditEnd({ stage, revisionBefore, keys: stop.stopped.size }, point, ports);
  }

  if (!isQuiet) {
    throw new UndoError(
      'unfinished',
      'the deletion is still under way: objects are marked or deleted again and again',
      {
        hint: 'Give the volumes the policy Retain. Stop whatever repeats the deletion, such as a GitOps controller, and run this command again.',
      },
    );
  }
  ports.onStopped([...stop.stopped]);
}

function unfinished(state: string, cause: unknown): UndoError {
  return new UndoError('unfinished', `${state}: ${describeError(cause)}`, {
    cause,
    hint: 'Remove the cause, and run this command again.',
  });
}

/** The second phase. @param stopped the keys whose mark the first phase has removed */
async function putBack(
  undo: Undo,
  client: UndoClient,
  stopped: ReadonlySet<string>,
): Promise<Omit<UndoReport, 'stop'>> {
  const { request, ports, guard, history, scope, point, etcdPrefixes } = undo;
  const { signal } = history;
  const checkPresent = async (): Promise<void> => {
    if (scope.kind === 'namespace') await checkPresentNamespace(scope, client, signal);
  };
  await checkPresent();

  const fit = new FitCheck({ history, point, client, etcdPrefixes });
  const selection = request.cascade ? await fit.cascade(undo.selection, request.prune) : undo.selection;
  if (request.beforeDeletion && undo.until === null)
    await awaitRevision(await client.revision(signal), guard);
  const past = await history.keysAt(point, selection);

  // With a prefix that was only guessed, a missing namespace may mean that the guess is wrong.
  const mayBeAbsent = request.prune && request.scope.etcdPrefix !== undefined;
  if (scope.kind === 'namespace')
    await checkPastNamespace(scope, past, { revision: point.revision, mayBeAbsent });

  const wanted = await findWantedKeys({ ...undo, selection }, past, request);
  const file = await history.work.newFile('result');
  try {
    const choices = { ...request, ...wanted, stopped };
    const plan = await planUndo({ ...wanted, client, fit, choices, etcdPrefixes, file, signal });
    const { others, notCompared } = wanted;
    const prepared = { scope, point, plan, others, notCompared, isOwnArchive: guard.isOwnArchive };

    const found = plan.stages.flatMap(({ steps }) => steps.flatMap((step) => step.found ?? []));
    await protectVolumes(
      found.filter(({ isTerminating }) => isTerminating),
      { ...undo, client, protect: ports.protect },
    );
    ports.preview(prepared);

    // A write is made only if its key has not changed since the plan, so no later value can be lost.
    if (plan.treatments.has('revert') || plan.treatments.has('prune')) {
      const lost = 'so what this undo overwrites or deletes could be lost for good';
      await awaitArchived(await client.revision(signal), guard, lost);
    }

    const check = async (): Promise<void> => {
      checkQuota(plan, (await ports.view()).members);
      await checkPresent();
    };
    await check();
    if (plan.count === 0 || request.isDryRun || !(await ports.confirm(prepared)))
      return { ...prepared, done: null };

    await check();
    return { ...prepared, done: await write(prepared, { fit, cascade: request.cascade }, ports) };
  } finally {
    await file.remove();
    await wanted.close();
  }
}

async function auditEnd(
  notice: Omit<UndoNotice, 'command'>,
  point: RestorePlan,
  ports: UndoPorts,
): Promise<void> {
  try {
    await ports.audit(notice, point);
  } catch (error) {
    ports.remark(`The audit log has the start of this undo, but not its end: ${describeError(error)}`);
  }
}

async function write(
  { plan, point, scope, isOwnArchive }: PreparedUndo,
  { fit, cascade }: { readonly fit: FitCheck; readonly cascade: boolean },
  ports: UndoPorts,
): Promise<DoneUndo> {
  const { client, clock, remark } = ports;
  const { signal } = ports.history;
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
  const isWhole = (scope.kind === 'namespace' || cascade) && plan.bringsBackNamespace;
  const inverse =
    isOwnArchive && last !== null && last > before ? { to: before, until: isWhole ? undefined : last } : null;
  return { ...result, before, written, inverse, failure };
}

/** Whether a key that should be back is not, for another reason than somebody's later write or an ended lease. */
export function fallsShort({ plan, done, stop }: UndoReport): boolean {
  if (plan.leftOut.size > 0 || plan.treatments.has('marked') || stop?.hasLasted === false) return true;
  return (['tooLarge', 'unsafe', 'stillMarked', 'deletedAgain'] as const).some((kind) =>
    done?.outcomes.has(kind),
  );
}
