import { possibleVotersOf } from '../cluster/voters.ts';
import { type Pass, viewOf } from '../pass.ts';
import { isStuck, type MemberFate } from './fates.ts';
import { electionLimitMs } from './outage.ts';

/*
 * An operator's word that a host is off needs a second witness (rule H15). Mesos becomes one only after minutes. A
 * survivor that finds no leader is one too: it shows that the scheduler is not the only one who misses the others.
 */

/** What a survivor can say about the members that Mesos still reports as running. */
export interface Testimony {
  /** An operator must confirm all of these hosts, because a recovery would wait in vain for one that is left out. */
  readonly hosts: readonly string[];
  /** How much longer the survivor must stay without a leader. */
  readonly leftMs: number;
  /** The fates, with the members on those hosts as `unreachable`. */
  readonly fates: readonly MemberFate[];
}

/** Returns `null` if no survivor is without a leader, or no member is silent on all of its ports. */
export function testimonyOf(pass: Pass, fates: readonly MemberFate[]): Testimony | null {
  const leaderlessMs = leaderlessMsOf(pass, fates);
  const missed = fates.filter((member) => isOutOfReach(pass, member));
  if (leaderlessMs === null || missed.length === 0) return null;

  return {
    hosts: [...new Set(missed.map(({ seat }) => seat.hostname))],
    leftMs: Math.max(0, electionLimitMs(pass) - leaderlessMs),
    fates: fates.map((member) => (missed.includes(member) ? { ...member, fate: 'unreachable' } : member)),
  };
}

/** Returns the fates by which a confirmation of these hosts is judged. */
export function fatesForConfirmation(
  pass: Pass,
  fates: readonly MemberFate[],
  hostsOff: readonly string[],
): readonly MemberFate[] {
  const testimony = testimonyOf(pass, fates);
  const isWitnessed = testimony?.leftMs === 0 && testimony.hosts.every((host) => hostsOff.includes(host));
  return isWitnessed ? testimony.fates : fates;
}

/** Whether a silent member's host shows that it is on. The kernel accepts connections even for a frozen process. */
export function acceptsConnections(pass: Pass, { seat, fate }: MemberFate): boolean {
  const address = pass.seen.recovery.addresses.get(seat.id);
  return fate === 'silent' && (address === 'answers' || address === 'frozen' || address === 'listens');
}

/** A learner is no witness, because it may never have reached the others. */
function leaderlessMsOf(pass: Pass, fates: readonly MemberFate[]): number | null {
  if (fates.some(({ seat, status }) => status?.probe?.leaderId != null && !isStuck(pass, seat))) return null;

  const voters = possibleVotersOf(pass);
  const timesMs = fates
    .filter(({ seat, hasDisk, status }) => hasDisk && voters.includes(seat.id) && !status?.probe?.isLearner)
    .flatMap(({ seat }) => viewOf(pass, seat)?.leaderlessMs ?? []);
  return timesMs.length === 0 ? null : Math.max(...timesMs);
}

/** Whether the supervisor and etcd were both asked, and neither has even accepted a connection (rule E8). */
function isOutOfReach(pass: Pass, { seat, fate }: MemberFate): boolean {
  const address = pass.seen.recovery.addresses.get(seat.id);
  const isFailing = (viewOf(pass, seat)?.failingMs ?? 0) > 0;
  return fate === 'silent' && isFailing && (address === 'unknown' || address === 'closed');
}
