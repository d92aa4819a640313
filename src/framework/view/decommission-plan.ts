import type { PlanStatus } from '../../protocol/api/view.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Leaving, Seat } from '../../protocol/record/seat.ts';
import type { Observation } from '../../reconcile/observation.ts';
import { isSurplus, slotIndexOf, slotsInUseOf } from '../../reconcile/pass.ts';
import { type Phase, phaseOf, type Step, step } from './plan-parts.ts';

/**
 * Builds the DC/OS `decommission` plan. It has one phase for each slot that a scale-down removes, starting with the
 * highest slot. The plan is empty once the seats of those slots have been released.
 */
export function decommissionPhases(record: ClusterRecord, seen: Observation | null): Phase[] {
  const { seats, leaving } = record;
  const slots = new Set([
    ...slotsInUseOf(record),
    ...seats.map(({ slot }) => slot),
    ...leaving.filter(({ seat }) => seat.lost?.cause === 'surplus').map(({ seat }) => seat.slot),
  ]);
  return [...slots]
    .filter((slot) => isSurplus({ record }, slot))
    .sort((one, other) => slotIndexOf(other) - slotIndexOf(one))
    .map((slot) => phaseOf(slot, 'serial', stepsOf(record, seen, slot)));
}

function stepsOf(record: ClusterRecord, seen: Observation | null, slot: string): Step[] {
  const seat = record.seats.find((one) => one.slot === slot);
  const entry = record.leaving.find((one) => one.seat.slot === slot);
  const [remove, kill, unreserve] =
    seat === undefined ? leavingStatuses(entry, seen) : memberStatuses(record, seat);
  return [
    step(`remove-${slot}-member`, remove, 'remove the member from the cluster'),
    step(`kill-${slot}-server`, kill, 'stop the task'),
    step(`unreserve-${slot}`, unreserve, 'destroy the volume and release the reservation'),
  ];
}

type Statuses = readonly [PlanStatus, PlanStatus, PlanStatus];

function memberStatuses({ intent }: ClusterRecord, { slot }: Seat): Statuses {
  return [intent?.slot === slot ? 'STARTED' : 'PENDING', 'PENDING', 'PENDING'];
}

function leavingStatuses(entry: Leaving | undefined, seen: Observation | null): Statuses {
  if (entry === undefined) return ['COMPLETE', 'COMPLETE', 'COMPLETE'];
  const { seat } = entry;
  if (seen?.mesos.tasks.get(seat.task)?.kind === 'alive') return ['COMPLETE', 'STARTED', 'PENDING'];
  return ['COMPLETE', 'COMPLETE', seen?.mesos.offered.has(seat.id) === true ? 'STARTED' : 'PENDING'];
}
