import { OWN_USER } from '../../protocol/member-user.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';

export type ClusterUsers = Readonly<Pick<ClusterRecord, 'firstUser' | 'user'>> & {
  readonly seats: readonly ClusterRecord['seats'][number][];
};

/** A cluster whose members are yet to be placed gets its own ID, unless the option names a user. */
export function withDefaultUser(record: ClusterRecord): ClusterRecord {
  const isEmpty = record.epoch.phase !== 'adopting' && record.seats.length === 0;
  return isEmpty ? { ...record, user: OWN_USER } : record;
}

/** Notes which user the next seats get. Without the option, the cluster keeps its user (rule D2). */
export function withUser<Cluster extends ClusterUsers>(
  cluster: Cluster,
  option: string | undefined,
): Cluster {
  // No change begins before the present user is known (rule E7).
  if (cluster.firstUser === undefined) return cluster;

  const named = cluster.seats.flatMap(({ user, lost }) => (lost === null ? (user ?? []) : []));
  const wanted = option ?? cluster.user ?? named.at(-1);

  // Release 0.10 can read the record as long as it names no user.
  const isImplied = wanted === cluster.firstUser && !named.includes(wanted);
  const user = isImplied ? undefined : wanted;
  return user === cluster.user ? cluster : { ...cluster, user };
}
