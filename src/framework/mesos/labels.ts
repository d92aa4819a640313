import type { Label, Labels, Resource } from '../../mesos/wire.ts';
import type { Seat } from '../../protocol/record/seat.ts';

/** The label keys that let a scheduler recognize and adopt its own reservations and tasks. */
const LABEL = {
  framework: 'etcd_mesos_framework',
  cluster: 'etcd_mesos_cluster',
  slot: 'etcd_mesos_slot',
  epoch: 'etcd_mesos_epoch',
  seat: 'etcd_mesos_seat',
  /** The seat ID, stored under the key that other Mesos frameworks also use to identify their reservations. */
  resource: 'resource_id',
  /** The seat's ports, in the order `peer,client,supervisor`. */
  ports: 'etcd_mesos_ports',
  /** The resources reserved for the name task, formatted as `cpus,MB`. */
  nameShare: 'etcd_mesos_name_share',
  /** Set to `sandbox` if the task keeps its data in the sandbox and has no reservation. */
  storage: 'etcd_mesos_storage',
  /** The seat's user, if the seat names one. */
  user: 'etcd_mesos_user',
} as const;

/** Identifies the seat and the cluster that a reservation or task belongs to. */
export interface Ownership {
  readonly framework: string;
  readonly cluster: string;
  readonly slot: string;
  readonly epoch: number;
  readonly seat: string;
}

export function ownershipOf(
  seat: Seat,
  owner: { framework: string; cluster: string; epoch: number },
): Ownership {
  return { ...owner, slot: seat.slot, seat: seat.id };
}

/** The seat properties that are stored in labels because they cannot be derived from the seat's resources. */
export type SeatLayout = Pick<Seat, 'ports' | 'nameShare' | 'storage' | 'user'>;

export function reservationLabels(owner: Ownership, layout: SeatLayout): Labels {
  return {
    labels: [...commonLabels(owner), { key: LABEL.resource, value: owner.seat }, ...layoutLabels(layout)],
  };
}

export function taskLabels(owner: Ownership, layout: SeatLayout): Labels {
  return {
    labels: [...commonLabels(owner), { key: LABEL.seat, value: owner.seat }, ...layoutLabels(layout)],
  };
}

function layoutLabels({ ports, nameShare, storage, user }: SeatLayout): readonly Label[] {
  return [
    { key: LABEL.ports, value: `${ports.peer},${ports.client},${ports.supervisor}` },
    ...(nameShare === null ? [] : [{ key: LABEL.nameShare, value: `${nameShare.cpus},${nameShare.memMb}` }]),
    ...(storage === 'persistent' ? [] : [{ key: LABEL.storage, value: storage }]),
    ...(user === undefined ? [] : [{ key: LABEL.user, value: user }]),
  ];
}

/** Parses a `SeatLayout` from labels. `ports` and `nameShare` may be `null`, because older releases omitted them. */
export function readLayout(labels: Labels | undefined): {
  readonly ports: Seat['ports'] | null;
  readonly nameShare: Seat['nameShare'];
  readonly storage: Seat['storage'];
  readonly user: Seat['user'];
} {
  const numbers = (key: string, count: number): readonly number[] | null => {
    const values = labelValue(labels, key)?.split(',').map(Number) ?? [];
    const isValid = values.length === count && values.every((value) => Number.isFinite(value) && value > 0);
    return isValid ? values : null;
  };
  const ports = numbers(LABEL.ports, 3);
  const share = numbers(LABEL.nameShare, 2);
  const [peer = 0, client = 0, supervisor = 0] = ports ?? [];
  const [cpus = 0, memMb = 0] = share ?? [];
  return {
    ports: ports === null ? null : { peer, client, supervisor },
    nameShare: share === null ? null : { cpus, memMb },
    storage: labelValue(labels, LABEL.storage) === 'sandbox' ? 'sandbox' : 'persistent',
    user: labelValue(labels, LABEL.user),
  };
}

/** Returns `null` if the etcd-mesos ownership labels are missing or incomplete. */
export function readLabels(labels: Labels | undefined): Ownership | null {
  const framework = labelValue(labels, LABEL.framework);
  const cluster = labelValue(labels, LABEL.cluster);
  const slot = labelValue(labels, LABEL.slot);
  const epoch = Number(labelValue(labels, LABEL.epoch));
  const seat = labelValue(labels, LABEL.seat) ?? labelValue(labels, LABEL.resource);
  if (framework === undefined || cluster === undefined || slot === undefined || seat === undefined)
    return null;
  return Number.isInteger(epoch) && epoch >= 1 ? { framework, cluster, slot, epoch, seat } : null;
}

export function labelValue(labels: Labels | undefined, key: string): string | undefined {
  return labels?.labels.find((label) => label.key === key)?.value;
}

/** Returns the owner of the resource's topmost reservation, or `null` if etcd-mesos did not reserve it. */
export function ownerOf(resource: Resource): Ownership | null {
  const top = resource.reservations?.at(-1);
  return top?.type === 'DYNAMIC' ? readLabels(top.labels) : null;
}

export function clusterLabel(cluster: string): Label {
  return { key: LABEL.cluster, value: cluster };
}

export function hasClusterLabel(labels: Labels | undefined): boolean {
  return labelValue(labels, LABEL.cluster) !== undefined;
}

function commonLabels({ framework, cluster, slot, epoch }: Ownership): readonly Label[] {
  return [
    { key: LABEL.framework, value: framework },
    clusterLabel(cluster),
    { key: LABEL.slot, value: slot },
    { key: LABEL.epoch, value: String(epoch) },
  ];
}
