import type { MemberStatus } from '../../protocol/member-status.ts';
import { type DraftSeat, freshStatus, type Pass } from '../pass.ts';
import type { Objection } from '../quorum.ts';

/*
 * If an operator turns on etcd's own authentication, etcd asks the supervisors for a user, and they have none. The
 * members are well and serve clients that have one. What they hide is unknown; it does not mean that a quorum is lost
 * or that a member has to be restarted or replaced.
 */

/** Its etcd does not even report its status. */
export function hidesStatus({ phase, probe, needsUser }: MemberStatus): boolean {
  return phase === 'running' && probe === null && needsUser !== null;
}

/** Seats whose etcd serves and hides its status. */
export function seatsHidingStatus(pass: Pass): readonly DraftSeat[] {
  return seatsNeedingUser(pass)
    .filter(({ status }) => hidesStatus(status))
    .map(({ seat }) => seat);
}

/** Why etcd is not asked for what it would refuse; `null`: it asks for no user. */
export function objectionByAuthentication(pass: Pass): Objection {
  const told = [...new Set(seatsNeedingUser(pass).map(({ seat }) => seat.slot))].join(', ');
  if (told === '') return null;
  return `etcd’s authentication is on (told by ${told}), and no user is known here: \`etcdctl auth disable\` turns it off`;
}

interface Told {
  readonly seat: DraftSeat;
  readonly status: MemberStatus;
}

/** Seats whose etcd asks for a user, unless the cluster does not. */
function seatsNeedingUser(pass: Pass): readonly Told[] {
  const told = pass.record.seats.flatMap((seat): Told[] => {
    const status = freshStatus(pass, seat);
    return status === null ? [] : [{ seat, status }];
  });
  // A quorum says that authentication is off. A member that still asks for a user is cut off, and does not know that
  // yet.
  const isOff = told.some(
    ({ status: { probe, needsUser } }) =>
      needsUser === null && probe !== null && probe.confirmedMembers !== null,
  );
  return isOff ? [] : told.filter(({ status }) => status.needsUser !== null);
}

/** Why the member list is unknown, when it is. */
export function whyMembersUnknown(pass: Pass): string {
  return objectionByAuthentication(pass) ?? 'no member completes a linearizable read';
}
