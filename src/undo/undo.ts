import { describeError } from '../base/errors.ts';
import { checkStillContinued } from './archive-guard.ts';
import type { Snapshot } from './history/snapshot.ts';
import type { ClusterPorts, SnapshotPorts, UndoPorts, UndoReport } from './ports.ts';
import { auditEnd, putBack } from './put-back.ts';
import type { UndoRequest } from './request.ts';
import { checkArchiveCluster, checkSnapshotCluster } from './same-cluster.ts';
import { type Selected, selectInArchive, selectInSnapshot } from './select.ts';
import { asIfUnmarked, DeletionStop } from './stop-deletion.ts';
import { UndoError } from './undo-error.ts';

/** Puts back the keys of a snapshot file that are missing now. Rejects only before the first key comes back. */
export async function runSnapshotUndo(
  request: UndoRequest,
  snapshot: Snapshot,
  ports: SnapshotPorts,
): Promise<UndoReport> {
  await checkSnapshotCluster(request, snapshot, ports);
  const selected = await selectInSnapshot(request, snapshot, ports);
  return { ...(await putBack(selected, ports, new Set())), stop: null };
}

/**
 * Stops the deletions that are under way, and then puts back what is missing. Each phase is shown, checked, and carried
 * out if it is confirmed. Returns `null` if the first is declined. Rejects only before the first key comes back.
 */
export async function runUndo(request: UndoRequest, ports: UndoPorts): Promise<UndoReport | null> {
  await checkArchiveCluster(request, ports);
  const selected = await selectInArchive(request, ports);
  const { scope, selection, exceptions, reach, etcdPrefixes, whyOnlyMissing } = selected;
  const { guard, point, until } = selected.log;
  const { history, client, protect } = ports;
  const stop = new DeletionStop({
    history,
    point,
    until,
    selection,
    exceptions,
    etcdPrefixes,
    guard,
    client,
    protect,
    reach,
  });

  const unmarkings = whyOnlyMissing === null ? await stop.plan() : [];
  if (unmarkings.length === 0) return { ...(await putBack(selected, ports, new Set())), stop: null };

  const planned = { scope, point, etcdPrefixes, unmarkings };
  ports.previewStop(planned);
  if (request.isDryRun) {
    const keys = new Set(unmarkings.map(({ object }) => object.key));
    const report = await putBack(selected, { ...ports, client: asIfUnmarked(client, unmarkings) }, keys);
    return { ...report, stop: { keys: [...keys], hasLasted: null } };
  }
  if (!(await ports.confirmStop(planned))) return null;

  await checkStillContinued(guard);
  await stopDeletion(stop, unmarkings.length, selected, ports);
  const report = await putBack(selected, ports, stop.stopped).catch((cause: unknown) => {
    throw unfinished('the deletion is stopped, but no missing key has come back', cause);
  });
  const hasLasted = await stop.removeMarks().then(
    (wasMarked) => !wasMarked,
    () => false,
  );
  return { ...report, stop: { keys: [...stop.stopped], hasLasted } };
}

async function stopDeletion(
  stop: DeletionStop,
  keys: number,
  { point, state, etcdPrefixes }: Selected,
  ports: ClusterPorts,
): Promise<void> {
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
  ports.onStopped([...stop.stopped], etcdPrefixes);
}

function unfinished(state: string, cause: unknown): UndoError {
  return new UndoError('unfinished', `${state}: ${describeError(cause)}`, {
    cause,
    hint: 'Remove the cause, and run this command again.',
  });
}
