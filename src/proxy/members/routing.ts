import type { ServingJudge } from '../../protocol/serving.ts';
import type { MemberAddress } from './address.ts';
import type { FollowedEpoch } from './followed-epoch.ts';
import { type Health, isPaused, knowsLeader, type MemberReport } from './member-report.ts';

/* Pure functions that decide where a new connection goes, and what happens to the existing ones. */

/** Everything that the proxy knows about one member. Times are those of the running clock, which leaves out pauses. */
export interface KnownMember {
  address: MemberAddress;
  isInView: boolean;
  /** Whether the member runs on the proxy's host or in its zone. */
  isNear: boolean;
  /** The result of the latest check, or `null` before the first. `isDisconnected`: it failed, but not by a timeout. */
  check:
    | { readonly report: MemberReport }
    | { readonly problem: string; readonly isDisconnected?: boolean }
    | null;
  /** When the member was last seen with a leader. */
  servedAtMs: number;
  /** The same in real time. */
  realServedAtMs: number;
  /** Until when its latest pause explains that it does not serve. Its first reports after a pause are still stale. */
  excusedUntilMs: number;
  readonly judge: ServingJudge;
  /** When a connection to the member last failed. */
  failedAtMs: number;
  connections: number;
  /** Those of its connections that are still being established. */
  handshakes: number;
}

export interface Routing {
  readonly members: readonly KnownMember[];
  readonly followed: FollowedEpoch | null;
  readonly leadership: LeaderVerdicts;
  /** The latest hold of a move. It has ended once `untilMs` has passed. */
  readonly hold?: Hold | undefined;
  readonly nowMs: number;
  readonly realNowMs: number;
}

export interface Hold {
  readonly id: string;
  readonly untilMs: number;
  /** No waiting client is turned away before this. The new members may start long after the hold's limit. */
  readonly patientUntilMs: number;
  /** Whether it outlasts `untilMs` (rule M5). Absent until the proxy hears that the cut-over is committed. */
  readonly isFinal?: boolean | undefined;
}

export const isHolding = ({ hold, nowMs }: Routing): boolean =>
  hold !== undefined && (hold.isFinal === true || nowMs < hold.untilMs);

/** What follows from the changes of leader. */
export interface LeaderVerdicts {
  /** Whether the previous leader is known to have handed over. That can become known after the change itself. */
  readonly wasHandedOver: boolean;
  /** Whether requests for this member must wait, because they could be lost. Each reason has a time limit. */
  holds(member: KnownMember, nowMs: number): boolean;
  /** Whether the others have replaced this member as their leader, and it has not noticed. */
  isDeposed(member: KnownMember): boolean;
  /** Whether it has had time to notice, and so must be frozen or cut off. */
  isGone(member: KnownMember, nowMs: number): boolean;
}

/** How long a member may be without a leader before its clients are moved. An election takes less than this. */
export const LEADERLESS_MS_MAX = 3_000;
/**
 * How long a hash or a defragmentation may stall a member before its streams are ended. Keep-alives stall too, and a
 * lease of 30 s that is renewed after a third of that must still reach another member. See docs/speed.md.
 */
export const PAUSE_MS_MAX = 15_000;
/** How long other members are preferred after a failed connection attempt. */
const AVOID_MS = 5_000;
/** Long enough for one client to try every member, if each attempt times out. */
const CLOSED_MS = 15_000;

/** Further clients wait their turn. Thousands of TLS handshakes at once would starve the checks, and all time out. */
const HANDSHAKES_MAX = 16;

export const isCongested = ({ handshakes }: KnownMember): boolean => handshakes >= HANDSHAKES_MAX;

export type MemberState =
  | 'serving'
  | 'draining'
  | 'unchecked'
  | 'unreachable'
  | 'other-cluster'
  | 'old-epoch'
  | 'not-started'
  | 'held'
  | 'stalled'
  | 'deposed'
  | Exclude<Health, 'quorum' | 'leader'>;

export const latestReport = ({ check }: KnownMember): MemberReport | null =>
  check !== null && 'report' in check ? check.report : null;

export const servesTls = (member: KnownMember): boolean =>
  member.address.client.startsWith('https:') || latestReport(member)?.servesTls === true;

const isDraining = (member: KnownMember): boolean =>
  member.address.draining || latestReport(member)?.isPausing === true;

