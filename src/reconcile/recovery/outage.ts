import { command, option, sentences } from '../../base/message.ts';
import { highestUint64 } from '../../protocol/identifiers.ts';
import type { Outage } from '../../protocol/record/recovery.ts';
import { shiftedOutage } from '../clock-jump.ts';
import { isQuorum, mayHaveQuorumWithout } from '../cluster/voters.ts';
import { excuseAbsence } from '../members/absence.ts';
import { trackAuthentication } from '../members/etcd-authentication.ts';
import type { Membership } from '../members/membership.ts';
import { isLaunching } from '../members/timeouts.ts';
import { block, type DraftSeat, freshStatus, type Pass, viewOf, wakeWithin } from '../pass.ts';
import { isKeyLost } from '../tls/authorities.ts';
import { trustsEndedCertificate } from '../tls/renewal.ts';
import { hasEnded, hasExpired } from '../tls/setups.ts';
import {
  fatesOf,
  hasStopped,
  isReportedAlive,
  isStuck,
  liveStatus,
  type MemberFate,
  seatIdsOf,
  wasAsked,
} from './fates.ts';
import { noteStops } from './stops.ts';

/*
 * Keeps `record.outage` up to date. The evidence is stored as soon as the quorum disappears, because a scheduler that
 * takes over later cannot find out when the cluster stopped accepting writes.
 */

/** Whether a member has just completed a linearizable read, or a quorum rejected the read as unauthenticated. */
export function hasConfirmedQuorum(pass: Pass, membership: Membership | null): boolean {
  return (
    membership !== null ||
    pass.record.seats.some((seat) => liveStatus(pass, seat)?.needsUser?.quorum === true)
  );
}

export function trackOutage(pass: Pass, membership: Membership | null): void {
  const { record } = pass;
  trackAuthentication(pass, membership);
  if (record.recovery === null && hasConfirmedQuorum(pass, membership)) {
    record.outage = null;
    return;
  }
  const fates = fatesOf(pass);
  if (record.outage === null && record.recovery === null && !isMajorityDown(pass, fates)) return;
  record.outage = record.outage === null ? newOutage(pass) : continued(pass, record.outage);
  const { outage } = record;
  outage.leaderlessMs = areAllLeaderless(pass, fates) ? outage.leaderlessMs + pass.seen.elapsedMs : 0;
  allowForOtherClock(pass, outage);
  for (const { seat } of fates) noteMember(pass, outage, seat);
  noteStops(pass, outage, fates);
  if (record.recovery === null) noteContact(pass, outage, fates);
  const isQuiet = ({ status }: MemberFate): boolean =>
    status === null || (status.phase === 'running' && status.probe === null);
  pass.requests = { ...pass.requests, probe: fates.filter(isQuiet).map(({ seat }) => seat) };
  wakeWithin(pass, 1000);
}

/**
 * Asks the power check about each member from its first silence (invariant E2). A host that fails first is then known to
 * be off when the next one takes the quorum with it. In an outage, there is no time to wait for a request to fail, and
 * the answer also tells whether a disk that was given up can return (rule E10).
 */
export function requestPowerChecks(pass: Pass): void {
  const { seats, outage } = pass.record;
  const isSilent = (seat: DraftSeat): boolean =>
    liveStatus(pass, seat) === null &&
    (outage !== null || ((viewOf(pass, seat)?.failingMs ?? 0) > 0 && !isLaunching(pass, seat)));
  const presumed = outage === null ? [] : seatIdsOf(fatesOf(pass).filter(({ isPresumed }) => isPresumed));
  const isInDoubt = (seat: DraftSeat): boolean => !hasStopped(pass, seat) || presumed.includes(seat.id);
  const power = seats.filter((seat) => seat.data?.started === true && isSilent(seat) && isInDoubt(seat));
  pass.requests = { ...pass.requests, power };
}

/** The clock of a scheduler that has taken over may be behind. It must not shorten the time that has been measured. */
function continued({ seen }: Pass, outage: Outage): Outage {
  const waitedMs = outage.waitedMs + (seen.mesos.subscribed ? seen.elapsedMs : 0);
  const behindMs = outage.openedAtMs + waitedMs - seen.wallMs;
  return { ...(behindMs < JITTER_MS ? outage : shiftedOutage(outage, -behindMs)), waitedMs };
}

