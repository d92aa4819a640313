import type { Finding } from '../../assessment/problems.ts';
import { formatAge } from '../../base/duration.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { wasKilled } from '../../protocol/released-sentences.ts';
import { memorySharesOf } from '../tasks/member-task.ts';
import type { SchedulerSnapshot } from './snapshot.ts';

/* Warnings about members that have run out of memory, or soon will. */

/** A member that is down this long after a kill for memory has another problem. Relaunches are never further apart. */
const KILL_EXPLAINS_MS = 11 * 60_000;

export function memoryKillWarningsOf({
  record,
  decision,
  atMs,
}: Pick<SchedulerSnapshot, 'record' | 'decision' | 'atMs'>): readonly Finding[] {
  return (record?.seats ?? []).flatMap(({ id, slot, resources }): Finding[] => {
    const member = decision?.members.find(({ seat }) => seat === id);
    const kill = record?.memoryKills?.[id];
    const limit = `its ${(kill ?? resources).memMb} MiB of memory (--mem)`;
    if (kill !== undefined) {
      const ageMs = Math.max(0, atMs - kill.atMs);
      const code = member?.healthy !== true && ageMs < KILL_EXPLAINS_MS ? 'out-of-memory' : 'memory-low';
      return [{ code, slot, message: `Mesos killed ${slot} ${formatAge(ageMs)} ago for exceeding ${limit}` }];
    }
    if (member?.status == null || !keepsBeingKilled(member.status)) return [];
    const message = `the etcd of ${slot} keeps being killed, probably for exceeding ${limit}`;
    return [{ code: 'out-of-memory', slot, message }];
  });
}

/** If the kernel kills only etcd, as it does in Docker, nobody is told why. */
function keepsBeingKilled({ etcd, problem, dataProblem }: MemberStatus): boolean {
  if (problem === null || dataProblem !== null || etcd?.lastExit == null || etcd.restarts < 2) return false;
  // The last exit stays the problem until etcd serves clients, which it may not do for want of a quorum.
  if (etcd.servesPeers) return false;
  return wasKilled(problem) || etcd.lastExit.line.includes('out of memory');
}

/** The resident size says nothing, because it includes the mapped database, which the kernel can drop. */
const HEAP = /^go_memstats_heap_alloc_bytes (\S+)$/m;
const IN_USE = /^etcd_mvcc_db_total_size_in_use_in_bytes (\S+)$/m;
/** A reading includes garbage, so only the lowest of this many counts. */
const READINGS = 4;
/** The share of etcd's memory that its heap may fill. */
const HEAP_SHARE = 0.8;
/** The warning ends at this share of the need at which it began. */
const RELIEF = 0.875;

interface Heap {
  readonly readingsMb: readonly number[];
  readonly databaseMb: number;
  readonly isHigh: boolean;
}

/** Follows the heap of each member's etcd. The scheduler's decisions never see this. */
export interface HeapWatch {
  /** @param metrics what the seat's etcd has answered to `/metrics` */
  note(seat: Seat, metrics: string): void;
  warnings(): readonly Finding[];
}

export function createHeapWatch(seats: () => readonly Seat[]): HeapWatch {
  /** Keyed by task. */
  const heaps = new Map<string, Heap>();
  return {
    note({ task, resources }, metrics) {
      for (const known of heaps.keys()) if (seats().every((seat) => seat.task !== known)) heaps.delete(known);
      const heapMb = Number(HEAP.exec(metrics)?.[1]) / 1024 ** 2;
      if (Number.isNaN(heapMb)) return;
      const before = heaps.get(task);
      const readingsMb = [...(before?.readingsMb ?? []), heapMb].slice(-READINGS);
      const [liveMb, databaseMb] = [
        Math.min(...readingsMb),
        Number(IN_USE.exec(metrics)?.[1] ?? 0) / 1024 ** 2,
      ];
      // Each compaction reads the whole database. If that is not in the cache, writes time out.
      const neededMb = Math.max(liveMb / HEAP_SHARE, liveMb + databaseMb);
      const limitMb = (before?.isHigh === true ? RELIEF : 1) * memorySharesOf(resources.memMb).etcdMb;
      heaps.set(task, {
        readingsMb,
        databaseMb,
        isHigh: readingsMb.length === READINGS && neededMb >= limitMb,
      });
    },
    warnings: () =>
      seats().flatMap(({ task, slot, resources: { memMb } }) => {
        const heap = heaps.get(task);
        if (heap?.isHigh !== true) return [];
        const message =
          `the etcd of ${slot} uses ${Math.round(Math.min(...heap.readingsMb))} MiB of memory and needs ` +
          `${Math.round(heap.databaseMb)} MiB to cache its database, but --mem ${memMb} leaves it ${memorySharesOf(memMb).etcdMb} MiB`;
        return [{ code: 'memory-low', slot, message }];
      }),
  };
}
