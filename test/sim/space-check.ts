import { orderSchema, type SignedOrder } from '../../src/protocol/orders.ts';
import type { SpaceRecord } from '../../src/protocol/record/open-changes.ts';
import type { EtcdProcess } from './model-etcd.ts';
import { hasAlarm, inUseOf } from './model-store.ts';

/** The fraction of the quota above which only an operator may disarm the alarm. */
const FULL = 0.8;

export interface SpaceCheckOptions {
  readonly running: () => Iterable<EtcdProcess>;
  /** The stored state of the database maintenance. */
  readonly space: () => SpaceRecord | null;
  /** The number of past revisions that must be kept when a full database is compacted. */
  readonly keepRevisions: number;
}

/** Checks how the scheduler handles a full database by inspecting the executed orders. */
export interface SpaceCheck {
  /** Called when a supervisor has executed an order. Returns the violation, or `null` if there is none. */
  done(signed: SignedOrder): string | null;
  /** Whether a database is so near its quota that a compaction need not wait for the archive. */
  isNearlyFull(): boolean;
}

export function createSpaceCheck({ running, space, keepRevisions }: SpaceCheckOptions): SpaceCheck {
  /** Whether a database has stayed full after a compaction that kept the revisions. */
  let hasKeepingFailed = false;
  return {
    isNearlyFull: () =>
      [...running()].some(
        ({ data, commandLine }) =>
          hasAlarm(data.store, 'NOSPACE') || data.store.fileBytes >= FULL * commandLine.quotaBytes,
      ),
    done(signed) {
      const order = orderSchema.parse(JSON.parse(signed.order));
      const all = [...running()];
      if (order.kind === 'compact') {
        // Routine compaction goes by age (--auto-compaction-retention), so it need not keep a minimum number of
        // revisions.
        if (space()?.relief == null) return null;
        const newest = Math.max(0, ...all.map(({ data }) => data.store.revision));
        const { revision } = order.args;
        const keeps = Number(revision) <= newest - keepRevisions;
        if (keeps)
          hasKeepingFailed = all.some(
            ({ data, commandLine }) => inUseOf(data.store) >= FULL * commandLine.quotaBytes,
          );
        return keeps || hasKeepingFailed
          ? null
          : `space violated: revision ${revision} was compacted, but the newest is ${newest}, and ${keepRevisions} must be kept`;
      }
      if (order.kind !== 'disarm' || order.args.alarm !== 'NOSPACE') return null;
      // An operator is always allowed to disarm the alarm.
      if (space()?.disarm?.alarm === 'NOSPACE' || all.length === 0) return null;
      // Report only if every database is full, because an unreachable member may still have a larger database.
      const isFull = all.every(
        ({ data, commandLine }) => inUseOf(data.store) >= FULL * commandLine.quotaBytes,
      );
      return isFull ? 'space violated: the NOSPACE alarm was disarmed, but every database is full' : null;
    },
  };
}
