import type { MemberStatus } from '../../protocol/member-status.ts';
import type { Outage, Stop } from '../../protocol/record/recovery.ts';
import { mayHaveQuorumWithout, possibleVotersOf } from '../cluster/voters.ts';
import { type Pass, viewOf } from '../pass.ts';
import { hasStopped, isReportedAlive, type MemberFate, wasAsked } from './fates.ts';

/*
 * Proves since when the old cluster has had no majority (invariant E1). Silence proves nothing, because the members may
 * be serving clients on the other side of a partition. Evidence counts from when the scheduler gets it.
 */

/** Returns the time from which the cluster is known to have had no majority, or `null` if it may still have one. */
export function stoppedAtMsOf(pass: Pass): number | null {
  const stops = Object.entries(pass.record.outage?.stopped ?? {});
  const stoppedBy = (byMs: number): string[] => stops.flatMap(([id, { atMs }]) => (atMs <= byMs ? id : []));
  const timesMs = stops.map(([, { atMs }]) => atMs).toSorted((left, right) => left - right);
  return timesMs.find((atMs) => !mayHaveQuorumWithout(pass, stoppedBy(atMs))) ?? null;
}

export function noteStops(pass: Pass, outage: Outage, fates: readonly MemberFate[]): void {
  const stopped = { ...outage.stopped };
  for (const member of fates) {
    const { id } = member.seat;
    const stop = stopOf(pass, member, unlessRefuted(pass, stopped[id]));
    if (stop === null) delete stopped[id];
    else stopped[id] = noteLogEnd(pass, stopped, member, stop);
  }
  outage.stopped = stopped;
}

/** A stop from before a member's latest linearizable read is void. */
function unlessRefuted({ seen }: Pass, stop: Stop | undefined): Stop | null {
  const quorumAtMs = seen.wallMs - Math.min(...seen.upToDateAgesMs.values());
  return stop !== undefined && stop.atMs >= quorumAtMs ? stop : null;
}

/**
 * A member stores an entry before it helps to acknowledge it. So a stop holds through any number of starts, also those
 * that nobody has watched, as long as the log has the same end (rule H15). Returns the stop that the log supports.
 *
 * That stop is kept under a second key, which names no voter. Earlier releases cannot read a record with a new field.
 */
function noteLogEnd(pass: Pass, stopped: Record<string, Stop>, member: MemberFate, stop: Stop): Stop {
  const { seat, status, hasDisk } = member;
  if (!hasDisk || status?.logEnd === undefined) return stop;

  const prefix = `${seat.id} with log end `;
  const key = prefix + status.logEnd;
  const earlierKey = Object.keys(stopped).find((one) => one.startsWith(prefix)) ?? key;
  const earlier = unlessRefuted(pass, stopped[earlierKey]);
  delete stopped[earlierKey];

  if (earlier !== null && earlierKey === key) stopped[key] = earlier;
  else {
    // If the log has grown within the stop, etcd has had a leader between two looks.
    const isBroken = earlier !== null && stop.atMs <= earlier.atMs;
    stopped[key] = isBroken ? { ...stop, atMs: pass.seen.wallMs } : stop;
  }
  return { ...stopped[key] };
}

/** An operator's approval also vouches for the voters that have no seat. It has named those whose ID is known. */
export function noteApproval(pass: Pass, outage: Outage, fates: readonly MemberFate[]): void {
  const stop: Stop = { kind: 'ended', atMs: pass.seen.wallMs };
  const seatless = possibleVotersOf(pass).filter((id) => fates.every(({ seat }) => seat.id !== id));
  outage.stopped = { ...Object.fromEntries(seatless.map((id) => [id, stop])), ...outage.stopped };
  noteStops(pass, outage, fates);
}

function stopOf(pass: Pass, { seat, status }: MemberFate, known: Stop | null): Stop | null {
  const { seen, record } = pass;
  const since = (kind: Stop['kind'], earlier: Stop | null): Stop => ({
    kind,
    atMs: earlier?.atMs ?? seen.wallMs,
  });
  // etcd starts only on an order, and neither a new supervisor nor one whose log was read has had such an order.
  const isRelaunched = known !== null && seat.launchedAtMs >= known.atMs;
  const isRead = record.recovery?.members.some((one) => one.seat === seat.id && one.log !== null) === true;
  if (status !== null) {
    const isUnbroken = known?.kind === 'leaderless' || isRelaunched;
    return isLeaderless(status) ? since('leaderless', isUnbroken ? known : null) : null;
  }
  if (seen.recovery.addresses.get(seat.id) === 'answers') return null;
  // A member that was only without a leader may have found one after its supervisor's last response.
  const lasting = known?.kind !== 'leaderless' || isRead ? known : null;
  if (hasStopped(pass, seat)) return since('ended', lasting);
  const power = seen.recovery.power.get(seat.id)?.answer;
  if (power === 'off') return since('off', lasting);
  if (known?.kind === 'off') return power === 'on' ? null : known;
  if (known?.kind === 'ended') return isReportedAlive(pass, seat) && !isRelaunched ? null : known;
  return wasAsked(viewOf(pass, seat)) ? lasting : known;
}

/** An etcd that does not respond may have a leader. So may a process that has taken the member's ports. */
function isLeaderless({ phase, probe, portsTaken = [] }: MemberStatus): boolean {
  return phase === 'running' ? probe?.leaderId === null : portsTaken.length === 0;
}
