import { includesAddress, peerUrlOf } from '../../protocol/launch.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { TlsRecord } from '../../protocol/record/tls-record.ts';
import {
  type MemberTls,
  renewalMarkOf,
  stageOf,
  TLS_STAGES,
  type TlsSetup,
  type TlsStage,
  TRUSTED_MAX,
} from '../../protocol/tls/member-tls.ts';
import { timesOf } from '../clocks.ts';
import type { MemberList } from '../decision.ts';
import { isInService } from '../in-service.ts';
import { type Facts, freshStatus } from '../pass.ts';

/*
 * Says which TLS setup each member has and should get. Nothing stores the round: it follows from the members' stages,
 * which never differ by more than one. So a switch can be continued, or turned around, at any point.
 */

export const OPEN: TlsSetup = { stage: 'open', trusted: [] };

export const rankOf = (stage: TlsStage): number => TLS_STAGES.indexOf(stage);

export function setupOf({ tls }: Seat): TlsSetup {
  return tls === undefined ? OPEN : { stage: tls.stage, trusted: tls.trusted };
}

export function isSameSetup(one: TlsSetup, other: TlsSetup): boolean {
  return one.stage === other.stage && one.trusted.toSorted().join() === other.trusted.toSorted().join();
}

/** The stage at which the members stop, until an operator closes the old scheme or for good. */
export function goalOf({ wanted, keepsOldScheme }: TlsRecord): TlsStage {
  if (wanted === 'required') return keepsOldScheme ? 'peers' : 'closed';
  return keepsOldScheme ? 'clients' : 'open';
}

/** Completes a stage with the authorities that the members should trust now. */
export function setupAt({ authorities, signer, dropsOld }: TlsRecord, stage: TlsStage): TlsSetup {
  const kept = authorities.filter(({ id }) => !dropsOld || id === signer?.id);
  const marks = kept.filter(({ renewed }) => renewed !== undefined).map(renewalMarkOf);
  const trusted = [...kept.map(({ id }) => id), ...marks].slice(0, TRUSTED_MAX);
  return stage === 'open' ? OPEN : { stage, trusted };
}

/** Whether etcd or a recovery may know the seat's peer URL. The stage of any other seat can simply be overwritten. */
export function isBound({ record }: Pick<Facts, 'record'>, { id, data }: Seat): boolean {
  const { seats, intent, epoch } = record;
  if (seats.every((seat) => seat.id !== id)) return false;
  return data?.started === true || intent?.add?.seat === id || epoch.phase === 'adopting';
}

/** The seats that the rounds go through. */
export function boundSeats<S extends Seat>(facts: Facts & { record: { seats: readonly S[] } }): S[] {
  const seats: readonly S[] = facts.record.seats;
  return seats.filter((seat) => isInService(facts, seat) && isBound(facts, seat));
}

/** The stage of the members that are furthest from the goal. A new member starts there, and can talk to everyone. */
export function baseStageOf(facts: Pick<Facts, 'record'>, tls: TlsRecord): TlsStage {
  const goal = goalOf(tls);
  const { seats, recovery } = facts.record;
  const bound = seats.filter((seat) => isBound(facts, seat) || (recovery !== null && seat.tls !== undefined));
  const known = bound.filter((seat) => seat.tls !== undefined);
  if (known.length === 0) return bound.length === 0 ? goal : 'open';
  const present = known.filter(({ lost }) => lost === null);
  const distanceOf = (stage: TlsStage): number => Math.abs(rankOf(stage) - rankOf(goal));
  return (present.length > 0 ? present : known)
    .map(stageOf)
    .reduce((furthest, stage) => (distanceOf(stage) > distanceOf(furthest) ? stage : furthest));
}

/** The setup that the current round gives to every member. */
export function roundSetupOf(facts: Pick<Facts, 'record'>, tls: TlsRecord): TlsSetup {
  const base = rankOf(baseStageOf(facts, tls));
  return setupAt(tls, TLS_STAGES[base + Math.sign(rankOf(goalOf(tls)) - base)] ?? goalOf(tls));
}

/** Whether etcd is known to be down until its next start order, which is withheld until the volume has the setup. */
export function awaitsStart(facts: Facts, seat: Seat): boolean {
  if (seat.taskEnd?.standing === 'ended') return true;
  const phase = freshStatus(facts, seat)?.phase;
  return phase !== undefined && phase !== 'running' && phase !== 'backing-off';
}

/** Whether the member is known to run with the seat's setup, or to start with it. */
export function hasSetup(facts: Facts, seat: Seat): boolean {
  if (awaitsStart(facts, seat)) return true;
  const status = freshStatus(facts, seat);
  if (status === null) return false;
  const stored = status.tls?.stored?.setup ?? OPEN;
  return [stored, status.tls?.running ?? stored].every((setup) => isSameSetup(setup, setupOf(seat)));
}

/** Returns the ID of the seat's member if etcd lists it with the other scheme. */
export function wronglyListed(listed: MemberList | null, seat: Seat): string | undefined {
  const url = peerUrlOf(seat);
  const member = listed?.members.find(({ id }) => id === seat.data?.memberId);
  if (member === undefined || member.peerUrls.includes(url)) return undefined;
  return includesAddress(member.peerUrls, url) ? member.id : undefined;
}

export function isSettled(facts: Facts, listed: MemberList | null, seat: Seat): boolean {
  return seat.tls !== undefined && hasSetup(facts, seat) && wronglyListed(listed, seat) === undefined;
}

/** Returns what the volume holds. A supervisor whose key is neither certified nor pinned may be a stranger. */
export function storedOn(facts: Facts, seat: Seat): MemberTls | null {
  const shown = freshStatus(facts, seat)?.tls;
  if (shown === undefined) return null;
  const { publicKey, stored } = shown;
  const known = [seat.tls?.grant?.publicKey ?? publicKey, seat.tls?.key?.publicKey];
  return known.includes(publicKey) ? stored : null;
}

export function hasExpired(facts: Facts, seat: Seat): boolean {
  const grant = storedOn(facts, seat)?.grant;
  return (
    grant != null && (grant.notAfterMs <= timesOf(facts.seen).commonMs || hasEnded(facts, grant.authority))
  );
}

export function hasEnded({ record, seen }: Facts, authority: string | undefined): boolean {
  const { commonMs } = timesOf(seen);
  return (
    record.tls?.authorities.some(({ id, notAfterMs }) => id === authority && notAfterMs <= commonMs) === true
  );
}
