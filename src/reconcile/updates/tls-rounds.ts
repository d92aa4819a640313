import { command, sentences } from '../../base/message.ts';
import { isBeforeLastRelease } from '../../protocol/last-release.ts';
import type { Disruption } from '../../protocol/record/open-changes.ts';
import type { TlsRecord } from '../../protocol/record/tls-record.ts';
import { peerSchemeOf, stageOf, type TlsSetup } from '../../protocol/tls/member-tls.ts';
import {
  closeDisruption,
  conflictingOperation,
  openDisruption,
  riskToQuorum,
} from '../cluster/disruption.ts';
import { activeStepOf } from '../cluster/waiting-moves.ts';
import { isInService } from '../in-service.ts';
import { whyMembersUnknown } from '../members/etcd-authentication.ts';
import { cannotStart } from '../members/failing-launches.ts';
import { isServing, type Membership, memberOf } from '../members/membership.ts';
import {
  block,
  type Draft,
  type DraftSeat,
  freshStatus,
  type Pass,
  seatById,
  updateCommandOf,
  wakeWithin,
} from '../pass.ts';
import { forgetPlan, isPaused } from '../paused-plans.ts';
import type { Objection } from '../quorum.ts';
import {
  canSign,
  faultOf,
  isKeyLost,
  isRotating,
  isTurningBack,
  READING_KEY,
  whatRotationAwaits,
} from '../tls/authorities.ts';
import { isDelivered } from '../tls/certificates.ts';
import { missedRenewalOf, trustsEndedCertificate } from '../tls/renewal.ts';
import {
  boundSeats,
  goalOf,
  isSameSetup,
  isSettled,
  rankOf,
  roundSetupOf,
  setupAt,
  setupOf,
} from '../tls/setups.ts';
import { changeSetup, forgetTls } from '../tls/wanted-state.ts';

/* The `tls` plan restarts the members one at a time, leader last, until all have the wanted setup. */

type Change = NonNullable<Draft<TlsRecord>['change']>;

export function newChange({ seen }: Pass, by: string): Change {
  return { by, openedAtMs: seen.wallMs, forced: false, steadyMs: 0 };
}

/** How long the other members must serve before a restart, so that clients have found the last one again. */
const STEADY_MS = 2_000;

/** Called only after the cluster has formed, and not during a recovery. */
export function rollTls(pass: Pass, membership: Membership | null): void {
  const { record } = pass;
  const { tls } = record;
  if (tls === undefined) return;
  offerWayBack(pass, tls);
  if (record.disruption?.kind === 'reconfigure') {
    turnAround(pass, tls, record.disruption);
    dropAbandoned(pass, tls, record.disruption);
    hurryIfEnded(pass, record.disruption);
    return;
  }
  const goal = setupAt(tls, goalOf(tls));
  const members = boundSeats<DraftSeat>(pass);
  const isDone = (seat: DraftSeat): boolean =>
    seat.tls !== undefined &&
    isSameSetup(setupOf(seat), goal) &&
    // A member that is merely away does not start a change, but one that is under way waits for it.
    (isSettled(pass, membership, seat) || (tls.change === null && freshStatus(pass, seat) === null));
  if (members.every(isDone) && !isRotating(tls)) {
    finish(pass, membership, tls);
    return;
  }
  tls.change ??= newChange(pass, 'the scheduler');
  wakeWithin(pass, 500);
  const wouldSpreadFault = faultOf(pass, tls) !== null && tls.signer?.id !== tls.authorities.at(-1)?.id;
  if (isPaused(record, 'tls') || wouldSpreadFault) return;
  const next = nextRestart(pass, membership, tls, tls.change);
  if (next !== undefined) restart(pass, membership, tls.change, next);
  else {
    const wait = membership === null ? whyMembersUnknown(pass) : whatRotationAwaits(pass, tls);
    if (wait !== null) block(pass, 'tls-waits', null, sentences`the tls plan cannot go on yet: ${wait}`);
  }
}