/**
 * Members report the age of their last read. If that gives another time than the stored one, a scheduler with another
 * clock may have stored the outage. The bound then widens by the difference: its starts move back, or its ends forward.
 */
function allowForOtherClock({ seen }: Pass, outage: Outage): void {
  const readsMs = [...seen.upToDateAgesMs].map(([id, ageMs]) => ({ id, atMs: seen.wallMs - ageMs }));
  const differencesMs = readsMs
    .map(({ id, atMs }) => atMs - (outage.upToDateAtMs[id] ?? atMs))
    .filter((differenceMs) => Math.abs(differenceMs) >= JITTER_MS);
  if (differencesMs.length === 0) return;
  const { upToDateAtMs, revisions } = shiftedOutage(outage, Math.min(0, ...differencesMs));
  Object.assign(outage, { upToDateAtMs, revisions });
  // A stop from before the latest read is void, and must stay recognizable as that.
  for (const stop of Object.values(outage.stopped ?? {})) {
    if (readsMs.every(({ atMs }) => atMs <= stop.atMs))
      stop.atMs = Math.max(stop.atMs, Math.min(seen.wallMs, stop.atMs + Math.max(...differencesMs)));
  }
}

/** Whether too few members respond to form a quorum. An election or a scheduler restart is not an outage. */
function isMajorityDown(pass: Pass, fates: readonly MemberFate[]): boolean {
  const mayBeUp = ({ seat, status }: MemberFate): boolean => {
    const view = viewOf(pass, seat);
    if (status?.probe != null)
      return !isStuck(pass, seat) && (view?.notServingMs ?? 0) < electionLimitMs(pass);
    if (status !== null) return status.needsUser !== null;
    return !wasAsked(view) && seat.taskEnd === null;
  };
  return !isQuorum(pass, seatIdsOf(fates.filter(mayBeUp)));
}

const ELECTIONS_MAX = 10;
const ELECTION_LIMIT_MS_MIN = 10_000;

/** How long running members may need to elect a leader, provided that they form a quorum and can reach each other. */
export function electionLimitMs({ record }: Pass): number {
  const timeoutsMs = record.seats.map(({ pinned }) => ELECTIONS_MAX * pinned.etcd.electionTimeoutMs);
  return Math.max(ELECTION_LIMIT_MS_MIN, ...timeoutsMs);
}

export function newOutage({ record, seen }: Pass): Outage {
  const { source, members, openedAtMs } = record.epoch;
  const founders = source.kind === 'adopted' ? [] : members;
  const revisions = seen.revisions.map(({ revision, ageMs }) => ({ revision, atMs: seen.wallMs - ageMs }));
  return {
    id: seen.freshId,
    openedAtMs: seen.wallMs,
    quorum: 'possible',
    servedUntilMs: seen.wallMs,
    // If nothing later is known about a founding member, it had all the data when the epoch began.
    upToDateAtMs: Object.fromEntries(
      founders.filter(({ seat }) => !seen.upToDateAgesMs.has(seat)).map(({ seat }) => [seat, openedAtMs]),
    ),
    revisions,
    knownRevision: highestUint64([
      source.kind === 'restored' ? source.firstRevision : '0',
      ...revisions.map(({ revision }) => revision),
    ]),
    vouched: [],
    waitedMs: 0,
    leaderlessMs: 0,
  };
}

function areAllLeaderless(pass: Pass, fates: readonly MemberFate[]): boolean {
  const present = fates.filter(({ fate }) => fate === 'present');
  const isLeaderless = ({ seat, status }: MemberFate): boolean =>
    status?.phase === 'running' &&
    status.etcd?.servesPeers === true &&
    (status.probe?.leaderId == null || isStuck(pass, seat));
  return present.every(isLeaderless) && fates.every(({ fate }) => fate !== 'silent');
}

/** Timestamps computed from ages vary slightly. To avoid rewriting the record, changes below this limit are ignored. */
const JITTER_MS = 2_000;

