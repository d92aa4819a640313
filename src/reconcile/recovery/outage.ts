import { highestUint64 } from '../../protocol/identifiers.ts';
import type { Outage } from '../../protocol/record/recovery.ts';
import { authenticationObstacle } from '../members/etcd-authentication.ts';
import type { Membership } from '../members/membership.ts';
import { type DraftSeat, evidenceOf, freshStatus, type Pass, viewOf, wakeWithin } from '../pass.ts';
import { quorumOf } from '../quorum.ts';
import { fatesOf, isCertainVoter, liveStatus, type MemberFate } from './fates.ts';
import { votersAtMost } from './forgotten-voters.ts';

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
  if (authenticationObstacle(pass) !== null) record.authentication = true;
  else if (membership !== null) record.authentication = false;
  if (record.recovery === null && hasConfirmedQuorum(pass, membership)) {
    record.outage = null;
    return;
  }
  const fates = fatesOf(pass);
  if (record.outage === null && record.recovery === null && !isMajorityDown(pass, fates)) return;
  record.outage ??= newOutage(pass);
  const { outage } = record;
  if (pass.seen.mesos.subscribed) outage.waitedMs += pass.seen.elapsedMs;
  outage.leaderlessMs = areAllLeaderless(fates) ? outage.leaderlessMs + pass.seen.elapsedMs : 0;
  for (const { seat } of fates) noteMember(pass, outage, seat);
  const isStopping = record.recovery?.kind === 'restore' && record.recovery.step === 'read-logs';
  if (record.recovery === null || isStopping) noteQuorum(pass, outage, fates, isStopping);
  const isQuiet = ({ status }: MemberFate): boolean =>
    status === null || (status.phase === 'running' && status.probe === null);
  pass.requests = { ...pass.requests, probe: fates.filter(isQuiet).map(({ seat }) => seat) };
  wakeWithin(pass, 1000);
}

/** Whether too few members respond to form a quorum. An election or a scheduler restart is not an outage. */
function isMajorityDown(pass: Pass, fates: readonly MemberFate[]): boolean {
  const mayBeUp = ({ seat, status }: MemberFate): boolean => {
    const view = viewOf(pass, seat);
    if (status?.probe != null) return (view?.notServingMs ?? 0) < electionLimitMs(pass);
    if (status !== null) return status.needsUser !== null;
    const wasAsked = view !== undefined && (view.status !== null || view.failingMs > 0);
    return !wasAsked && seat.taskEnd === null;
  };
  const up = fates.filter((member) => mayBeUp(member) && isCertainVoter(pass, member.seat));
  return up.length < quorumOf(votersAtMost(pass.record, fates.length));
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
  const revisions = seen.revisions.map(({ revision, ageMs }) => ({ revision, atMs: seen.wallMs - ageMs }));
  return {
    id: seen.freshId,
    openedAtMs: seen.wallMs,
    generation: record.generation,
    quorum: 'possible',
    servedUntilMs: seen.wallMs,
    // If nothing later is known about a founding member, it had all the data when the epoch began.
    upToDateAtMs: Object.fromEntries(
      members.filter(({ seat }) => !seen.upToDateAgesMs.has(seat)).map(({ seat }) => [seat, openedAtMs]),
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

function areAllLeaderless(fates: readonly MemberFate[]): boolean {
  const present = fates.filter(({ fate }) => fate === 'present');
  const isLeaderless = ({ status }: MemberFate): boolean =>
    status?.phase === 'running' && status.etcd?.servesPeers === true && status.probe?.leaderId == null;
  return present.every(isLeaderless) && fates.every(({ fate }) => fate !== 'silent');
}

/** Timestamps computed from ages vary slightly. To avoid rewriting the record, changes below this limit are ignored. */
const JITTER_MS = 2_000;

function noteMember(pass: Pass, outage: Outage, seat: DraftSeat): void {
  const view = viewOf(pass, seat);
  const isBack = evidenceOf(pass, seat.task)?.kind === 'alive' || freshStatus(pass, seat) !== null;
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

export function vouchFor({ record }: Pass, outage: Outage, { task }: DraftSeat, by: string): void {
  if (outage.vouched.some((one) => one.task === task)) return;
  const current = outage.vouched.filter((one) => record.seats.some((seat) => seat.task === one.task));
  outage.vouched = [...current, { task, by }];
}

/** Mesos reports a dead host within this time. A task that it still reports as running was alive that long ago. */
const NOTICED_BY_MESOS_MS = 600_000;

/**
 * Advances `servedUntilMs` after any period in which the cluster could have served clients unnoticed. If Mesos also
 * loses contact with a host, the scheduler assumes that the host failed at the moment it stopped responding. The
 * recovery report states this assumption.
 */
function noteQuorum(pass: Pass, outage: Outage, fates: readonly MemberFate[], isStopping: boolean): void {
  const { record, seen } = pass;
  if (!seen.mesos.subscribed && outage.generation !== record.generation) return;
  const isSilent = ({ seat, fate }: MemberFate): boolean => {
    const address = seen.recovery.addresses.get(seat.id);
    const isAlive = fate === 'silent' && evidenceOf(pass, seat.task)?.kind === 'alive';
    // A supervisor launched during the outage cannot have started etcd before its first response to the scheduler.
    const mayHaveStarted =
      seat.launchedAtMs < outage.openedAtMs || viewOf(pass, seat)?.status?.task === seat.task;
    return isAlive && mayHaveStarted && address !== 'frozen';
  };
  const silent = fates.filter(isSilent).length;
  const present = fates.filter(({ fate }) => fate === 'present').length;
  const needed = quorumOf(Math.min(record.size, fates.length));
  const quorum = silent >= needed ? 'unseen' : silent + present >= needed ? 'possible' : 'impossible';
  const wasUnwatched = outage.generation !== record.generation && outage.quorum !== 'impossible';
  const lostHosts = fates.filter(
    ({ seat, status, fate }) =>
      status === null && fate !== 'silent' && seat.taskEnd?.source !== 'SOURCE_EXECUTOR',
  );
  const wasUnseen = outage.quorum === 'unseen' && quorum !== 'unseen' && silent + lostHosts.length < needed;
  const answering = fates.filter(
    ({ seat, status }) => status === null && seen.recovery.addresses.get(seat.id) === 'answers',
  );
  const isServing = isStopping || answering.length >= needed;
  const hasServed =
    outage.quorum === 'serving' && (!isServing || seen.wallMs - outage.servedUntilMs >= JITTER_MS);
  if (wasUnwatched || wasUnseen || hasServed) outage.servedUntilMs = seen.wallMs;
  const aliveAtMs = seen.wallMs - NOTICED_BY_MESOS_MS;
  if (quorum === 'unseen' && seen.mesos.subscribed && aliveAtMs - outage.servedUntilMs >= JITTER_MS)
    outage.servedUntilMs = aliveAtMs;
  outage.quorum = isServing ? 'serving' : quorum;
  outage.generation = record.generation;
}
