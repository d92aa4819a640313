import type { MemberStatus } from '../../protocol/member-status.ts';
import { type DraftSeat, freshStatus, type Pass } from '../pass.ts';
import type { Objection } from '../quorum.ts';

/*
 * Supervisors have no etcd credentials, so they cannot read a member's status once an operator enables authentication.
 * The members still serve authenticated clients. The scheduler must therefore not assume that quorum is lost, and must
 * not restart or replace these members.
 */

/** Whether etcd is running but rejects status requests because authentication is enabled. */
export function hidesStatus({ phase, probe, needsUser }: MemberStatus): boolean {
  return phase === 'running' && probe === null && needsUser !== null;
}

export function seatsHidingStatus(pass: Pass): readonly DraftSeat[] {
  return seatsNeedingUser(pass)
    .filter(({ status }) => hidesStatus(status))
    .map(({ seat }) => seat);
}

/** Returns an error message if etcd authentication is enabled, or `null` otherwise. */
export function authenticationObstacle(pass: Pass): Objection {
  const reporters = [...new Set(seatsNeedingUser(pass).map(({ seat }) => seat.slot))].join(', ');
  if (reporters === '') return null;
  return (
    `etcd authentication is enabled (reported by ${reporters}), but etcd-mesos has no credentials; ` +
    'run `etcdctl auth disable`'
  );
}

interface SeatStatus {
  readonly seat: DraftSeat;
  readonly status: MemberStatus;
}

/** Returns the seats whose members require credentials. The list is empty if authentication is known to be off. */
function seatsNeedingUser(pass: Pass): readonly SeatStatus[] {
  const reporters = pass.record.seats.flatMap((seat): SeatStatus[] => {
    const status = freshStatus(pass, seat);
    return status === null ? [] : [{ seat, status }];
  });
  // Authentication has been disabled if any member can complete a linearizable read without credentials. Members that
  // still require credentials are just lagging behind.
  const isOff = reporters.some(
    ({ status: { probe, needsUser } }) =>
      needsUser === null && probe !== null && probe.confirmedMembers !== null,
  );
  return isOff ? [] : reporters.filter(({ status }) => status.needsUser !== null);
}

export function whyMembersUnknown(pass: Pass): string {
  return authenticationObstacle(pass) ?? 'no member can complete a linearizable read';
}
