import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { AgentOffer } from './agent-offers.ts';
import { labelledFor } from './offered-seats.ts';

/**
 * Updates a seat's agent ID if its volumes are now offered under a different ID. An agent gets a new ID after it is
 * unregistered or reboots with different resources, but it keeps its reservations and volumes. The agent's address must
 * be unchanged, because the member's peers would not find the member otherwise.
 *
 * An abandoned seat normally stays abandoned, because its replacement may already have been launched. While the cluster
 * is being adopted there are no replacements yet, so the seat is put back into use. Pure.
 */
export function withNewAgents(record: ClusterRecord, offers: readonly AgentOffer[]): ClusterRecord {
  const isAdopting = record.epoch.phase === 'adopting';
  const seats = record.seats.map((seat) => {
    if (seat.lost?.cause !== 'agent-gone') return onNewAgent(seat, offers);
    if (!isAdopting) return seat;
    const updated = onNewAgent(seat, offers);
    return updated === seat ? seat : { ...updated, lost: null };
  });
  const leaving = record.leaving.map((entry) => {
    const seat = onNewAgent(entry.seat, offers);
    return seat === entry.seat ? entry : { ...entry, seat };
  });
  const isSame =
    seats.every((seat, at) => seat === record.seats[at]) &&
    leaving.every((entry, at) => entry === record.leaving[at]);
  return isSame ? record : { ...record, seats, leaving };
}

function onNewAgent(seat: Seat, offers: readonly AgentOffer[]): Seat {
  if (seat.storage !== 'persistent') return seat;
  const offer = offers.find((one) => one.agent.host === seat.host && holdsVolumes(one, seat));
  if (offer === undefined || offer.agent.id === seat.agentId) return seat;
  const { id, address, hostname } = offer.agent;
  // The name task did not survive the agent's re-registration.
  return { ...seat, agentId: id, agentAddress: address, hostname, nameTask: null };
}

function holdsVolumes(offer: AgentOffer, seat: Seat): boolean {
  const held = labelledFor(offer.resources, seat).flatMap(({ disk }) => disk?.persistence?.id ?? []);
  const volumes = [seat.volumeId, ...(seat.wal === null ? [] : [seat.wal.volumeId])];
  return volumes.every((volume) => held.includes(volume));
}
