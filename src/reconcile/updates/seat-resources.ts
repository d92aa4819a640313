import type { Seat } from '../../protocol/record/seat.ts';
import { isMovedByUpdate } from '../cluster/waiting-moves.ts';
import { type Pass, seatsOf } from '../pass.ts';
import { objectionToNewQuota } from './update-objections.ts';

/**
 * Returns the resources of a slot's next seat. These are the configured ones, unless the members cannot have them
 * either, because the data does not fit or no agent has room. A repair does not depend on such a change (rule H13).
 */
export function resourcesForSlot(pass: Pass, slot: string): Seat['resources'] {
  const { record, spec, seen } = pass;
  const old = seatsOf(pass, slot).find(({ data }) => data?.started === true);
  if (record.recovery !== null || (old !== undefined && isMovedByUpdate(old))) return spec.resources;
  if (objectionToNewQuota(pass, spec) !== null) return (old ?? record.seats[0] ?? spec).resources;
  if (old === undefined || seen.mesos.refused?.has(slot) !== true) return spec.resources;

  const least = (name: keyof Seat['resources']): number =>
    Math.min(spec.resources[name], old.resources[name]);
  return { cpus: least('cpus'), memMb: least('memMb'), diskMb: least('diskMb') };
}