function noteMember(pass: Pass, outage: Outage, seat: DraftSeat): void {
  const view = viewOf(pass, seat);
  const isOverruled = outage.vouched.some(({ task, despiteMesos }) => task === seat.task && despiteMesos);
  const isBack = (isReportedAlive(pass, seat) && !isOverruled) || freshStatus(pass, seat) !== null;
  if (isBack) outage.vouched = outage.vouched.filter(({ task }) => task !== seat.task);
  else if (pass.seen.recovery.fenced.get(seat.id)?.problem === null)
    vouchFor(pass, outage, seat, 'the fence command');
  const revision = view?.status?.probe?.revision ?? '0';
  outage.knownRevision = highestUint64([outage.knownRevision, revision]);
  const ageMs = pass.seen.upToDateAgesMs.get(seat.id);
  if (ageMs === undefined) return;
  const atMs = pass.seen.wallMs - ageMs;
  if (atMs < (outage.upToDateAtMs[seat.id] ?? Number.NEGATIVE_INFINITY) + JITTER_MS) return;
  outage.upToDateAtMs[seat.id] = atMs;
  // The member saw a quorum that the scheduler missed. Assume that the quorum lasted until now, as its end is unknown.
  if (atMs > outage.servedUntilMs) outage.servedUntilMs = pass.seen.wallMs;
}

export function vouchFor(pass: Pass, outage: Outage, seat: DraftSeat, by: string): void {
  const { task } = seat;
  if (outage.vouched.some((one) => one.task === task)) return;
  const current = outage.vouched.filter((one) => pass.record.seats.some((other) => other.task === one.task));
  outage.vouched = [
    ...current,
    isReportedAlive(pass, seat) ? { task, by, despiteMesos: true } : { task, by },
  ];
}

/** By default, Mesos reports a host as unreachable this long after its last contact with it. */
const PING_TIMEOUT_MS = 75_000;

/** Advances `servedUntilMs` for as long as the scheduler or Mesos is in contact with a possible majority. */
function noteContact(pass: Pass, outage: Outage, fates: readonly MemberFate[]): void {
  const { wallMs, mesos, recovery } = pass.seen;
  const mayBeMajority = (isIn: (member: MemberFate) => boolean): boolean =>
    mayHaveQuorumWithout(pass, seatIdsOf(fates.filter((member) => !isIn(member))));
  const answering = fates.filter(
    ({ seat, status }) => status === null && recovery.addresses.get(seat.id) === 'answers',
  );
  const isRunning = ({ fate }: MemberFate): boolean => fate === 'present' || fate === 'silent';
  const isInContact = (member: MemberFate): boolean =>
    outage.stopped?.[member.seat.id] === undefined &&
    (isRunning(member) || (outage.quorum === 'unseen' && mesos.unanswered.has(member.seat.task)));
  const before = outage.quorum;
  if (isQuorum(pass, seatIdsOf(answering))) outage.quorum = 'serving';
  else if (mayBeMajority(isInContact)) outage.quorum = 'unseen';
  else outage.quorum = isQuorum(pass, seatIdsOf(fates.filter(isRunning))) ? 'possible' : 'impossible';
  const states = [before, outage.quorum];
  if (!states.includes('serving') && !states.includes('unseen')) return;
  const contactMs = states.includes('serving') ? wallMs : wallMs - (mesos.pingTimeoutMs ?? PING_TIMEOUT_MS);
  if (contactMs - outage.servedUntilMs >= (before === outage.quorum ? JITTER_MS : 0))
    outage.servedUntilMs = contactMs;
}

/** An expired certificate cuts a sound member off. That must not count towards a replacement or a failed election. */
export function excuseExpired(pass: Pass): void {
  const { seats, outage, tls } = pass.record;
  for (const seat of seats.filter((one) => hasExpired(pass, one) || trustsEndedCertificate(pass, one))) {
    excuseAbsence(seat);
    if (outage !== null) outage.leaderlessMs = 0;
    const next = hasEnded(pass, tls?.signer?.id)
      ? sentences`so has the CA; put a renewed one in ${option('--tls-ca-certificate-file')}. If that has a new key, then run ${command('tls rotate-ca --force')}`
      : isKeyLost(pass, tls?.signer?.id)
        ? sentences`cannot be renewed without the key of the certificate authority; run ${command('tls rotate-ca --force')}`
        : 'are being renewed';
    block(
      pass,
      'certificate-expired',
      seat.slot,
      sentences`the member’s certificates have expired, and ${next}`,
    );
  }
}
