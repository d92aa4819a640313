import { joinMessages, type Message, option, sentences } from '../../base/message.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import { type DraftSeat, freshStatus, type Pass } from '../pass.ts';
import type { Objection } from '../quorum.ts';
import type { Membership } from './membership.ts';

/*
 * With a certificate or root's password, supervisors work the same with and without etcd's authentication. This file is
 * about supervisors that have neither. Their members still serve authenticated clients, so the scheduler must not assume
 * that quorum is lost, and must not restart or replace them.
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

/** Returns an error message if etcd demands a user and the supervisors cannot log in, or `null` otherwise. */
export function authenticationObstacle(pass: Pass): Objection {
  const reporters = [...new Set(seatsNeedingUser(pass).map(({ seat }) => seat.slot))].join(', ');
  if (reporters === '') return null;
  return joinMessages([
    `etcd authentication is enabled (reported by ${reporters}), but etcd-mesos cannot log in; `,
    sentences`put the password of the user root in ${option('--etcd-password-file')}, or run \`etcdctl auth disable\``,
  ]);
}

interface SeatStatus {
  readonly seat: DraftSeat;
  readonly status: MemberStatus;
}

/** Returns the seats whose members require credentials. The list is empty if any supervisor gets through. */
function seatsNeedingUser(pass: Pass): readonly SeatStatus[] {
  const reporters = pass.record.seats.flatMap((seat): SeatStatus[] => {
    const status = freshStatus(pass, seat);
    return status === null ? [] : [{ seat, status }];
  });
  // If any supervisor can complete a linearizable read, the others are about to log in, or their members are about to
  // learn that authentication was disabled.
  const isOff = reporters.some(
    ({ status: { probe, needsUser } }) =>
      needsUser === null && probe !== null && probe.confirmedMembers !== null,
  );
  return isOff ? [] : reporters.filter(({ status }) => status.needsUser !== null);
}

export function whyMembersUnknown(pass: Pass): Message {
  return authenticationObstacle(pass) ?? 'no member can complete a linearizable read';
}

/** Records whether authentication is enabled, so that a recovery never switches it off unnoticed. */
export function trackAuthentication(pass: Pass, membership: Membership | null): void {
  const { record } = pass;
  if (authenticationObstacle(pass) !== null) record.authentication = true;
  else if (membership !== null) {
    // A supervisor that is too old to log in gets through only if authentication is disabled.
    const { login } = membership.contact.status;
    record.authentication = login === undefined ? false : (login.isRequired ?? record.authentication);
  }
}
