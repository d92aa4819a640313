import * as z from 'zod';
import type { Clock, Logger } from '../../base/ports.ts';
import { runningClock } from '../../base/running-clock.ts';
import {
  compareViews,
  type EndpointView,
  endpointViewSchema,
  VIEW_MEMBERS_MAX,
} from '../../protocol/api/endpoint-view.ts';
import type { OtherCluster } from '../../protocol/api/proxy-status.ts';
import { ServingJudge } from '../../protocol/serving.ts';
import {
  addressOf,
  type MemberAddress,
  memberAddressSchema,
  oldAddressesOf,
  socketAddressOf,
} from './address.ts';
import {
  type FollowedEpoch,
  isPassedOver,
  isSameCluster,
  RESET_HINT,
  withFirstView,
  withReports,
  withView,
} from './followed-epoch.ts';
import { type LeaderChange, LeaderChanges } from './leader-changes.ts';
import { isPaused, knowsLeader } from './member-report.ts';
import type { OriginGuard } from './origin-guard.ts';
import { findOtherCluster } from './other-cluster.ts';
import {
  type Hold,
  isUsable,
  type KnownMember,
  LEADERLESS_MS_MAX,
  latestReport,
  PAUSE_MS_MAX,
  type Routing,
  stateOf,
} from './routing.ts';

const addresses = z.array(memberAddressSchema).max(VIEW_MEMBERS_MAX).default([]);

/** What a proxy keeps across restarts. `master` and `dns` hold the latest addresses from those two sources. */
export const savedMembersSchema = z.object({
  view: endpointViewSchema.nullable(),
  master: addresses,
  dns: addresses,
  /** Supervisors may have reported a later epoch than the view has. */
  followed: z
    .object({ cluster: z.string(), epoch: z.number().int(), clusterId: z.string().nullable() })
    .optional(),
  /** Stands in for `followed` while the proxy knows no supervisor. */
  clusterId: z.string().optional(),
});
export type SavedMembers = z.infer<typeof savedMembersSchema>;

export interface MemberTableOptions {
  readonly clock: Clock;
  readonly log: Logger;
  readonly saved: SavedMembers | null;
  /** This machine's IP addresses. */
  readonly localHosts: readonly string[];
  /** The proxy's zone. If `null`, the proxy uses the zone of a member on this machine. */
  readonly zone: string | null;
  /** Both are present if the proxy has `--move-from`. */
  readonly old?: { readonly urls: readonly string[] } | undefined;
  readonly guard?: OriginGuard | undefined;
  readonly onChange: () => void;
  /** Called before `onChange`. */
  readonly onNewLeader: (change: LeaderChange) => void;
}

const NEVER = Number.NEGATIVE_INFINITY;

/**
 * Combines what the sources and the members report. The member list is from the newest view. Addresses from DNS,
 * from the master or from an older view never replace that view. The proxy still checks them, in case all members in
 * the view are gone.
 */
export class MemberTable {
  readonly #options: MemberTableOptions;
  readonly #clock: Clock;
  #known: SavedMembers = { view: null, master: [], dns: [] };
  #viewFrom = 'saved';
  /**
   * The members of an older view of this epoch. A scheduler that has lost its record may restart with a lower
   * generation.
   */
  #older: readonly MemberAddress[] = [];
  #members: readonly KnownMember[] = [];
  #followed: FollowedEpoch | null = null;
  #leadership = new LeaderChanges();
  #ignored: EndpointView | null = null;
  /** Set if the latest view was about another cluster. */
  #ofOtherCluster: OtherCluster | null = null;
  #areSourcesTried = false;
  #isOpen = false;
  #hold: Hold | undefined;

  constructor(options: MemberTableOptions) {
    this.#options = options;
    this.#clock = runningClock(options.clock);
    if (options.saved === null) return;
    this.#known = options.saved;
    const { view, followed, clusterId } = options.saved;
    if (clusterId !== undefined) this.#followed = { cluster: null, epoch: null, clusterId, revision: 0n };
    if (followed !== undefined) this.#followed = { ...followed, revision: 0n };
    if (view !== null) this.#followed = withView(this.#followed, view);
    this.#noteHold();
    this.#listMembers();
  }

  get known(): SavedMembers {
    return this.#known;
  }

