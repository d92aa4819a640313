import type { EndpointView, ViewMember } from '../../protocol/api/endpoint-view.ts';
import { clientUrlOf, supervisorUrlOf } from '../../protocol/launch.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { FrameworkConfig } from '../config.ts';

/**
 * Returns the next endpoint view, or `previous` if nothing has changed. The view depends only on the stored cluster
 * record, so it is complete as soon as a scheduler has read the record. The view omits the members' health, because
 * each proxy asks the supervisors directly.
 */
export function nextEndpointView(
  previous: EndpointView | null,
  record: ClusterRecord,
  { name, apiUrl, endpointsNodeUrl }: FrameworkConfig,
): EndpointView | null {
  const { number: epoch, phase, clusterId } = record.epoch;
  const members = record.seats
    .filter(({ data }) => data?.epoch === epoch)
    .map((seat) => memberOf(seat, record));
  if (phase !== 'formed' || clusterId === null || members.length === 0) return previous;
  const counter = previous?.counter ?? 0;
  const view: EndpointView = {
    framework: name,
    cluster: record.cluster,
    epoch,
    clusterId,
    generation: record.generation,
    counter,
    scheduler: apiUrl ?? null,
    zookeeper: endpointsNodeUrl ?? null,
    members,
  };
  return JSON.stringify(view) === JSON.stringify(previous) ? previous : { ...view, counter: counter + 1 };
}

function memberOf(seat: Seat, { disruption }: ClusterRecord): ViewMember {
  // A drill must surprise the proxies, as a real crash would.
  const isInterrupted = disruption?.seat === seat.id && !['move-leader', 'drill'].includes(disruption.kind);
  return {
    slot: seat.slot,
    seat: seat.id,
    client: clientUrlOf(seat),
    supervisor: supervisorUrlOf(seat),
    zone: seat.zone,
    draining: seat.lost !== null || seat.paused !== null || isInterrupted,
  };
}
