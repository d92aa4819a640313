import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import type { UndoClient } from '../../etcd/undo-port.ts';
import type { UndoNotice } from '../../protocol/api/undo.ts';
import { changedKeysIn } from '../history/changed-keys.ts';
import { findScope, type GivenScope, type History } from '../history/history.ts';
import type { Scope, Selection } from '../history/selection.ts';
import { RestoreError } from '../restore/restore-error.ts';
import type { RestorePlan } from '../restore/restore-plan.ts';
import { type ArchiveGuard, type ArchiveView, awaitArchived, coveredPoint } from './archive-guard.ts';
import { FitCheck } from './fit-check.ts';
import { checkPastNamespace, checkPresentNamespace, checkQuota, type MemberSpace } from './undo-checks.ts';
import { planUndo, type UndoChoices, type UndoPlan, WRITES } from './undo-plan.ts';
import { type UndoResult, writeUndo } from './undo-writes.ts';

export interface UndoRequest extends Omit<UndoChoices, 'until'> {
  readonly scope: GivenScope;
  /** Whether the objects that depend on the selected ones are selected too. */
  readonly cascade: boolean;
  readonly to: string;
  readonly until: string | undefined;
  readonly epoch: number | undefined;
}

/** The archive, the cluster, its scheduler, and the person who runs the undo. */
export interface UndoPorts {
  readonly history: History;
  readonly client: UndoClient;
  readonly clock: Clock;
  readonly view: () => Promise<ArchiveView & { readonly members: readonly MemberSpace[] }>;
  audit(notice: Omit<UndoNotice, 'command'>, point: RestorePlan): Promise<void>;
  preview(prepared: PreparedUndo): void;
  confirm(prepared: PreparedUndo): Promise<boolean>;
  readonly remark: (text: string) => void;
  readonly onProgress: (done: number, total: number) => void;
}

export interface PreparedUndo {
  readonly scope: Scope;
  readonly point: RestorePlan;
  readonly plan: UndoPlan;
  /** Whether the archive will have the cluster's present keys, which are needed to take the undo back. */
  readonly isOwnArchive: boolean;
}

export interface UndoReport extends PreparedUndo {
  /** `null` if no write was tried. */
  readonly done: DoneUndo | null;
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

/** Plans an undo, shows it, checks it, and carries it out if it is confirmed. Rejects only before the first write. */
export async function runUndo(request: UndoRequest, ports: UndoPorts): Promise<UndoReport> {
  const { history, client } = ports;
  const { signal } = history;
  const isOwnArchive = (await ports.view()).archive?.id === history.archive.id;
  const guard = { ...ports, isOwnArchive };
  const known = await client.revision(signal);
  const point = await coveredPoint({ moment: request.to, epoch: request.epoch }, known, guard);
  const found = await findScope(request.scope, history, { ...point, needsPrefixes: true });
  const { scope, etcdPrefixes } = found;
  const checkPresent = async (): Promise<void> => {
    if (scope.kind === 'namespace') await checkPresentNamespace(scope, client, signal);
  };
  await checkPresent();
  const fit = new FitCheck({ history, point, client, etcdPrefixes });
  const selection = request.cascade ? await fit.cascade(found.selection, request.prune) : found.selection;
  const until =
    request.until === undefined
      ? null
      : await changedUntil(request.until, { point, known, selection }, guard);
  const past = await history.keysAt(point, selection);
  // With a prefix that was only guessed, a missing namespace may mean that the guess is wrong.
  const mayBeAbsent = request.prune && request.scope.etcdPrefix !== undefined;
  if (scope.kind === 'namespace')
    await checkPastNamespace(scope, past, { revision: point.revision, mayBeAbsent });
  const file = await history.work.newFile('result');
  try {
    const choices = { ...request, until };
    const plan = await planUndo({ client, fit, past, selection, choices, etcdPrefixes, file, signal });
    const prepared = { scope, point, plan, isOwnArchive };
    ports.preview(prepared);
    // A write is made only if its key has not changed since the plan, so no later value can be lost.
    if (plan.treatments.has('revert') || plan.treatments.has('prune'))
      await awaitArchived(await client.revision(signal), guard);
    const check = async (): Promise<void> => {
      checkQuota(plan, (await ports.view()).members);
      await checkPresent();
    };
    await check();
    if (plan.count === 0 || !(await ports.confirm(prepared))) return { ...prepared, done: null };
    await check();
    return { ...prepared, done: await write(prepared, { fit, cascade: request.cascade }, ports) };
  } finally {
    await file.remove();
  }
}

/** Collects the keys that changed after the point, up to a later moment. */
async function changedUntil(
  moment: string,
  { point, known, selection }: { point: RestorePlan; known: bigint; selection: Selection },
  guard: ArchiveGuard,
): Promise<UndoChoices['until']> {
  const { epoch } = point.ancestry.epoch.document;
  const { ancestry, revision } = await coveredPoint({ moment, epoch }, known, guard);
  if (revision <= point.revision)
    throw new RestoreError(
      'bad-target',
      `--until is revision ${revision}, which is not after revision ${point.revision} of --to`,
    );
  const span = { after: point.revision, last: revision };
  return { revision, existed: await changedKeysIn(span, ancestry, selection, guard.history) };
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
  await ports
    .audit({ stage: failure === null ? 'finished' : 'stopped', revisionBefore, keys: written }, point)
    .catch((error: unknown) =>
      remark(`The audit log has the start of this undo, but not its end: ${describeError(error)}`),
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
export const fallsShort = ({ plan, done }: UndoReport): boolean =>
  plan.leftOut.size > 0 ||
  (['tooLarge', 'unsafe', 'deletedAgain'] as const).some((kind) => done?.outcomes.has(kind));
