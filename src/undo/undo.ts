import { RestoreError } from '../backup/restore/restore-error.ts';
import type { RestorePlan } from '../backup/restore/restore-plan.ts';
import { describeError } from '../base/errors.ts';
import { type ArchiveGuard, checkStillContinued, coveredPoint, whyNoOverwrite } from './archive-guard.ts';
import { findScope, stateAt } from './history/history.ts';
import { findSnapshotScope, type Snapshot } from './history/snapshot.ts';
import type { ClusterPorts, UndoPorts, UndoReport, UndoRequest } from './ports.ts';
import { auditEnd, putBack, type Undo, type UndoLog } from './put-back.ts';
import { asIfUnmarked, DeletionStop, protectSelectedVolumes } from './stop-deletion.ts';
import { UndoError } from './undo-error.ts';

interface ArchiveUndo extends Undo {
  readonly log: UndoLog;
}

/** Puts back the keys of a snapshot file that are missing now. Rejects only before the first key comes back. */
export async function runSnapshotUndo(
  request: UndoRequest,
  snapshot: Snapshot,
  ports: ClusterPorts,
): Promise<UndoReport> {
  const found = await findSnapshotScope(request.scope, snapshot, true);
  await protectSelectedVolumes(found.selection, { ...found, ...ports, signal: snapshot.signal });

  const whyOnlyMissing =
    'a snapshot file has no backup of the present values, and does not say which cluster it is from';
  const undo = { ...found, request, ports, point: snapshot, state: snapshot, log: null, whyOnlyMissing };
  return { ...(await putBack(undo, ports.client, new Set())), stop: null };
}

/**
 * Stops the deletions that are under way, and then puts back what is missing. Each phase is shown, checked, and carried
 * out if it is confirmed. Returns `null` if the first is declined. Rejects only before the first key comes back.
 */
export async function runUndo(request: UndoRequest, ports: UndoPorts): Promise<UndoReport | null> {
  const undo = await resolveUndo(request, ports);
  const { client, protect } = ports;
  const { log } = undo;
  const stop = new DeletionStop({ ...log, client, protect, cascade: request.cascade });

  const unmarkings = undo.whyOnlyMissing === null ? await stop.plan() : [];
  if (unmarkings.length === 0) return { ...(await putBack(undo, client, new Set())), stop: null };

  const planned = { scope: undo.scope, point: log.point, unmarkings };
  ports.previewStop(planned);
  if (request.isDryRun) {
    const keys = new Set(unmarkings.map(({ object }) => object.key));
    const report = await putBack(undo, asIfUnmarked(client, unmarkings), keys);
    return { ...report, stop: { keys: [...keys], hasLasted: null } };
  }
  if (!(await ports.confirmStop(planned))) return null;

  await checkStillContinued(log.point, log.guard);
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

async function resolveUndo(request: UndoRequest, ports: UndoPorts): Promise<ArchiveUndo> {
  const { history, client } = ports;
  const { signal } = history;
  let guard = await createGuard(ports);
  const known = await client.revision(signal);

  const point = await coveredPoint({ moment: request.to, epoch: request.epoch }, known, guard);
  const found = await findScope(request.scope, history, { ...point, needsPrefixes: true });
  const until = await resolveUntil(request, point, known, guard);

  let whyOnlyMissing: string | null = null;
  if (ports.checkContinuity !== undefined) {
    // The volumes cannot wait for a follower.
    await protectSelectedVolumes(found.selection, { ...found, ...ports, signal });
    whyOnlyMissing = await whyNoOverwrite(point, known, guard);
    guard = { ...guard, isOwnArchive: whyOnlyMissing === null };
  }

  const log = { ...found, history, point, until, guard };
  return { ...found, request, ports, point, state: stateAt(history, point), log, whyOnlyMissing };
}

async function createGuard(ports: UndoPorts): Promise<ArchiveGuard> {
  if (ports.checkContinuity === undefined)
    return { ...ports, isOwnArchive: (await ports.view()).archive?.id === ports.history.archive.id };

  const { kind } = await ports.checkContinuity(ports.history, null);
  return { ...ports, isOwnArchive: kind !== 'other', view: async () => ({ archive: null }) };
}

async function resolveUntil(
  request: UndoRequest,
  point: RestorePlan,
  known: bigint,
  guard: ArchiveGuard,
): Promise<bigint | null> {
  if (request.until === undefined) return null;

  const { epoch } = point.ancestry.epoch.document;
  const { revision: until } = await coveredPoint({ moment: request.until, epoch }, known, guard);
  if (until <= point.revision) {
    throw new RestoreError(
      'bad-target',
      `--until is revision ${until}, which is not after revision ${point.revision} of --to`,
    );
  }
  return until;
}

async function stopDeletion(stop: DeletionStop, keys: number, undo: Undo): Promise<void> {
  const { ports, point, state } = undo;
  const revisionBefore = String(await ports.client.revision(state.signal));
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

/** Whether a key that should be back is not, for another reason than somebody's later write or an ended lease. */
export function fallsShort({ plan, done, stop }: UndoReport): boolean {
  if (plan.leftOut.size > 0 || stop?.hasLasted === false) return true;
  if (plan.treatments.has('marked') || plan.treatments.has('notArchived')) return true;
  return (['tooLarge', 'unsafe', 'stillMarked', 'deletedAgain'] as const).some((kind) =>
    done?.outcomes.has(kind),
  );
}