function offerWayBack(pass: Pass, tls: TlsRecord): void {
  if (!isRotating(tls) || isTurningBack(tls) || tls.authorities.at(-1)?.isGiven !== true) return;
  const down = pass.record.seats.find((seat) => cannotStart(pass, seat));
  const fault = faultOf(pass, tls) ?? (down && `${down.slot} does not start`);
  if (fault === undefined) return;
  block(
    pass,
    'tls-waits',
    null,
    sentences`the new CA may not work: ${fault}. To return to the former one, run ${command('tls rotate-ca --abandon')}`,
  );
}

/** Gives a member that keeps failing its earlier stage back, if the operator has reversed the switch meanwhile. */
function turnAround(pass: Pass, tls: TlsRecord, { seat: id, change }: Draft<Disruption>): void {
  const seat = seatById(pass, id);
  if (seat === undefined || change === undefined || !cannotStart(pass, seat)) return;
  const distanceOf = ({ stage }: TlsSetup): number => Math.abs(rankOf(stage) - rankOf(goalOf(tls)));
  if (distanceOf(change.from) >= distanceOf(change.to)) return;
  [change.from, change.to] = [change.to, setupAt(tls, change.from.stage)];
  changeSetup(seat, change.to);
}

/** The member may refuse the abandoned authority, or be down because of it, so this restart would never end. */
function dropAbandoned(pass: Pass, tls: TlsRecord, { seat: id, change, begun }: Draft<Disruption>): void {
  const seat = seatById(pass, id);
  if (seat === undefined || !change?.to.trusted.some((one) => tls.abandoned?.includes(one))) return;
  change.to = setupAt(tls, change.to.stage);
  if (begun) changeSetup(seat, change.to);
}

/** Members that trust an expired certificate refuse the restarted one, so the round cannot wait for it to serve. */
function hurryIfEnded(pass: Pass, { seat: id, forced }: Draft<Disruption>): void {
  const ended = boundSeats<DraftSeat>(pass).filter((seat) => trustsEndedCertificate(pass, seat));
  if (ended.length > 0 && (!forced || ended.every((seat) => seat.id !== id))) closeDisruption(pass);
}

function finish(pass: Pass, membership: Membership | null, tls: Draft<TlsRecord>): void {
  const { record } = pass;
  // Only a confirmed member list shows that the peer URLs are right.
  if (membership === null) return;
  tls.change = null;
  const isOpen = (seat: DraftSeat): boolean =>
    stageOf(seat) === 'open' && freshStatus(pass, seat) !== null && isDelivered(pass, seat);
  if (goalOf(tls) !== 'open' || !record.seats.every(isOpen)) return;
  forgetTls(pass);
  forgetPlan(pass, 'tls', 'paused');
}

interface Restart {
  readonly seat: DraftSeat;
  readonly setup: TlsSetup;
}

/** A restart that was interrupted comes first. Members that do not serve come next, because they cost nothing. */
function nextRestart(
  pass: Pass,
  membership: Membership | null,
  tls: Draft<TlsRecord>,
  { forced }: Change,
): Restart | undefined {
  const members = boundSeats<DraftSeat>(pass).filter((seat) => !forced || freshStatus(pass, seat) !== null);
  const round = roundSetupOf(pass, tls);
  const costOf = (seat: DraftSeat): number => {
    if (membership === null || !isServing(membership, seat)) return 0;
    return memberOf(membership, seat)?.id === membership.leaderId ? 2 : 1;
  };
  const ordered = members.toSorted((one, other) => costOf(one) - costOf(other));
  const unsettled =
    ordered.find((seat) => trustsEndedCertificate(pass, seat)) ??
    ordered.find((seat) => !isSettled(pass, membership, seat));
  if (unsettled !== undefined) return { seat: unsettled, setup: setupAt(tls, stageOf(unsettled)) };
  // Without a quorum, or without a signer, only the trusted authorities can change.
  const mayAdvance = membership !== null && (canSign(pass, tls.signer?.id) || !isRotating(tls));
  return ordered
    .map((seat) => ({ seat, setup: mayAdvance ? round : setupAt(tls, stageOf(seat)) }))
    .find(({ seat, setup }) => !isSameSetup(setupOf(seat), setup));
}

