import { type DraftSeat, evidenceOf, type Pass, viewOf } from '../pass.ts';
import { isServing, type Membership, memberOf } from './membership.ts';

/*
 * The short wait for a single member whose host is probably dead (rule H14). Mesos' verdict comes minutes late, so the
 * wait counts from when the scheduler itself stopped hearing the member.
 */

/** Returns how much longer the member must stay silent to be replaced, or `null` if the short wait does not apply. */
export function silenceLeftMs(pass: Pass, membership: Membership | null, seat: DraftSeat): number | null {
  const { silenceTimeoutMs } = pass.spec;
  const silentMs = viewOf(pass, seat)?.failingMs ?? 0;
  if (silenceTimeoutMs === undefined || membership === null || silentMs === 0) return null;
  if (seat.taskEnd !== null || isUnderMaintenance(pass, seat)) return null;

  const memberId = memberOf(membership, seat)?.id;
  const missing = [...membership.set.voters].filter((id) => !membership.set.healthy.has(id));
  if (missing.length !== 1 || missing[0] !== memberId) return null;

  // After an outage, the last host to boot gets the whole wait, however long it has been off.
  return Math.max(0, silenceTimeoutMs - Math.min(silentMs, quorumMsOf(pass, membership)));
}

/** For how long the cluster was seen to have a quorum without a break. */
function quorumMsOf(pass: Pass, membership: Membership): number {
  const serving = pass.record.seats.filter((seat) => isServing(membership, seat));
  return Math.max(0, ...serving.map((seat) => viewOf(pass, seat)?.passingMs ?? 0));
}

/** Silence alone is not enough, because only the scheduler may be cut off from the host. */
export function isSilentTooLong(pass: Pass, membership: Membership | null, seat: DraftSeat): boolean {
  return evidenceOf(pass, seat.task)?.kind === 'unreachable' && silenceLeftMs(pass, membership, seat) === 0;
}

function isUnderMaintenance({ seen }: Pass, { agentId }: DraftSeat): boolean {
  return (seen.mesos.maintenance.get(agentId) ?? Number.POSITIVE_INFINITY) <= seen.wallMs;
}
