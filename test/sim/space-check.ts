import { orderSchema, type SignedOrder } from '../../src/protocol/orders.ts';
import type { SpaceRecord } from '../../src/protocol/record/open-changes.ts';
import type { EtcdProcess } from './model-etcd.ts';
import { inUseOf } from './model-store.ts';

/** Part of the quota. If more is in use, only an operator may disarm the alarm. */
const FULL = 0.8;

export interface SpaceCheckOptions {
  readonly running: () => Iterable<EtcdProcess>;
  /** The stored state of the database maintenance. */
  readonly space: () => SpaceRecord | null;
  /** Number of revisions before the newest one that a compaction of a full database must keep. */
  readonly keepRevisions: number;
}

/** Checks what is done about a full database, by the results of orders. */
export interface SpaceCheck {
  /** Call it when a supervisor has carried out an order. Returns what is wrong about that; `null` if nothing is. */
  done(signed: SignedOrder): string | null;
}

export function createSpaceCheck({ running, space, keepRevisions }: SpaceCheckOptions): SpaceCheck {
  return {
    done(signed) {
      const order = orderSchema.parse(JSON.parse(signed.order));
      const all = [...running()];
      if (order.kind === 'compact') {
        // If the database is not full, only revisions older than --auto-compaction-retention are compacted, even if few
        // remain.
        if (space() === null) return null;
        const newest = Math.max(0, ...all.map(({ data }) => data.store.revision));
        const { revision } = order.args;
        return Number(revision) <= newest - keepRevisions
          ? null
          : `space violated: revision ${revision} was compacted, but the newest is ${newest}, and ${keepRevisions} must be kept`;
      }
      if (order.kind !== 'disarm' || order.args.alarm !== 'NOSPACE') return null;
      // An operator may disarm it.
      if (space()?.disarm?.alarm === 'NOSPACE' || all.length === 0) return null;
      // An unreachable member may have a larger database.
      const isFull = all.every(
        ({ data, commandLine }) => inUseOf(data.store) >= FULL * commandLine.quotaBytes,
      );
      return isFull ? 'space violated: the alarm NOSPACE was disarmed, but every database is full' : null;
    },
  };
}
