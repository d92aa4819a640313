import type { Logger } from '../../base/ports.ts';
import { quote } from '../../base/shell-quote.ts';
import type { OtherCluster } from '../../protocol/api/proxy-status.ts';
import { addressOf, type MemberAddress } from './address.ts';
import { isUsable, latestReport, type Routing, stateOf } from './routing.ts';

type Listed = Readonly<Record<'master' | 'dns', readonly MemberAddress[]>>;

/** A stranger at a member's former port is common, and explains nothing as long as the proxy's own cluster answers. */
export function findOtherCluster(routing: Routing, listed: Listed): OtherCluster | null {
  const { members, followed } = routing;
  const isOwnThere = members.some(
    (member) =>
      isUsable(stateOf(member, routing)) ||
      (followed?.cluster != null && latestReport(member)?.cluster === followed.cluster),
  );
  if (isOwnThere) return null;

  const found = members
    .filter((member) => stateOf(member, routing) === 'other-cluster')
    .map((member) => {
      const report = latestReport(member);
      const source = (['master', 'dns'] as const).find((name) =>
        listed[name].map(addressOf).includes(addressOf(member.address)),
      );
      return { cluster: report?.cluster ?? report?.clusterId ?? '', from: source ?? null };
    });
  return found.find(({ from }) => from !== null) ?? found[0] ?? null;
}

/** Returns a function that logs a cluster unless it was the last one logged. */
export function createOtherClusterLog(
  log: Logger,
  savedView: string | undefined,
): (other: OtherCluster | null) => void {
  let logged: string | null = null;
  return (other) => {
    if (other === null || other.cluster === logged) return;
    logged = other.cluster;
    log.error(describeOtherCluster(other, savedView));
  };
}

/** @param savedView the file's path */
export function describeOtherCluster({ cluster, from }: OtherCluster, savedView: string | undefined): string {
  const place = from === null ? 'at a member’s address' : `through the source ${from}`;
  const file = savedView === undefined ? 'its saved view' : quote(savedView);
  return (
    `the proxy has found another cluster (${cluster}) ${place}, and keeps to its own. To change to that one, run ` +
    `etcd-mesos start on this host, or stop the proxy, delete ${file} and start it again. Then restart its clients`
  );
}
