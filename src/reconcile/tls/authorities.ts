import { DAY_MS } from '../../base/duration.ts';
import { command, joinMessages, type Message, sentences } from '../../base/message.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { TlsRecord } from '../../protocol/record/tls-record.ts';
import { holdersOf } from '../../protocol/tls/issued.ts';
import { servesTls, type TrustedAuthority, withoutMarks } from '../../protocol/tls/member-tls.ts';
import { timesOf } from '../clocks.ts';
import { isInService } from '../in-service.ts';
import type { Spec } from '../observation.ts';
import { type Draft, type Facts, freshStatus, type Pass, wakeWithin } from '../pass.ts';
import { isPaused } from '../paused-plans.ts';
import { boundSeats, hasSetup, storedOn } from './setups.ts';

/*
 * Replaces the certificate authority in three steps: the members trust the new one too, the new one signs, and the
 * members stop trusting the old one. No step needs the old authority's key.
 */

function unnamedOf(tls: TlsRecord, held: readonly TrustedAuthority[]): TrustedAuthority | undefined {
  return held.findLast(({ id }) => tls.authorities.every((named) => named.id !== id));
}

/** Whether the scheduler has the key of the authority. */
export function canSign({ seen }: Pick<Facts, 'seen'>, id: string | undefined): boolean {
  return seen.authorities?.some((held) => held.id === id) === true;
}

/** Whether the key of the authority was looked for everywhere, in vain. Only then may we advise a new one (rule E7). */
export function isKeyLost({ seen }: Pick<Facts, 'seen'>, id: string | undefined): boolean {
  return seen.authorities !== undefined && seen.isSeekingKeys !== true && !canSign({ seen }, id);
}

export const READING_KEY = 'reading the key of the CA';

export function isRotating({ authorities, wantsAuthority }: TlsRecord): boolean {
  return authorities.length + (wantsAuthority ? 1 : 0) > 1;
}

/** Whether the scheduler was given a CA that the cluster does not have. */
export function isUnused({ tls }: Pick<Spec, 'tls'>, { authorities }: TlsRecord): boolean {
  return tls?.given !== undefined && authorities.every(({ id }) => id !== tls.given?.id);
}

/** Says when the rotation locks out the clients that keep their ca.pem, or returns `null` if it does not. */
export function lockOutNotice({ tls: options }: Pick<Spec, 'tls'>, tls: TlsRecord): Message | null {
  const next = tls.wantsAuthority ? options?.given : tls.authorities.at(-1);
  if (!isRotating(tls) || next?.pki?.isIntermediate !== true || isTurningBack(tls)) return null;
  return OLD_BUNDLE_ENDS;
}

export const OLD_BUNDLE_ENDS: Message = joinMessages([
  'the old ca.pem stops working in the rotation’s last step, because the new CA is an intermediate. ',
  sentences`Give its holders your root or the output of ${command('tls ca')}; ${command('plan pause tls')} gives you time`,
]);

/** Whether the rotation leads away from an authority that was abandoned after it had signed. */
export function isTurningBack({ authorities, abandoned = [] }: TlsRecord): boolean {
  return authorities.some(({ id }) => abandoned.includes(id));
}

/** An authority that a scheduler has made is replaced unasked this long before its end, by another such one. */
const LAST_MS = 730 * DAY_MS;

export function tendAuthorities(pass: Pass, tls: Draft<TlsRecord>): void {
  const { wallMs, authorities: held = [] } = pass.seen;
  const created = tls.wantsAuthority ? unnamedOf(tls, held) : undefined;
  if (created !== undefined) {
    const { id, certificate, notBeforeMs, notAfterMs, pki } = created;
    tls.authorities.push({ id, certificate, notBeforeMs, notAfterMs, ...(pki && { pki }) });
    if (tls.abandoned !== undefined) tls.abandoned = tls.abandoned.filter((one) => one !== id);
    tls.signer ??= { id, sinceMs: wallMs };
    tls.wantsAuthority = false;
    tls.dropsOld = false;
  }
  // The keys also know that of a record which was rebuilt from older supervisors.
  for (const named of tls.authorities)
    if (held.some(({ id, isGiven }) => id === named.id && isGiven)) named.isGiven = true;
  const newest = tls.authorities.at(-1);
  if (newest === undefined || tls.wantsAuthority) {
    wakeWithin(pass, 1000);
  } else if (tls.authorities.length > 1) {
    if (!isPaused(pass.record, 'tls')) continueRotation(pass, tls, newest);
  } else if (canSign(pass, newest.id) && !newest.isGiven && pass.spec.tls?.given === undefined) {
    const { confirmedMs } = timesOf(pass.seen);
    tls.wantsAuthority = confirmedMs !== null && newest.notAfterMs - confirmedMs < LAST_MS;
  }
}

