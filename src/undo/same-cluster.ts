import { type Archive, scanEpochs } from '../backup/log/archive.ts';
import type { Snapshot } from './history/snapshot.ts';
import type { SnapshotPorts, UndoPorts } from './ports.ts';
import type { UndoRequest } from './request.ts';
import { UndoError } from './undo-error.ts';

/*
 * An undo writes to no other cluster than its backup's, unless the operator has named that one (rule D4). The data
 * cannot decide this, because a copy for staging has the same.
 */

export async function checkArchiveCluster(request: UndoRequest, ports: UndoPorts): Promise<void> {
  const { archive, signal } = ports.history;
  const present = await ports.client.clusterId(signal);
  if (isNamed(request, present)) return;

  // A cluster keeps its archive when it gets a new ID, also before the new epoch is recorded.
  const view = await ports.view();
  if (view.archive?.id === archive.id) return;

  const recorded = await readClusterIds(archive, signal);
  const own = [present, ...(view.earlierClusterIds ?? [])];
  // An archive without an epoch has nothing to write, and the next step says why.
  if (recorded.length === 0 || recorded.some((id) => own.includes(id))) return;

  throw refusal(`the archive is of cluster ${recorded.at(-1)}`, present);
}

export async function checkSnapshotCluster(
  request: UndoRequest,
  snapshot: Snapshot,
  ports: SnapshotPorts,
): Promise<void> {
  const present = await ports.client.clusterId(snapshot.signal);
  if (isNamed(request, present)) return;

  const { earlierClusterIds = [] } = await ports.view();
  const mayBeOwn = await snapshot.mayBeOf([present, ...earlierClusterIds]);
  if (mayBeOwn === null) throw refusal('the snapshot has no members that would tell its cluster', present);
  if (mayBeOwn) return;

  // Without a scheduler, only the archive remembers the ID from before a restore.
  const recorded = await ports.archivedClusterIds();
  if (recorded.includes(present) && (await snapshot.mayBeOf(recorded))) return;

  throw refusal('the snapshot has the members of another cluster', present);
}

/** One for each epoch, the oldest first. */
export async function readClusterIds(archive: Archive, signal: AbortSignal): Promise<string[]> {
  const { sound } = await scanEpochs(archive, signal);
  return sound.map(({ document }) => document.clusterId);
}

/** The operator's word holds for one cluster, so it also keeps the undo out of the backup's own. */
function isNamed({ otherClusterId }: UndoRequest, present: string): boolean {
  if (otherClusterId === undefined) return false;
  if (otherClusterId === present) return true;

  throw refusal(`--into-other-cluster names cluster ${otherClusterId}`, present);
}

function refusal(source: string, present: string): UndoError {
  return new UndoError('wrong-cluster', `${source}, but this undo would write to cluster ${present}`, {
    hint: `Nothing was changed. Check which cluster and which backup the command names. If you do mean this cluster, use --into-other-cluster ${present}`,
  });
}