  get originWarning(): string | null {
    return this.#options.guard?.warning ?? null;
  }

  get viewFrom(): string {
    return this.#viewFrom;
  }

  /** A view that the proxy has received but ignores, because it describes an earlier epoch. */
  get ignored(): EndpointView | null {
    return this.#ignored;
  }

  /** A cluster that the proxy has found in the place of its own, and does not follow. */
  get otherCluster(): OtherCluster | null {
    return this.#ofOtherCluster ?? findOtherCluster(this.routing(), this.#known);
  }

  /** `followed` is `null` until it is safe to forward, because saved addresses may belong to an old epoch. */
  routing(): Routing {
    const isAdmitted = this.#options.guard?.admits(this.#followed?.cluster ?? null) ?? true;
    const followed = this.#isOpen && isAdmitted ? this.#followed : null;
    const [nowMs, realNowMs] = [this.#clock.monotonicMs(), this.#options.clock.monotonicMs()];
    return {
      members: this.#members,
      followed,
      leadership: this.#leadership,
      hold: this.#hold,
      nowMs,
      realNowMs,
    };
  }

  /** Returns whether the view is about the followed cluster. */
  offerView(view: EndpointView, from: string): boolean {
    if (!isSameCluster(this.#followed, view)) {
      this.#ofOtherCluster = { cluster: view.cluster, from };
      this.#options.onChange();
      return false;
    }

    const current = this.#known.view?.cluster === view.cluster ? this.#known.view : null;
    const [before, followed] = [this.#ignored, this.#followed];
    this.#ofOtherCluster = null;
    if (view.epoch < (current?.epoch ?? 0)) this.#ignored = view;
    else if (current !== null && compareViews(view, current) < 0) this.#older = view.members;
    else this.#accept(view, from);
    if (this.#followed === followed && isPassedOver(followed, view)) {
      this.#ignored = view;
      const fields = { from, epoch: view.epoch, clusterId: view.clusterId, hint: RESET_HINT };
      if (before === null) this.#options.log.warn('not following an earlier epoch', fields);
    }

    this.#listMembers();
    this.#reconsider();
    return true;
  }

  offerAddresses(source: 'master' | 'dns', found: readonly MemberAddress[]): void {
    this.#known = { ...this.#known, [source]: found.slice(0, VIEW_MEMBERS_MAX) };
    this.#listMembers();
    this.#reconsider();
  }

  /** Call when every source has been tried once, or is taking too long. */
  noteSourcesTried(): void {
    this.#areSourcesTried = true;
    this.#reconsider();
  }

  /** @param askedAtMs when the request was sent, or when a long poll's wait ended, by the running clock */
  noteCheck(
    member: KnownMember,
    check: NonNullable<KnownMember['check']>,
    askedAtMs: number,
    realAskedAtMs = askedAtMs,
  ): void {
    member.check = check;
    const report = latestReport(member);
    if (report !== null && knowsLeader(report)) {
      // A supervisor that resumes after a pause first repeats what it saw before.
      member.servedAtMs = Math.max(member.servedAtMs, askedAtMs - report.ageMs);
      member.realServedAtMs = realAskedAtMs - report.ageMs;
    }
    // The time runs from the last read, because a member still serves while its supervisor waits for other proxies.
    const passAgeMs = report?.reads.passAgeMs ?? null;
    if (isPaused(report) && passAgeMs !== null)
      member.excusedUntilMs = Math.max(member.excusedUntilMs, askedAtMs - passAgeMs + PAUSE_MS_MAX);
    // Once the pause is over, a member that fails must be left as quickly as ever.
    if (report !== null && !isPaused(report))
      member.excusedUntilMs = Math.min(member.excusedUntilMs, askedAtMs + LEADERLESS_MS_MAX);
    if (report !== null) {
      const others = this.#members.flatMap((other) =>
        other !== member && latestReport(other)?.clusterId === report.clusterId ? other.judge : [],
      );
      member.judge.note(report.reads, askedAtMs, others);
    }
    if (report === null || report.clusterId === this.#followed?.clusterId) {
      const change = this.#leadership.note(member, this.#clock.monotonicMs());
      if (change !== null) this.#options.onNewLeader(change);
    }
    this.#reconsider();
  }

  #accept(view: EndpointView, from: string): void {
    const before = this.#known.view;
    if (before?.cluster !== view.cluster || compareViews(view, before) > 0) {
      const { epoch, generation, counter } = view;
      const members = view.members.map(({ client }) => client);
      this.#options.log.info('new endpoint view', { from, epoch, generation, counter, members });
      this.#older = [];
      this.#viewFrom = from;
    } else if (this.#viewFrom === 'saved') this.#viewFrom = from;
    this.#known = { ...this.#known, view, master: [], dns: [] };
    this.#ignored = null;
    this.#isOpen = true;
    this.#follow((before === null ? withFirstView : withView)(this.#followed, view));
    this.#noteHold();
  }

  /**
   * A hold ends by the proxy's own clock, so that clients do not depend on the scheduler (rule M4). The commit makes it
   * final (M5), unless the old cluster already serves again because its alarm was disarmed by hand (H1).
   */
  #noteHold(): void {
    const wanted = this.#known.view?.old?.hold;
    const known = this.#hold;
    if (wanted == null) {
      this.#hold = known && { ...known, untilMs: NEVER, isFinal: undefined };
      return;
    }

    const { id, forMs, isCommitted } = wanted;
    const nowMs = this.#clock.monotonicMs();
    const hold: Hold =
      id === known?.id ? known : { id, untilMs: nowMs + forMs, patientUntilMs: nowMs + 2 * forMs };
    this.#hold = { ...hold, isFinal: isCommitted && (hold.isFinal ?? !this.#hasUsableMember()) };
  }

  #hasUsableMember(): boolean {
    const routing = this.routing();
    return this.#members.some((member) => isUsable(stateOf(member, routing)));
  }

