import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { AgentOffer } from './agent-offers.ts';
import { labelledFor } from './offered-seats.ts';

/**
 * Updates a seat's agent ID if the seat's volumes are now offered under a different agent ID. An agent gets a new ID
 * after it has unregistered, or after it has rebooted with different resources. The agent keeps its reservations and
 * volumes. The seat is updated only if the agent's address is unchanged, because the other members connect to that
 * address.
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
    const seat = returned(entry.seat, offers);
    return seat === entry.seat ? entry : { ...entry, seat };
  });
  const leaving = record.leaving.map((entry) => {
    const seat = onNewAgent(entry.seat, offers);
    return seat === entry.seat ? entry : { ...entry, seat };
  });
  const isSame =
    seats.every((seat, at) => seat === record.seats[at]) &&
    oldDisks.every((entry, at) => entry === record.oldDisks[at]) &&
    leaving.every((entry, at) => entry === record.leaving[at]);
  return isSame ? record : { ...record, seats, leaving, oldDisks };
}

function returned(seat: Seat, offers: readonly AgentOffer[]): Seat {
  const updated = onNewAgent(seat, offers);
  return updated === seat ? seat : { ...updated, lost: null };
}

function onNewAgent(seat: Seat, offers: readonly AgentOffer[]): Seat {
  if (seat.storage !== 'persistent') return seat;
  const offer = offers.find((one) => one.agent.host === seat.host && holdsVolumes(one, seat));
  if (offer === undefined || offer.agent.id === seat.agentId) return seat;
  const { id, address, hostname } = offer.agent;
  // Clear `nameTask`, because an agent loses all its tasks when it registers with a new ID.
  return { ...seat, agentId: id, agentAddress: address, hostname, nameTask: null };
}

function holdsVolumes(offer: AgentOffer, seat: Seat): boolean {
  const held = labelledFor(offer.resources, seat).flatMap(({ disk }) => disk?.persistence?.id ?? []);
  const volumes = [seat.volumeId, ...(seat.wal === null ? [] : [seat.wal.volumeId])];
  return volumes.every((volume) => held.includes(volume));
}
