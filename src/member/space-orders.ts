import type { Clock } from '../base/ports.ts';
import { type EtcdClient, EtcdError } from '../etcd/port.ts';
import { compareUint64 } from '../protocol/identifiers.ts';
import type { MaintenanceResults } from '../protocol/member-status.ts';
import type { Finding, OrderBody } from '../protocol/orders.ts';
import { measureSpace } from './space-measure.ts';

/** The orders that maintain or inspect etcd's database. */
export type SpaceOrder = OrderBody & {
  readonly kind: 'defragment' | 'compact' | 'disarm' | 'hash-kv' | 'measure-space';
};

/** The timeout for requests that go through Raft. Membership changes use the same value. */
const RAFT_MS_MAX = 8_000;
/** How long to wait for physical compaction. Once committed, a compaction continues even after this timeout. */
const COMPACT_MS_MAX = 60_000;
/** The timeout for a HashKV request, which reads the entire database at about 2 GiB per second. */
const HASH_MS_MAX = 60_000;
/** The extra time that a `measure-space` order gets after its time limit, to finish reading the last page of keys. */
const PAGE_MS_MAX = 5_000;

/** Adds the result of a completed order to the maintenance results that the supervisor reports. */
export function withDone(before: MaintenanceResults, { kind, args }: SpaceOrder): MaintenanceResults {
  if (kind === 'defragment') return { ...before, defragmented: args.run };
  if (kind === 'compact') {
    const isHigher = before.compacted === null || compareUint64(args.revision, before.compacted) > 0;
    return isHigher ? { ...before, compacted: args.revision } : before;
  }
  return before;
}

/** Executes a maintenance or inspection order on this member's etcd. On failure, rejects with an `EtcdError`. */
export async function workOnSpace(
  { clock, client }: { readonly clock: Clock; readonly client: EtcdClient },
  { kind, args }: SpaceOrder,
  signal: AbortSignal,
): Promise<Finding | null> {
  switch (kind) {
    case 'defragment':
      await client.defragment(signal);
      return null;
    case 'compact':
      await compact(client, args.revision, signal);
      return null;
    case 'disarm':
      await client.disarm(args.memberId, args.alarm, signal);
      return null;
    case 'hash-kv':
      return { kind: 'hash-kv', revision: args.revision, ...(await client.hashKv(args.revision, signal)) };
    case 'measure-space':
      return await measureSpace({ clock, client }, args.limitMs, signal);
  }
}

async function compact(client: EtcdClient, revision: string, signal: AbortSignal): Promise<void> {
  try {
    await client.compact(revision, true, signal);
  } catch (error) {
    if (!(error instanceof EtcdError && error.code === 'compacted')) throw error;
  }
}

export function spaceOrderMsMax({ kind, args }: SpaceOrder): number {
  switch (kind) {
    case 'defragment':
      return args.limitMs;
    case 'compact':
      return COMPACT_MS_MAX;
    case 'disarm':
      return RAFT_MS_MAX;
    case 'hash-kv':
      return HASH_MS_MAX;
    case 'measure-space':
      return args.limitMs + PAGE_MS_MAX;
  }
}