function continueRotation(pass: Pass, tls: Draft<TlsRecord>, newest: TrustedAuthority): void {
  const { id } = newest;
  wakeWithin(pass, 1000);
  if (tls.signer?.id !== id) {
    if (
      canSign(pass, id) &&
      faultOf(pass, tls) === null &&
      doAllTrust(pass, tls, (trusted) => trusted.includes(id))
    )
      tls.signer = { id, sinceMs: pass.seen.wallMs };
  } else if (!tls.dropsOld) {
    tls.dropsOld = whoNeedsOld(pass, tls) === null;
  } else if (doAllTrust(pass, tls, (trusted) => withoutMarks(trusted).join() === id)) {
    tls.authorities = [newest];
    tls.dropsOld = false;
  }
}

/** The problem of the authority that a rotation leads to. Release 0.6 began one without a proof. */
export function faultOf({ spec }: Pick<Pass, 'spec'>, tls: TlsRecord): string | null {
  const given = spec.tls?.given;
  const isNext =
    isRotating(tls) && !isTurningBack(tls) && given?.id === tls.authorities.at(-1)?.id && !tls.wantsAuthority;
  return isNext ? (given?.problem ?? null) : null;
}

/** A member that is being replaced is not restarted, but the quorum may rest on it as long as it runs. */
function leavingMember(facts: Facts): Seat | undefined {
  return facts.record.seats.find(
    (seat) => !isInService(facts, seat) && freshStatus(facts, seat)?.phase === 'running',
  );
}

/** The members that a step waits for. After `rotate-ca --force`, it waits only for those that respond and will stay. */
function awaitedSeats(facts: Facts, { change }: TlsRecord): readonly Seat[] {
  const staying = boundSeats<Seat>(facts);
  if (change?.locksOut === true) return staying.filter((seat) => freshStatus(facts, seat) !== null);
  return staying.concat(leavingMember(facts) ?? []);
}

/** Says what a rotation waits for, given that no restart is due. */
export function whatRotationAwaits(facts: Facts, tls: TlsRecord): Message | null {
  if (tls.authorities.length < 2) return null;
  const newest = tls.authorities.at(-1)?.id;
  if (isKeyLost(facts, newest))
    return sentences`the key of the new authority is missing; run ${command('tls rotate-ca')}`;
  if (!canSign(facts, newest)) return READING_KEY;
  if (tls.signer?.id === newest && !tls.dropsOld) return whoNeedsOld(facts, tls);
  const leaving = leavingMember(facts);
  return leaving === undefined
    ? null
    : sentences`waiting for ${leaving.slot} to be replaced. To cut it off, run ${command('tls rotate-ca --force')}`;
}

function doAllTrust(facts: Facts, tls: TlsRecord, isRight: (trusted: readonly string[]) => boolean): boolean {
  return awaitedSeats(facts, tls).every(
    (seat) =>
      seat.tls !== undefined && hasSetup(facts, seat) && (!servesTls(seat) || isRight(seat.tls.trusted)),
  );
}

/** Proxies notice a new signer within five seconds, and then renew their certificates. */
const PROXIES_MS = 15_000;

/** Says who would be locked out if only the signer were trusted, or returns `null`. */
function whoNeedsOld(facts: Facts, tls: TlsRecord): Message | null {
  const { signer, authorities, issued, change } = tls;
  const { wallMs } = facts.seen;
  const member = awaitedSeats(facts, tls).find(
    (seat) => servesTls(seat) && storedOn(facts, seat)?.grant?.authority !== signer?.id,
  );
  if (member !== undefined) return `waiting for ${member.slot} to get its new certificates`;
  if (Math.abs(wallMs - (signer?.sinceMs ?? wallMs)) < PROXIES_MS)
    return 'waiting for the proxies to renew their certificates';
  const { earliestMs } = timesOf(facts.seen);
  const holders = authorities.flatMap(({ id }) =>
    id === signer?.id ? [] : holdersOf(issued, id, earliestMs),
  );
  if (holders.length === 0 || change?.locksOut === true) return null;
  return joinMessages([
    `waiting for ${holders.join(', ')} to get a certificate of the ${isTurningBack(tls) ? 'former' : 'new'} authority. For each name, run `,
    sentences`${command('tls issue NAME')} or ${command('tls revoke NAME')}. To lock them all out, run ${command('tls rotate-ca --force')}`,
  ]);
}
