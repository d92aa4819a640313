import { isSameArtifact } from '../../protocol/artifact-pin.ts';
import { objectionToUsing, wrongDataOf } from '../../protocol/etcd-versions.ts';
import { peerUrlOf } from '../../protocol/launch.ts';
import { etcdVersionOf, memberOf, readMembership, witnessesOf } from '../members/membership.ts';
import { amendData, forgetData, noteData } from '../members/seat-data.ts';
import {
  BUSY_WAKE_MS,
  block,
  type DraftSeat,
  freshStatus,
  order,
  type Pass,
  seatById,
  wakeWithin,
} from '../pass.ts';
import { quorumOf } from '../quorum.ts';
import { retire } from '../seats.ts';

/**
 * Bootstraps the cluster for a new epoch (invariant S5). In phase `preparing`, the initial members create their data
 * directories. The scheduler then stores phase `go` before it starts any member. The phase becomes `formed` when a
 * quorum reports the cluster ID.
 */
export function form(pass: Pass): void {
  retireLostSeats(pass);
  if (pass.record.epoch.phase === 'preparing') prepareMembers(pass);
  else awaitFormation(pass);
}

/** Releases abandoned seats on which etcd never started. Such seats hold no data, so replacing them is safe. */
function retireLostSeats(pass: Pass): void {
  for (const seat of [...pass.record.seats]) {
    if (seat.lost !== null && seat.data?.started !== true) retire(pass, seat, seat.lost.message);
  }
}

function prepareMembers(pass: Pass): void {
  const { epoch, size } = pass.record;
  if (refuseDefectiveEtcd(pass)) return;
  const ready: DraftSeat[] = [];
  for (const seat of pass.record.seats) {
    if (freshStatus(pass, seat) === null || seat.taskEnd !== null) continue;
    if (isPrepared(pass, seat)) ready.push(seat);
    else orderPrepare(pass, seat, 'a member of the new cluster');
  }
  if (ready.length >= quorumOf(size)) epoch.waitedMs += pass.seen.elapsedMs;
  const complete = ready.length >= size;
  if (!complete && (ready.length < quorumOf(size) || epoch.waitedMs < pass.spec.bootstrapWindowMs)) {
    wakeWithin(pass, BUSY_WAKE_MS);
    block(pass, 'forming', null, `${ready.length} of ${size} members are ready to start`);
    return;
  }
  epoch.phase = 'go';
  epoch.waitedMs = 0;
  epoch.members = ready.map((seat) => ({ slot: seat.slot, seat: seat.id, peerUrl: peerUrlOf(seat) }));
  for (const seat of ready) amendData(seat, { started: true });
  awaitFormation(pass);
}

/**
 * Before the cluster is bootstrapped, replaces seats whose etcd version is untested or has a serious known bug. If the
 * configured tarball contains the same version, a replacement would not help. The cluster is then blocked, and the
 * result is `true`.
 */
export function refuseDefectiveEtcd(pass: Pass): boolean {
  let found: string | null = null;
  for (const seat of [...pass.record.seats]) {
    const refusal = objectionToForming(etcdVersionOf(pass, seat), pass.spec);
    if (refusal === null) continue;
    if (isSameArtifact(seat.pinned.artifact, pass.spec.artifact)) found = refusal;
    else retire(pass, seat, refusal);
  }
  if (found !== null) block(pass, 'etcd-refused', null, `cannot start the cluster: ${found}`);
  return found !== null;
}

function objectionToForming(version: string | null, spec: Pass['spec']): string | null {
  const defect = spec.refusesDefectiveEtcd === true ? wrongDataOf(version) : null;
  const avoidable = defect === null ? null : `${defect}, or insist with --allow-defective-etcd`;
  return objectionToUsing(version, spec.allowsUntestedEtcd) ?? avoidable;
}

/** Whether the seat's supervisor has created an empty data directory for the current bootstrap attempt. */
export function isPrepared(pass: Pass, seat: DraftSeat): boolean {
  const { number, attempt } = pass.record.epoch;
  const status = freshStatus(pass, seat);
  const identity = status?.identity ?? null;
  if (status?.phase !== 'prepared' || identity === null || seat.data === null) return false;
  return !identity.started && identity.epoch === number && identity.attempt === attempt;
}

/** Orders the supervisor to create an empty data directory. Safe to repeat until etcd is started. */
export function orderPrepare(pass: Pass, seat: DraftSeat, what: string): void {
  const { number, attempt, token } = pass.record.epoch;
  if (seat.data?.epoch !== number || seat.data.attempt !== attempt) noteData(pass, seat, { started: false });
  order(pass, seat, { kind: 'prepare', args: { token } }, `prepare an empty data directory for ${what}`);
}

function awaitFormation(pass: Pass): void {
  const { epoch } = pass.record;
  if (recordFormed(pass)) return;
  epoch.waitedMs += pass.seen.elapsedMs;
  const founders = epoch.members.map((member) => seatById(pass, member.seat));
  const alive = founders.filter((seat) => seat !== undefined && seat.lost === null);
  if (alive.length < quorumOf(epoch.members.length)) {
    startNextAttempt(
      pass,
      `${founders.length - alive.length} of ${founders.length} initial members were lost before the cluster formed`,
    );
    return;
  }
  block(pass, 'forming', null, `waiting for the ${epoch.members.length} started members to form a quorum`);
  wakeWithin(pass, BUSY_WAKE_MS);
}

/** Discards a failed bootstrap attempt and retries. This is safe because no client has used the cluster yet. */
function startNextAttempt(pass: Pass, reason: string): void {
  const { epoch, cluster } = pass.record;
  epoch.attempt += 1;
  epoch.token = tokenOf(cluster, epoch.number, epoch.attempt, pass.seen.freshId);
  epoch.phase = 'preparing';
  epoch.waitedMs = 0;
  epoch.members = [];
  for (const seat of [...pass.record.seats]) {
    if (seat.lost !== null) retire(pass, seat, reason);
    else forgetData(seat);
  }
  block(pass, 'forming', null, `attempt ${epoch.attempt}: ${reason}`);
  wakeWithin(pass, BUSY_WAKE_MS);
}

export function tokenOf(cluster: string, epoch: number, attempt: number, freshId: string): string {
  return `${cluster}-${epoch}-${attempt}-${freshId.slice(0, 8)}`;
}

/** Marks the cluster as formed once an initial member completes a linearizable read, which requires a quorum. */
function recordFormed(pass: Pass): boolean {
  const { epoch } = pass.record;
  const confirmed = witnessesOf(pass).find((witness) => {
    const { data } = witness.seat;
    const founder = epoch.members.some((member) => member.seat === witness.seat.id);
    return founder && data?.attempt === epoch.attempt && witness.probe.confirmedMembers !== null;
  });
  if (confirmed === undefined) return false;
  const { clusterId } = confirmed.probe;
  const membership = readMembership(pass, clusterId);
  if (membership === null) return false;
  epoch.phase = 'formed';
  epoch.waitedMs = 0;
  epoch.clusterId = clusterId;
  for (const { seat: id } of epoch.members) {
    const seat = seatById(pass, id);
    const member = seat === undefined ? undefined : memberOf(membership, seat);
    if (seat !== undefined && member !== undefined) amendData(seat, { memberId: member.id });
  }
  return true;
}
