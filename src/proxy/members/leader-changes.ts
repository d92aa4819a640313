import type { MemberReport } from './member-report.ts';
import { type KnownMember, LEADERLESS_MS_MAX, type LeaderVerdicts, latestReport } from './routing.ts';

/** How long a new leader gets to answer the earlier requests, and the members get to report it. */
export const SETTLE_MS = 100;
/** The same for an old leader that has probably handed over, and so is probably alive. */
export const PATIENT_SETTLE_MS = 1_000;
/** Allows for the supervisor's wait for the proxies, and for the election timeout after which etcd gives up. */
const HANDOVER_MS_MAX = 2_000;
const NEVER = Number.NEGATIVE_INFINITY;

/** `unknown`: the old leader sends no events, and so could not have announced a handover. */
export type LeaderChange = 'lost' | 'planned' | 'unknown';

/**
 * Follows the leadership of one etcd cluster through its members' reports. etcd reports the term of the last entry that
 * it has applied, so a higher term proves that a new leader has committed one. It names that leader earlier, by as
 * long as the disks take.
 */
export class LeaderChanges implements LeaderVerdicts {
  #term: bigint | null = null;
  #termAtMs = NEVER;
  #previousTerm: bigint | null = null;
  /** The latest term that its leader is known to have ended by a handover. */
  #handedOverTerm = -1n;
  #leader: KnownMember | null = null;
  /** Since when the leader is known not to lead. */
  #lostAtMs: number | null = null;
  /** The leader of the previous term, until it follows another member or reports the new term. */
  #deposed: KnownMember | null = null;
  #goneAtMs = NEVER;
  /** The latest notice of a handover. `id` is `null` once the supervisor has withdrawn it. */
  #handover: { readonly member: KnownMember; id: number | null; readonly atMs: number } | null = null;

  /** A transfer raises the term by exactly one. */
  get wasHandedOver(): boolean {
    return this.#previousTerm === this.#handedOverTerm && this.#term === this.#handedOverTerm + 1n;
  }

  /** Call after each check of a member. Says whether the check has revealed a new leader, and of which kind. */
  note(member: KnownMember, nowMs: number): LeaderChange | null {
    const report = latestReport(member);
    const { raft = null, handover: id = null, handedOverTerm = -1n } = report ?? {};
    if (handedOverTerm > this.#handedOverTerm) this.#handedOverTerm = handedOverTerm;
    const change = raft !== null && raft.term > (this.#term ?? -1n) ? this.#begin(raft.term, nowMs) : null;
    const isLeader = raft?.role === 'leader' && raft.term === this.#term;
    if (isLeader) this.#leader ??= member;
    const known = this.#handover?.member === member ? this.#handover : null;
    if (known !== null && known.id !== id) known.id = null;
    // A notice that arrives after the transfer has prevented nothing.
    if (isLeader && id !== null && known?.id !== id) this.#handover = { member, id, atMs: nowMs };
    if (member === this.#leader)
      this.#lostAtMs = hasStoppedLeading(member) ? (this.#lostAtMs ?? nowMs) : null;
    if (member === this.#deposed && this.#knowsSuccessor(report)) this.#deposed = null;
    return change;
  }

  holds(member: KnownMember, nowMs: number): boolean {
    const report = latestReport(member);
    if (this.#handover?.id != null && this.#isAnnounced(nowMs)) return true;
    if (nowMs - this.#termAtMs < SETTLE_MS && this.#isBehind(report)) return true;
    if (report?.raft?.role === 'leaderless') return nowMs - member.servedAtMs < LEADERLESS_MS_MAX;
    const lostAtMs = this.#lostAtMs ?? NEVER;
    // Perhaps only this proxy has lost the leader.
    const hasReadSince = report?.health === 'quorum' && member.servedAtMs > lostAtMs;
    return nowMs - lostAtMs < LEADERLESS_MS_MAX && !hasReadSince;
  }

  isDeposed(member: KnownMember): boolean {
    return member === this.#deposed && !this.wasHandedOver;
  }

  isGone(member: KnownMember, nowMs: number): boolean {
    return this.isDeposed(member) && nowMs >= this.#goneAtMs;
  }

  #begin(term: bigint, nowMs: number): LeaderChange | null {
    this.#previousTerm = this.#term;
    this.#term = term;
    const change = this.#previousTerm === null ? null : this.#kindOfChange(nowMs);
    this.#deposed = this.#leader;
    this.#goneAtMs = nowMs + (change === 'lost' ? SETTLE_MS : PATIENT_SETTLE_MS);
    this.#leader = null;
    this.#lostAtMs = null;
    if (change !== null) this.#termAtMs = nowMs;
    return change;
  }

  #kindOfChange(nowMs: number): LeaderChange {
    if (this.wasHandedOver) return 'planned';
    const report = this.#leader && latestReport(this.#leader);
    if (report?.raft == null) return 'lost';
    if (this.#isAnnounced(nowMs)) return 'planned';
    return report.sequence === null ? 'unknown' : 'lost';
  }

  #isAnnounced(nowMs: number): boolean {
    const atMs = this.#handover?.atMs ?? NEVER;
    return atMs > this.#termAtMs && nowMs - atMs < HANDOVER_MS_MAX;
  }

  #knowsSuccessor(report: MemberReport | null): boolean {
    if (report?.raft == null) return report?.health === 'quorum';
    return report.raft.role === 'follower' || !this.#isBehind(report);
  }

  #isBehind(report: MemberReport | null): boolean {
    return report?.raft != null && report.raft.term < (this.#term ?? 0n);
  }
}

/** etcd dies with its supervisor. A supervisor that is merely slow proves nothing. */
function hasStoppedLeading({ check }: KnownMember): boolean {
  if (check === null || 'problem' in check) return check?.isDisconnected === true;
  const { health, raft } = check.report;
  return raft === null ? health === 'down' : raft.role !== 'leader';
}
