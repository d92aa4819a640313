import type { MemberStatus } from '../../protocol/member-status.ts';
import type { Doubt } from '../../protocol/record/open-changes.ts';
import { isCorrupt } from '../losses.ts';
import { type Question, questionOf, type Verdict } from '../members/comparison.ts';
import { type Membership, witnessesOf } from '../members/membership.ts';
import { mayResume, resumptionOf } from '../members/safe-to-start.ts';
import { makeSourceLead } from '../members/suspects.ts';
import { type Draft, type DraftSeat, freshStatus, order, type Pass } from '../pass.ts';
import { hasQuorum, quorumOf } from '../quorum.ts';

/*
 * etcd refuses to start a member that differs from any peer, so one damaged peer keeps an intact member down. Such a
 * member is started without the check once it is shown to be right, or to equal a trusted one. If it cannot answer otherwise, it
 * also runs for one comparison, and is stopped again unless that clears it (rule E8).
 */

/** A comparison can fail for a passing reason, such as a compaction in the middle of it. */
export const TRIES_MAX = 3;
/** etcd keeps this many entries for followers. One that is further behind gets the leader's database. */
const CATCH_UP_ENTRIES = 5_000;

interface Scene {
  readonly pass: Pass;
  readonly membership: Membership | null;
  readonly doubt: Draft<Doubt>;
  readonly verdict: Verdict | null;
  readonly question: Question;
  /** How many members run, or could be started for a comparison. An operator's decision counts as one more. */
  readonly present: number;
}

export function tendRefused(
  pass: Pass,
  membership: Membership | null,
  doubt: Draft<Doubt>,
  verdict: Verdict | null,
): void {
  const question = questionOf(pass);
  const refused = pass.record.seats.filter((seat) => seat.id in doubt.refused);
  const running = new Set(question.running.map(({ seat }) => seat.id));
  const waiting = refused.filter((seat) => !running.has(seat.id) && freshStatus(pass, seat) !== null);
  const present = running.size + waiting.length + (doubt.trusted === undefined ? 0 : 1);
  const scene = { pass, membership, doubt, verdict, question, present };
  for (const seat of refused) {
    const { id } = seat;
    const status = freshStatus(pass, seat);
    if (isCorrupt(seat) || (running.has(id) && isCleared(verdict, id))) delete doubt.refused[id];
    else if (status?.phase === 'running' && mayStop(scene, id)) {
      if (running.has(id) && hasFailedToClear(scene, seat)) doubt.refused[id] = present;
      if ((doubt.refused[id] ?? 0) >= present) stopEtcd(pass, seat, 'it has not been shown to be right');
    } else if (status?.differs === true || (status?.phase === 'stopped' && doubt.refused[id] !== 0)) {
      if (isWanted(scene, seat, status)) startUnchecked(pass, membership, seat);
    }
  }
}

function isCleared(verdict: Verdict | null, id: string): boolean {
  return verdict?.sound.has(id) === true || verdict?.likeTrusted?.has(id) === true;
}

/** After an operator's decision, the refused members run if the quorum needs them, so that they can be replaced. */
function mayStop({ pass, membership, doubt }: Scene, id: string): boolean {
  if (doubt.trusted === undefined) return true;
  if (membership === null || id === doubt.trusted) return false;
  const healthy = new Set(membership.set.healthy);
  for (const seat of pass.record.seats)
    if (seat.id in doubt.refused) healthy.delete(seat.data?.memberId ?? '');
  return hasQuorum({ ...membership.set, healthy });
}

function hasFailedToClear({ pass, verdict }: Scene, { id }: DraftSeat): boolean {
  const isHopeless = (pass.seen.data?.comparison?.tries ?? 0) >= TRIES_MAX;
  return verdict !== null && (verdict.differing.has(id) || verdict.objection !== null || isHopeless);
}

function isWanted(scene: Scene, { id }: DraftSeat, status: MemberStatus): boolean {
  const { pass, membership, doubt, verdict, question, present } = scene;
  const isDecided = doubt.trusted !== undefined;
  // A comparison decides nothing unless a majority takes part beside the member that differs.
  const quorum = quorumOf(membership?.set.voters.size ?? pass.record.size);
  const mayDecide = present > Math.max(quorum, doubt.refused[id] ?? 0);
  if (membership === null) {
    const isWorthTrying = doubt.refused[id] === 0 && present + countAwaitingQuorum(scene) > quorum;
    const hasNoLeader = witnessesOf(pass).every(({ probe }) => probe.leaderId === null);
    return (isDecided || mayDecide || isWorthTrying) && hasNoLeader;
  }
  if (id === doubt.trusted) return true;
  if (isCleared(verdict, id)) return makeSourceLead(pass, membership);
  if (!mayDecide || verdict === null || id === question.refused?.seat.id) return false;
  return isDecided ? makeSourceLead(pass, membership) : !isFarBehind(membership, status);
}

/** An etcd that has started without a quorum answers nobody, but will take part in a comparison once there is one. */
function countAwaitingQuorum({ pass, doubt }: Scene): number {
  return pass.record.seats.filter((seat) => {
    const status = freshStatus(pass, seat);
    const isMute = status?.phase === 'running' && status.probe === null && status.etcd?.servesPeers === true;
    return isMute && !(seat.id in doubt.refused) && !isCorrupt(seat);
  }).length;
}

function isFarBehind({ contact }: Membership, { floor }: MemberStatus): boolean {
  const entries = Math.min(CATCH_UP_ENTRIES, contact.seat.pinned.etcd.snapshotCount);
  return BigInt(contact.probe.raftIndex) - BigInt(floor?.index ?? 0) > entries;
}

function startUnchecked(pass: Pass, membership: Membership | null, seat: DraftSeat): void {
  if (seat.paused !== null || !mayResume(pass, membership, seat)) return;
  const { kind, args } = resumptionOf(pass, seat);
  const reason =
    'restarting etcd without its startup corruption check, which also fails if a peer is corrupt';
  order(pass, seat, { kind, args: { ...args, unchecked: true } }, reason);
}

export function stopEtcd(pass: Pass, seat: DraftSeat, reason: string): void {
  const phase = freshStatus(pass, seat)?.phase;
  if (phase === 'running' || phase === 'backing-off')
    order(pass, seat, { kind: 'stop', args: { graceMs: pass.spec.killGraceMs } }, reason);
}
