import type { EndpointView, ViewMember } from '../../protocol/api/endpoint-view.ts';
import { clientUrlOf, supervisorUrlOf } from '../../protocol/launch.ts';
import { type ClusterRecord, isUninstalling } from '../../protocol/record/cluster-record.ts';
import { clusterOriginOf } from '../../protocol/record/origin.ts';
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
  const served = servedOf(record);
  const seats = record.seats.filter(({ data, lost }) =>
    served?.old ? lost === null : data?.epoch === served?.epoch,
  );
  if (served === null || seats.length === 0) return previous;
  const counter = previous?.counter ?? 0;
  const origin = clusterOriginOf(record);
  const view: EndpointView = {
    framework: name,
    cluster: record.cluster,
    ...served,
    ...(origin && { origin }),
    generation: record.generation,
    counter,
    scheduler: apiUrl ?? null,
    zookeeper: endpointsNodeUrl ?? null,
    members: seats.map((seat) => memberOf(seat, record)),
  };
  return JSON.stringify(view) === JSON.stringify(previous) ? previous : { ...view, counter: counter + 1 };
}

/** Proxies never return to an earlier epoch, so they learn of a move's first one only when it has started (rule M5). */
function servedOf({
  epoch,
  move,
  recovery,
  uninstall,
}: ClusterRecord): Pick<EndpointView, 'epoch' | 'clusterId' | 'old'> | null {
  const { number, phase, clusterId } = epoch;
  if (move === undefined || move.state === 'moved')
    return phase === 'formed' && clusterId !== null ? { epoch: number, clusterId } : null;
  if (move.clusterId === null || phase === 'adopting') return null;
  // An uninstall gives the move up, and lets the proxies return once the alarm is disarmed.
  const isCommitted = move.state === 'committed' && !isUninstalling({ uninstall });
  const hold = move.cutOver && {
    id: move.cutOver.alarm,
    forMs: move.cutOver.pauseMsMax,
    ...(isCommitted && { isCommitted }),
  };
  const trial = recovery?.step === 'start' && {
    trial: { id: recovery.id, hasUsers: recovery.file?.authentication === true },
  };
  return { epoch: 0, clusterId: move.clusterId, old: { clients: move.from, hold, ...trial } };
}

function memberOf(seat: Seat, { disruption }: ClusterRecord): ViewMember {
  // A drill must surprise the proxies, as a real crash would.
  const isInterrupted = disruption?.seat === seat.id && !['move-leader', 'drill'].includes(disruption.kind);
  const isStopping = seat.lost !== null || seat.paused !== null;
  return {
    slot: seat.slot,
    seat: seat.id,
    client: clientUrlOf(seat),
    supervisor: supervisorUrlOf(seat),
    zone: seat.zone,
    draining: isStopping || isInterrupted,
    ...(!isStopping && isInterrupted && disruption.kind === 'defragment' && { defragmenting: true }),
  };
}
