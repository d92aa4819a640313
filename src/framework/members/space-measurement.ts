import type { PrefixReport } from '../../protocol/orders.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { Decision } from '../../reconcile/decision.ts';
import type { OrderSender } from './order-sender.ts';
import { votersToRead } from './voters-to-read.ts';

/** A member's space usage report, or the reason why the measurement failed. */
export type SpaceMeasurement =
  | { readonly slot: string; readonly report: PrefixReport }
  | { readonly slot: string | null; readonly problem: string };

/** How long a member may measure before returning a partial result. Must be below the API client's timeout. */
const MEASURE_MS = 6_000;

/** Asks one member, preferably a follower, to measure the space used by each key prefix. */
export async function measureSpace(
  orders: OrderSender,
  { record, decision }: { readonly record: ClusterRecord | null; readonly decision: Decision | null },
): Promise<SpaceMeasurement> {
  const seat = record === null || decision === null ? undefined : measuringSeat(record, decision);
  if (record === null || seat === undefined) {
    const problem = 'no available member runs an etcd-mesos release that can measure key prefixes';
    return { slot: null, problem };
  }
  const { slot } = seat;
  const body = { kind: 'measure-space', args: { limitMs: MEASURE_MS } } as const;
  const receipt = await orders.ask({ seat, body }, record);
  if (typeof receipt === 'string') return { slot, problem: receipt };
  if (receipt.finding?.kind === 'measure-space') return { slot, report: receipt.finding };
  return { slot, problem: receipt.message };
}

function measuringSeat({ seats }: ClusterRecord, { members }: Decision): Seat | undefined {
  const able = votersToRead(members).filter(
    ({ status }) => status !== null && status.busy === null && !status.isPausing,
  );
  return able
    .map((member) => seats.find(({ id, lost }) => id === member.seat && lost === null))
    .find((seat) => seat !== undefined);
}
