import { compareUint64 } from '../../protocol/identifiers.ts';
import type { LogReading } from '../../protocol/recovery/jobs.ts';
import type { KnownVolume } from '../volume-state.ts';
import type { RecoveryDisk } from './recovery-disk.ts';

/** Reads the WAL of the volume's newest epoch, and checks it against the stored IDs and log position. */
export async function readOwnLog(
  disk: RecoveryDisk,
  known: KnownVolume,
  signal: AbortSignal,
): Promise<LogReading> {
  const { identity, floor, trouble, dataTrouble } = known;
  const unusable = (damage: string): LogReading => ({ last: null, damage });
  if (identity === null) return unusable(trouble?.message ?? 'the volume holds no data');
  if (!identity.started) return unusable(`etcd has never run on this volume in epoch ${identity.epoch}`);
  if (dataTrouble?.dataProblem === 'data-foreign') return unusable(dataTrouble.message);
  const log = await disk.readLog(identity.epoch, signal);
  for (const [key, name] of [
    ['clusterId', 'cluster'],
    ['memberId', 'member'],
  ] as const) {
    if (log[key] !== null && identity[key] !== null && log[key] !== identity[key]) {
      return unusable(`the log belongs to etcd ${name} ${log[key]}, not to ${identity[key]}`);
    }
  }
  const { last, damage } = log.reading;
  if (last === null || damage !== null) return log.reading;
  if (floor !== null && compareUint64(last.index, floor.index) < 0) {
    return { last, damage: `the log ends at index ${last.index}, but the member had reached ${floor.index}` };
  }
  return { last, damage: dataTrouble?.dataProblem === 'data-rolled-back' ? dataTrouble.message : null };
}
