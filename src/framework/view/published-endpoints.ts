import type { PublishedMember, PublishedView } from '../../protocol/api/view.ts';
import { clientUrlOf, peerUrlOf, securestClientUrlOf } from '../../protocol/launch.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { servesPlain, servesTls } from '../../protocol/tls/member-tls.ts';

/**
 * Returns the URLs of the voters in etcd's member list. Unreachable voters are included to keep the endpoints stable.
 * Learners are excluded because they do not serve clients. Members that a scale-down is about to remove are also
 * excluded, and so are seats that still hold the data of an earlier epoch.
 *
 * If the member list is unavailable, the URLs come from the seats that have a member ID. In that case, a joining seat
 * is listed only if no other seat has a member ID.
 */
export function endpointsOf(
  record: ClusterRecord,
  members: readonly PublishedMember[],
): PublishedView['endpoints'] {
  const isExcluded = ({ lost, data }: Seat): boolean =>
    lost?.cause === 'surplus' || (data !== null && data.epoch < record.epoch.number);
  const excluded = new Set(record.seats.filter(isExcluded).map(({ id }) => id));
  const staying = members.filter(({ seat }) => !excluded.has(seat ?? ''));
  const voters = staying.filter((member) => member.role === 'voter');
  const withId = staying.filter(({ memberId }) => memberId !== null);
  const joined = withId.filter(({ seat }) => seat !== record.intent?.add?.seat);
  const known = [voters, joined].find((list) => list.length > 0) ?? withId;
  const seats = known.flatMap((member) => record.seats.filter((seat) => seat.id === member.seat));
  const servesBoth = seats.every(servesTls) && seats.some(servesPlain);
  return {
    client: seats.map(clientUrlOf),
    ...(servesBoth ? { secure: seats.map(securestClientUrlOf) } : {}),
    peer: seats.map(peerUrlOf),
  };
}
