import type { ClusterOrigin } from '../cluster-origin.ts';
import { findMovedCluster } from '../released-sentences.ts';
import type { ClusterRecord } from './cluster-record.ts';
import type { RecoveryReport } from './recovery.ts';

/** Returns `undefined` if the origin is unknown, or not decided yet (rule M9). */
export function clusterOriginOf({
  move,
  epoch,
  recoveries,
}: Pick<ClusterRecord, 'move' | 'epoch' | 'recoveries'>): ClusterOrigin | undefined {
  if (move?.clusterId != null) return { movedFrom: move.clusterId };
  if (epoch.source.kind === 'bootstrap') return epoch.phase === 'preparing' ? undefined : { movedFrom: null };
  return recoveries.flatMap((report) => originIn(report) ?? []).at(-1);
}

function originIn({ kind, reason, result }: RecoveryReport): ClusterOrigin | undefined {
  if (result === null) return undefined;
  if (result.file.clusterOrigin !== undefined || kind !== 'move-in') return result.file.clusterOrigin;
  const movedFrom = findMovedCluster(reason);
  return movedFrom === undefined ? undefined : { movedFrom };
}