export function stateOf(member: KnownMember, routing: Routing): MemberState {
  const { followed, leadership, nowMs, realNowMs } = routing;
  const report = latestReport(member);
  if (member.address.oldCluster !== undefined && isHolding(routing)) return 'held';
  if (report === null) return member.check === null ? 'unchecked' : 'unreachable';
  if (followed === null) return knowsLeader(report) ? 'unchecked' : 'no-leader';
  const { seat } = member.address;
  if (report.cluster !== null && report.cluster !== followed.cluster) return 'other-cluster';
  // The supervisor's port now belongs to another member, whose client port may be different.
  if (seat !== null && report.seat !== seat) return 'unreachable';
  if (report.epoch !== null && followed.epoch === 0) return 'not-started';
  if (report.epoch !== null && report.epoch !== followed.epoch) return 'old-epoch';
  if (report.health !== 'quorum' && report.health !== 'leader') return report.health;
  if (report.clusterId === null) return 'down';
  if (report.clusterId !== followed.clusterId) return 'other-cluster';
  if (nowMs - member.servedAtMs >= LEADERLESS_MS_MAX) return 'down';
  // An epoch may have ended while the proxy did not run, so new clients wait for a new answer.
  if (realNowMs - member.realServedAtMs >= LEADERLESS_MS_MAX) return 'unchecked';
  if (leadership.isDeposed(member)) return 'deposed';
  if (member.judge.verdict.isBlamed) return 'stalled';
  return isDraining(member) ? 'draining' : 'serving';
}

export const isUsable = (state: MemberState): boolean => state === 'serving' || state === 'draining';

/** Returns the best member for a new connection, or `null` if the client has to wait. */
export function pickMember(routing: Routing, tried: ReadonlySet<KnownMember>): KnownMember | null {
  // Each entry outweighs all later ones. Lower is better.
  const rank = (member: KnownMember): readonly number[] => [
    Number(hasJustFailed(member, routing)),
    Number(isDraining(member)),
    Number(!member.isInView),
    Number(latestReport(member)?.health !== 'quorum'),
    Number(!member.isNear),
    Number(isCongested(member)),
    member.connections,
  ];
  const ranked = routing.members
    .filter((member) => !tried.has(member) && isUsable(stateOf(member, routing)))
    .map((member) => ({ member, rank: rank(member) }))
    .sort((a, b) => a.rank.map((value, at) => value - (b.rank[at] ?? 0)).find((gap) => gap !== 0) ?? 0);
  return ranked[0]?.member ?? null;
}

/** Whether members are usable, but none has taken a connection, as behind a firewall that lets only the checks pass. */
export function areClientPortsClosed(routing: Routing): boolean {
  const usable = routing.members.filter((member) => isUsable(stateOf(member, routing)));
  return usable.length > 0 && usable.every(({ failedAtMs }) => routing.nowMs - failedAtMs < CLOSED_MS);
}

/** Why the proxy ends the connections to a member. */
export type Eviction = 'old-epoch' | 'leader-lost' | 'member-leaving' | 'member-failing' | 'cut-over';

/**
 * Returns `null` if the connections may stay. They stay even on a failing member if no better member exists.
 * @param clusterId the cluster ID that the member had when the connections were made
 */
export function evictionOf(member: KnownMember, clusterId: string | null, routing: Routing): Eviction | null {
  if (clusterId !== routing.followed?.clusterId) return 'old-epoch';
  if (routing.leadership.isGone(member, routing.nowMs)) return 'leader-lost';
  if (!routing.members.includes(member)) return 'member-leaving';
  const state = stateOf(member, routing);
  if (state === 'serving') return null;
  if (state === 'held' || state === 'fenced') return 'cut-over';
  if (!hasBetterMember(state, routing)) return null;
  const isExcused = routing.nowMs < member.excusedUntilMs && state !== 'bad-data';
  if (state === 'stalled') return 'member-failing';
  if (!isExcused && isPaused(latestReport(member))) return 'member-leaving';
  if (!isExcused && routing.nowMs - member.servedAtMs >= LEADERLESS_MS_MAX) return 'member-failing';
  return member.address.draining && member.address.defragmenting !== true ? 'member-leaving' : null;
}

/** Whether the connections that may stay should take no new requests, because the member pauses or is about to. */
export function mustDivert(member: KnownMember, routing: Routing): boolean {
  const pauses = member.address.defragmenting === true || isPaused(latestReport(member));
  return pauses && hasBetterMember(stateOf(member, routing), routing);
}

function hasBetterMember(state: MemberState, routing: Routing): boolean {
  return routing.members.some(
    (other) =>
      latestReport(other)?.health === 'quorum' &&
      !hasJustFailed(other, routing) &&
      (state === 'draining' ? stateOf(other, routing) === 'serving' : isUsable(stateOf(other, routing))),
  );
}

const hasJustFailed = ({ failedAtMs }: KnownMember, { nowMs }: Routing): boolean =>
  nowMs - failedAtMs < AVOID_MS;
