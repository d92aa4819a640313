import { OWN_USER } from '../../protocol/member-user.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { BY_BOOTSTRAP_RESTORE } from '../../reconcile/recovery/new-recovery.ts';

export type ClusterUsers = Readonly<Pick<ClusterRecord, 'firstUser' | 'user'>> & {
  readonly seats: readonly ClusterRecord['seats'][number][];
};

/** A new or restored cluster whose members have no data yet gets its own ID, unless the option names a user. */
export function withDefaultUser(record: ClusterRecord): ClusterRecord {
  const isNew = record.epoch.phase === 'preparing' || record.recovery?.by === BY_BOOTSTRAP_RESTORE;
  const isEmpty = record.seats.every(({ data }) => data === null);
  return isNew && isEmpty ? { ...record, user: OWN_USER } : record;
}

/** Notes which user the next seats get. Without the option, the cluster keeps its user (rule D2). */
export function withUser<Cluster extends ClusterUsers>(
  cluster: Cluster,
  option: string | undefined,
): Cluster {
  // No change begins before the present user is known (rule E7).
  if (cluster.firstUser === undefined) return cluster;

  const wanted = option ?? keptUserOf(cluster);

  // Release 0.10 can read the record as long as it names no user.
  const isNamed = cluster.seats.some(({ user, lost }) => lost === null && user === wanted);
  const user = wanted === cluster.firstUser && !isNamed ? undefined : wanted;
  return user === cluster.user ? cluster : { ...cluster, user };
}

/** A user that no member has reached may be the mistake that the removal of the option takes back. */
function keptUserOf({ user, seats }: ClusterUsers): string | undefined {
  const reached = seats.filter(({ data }) => data?.started === true).map((seat) => seat.user);
  if (reached.length === 0) return user ?? seats.findLast((seat) => seat.user !== undefined)?.user;

  return reached.includes(user) ? user : reached.at(-1);
}
