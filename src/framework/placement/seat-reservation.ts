import type { ReservationInfo, Resource } from '../../mesos/wire.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { type Ownership, ownerOf, reservationLabels } from '../mesos/labels.ts';
import { VOLUME_PATH, WAL_VOLUME_PATH } from '../tasks/volume-paths.ts';
import type { Piece, Placement } from './new-seat.ts';

/** Pure functions that list the resources for reserving a seat, creating its volumes and releasing the seat. */

/** The resources for a new seat's RESERVE, CREATE and LAUNCH operations. */
export interface SeatClaim {
  readonly reserve: readonly Resource[];
  readonly create: readonly Resource[];
  readonly task: readonly Resource[];
}

export function claimOf(
  placement: Placement,
  claimant: { owner: Ownership; seat: Seat; role: string; principal: string | undefined },
): SeatClaim {
  const { owner, seat, role, principal } = claimant;
  const reservation: ReservationInfo = {
    type: 'DYNAMIC',
    role,
    labels: reservationLabels(owner, seat),
    ...(principal === undefined ? {} : { principal }),
  };
  const claimed = placement.pieces.map((piece) => {
    const reserved = withReservation(piece, reservation);
    return {
      piece,
      reserved,
      used: piece.volume === null ? reserved : volumeOn(reserved, piece.volume, claimant),
    };
  });
  return {
    // Skip resources that are already reserved for this role, because Mesos rejects reserving them again.
    reserve: claimed.filter(({ piece }) => topRole(piece) !== role).map(({ reserved }) => reserved),
    create: claimed.filter(({ piece }) => piece.volume !== null).map(({ used }) => used),
    task: claimed.filter(({ piece }) => piece.task === 'member').map(({ used }) => used),
  };
}

/** Adds a persistent volume to a disk resource, preserving the `source` of a MOUNT disk. */
function volumeOn(
  disk: Resource,
  which: NonNullable<Piece['volume']>,
  { seat, principal }: { seat: Seat; principal: string | undefined },
): Resource {
  const id = which === 'data' ? seat.volumeId : walVolumeId(seat.id);
  return {
    ...disk,
    disk: {
      ...disk.disk,
      persistence: { id, ...(principal === undefined ? {} : { principal }) },
      volume: { mode: 'RW', container_path: which === 'data' ? VOLUME_PATH : WAL_VOLUME_PATH },
    },
  };
}

/** The persistence ID of the seat's WAL volume. */
export function walVolumeId(seatId: string): string {
  return `${seatId}-wal`;
}

function withReservation(piece: Piece, reservation: ReservationInfo): Resource {
  const { resource } = piece;
  if (topRole(piece) === reservation.role) return resource;
  return { ...resource, reservations: [...(resource.reservations ?? []), reservation] };
}
function topRole(piece: Piece): string | undefined {
  return piece.resource.reservations?.at(-1)?.role;
}

/** Returns the volumes to destroy and the resources to unreserve when releasing a seat. */
export function resourcesToRelease(labelled: readonly Resource[]): {
  readonly destroy: readonly Resource[];
  readonly unreserve: readonly Resource[];
} {
  return {
    destroy: labelled.filter((resource) => resource.disk?.persistence !== undefined),
    unreserve: labelled.filter((resource) => ownerOf(resource) !== null).map(withoutVolume),
  };
}

function withoutVolume(resource: Resource): Resource {
  const { disk, ...rest } = resource;
  return disk?.source === undefined ? rest : { ...rest, disk: { source: disk.source } };
}
