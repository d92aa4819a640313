import { DAY_MS } from '../../base/duration.ts';
import type { TaskEnd } from '../../protocol/record/seat.ts';
import type { Pass } from '../pass.ts';

export function isMemoryKill(end: TaskEnd | null): end is TaskEnd & { readonly reason: typeof MEMORY_LIMIT } {
  return end?.reason === MEMORY_LIMIT;
}

const MEMORY_LIMIT = 'REASON_CONTAINER_LIMITATION_MEMORY';

/** A relaunch forgets why the last task ended. A kill for memory is remembered for a day, or until all members have more. */
export function noteMemoryKills({ record, seen }: Pass): void {
  const leastMb = Math.min(...record.seats.map(({ resources }) => resources.memMb));
  const kills = record.seats.flatMap(({ id, taskEnd, resources: { memMb } }) => {
    const kill = isMemoryKill(taskEnd) ? { atMs: taskEnd.atMs, memMb } : record.memoryKills?.[id];
    const isCurrent = kill !== undefined && kill.memMb >= leastMb && seen.wallMs - kill.atMs < DAY_MS;
    return isCurrent ? [[id, kill] as const] : [];
  });
  if (kills.length === 0) delete record.memoryKills;
  else record.memoryKills = Object.fromEntries(kills);
}
