import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { seatOnAgent } from '../../reconcile/seats.ts';
import type { AgentOffer } from './agent-offers.ts';
import { offerWithVolumes } from './offered-seats.ts';

/**
 * Updates a seat's agent ID if the seat's volumes are now offered under a different agent ID. An agent gets a new ID
 * after it has unregistered, or after it has rebooted with different resources. The agent keeps its reservations and
 * volumes. A member's seat is updated only if the agent's address is unchanged, because the other members connect to
 * that address.
 *
 * An abandoned seat normally stays abandoned, because its replacement may already have been launched. While the cluster
 * is being adopted, no replacements exist yet, so an abandoned seat is put back into use. An abandoned seat is also
 * reused during an outage, because the cluster then needs every disk.
 */
export function withNewAgents(record: ClusterRecord, offers: readonly AgentOffer[]): ClusterRecord {
  const isAdopting = record.epoch.phase === 'adopting';
  const seats = record.seats.map((seat) => {
    if (seat.lost?.cause !== 'agent-gone') return onNewAgent(seat, offers);
    const isReplaced = record.seats.some(
      ({ id, slot, data }) => id !== seat.id && slot === seat.slot && data?.started === true,
    );
    return isAdopting || (record.outage !== null && !isReplaced) ? returned(seat, offers) : seat;
  });
  const oldDisks = record.oldDisks.map((entry) => {
    const seat = returned(entry.seat, offers, true);
    return seat === entry.seat ? entry : { ...entry, seat };
  });
  const leaving = record.leaving.map((entry) => {
    const seat = onNewAgent(entry.seat, offers, true);
    return seat === entry.seat ? entry : { ...entry, seat };
  });
  const isSame =
    seats.every((seat, at) => seat === record.seats[at]) &&
    oldDisks.every((entry, at) => entry === record.oldDisks[at]) &&
    leaving.every((entry, at) => entry === record.leaving[at]);
  return isSame ? record : { ...record, seats, leaving, oldDisks };
}

/** Moves a member's seat to the address at which its volumes are offered, so that a supervisor can read them there. */
export function withNewAddress(
  record: ClusterRecord,
  seatId: string,
  offers: readonly AgentOffer[],
): ClusterRecord {
  const seats = record.seats.map((seat) => {
    const agent = seat.id === seatId ? offerWithVolumes(offers, seat)?.agent : undefined;
    if (agent === undefined) return seat;
    // If hosts have swapped their addresses, each has looked like the other's successor.
    return { ...seatOnAgent(seat, agent), lost: seat.lost?.cause === 'agent-gone' ? null : seat.lost };
  });
  return { ...record, seats };
}

function returned(seat: Seat, offers: readonly AgentOffer[], isAnywhere = false): Seat {
  const updated = onNewAgent(seat, offers, isAnywhere);
  return updated === seat ? seat : { ...updated, lost: null };
}

/** @param isAnywhere whether the address may change, because the seat has no member */
function onNewAgent(seat: Seat, offers: readonly AgentOffer[], isAnywhere = false): Seat {
  const agent = offerWithVolumes(offers, seat)?.agent;
  if (agent === undefined) return seat;
  const mayFollow = isAnywhere && (seat.taskEnd !== null || seat.lost !== null);
  const isNew = agent.host === seat.host ? agent.id !== seat.agentId : mayFollow;
  return isNew ? seatOnAgent(seat, agent) : seat;
}
