import { command, messageFields, sentences } from '../../base/message.ts';
import { type ClusterRecord, isUninstalling } from '../../protocol/record/cluster-record.ts';
import type { Blocked } from '../../reconcile/decision.ts';
import { isDeniedLaunch } from '../../reconcile/members/failing-launches.ts';
import { isDenial } from '../mesos/denials.ts';
import type { MesosView } from '../mesos/mesos-view.ts';
import { createId, destroyId, latestOperation, reserveId, unreserveId } from '../mesos/recorded-tasks.ts';

/**
 * Lists the requests that Mesos has denied. An entry disappears once a retry succeeds or the request is no longer
 * needed.
 */
export function missingPermissions(view: MesosView, record: ClusterRecord): readonly Blocked[] {
  const releases = record.leaving.flatMap(({ seat }) =>
    [destroyId, unreserveId].flatMap((idOf) => deniedOperation(view, idOf(seat.id, ''), seat.slot)),
  );
  if (isUninstalling(record)) return releases;
  const launches = record.seats.flatMap(({ slot, hostname, taskEnd }) =>
    taskEnd !== null && isDeniedLaunch(taskEnd)
      ? [notAuthorized(slot, `cannot launch on ${hostname}: ${taskEnd.message}`)]
      : [],
  );
  return [...deniedPlacements(view, record), ...launches, ...releases];
}

/** Checks the latest RESERVE and CREATE results across all seats, because each retry uses a new seat. */
function deniedPlacements(view: MesosView, { seats, size }: ClusterRecord): readonly Blocked[] {
  const placed = seats.filter(({ lost, data }) => lost === null && data !== null);
  if (placed.length >= size) return [];
  return [reserveId, createId].flatMap((idOf) => deniedOperation(view, idOf(''), null));
}

function deniedOperation(view: MesosView, idPart: string, slot: string | null): readonly Blocked[] {
  const result = latestOperation(view, idPart);
  return result !== undefined && isDenial(result.message) ? [notAuthorized(slot, result.message)] : [];
}

function notAuthorized(slot: string | null, reason: string): Blocked {
  const message = sentences`${reason}. Grant the permissions that \`${command('permissions')}\` prints`;
  return { code: 'not-authorized', slot, ...messageFields(message) };
}
