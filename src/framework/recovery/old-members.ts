import { withDeadline } from '../../base/deadline.ts';
import { describeError, hasCode } from '../../base/errors.ts';
import { isLoopback, withoutBrackets } from '../../base/http-address.ts';
import type { Clock } from '../../base/ports.ts';
import { runningClock } from '../../base/running-clock.ts';
import type { EtcdMember } from '../../protocol/member-status.ts';
import { OLD_URLS_MAX } from '../../protocol/record/move.ts';
import type { OldTarget } from '../../reconcile/recovery/requests.ts';
import type { OldMember, RecoveryPorts } from './recovery-ports.ts';

/* Finds the members of a move's old cluster that can be asked. */

export interface OldEtcdPorts {
  readonly clock: Clock;
  readonly recovery: Pick<RecoveryPorts, 'oldMember'>;
}

export interface Reached {
  readonly url: string;
  readonly client: OldMember;
  /** Taken after a linearizable read. */
  readonly status: Awaited<ReturnType<OldMember['status']>>;
}

/** An election of the old cluster takes less than this. */
export const QUORUM_MS_MAX = 3_000;

export function describeOldError(error: unknown): string {
  const hint = hasCode(error, 'needs-user', 'denied')
    ? ' (give root’s password with --etcd-password-file)'
    : '';
  return describeError(error) + hint;
}

/**
 * Returns the first member of the pinned cluster that has a quorum. One that differs from the majority comes last: its
 * data is wrong, but it can still lift an alarm.
 * @param heard is told if any member of that cluster answers, with or without a quorum
 */
export async function reachOld(
  ports: OldEtcdPorts,
  { from, clusterId, survey }: OldTarget,
  signal: AbortSignal,
  heard = { isRunning: false },
): Promise<Reached> {
  const differing = survey?.differing.map(({ id }) => id) ?? [];
  const urls = new Set([...from, ...(differing.length > 0 ? (survey?.agreeing ?? []) : [])]);
  const tries = [...urls].map((url) =>
    reachMember(ports, url, clusterId, signal, heard).catch((error: unknown) =>
      Promise.reject(`${url}: ${describeOldError(error)}`),
    ),
  );
  const sound = tries.map(async (one) =>
    differing.includes((await one).status.memberId) ? Promise.reject() : one,
  );
  return await Promise.any(sound)
    .catch(() => Promise.any(tries))
    .catch(({ errors }: AggregateError) => {
      throw new Error(errors.slice(0, 3).join('; '));
    });
}

export async function reachMember(
  ports: OldEtcdPorts,
  url: string,
  clusterId: string | null,
  signal: AbortSignal,
  heard = { isRunning: false },
): Promise<Reached> {
  const client = await ports.recovery.oldMember(url);
  const found = await withDeadline(runningClock(ports.clock), QUORUM_MS_MAX, signal, client.status);
  if (found.clusterId !== (clusterId ?? found.clusterId))
    throw new Error(`it belongs to the cluster ${found.clusterId}, not to ${clusterId}`);
  heard.isRunning = true;
  const status = await withDeadline(runningClock(ports.clock), QUORUM_MS_MAX, signal, async (within) => {
    await client.confirmQuorum(within);
    return await client.status(within);
  });
  return { url, client, status };
}

export interface OldVoters {
  readonly listed: readonly EtcdMember[];
  /** One for each voter that answers. Two addresses of one member are one vote (rule M3). */
  readonly reached: readonly Reached[];
  /** Whether one of the given addresses is known to be a member's own, and not that of a load balancer. */
  readonly isDirect: boolean;
}

/** Tries the given addresses, and then those that the remaining voters advertise. */
export async function reachVoters(
  ports: OldEtcdPorts,
  from: readonly string[],
  first: Reached,
  signal: AbortSignal,
): Promise<OldVoters> {
  const reachEach = async (urls: readonly string[]): Promise<readonly Reached[]> => {
    const tries = urls.map((url) => reachMember(ports, url, first.status.clusterId, signal).catch(() => []));
    return (await Promise.all(tries)).flat();
  };
  const listed = (await first.client.members(signal)).filter(({ isLearner }) => !isLearner);
  const given = await reachEach(from);
  const missing = listed.filter(({ id }) => given.every(({ status }) => status.memberId !== id));
  const advertised = missing.flatMap(({ clientUrls }) => clientUrls).filter((url) => mayTry(url, from));
  const all = [...given, ...(await reachEach(advertised.slice(0, OLD_URLS_MAX))), first];
  return {
    listed,
    reached: listed.flatMap(({ id }) => all.find(({ status }) => status.memberId === id) ?? []),
    isDirect: given.some(({ url }) => listed.some((member) => isAddressOf(member, new URL(url)))),
  };
}

/** The credentials never go out without the TLS that the operator has asked for, or to whatever listens on this host. */
function mayTry(advertised: string, from: readonly string[]): boolean {
  const url = URL.parse(advertised);
  if (url === null || from.includes(advertised)) return false;
  const isLike = (given: URL): boolean =>
    given.protocol === url.protocol && (isLocal(given) || !isLocal(url));
  return from.some((given) => isLike(new URL(given)));
}

function isLocal({ hostname }: URL): boolean {
  return isLoopback(withoutBrackets(hostname)) || hostname === '0.0.0.0' || hostname === '[::]';
}

/** Many members advertise `localhost` or `0.0.0.0` to their clients, so the host of a peer URL counts too. */
function isAddressOf({ clientUrls, peerUrls }: EtcdMember, given: URL): boolean {
  const parsed = (urls: readonly string[]): readonly URL[] => urls.flatMap((url) => URL.parse(url) ?? []);
  const isSameHost = (own: URL): boolean =>
    own.hostname === given.hostname || (isLocal(own) && isLocal(given));
  return (
    parsed(clientUrls).some(({ port }) => port === given.port) &&
    parsed([...clientUrls, ...peerUrls]).some(isSameHost)
  );
}
