import { hasCode } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import type { MoveReport } from '../../protocol/api/proxy-report.ts';
import type { Access } from '../certificate/certificate-keeper.ts';
import { ProxyError } from '../proxy-error.ts';
import type { MemberAddress } from './address.ts';
import { type AskPorts, askEtcd, directReportOf, type MemberReport, readHealth } from './member-report.ts';
import { isHolding, type Routing, stateOf } from './routing.ts';

/** The way to the old cluster of a move, with that cluster's own credentials. */
export interface OldMembers extends Pick<AskPorts, 'openEtcd' | 'etcdHttp'> {
  readonly urls: readonly string[];
  /** The name in the client certificate, which etcd takes for the user. */
  readonly user: string | null;
  readonly accessTo: (url: string) => Access;
}

/** A view is not signed, so it cannot send clients to a cluster that the proxy's own options do not name. */
export function accessToOld(old: OldMembers | undefined, url: string): Access {
  if (old?.urls.includes(url) === true) return old.accessTo(url);
  return { kind: 'none', why: `the proxy’s --move-from does not name ${url}` };
}

export async function askOldMember(
  { old, clock }: { readonly old?: OldMembers | undefined; readonly clock: Clock },
  { client, oldCluster, isUnlisted }: MemberAddress,
  signal: AbortSignal,
): Promise<MemberReport> {
  const access = accessToOld(old, client);
  if (access.kind === 'none' || old === undefined)
    throw new ProxyError('no-certificate', access.kind === 'none' ? access.why : 'no --move-from');
  const etcd = await old.openEtcd(client);
  try {
    return await askEtcd(etcd, client, clock, signal);
  } catch (error) {
    if (isUnlisted || !hasCode(error, 'needs-user', 'denied')) throw error;
    // Since etcd 3.5 the status needs a user with rights, which a proxy does not have.
    const text = await readHealth(old.etcdHttp, client, signal);
    const health = text === 'true' ? 'quorum' : text.includes('ALARM CORRUPT') ? 'fenced' : 'no-leader';
    return directReportOf(client, health, oldCluster ?? null);
  } finally {
    etcd.close();
  }
}

/** Explains a hold that has outlasted its time. */
export function holdWarningsOf({ followed, hold, nowMs }: Routing): readonly string[] {
  if (followed?.epoch !== 0 || hold?.isFinal !== true || nowMs < hold.untilMs) return [];
  return [
    'the cut-over is committed, so the proxy does not return to the old cluster, and waits for the new one; see etcd-mesos status',
  ];
}

/** What the scheduler needs to know for a cut-over, or `null` unless the proxy follows an old cluster. */
export function moveReportOf(routing: Routing, hasOpaqueClient: boolean): MoveReport | null {
  const { members, followed, hold } = routing;
  if (followed?.epoch !== 0) return null;
  const connections = members.reduce((sum, member) => sum + member.connections, 0);
  const isCutOff = members.some(
    (member) => member.isInView && member.address.seat !== null && stateOf(member, routing) !== 'not-started',
  );
  return {
    connections,
    held: connections === 0 && isHolding(routing) ? (hold?.id ?? null) : null,
    obstacle: hasOpaqueClient ? 'own-tls' : isCutOff ? 'no-new-member' : null,
  };
}
