import type { EndpointView } from '../../protocol/api/endpoint-view.ts';
import { knowsLeader, type MemberReport } from './member-report.ts';

/*
 * Pure functions that decide which cluster and epoch the proxy follows. It keeps to its first cluster (rule D4), and the
 * epoch never goes back.
 */

export interface FollowedEpoch {
  /** `cluster` and `epoch` are `null` if no supervisor is known. */
  readonly cluster: string | null;
  readonly epoch: number | null;
  /** Only members with this etcd cluster ID get connections. `null` if the epoch has begun but has no member yet. */
  readonly clusterId: string | null;
  /** The highest revision seen. If no supervisor is known, the proxy compares revisions instead of epochs. */
  readonly revision: bigint;
}

type Claim = Pick<MemberReport, 'cluster' | 'epoch' | 'clusterId'> & Pick<EndpointView, 'origin'>;

/** Whether a view, or a supervisor's report, is about the followed cluster. */
export function isSameCluster(followed: FollowedEpoch | null, claim: Claim): boolean {
  if (followed === null || claim.cluster === followed.cluster) return true;

  // A move may be set up anew, and both clusters then stand for the same etcd.
  const etcds = followed.epoch === 0 ? [claim.clusterId, claim.origin?.movedFrom] : [claim.clusterId];
  if (followed.clusterId !== null && etcds.includes(followed.clusterId)) return true;

  // The proxy has known only etcd itself, and a first epoch succeeds no other.
  return followed.cluster === null && (claim.epoch ?? 0) > 1;
}

export function withView(followed: FollowedEpoch | null, view: EndpointView): FollowedEpoch {
  const { cluster, epoch, clusterId } = view;
  if (followed?.cluster === cluster && (followed.epoch ?? 0) > epoch) return followed;
  return { cluster, epoch, clusterId, revision: 0n };
}

/** A move's supervisors report the first epoch long before it begins, and only a view tells that it has not. */
export function withFirstView(followed: FollowedEpoch | null, view: EndpointView): FollowedEpoch {
  const isPresumed = followed?.epoch === 1 && followed.clusterId === null;
  return withView(isPresumed ? null : followed, view);
}

export const RESET_HINT =
  'if the cluster was restored from an old backup, stop the proxy, delete its saved view in --data-dir and start it again';

/** After a lost site, the restored cluster may have a lower epoch, or the same number with another cluster ID. */
export function isPassedOver(
  followed: FollowedEpoch | null,
  { cluster, epoch, clusterId }: EndpointView,
): boolean {
  if (followed?.cluster !== cluster || epoch === 0) return false;
  if (followed.epoch !== epoch) return (followed.epoch ?? 0) > epoch;
  return clusterId !== null && (followed.clusterId ?? clusterId) !== clusterId;
}

/**
 * Applies the members' latest reports. The proxy leaves the current epoch as soon as any supervisor reports a later
 * epoch.
 */
export function withReports(
  followed: FollowedEpoch | null,
  reports: readonly MemberReport[],
): FollowedEpoch | null {
  const known = followed?.cluster ?? null;
  const cluster = known ?? commonestCluster(reports.filter((report) => isSameCluster(followed, report)));
  if (cluster === null) return byRevision(followed, reports);
  const before = cluster === known ? followed : null;
  // The supervisors of a move know the first epoch long before it is committed, but have its data only afterwards.
  const own = reports.filter(
    (one) => one.cluster === cluster && (before?.epoch !== 0 || one.clusterId !== null),
  );
  const epoch = Math.max(before?.epoch ?? 0, ...own.map((report) => report.epoch ?? 0));
  const reported = own.find((report) => report.epoch === epoch && knowsLeader(report))?.clusterId ?? null;
  const clusterId = before?.epoch === epoch ? (before.clusterId ?? reported) : reported;
  return { cluster, epoch, clusterId, revision: 0n };
}

/** An outdated DNS record can point to a port that another cluster has since taken. */
function commonestCluster(reports: readonly MemberReport[]): string | null {
  const groups = Map.groupBy(reports, ({ cluster }) => cluster);
  groups.delete(null);
  return [...groups].toSorted(([, a], [, b]) => b.length - a.length)[0]?.[0] ?? null;
}

/**
 * A later epoch begins with data, and never has a lower revision (invariant S7). The proxy does not leave an epoch that
 * has a leader.
 */
function byRevision(followed: FollowedEpoch | null, reports: readonly MemberReport[]): FollowedEpoch | null {
  const serving = reports.filter(knowsLeader).toSorted((a, b) => Number(b.revision - a.revision));
  const own = serving.find(({ clusterId }) => clusterId === followed?.clusterId);
  const best = own ?? serving.find(({ beganWithData }) => followed === null || beganWithData);
  if (best === undefined || best.revision < (followed?.revision ?? 0n)) return followed;
  return { cluster: null, epoch: null, clusterId: best.clusterId, revision: best.revision };
}