function restart(pass: Pass, membership: Membership | null, change: Change, { seat, setup }: Restart): void {
  const { by } = change;
  // A guard protects only what serves (rule H7).
  const forced = change.forced || trustsEndedCertificate(pass, seat);
  const objection =
    objectionToSetup(pass, seat, setup) ??
    conflictingOperation(pass, seat) ??
    (forced ? null : objectionToRestart(pass, membership, seat));
  change.steadyMs = objection === null ? change.steadyMs + pass.seen.elapsedMs : 0;
  if (objection !== null)
    block(pass, 'tls-waits', seat.slot, sentences`cannot change the TLS setup yet: ${objection}`);
  if (change.steadyMs < STEADY_MS) return;
  change.steadyMs = 0;
  const reason = describeStep(seat, setup);
  // After an interrupted restart, the seat already has the setup that etcd lacks.
  const from = freshStatus(pass, seat)?.tls?.running ?? setupOf(seat);
  openDisruption(pass, seat, { kind: 'reconfigure', by, forced, reason, change: { from, to: setup } });
}

/** Checks the conditions that `--force` cannot override. */
function objectionToSetup(pass: Pass, seat: DraftSeat, setup: TlsSetup): Objection {
  const { seats, tls } = pass.record;
  const step = activeStepOf(pass.record);
  if (freshStatus(pass, seat) === null) return `the supervisor of ${seat.slot} is not responding`;
  if (seat.paused !== null) return `${seat.slot} is paused`;
  if (step !== null) return `${step.slot} is being updated`;
  if (setup.stage === stageOf(seat)) return null;
  const away = seats.find((one) => !isInService(pass, one) || freshStatus(pass, one) === null);
  if (away !== undefined) return `waiting for ${away.slot} to return or to be replaced`;
  const hasOlder = seats.some((one) => isBeforeLastRelease(freshStatus(pass, one)?.build ?? ''));
  if (hasOlder && setup.stage !== 'open')
    return sentences`the members must be updated first; run ${updateCommandOf(pass.record)}`;
  if (stageOf(seat) !== 'open' || canSign(pass, tls?.signer?.id)) return null;
  if (tls?.signer === null) return 'the certificate authority is being created';
  return isKeyLost(pass, tls?.signer.id)
    ? sentences`the key of the certificate authority is missing; run ${command('tls rotate-ca')}`
    : READING_KEY;
}

function objectionToRestart(pass: Pass, membership: Membership | null, seat: DraftSeat): Objection {
  const risk = riskToQuorum(pass, membership, seat);
  if (risk === null) return null;
  const { tls, size } = pass.record;
  if (tls === undefined || (membership !== null && size > 1 && canSign(pass, tls.signer?.id))) return risk;
  if (!isRotating(tls) && missedRenewalOf(pass, seat) !== undefined)
    return sentences`${risk}. To accept an interruption for the renewed CA, run ${command('tls rotate-ca --interrupt')}`;
  // Without a quorum, a rotation must also leave the missing members behind.
  const option = isRotating(tls) && membership !== null ? '--interrupt' : '--force';
  return sentences`${risk}. To accept an interruption, run ${command(`tls ${verbOf(tls)} ${option}`)}`;
}

function verbOf(tls: TlsRecord): string {
  if (isRotating(tls)) return 'rotate-ca';
  if (!tls.keepsOldScheme) return 'close';
  return tls.wanted === 'required' ? 'enable' : 'disable';
}

function describeStep(seat: DraftSeat, { stage }: TlsSetup): string {
  const before = stageOf(seat);
  if (stage === before) return 'etcd must load its TLS setup';
  const scheme = peerSchemeOf({ tls: { stage } });
  if (scheme !== peerSchemeOf(seat)) return `the peer port changes to ${scheme}`;
  if (rankOf(stage) > rankOf(before))
    return stage === 'closed' ? 'the client port stops serving http' : 'the client port also serves https';
  return stage === 'open' ? 'the client port stops serving https' : 'the client port also serves http';
}
