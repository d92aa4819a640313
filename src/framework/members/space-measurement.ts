import { type PrefixReport, protocolOf } from '../../protocol/orders.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { Decision } from '../../reconcile/decision.ts';
import type { OrderSender } from './order-sender.ts';
import { votersToRead } from './voters-to-read.ts';

/** The member that measured, and its report, or the reason why there is none. */
export type SpaceMeasurement =
  | { readonly slot: string; readonly report: PrefixReport }
  | { readonly slot: string | null; readonly problem: string };

/** Less than clients of the API wait. A member that has not read all keys by then reports those that it has read. */
const MEASURE_MS = 6_000;

/** Has one member measure how much space the prefixes of its keys take; not the leader, if another one can. */
export async function measureSpace(
  orders: OrderSender,
  { record, decision }: { readonly record: ClusterRecord | null; readonly decision: Decision | null },
): Promise<SpaceMeasurement> {
  const seat = record === null || decision === null ? undefined : measuringSeat(record, decision);
  if (record === null || seat === undefined) {
    const problem =
      'no member can measure it now: it needs one that serves, with a supervisor of this release';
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
    ({ status }) => status !== null && status.busy === null && status.protocol >= protocolOf('measure-space'),
  );
  return able
    .map((member) => seats.find(({ id, lost }) => id === member.seat && lost === null))
    .find((seat) => seat !== undefined);
}