  #reconsider(): void {
    const reports = this.#members.flatMap((member) => latestReport(member) ?? []);
    const areAllChecked = this.#members.every(({ check }) => check !== null);
    if (this.#isOpen || (this.#areSourcesTried && areAllChecked)) {
      // Wait for all first reports, because the first member to respond could belong to an old epoch.
      this.#follow(withReports(this.#followed, reports));
      this.#isOpen = this.#followed !== null;
    }
    if (this.#isOpen && this.#followed !== null)
      this.#options.guard?.judge(this.#followed, this.#known.view, reports);
    this.#options.onChange();
  }

  #follow(next: FollowedEpoch | null): void {
    const before = this.#followed;
    this.#followed = next;
    if (next === null || (next.clusterId === before?.clusterId && next.epoch === before.epoch)) return;
    const { cluster, epoch, clusterId } = next;
    this.#leadership = new LeaderChanges();
    if (cluster !== null && epoch !== null)
      this.#known = { ...this.#known, followed: { cluster, epoch, clusterId } };
    else this.#known = { ...this.#known, clusterId: clusterId ?? undefined };
    this.#options.log.info('following an epoch', { cluster, epoch, clusterId });
  }

  #listMembers(): void {
    const { view, master, dns } = this.#known;
    const old = view && oldAddressesOf(view, this.#options.old?.urls ?? []);
    const inView: readonly MemberAddress[] = [...(old ?? []), ...(view?.members ?? [])];
    const all = [...inView, ...this.#older, ...master, ...dns];
    const { localHosts } = this.#options;
    const isLocal = ({ client }: MemberAddress): boolean => localHosts.includes(socketAddressOf(client).host);
    const zone = this.#options.zone ?? all.find(isLocal)?.zone ?? null;
    // An abandoned seat can have the same ports as its successor, so prefer the seat that is not draining.
    const unique = [...Map.groupBy(all, addressOf).values()].flatMap(
      (same) => same.find((address) => inView.includes(address) && !address.draining) ?? same.slice(0, 1),
    );
    this.#members = unique.map((address) => {
      const isNear = isLocal(address) || (zone !== null && address.zone === zone);
      const listed = { address, isNear, isInView: inView.includes(address) };
      const member = this.#members.find((one) => addressOf(one.address) === addressOf(address));
      if (member !== undefined) return Object.assign(member, listed);
      return {
        ...listed,
        judge: new ServingJudge(),
        check: null,
        servedAtMs: NEVER,
        realServedAtMs: NEVER,
        excusedUntilMs: NEVER,
        failedAtMs: NEVER,
        connections: 0,
        handshakes: 0,
      };
    });
  }
}
