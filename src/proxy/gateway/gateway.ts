import type { Socket } from 'node:net';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { ProxyStatus } from '../../protocol/api/proxy-status.ts';
import { ETCD_TIMEOUT_MS } from '../../protocol/serving.ts';
import type { Access, CertificateKeeper } from '../certificate/certificate-keeper.ts';
import { socketAddressOf } from '../members/address.ts';
import { type LeaderChange, PATIENT_SETTLE_MS, SETTLE_MS } from '../members/leader-changes.ts';
import { accessToOld, type OldMembers } from '../members/old-members.ts';
import {
  type Eviction,
  evictionOf,
  isCongested,
  type KnownMember,
  mustDivert,
  pickMember,
  type Routing,
  servesTls,
} from '../members/routing.ts';
import { ignore, Link, type LinkPorts } from './link.ts';
import { GREETING_BYTES, type Protocol, protocolOf, type Target } from './member-socket.ts';
import type { LongRequests } from './open-requests.ts';
import { OriginCheck } from './origin-check.ts';

export interface GatewayOptions {
  /** The running clock. */
  readonly clock: Clock;
  readonly log: Logger;
  readonly routing: () => Routing;
  readonly writeNow: LinkPorts['writeNow'];
  readonly connectionsMax: number;
  /** If `null`, the proxy has no token, and forwards all bytes as they are. */
  readonly keeper: Pick<CertificateKeeper, 'accessTo' | 'noteRefusal'> | null;
  /** Set if the proxy has `--move-from`. */
  readonly old?: OldMembers | undefined;
  /** The web pages that may use etcd. Default: none. */
  readonly allowedOrigins?: readonly string[];
  /** If it is set, a new connection carries no request until this has confirmed the member's epoch. */
  readonly confirms?: ((member: KnownMember) => Promise<boolean>) | undefined;
}

/** How long a new client waits for a usable member. gRPC clients allow 20 seconds for connecting. */
const WAIT_MS_MAX = 15_000;
/** How long a client has to leave. Watches never finish, so the proxy ends them, and clients resume them elsewhere. */
const GRACE_MS: Readonly<Record<Eviction | 'proxy-stopping', number>> = {
  'old-epoch': 0,
  'leader-lost': 0,
  'member-failing': 1_000,
  'member-leaving': 5_000,
  'cut-over': 1_000,
  'proxy-stopping': 2_000,
};

/** How long a planned change of leader waits for a request in flight. By then it has reached the leader's log. */
const ANSWER_MS_MAX = 250;
/** etcd would have timed out a write of this age. The request waits on purpose, as for a lock, and is never ended. */
const LONG_CALL_MS = 10_000;
/** A rehearsal expects that a call of this age will outlast the hold. */
const WAITING_MS = 2_000;

/** A client that has no member yet. */
interface Client {
  readonly socket: Socket;
  /** `null` until the client has sent its first bytes. `as-is` if the proxy adds no TLS to them. */
  protocol: Exclude<Protocol, 'tls'> | 'as-is' | null;
  /** When the client is turned away. */
  readonly untilMs: number;
}

const isOverdue = ({ untilMs }: Client, { nowMs, hold }: Routing): boolean =>
  nowMs >= Math.max(untilMs, hold?.patientUntilMs ?? untilMs);

/** The links to one member in one epoch. */
interface Route {
  readonly member: KnownMember;
  readonly clusterId: string | null;
  /** Whether the links are plain only because TLS was not available or not required. */
  readonly isPlain: boolean;
  readonly links: Set<Link>;
}

/** Forwards each client to the best member, and ends connections that should go elsewhere. */
export class Gateway {
  readonly #options: GatewayOptions;
  readonly #routes = new Set<Route>();
  readonly #waiting = new Set<Client>();
  readonly #unconfirmed = new WeakSet<Link>();
  readonly #ended = {
    'old-epoch': 0,
    'leader-lost': 0,
    'member-failing': 0,
    'member-leaving': 0,
    'cut-over': 0,
    'no-member': 0,
    limit: 0,
    origin: 0,
  };
  #accepted = 0;
  #failed = 0;
  #requestsEnded = 0;
  #isStopping = false;

  constructor(options: GatewayOptions) {
    this.#options = options;
  }

  counts(): ProxyStatus['connections'] {
    const open = [...this.#routes].reduce((sum, { links }) => sum + links.size, 0);
    const waiting = this.#waiting.size;
    const totals = { accepted: this.#accepted, failed: this.#failed, requestsEnded: this.#requestsEnded };
    return { open, waiting, ...totals, ended: { ...this.#ended } };
  }

  /**
   * @param socket a paused socket
   * @param lendsCertificate whether a client that does not speak TLS itself may use the proxy's certificate
   */
  accept(socket: Socket, lendsCertificate = false): void {
    socket.on('error', ignore);
    const { open, waiting } = this.counts();
    if (open + waiting >= this.#options.connectionsMax) {
      this.#turnAway(socket, 'limit');
      return;
    }
    this.#accepted += 1;
    const { clock, keeper, old } = this.#options;
    const untilMs = clock.monotonicMs() + WAIT_MS_MAX;
    if (lendsCertificate && (keeper !== null || old !== undefined))
      this.#awaitGreeting({ socket, protocol: null, untilMs });
    else this.#dispatch({ socket, protocol: 'as-is', untilMs }, new Set());
  }

  /** Call whenever the routing may have changed, and several times a second. */
  review(): void {
    const routing = this.#options.routing();
    for (const route of this.#routes) {
      const mustEncrypt = route.isPlain && this.#accessTo(route.member).kind !== 'plain';
      const eviction =
        evictionOf(route.member, route.clusterId, routing) ?? (mustEncrypt ? 'member-leaving' : null);
      if (eviction !== null) this.#evict(route, eviction, routing.nowMs);
      else if (mustDivert(route.member, routing)) this.#divert(route, routing.nowMs);
      const isHeld = routing.leadership.holds(route.member, routing.nowMs);
      for (const link of route.links) link.tick(routing.nowMs, isHeld || this.#unconfirmed.has(link));
    }
    for (const client of this.#waiting) if (isOverdue(client, routing)) this.#dispatch(client, new Set());
    this.#admit();
  }

  /** Counts what a cut-over would have to end. */
  longRequests(): LongRequests {
    const beforeMs = this.#options.clock.monotonicMs() - WAITING_MS;
    const all = this.#links().map(({ requests }) => requests.countLong(beforeMs));
    return {
      waitingCalls: all.reduce((sum, { waitingCalls }) => sum + waitingCalls, 0),
      streams: all.reduce((sum, { streams }) => sum + streams, 0),
    };
  }

  /** Whether a client speaks TLS itself. It cannot be asked to reconnect, and it trusts only one cluster's CA. */
  hasOpaqueClient(): boolean {
    return this.#links().some(({ isOpaque }) => isOpaque);
  }

  /** Whether clients have been asked to leave this member, and still need time for that. */
  isMovingFrom(member: KnownMember): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    return [...this.#routes].some(
      (route) => route.member === member && [...route.links].some((link) => link.isMoving(nowMs)),
    );
  }

  /** Resolves once the recent requests in flight are answered. */
  async awaitAnswers(): Promise<void> {
    const { clock } = this.#options;
    const untilMs = clock.monotonicMs() + ANSWER_MS_MAX;
    let busy = this.#links();
    for (let nowMs = clock.monotonicMs(); nowMs < untilMs; nowMs = clock.monotonicMs()) {
      busy = busy.filter(({ requests }) => requests.hasUnanswered(nowMs - ANSWER_MS_MAX));
      if (busy.length === 0) return;
      await clock.sleep(1);
    }
  }

  /**
   * etcd drops what it has forwarded to a lost leader, and lets the client wait for its timeout. So this ends the
   * requests that the new leader does not answer at once. A planned change has lost none, unless the old leader is gone.
   */
  async followNewLeader(firstSeenAs: LeaderChange): Promise<void> {
    const { clock, log } = this.#options;
    const sinceMs = clock.monotonicMs() - LONG_CALL_MS;
    for (const { requests } of this.#links()) requests.suspectUnanswered(sinceMs);
    // A timer can fire a little early.
    await clock.sleep(SETTLE_MS + 2);
    this.review();
    // The old leader's report can arrive after that of the new one.
    const change = this.#options.routing().leadership.wasHandedOver ? 'planned' : firstSeenAs;
    log.info('new leader', { change });
    // TLS that passes through always looks unanswered, so it is closed only if the leader was certainly lost.
    for (const link of this.#links())
      if (change === 'lost' || (change === 'unknown' && !link.isOpaque)) link.endSuspects();
    await clock.sleep(PATIENT_SETTLE_MS - SETTLE_MS + 2);
    this.review();
    const { members, leadership, nowMs } = this.#options.routing();
    if (members.some((member) => leadership.isGone(member, nowMs)))
      for (const link of this.#links()) link.endSuspects();
  }

  /** Drains all connections. Keep calling {@link review} until all of them are closed. */
  stop(): void {
    this.#isStopping = true;
    const nowMs = this.#options.clock.monotonicMs();
    for (const { socket } of this.#waiting) socket.destroy();
    this.#waiting.clear();
    for (const link of this.#links()) link.drain(nowMs, GRACE_MS['proxy-stopping']);
  }

  /** Forwards the waiting clients in their order, until one has to wait on. */
  #admit(): void {
    for (const client of this.#waiting) {
      if (client.protocol === null) continue;
      this.#dispatch(client, new Set());
      if (this.#waiting.has(client)) return;
    }
  }

  #links(): Link[] {
    return [...this.#routes].flatMap(({ links }) => [...links]);
  }

  /** Looks at the client's first bytes, and leaves them unread. */
  #awaitGreeting(client: Client): void {
    const { socket } = client;
    const look = (): void => {
      const greeting = socket.read(GREETING_BYTES) as Buffer | null;
      if (greeting === null) return;
      socket.off('readable', look).off('end', leave).pause().unshift(greeting);
      const protocol = protocolOf(greeting);
      client.protocol = protocol === 'tls' ? 'as-is' : protocol;
      if (this.#waiting.has(client)) this.#dispatch(client, new Set());
    };
    const leave = (): void => void socket.destroy();
    this.#waiting.add(client);
    socket.on('readable', look).on('end', leave);
    socket.on('close', () => this.#waiting.delete(client));
  }

  #dispatch(client: Client, tried: ReadonlySet<KnownMember>): void {
    const { socket, protocol } = client;
    const routing = this.#options.routing();
    const member = pickMember(routing, tried);
    const access = member && this.#accessTo(member);
    if (socket.destroyed || this.#isStopping) socket.destroy();
    else if (isOverdue(client, routing) || protocol === null) this.#turnAway(socket, 'no-member');
    else if (
      !member ||
      access?.kind === 'none' ||
      isCongested(member) ||
      routing.leadership.holds(member, routing.nowMs)
    ) {
      this.#waiting.add(client);
      return;
    } else {
      const isAsIs = protocol === 'as-is';
      const tls =
        !isAsIs && access?.kind === 'tls' ? { context: access.contextFor(protocol), protocol } : undefined;
      const route = this.#routeTo(member, routing.followed?.clusterId ?? null, !isAsIs && tls === undefined);
      this.#connect(client, route, tls, tried);
    }
    this.#waiting.delete(client);
  }

  #accessTo(member: KnownMember): Access {
    if (member.address.oldCluster !== undefined) return accessToOld(this.#options.old, member.address.client);
    return this.#options.keeper?.accessTo(servesTls(member)) ?? { kind: 'plain' };
  }

  #connect(client: Client, route: Route, tls: Target['tls'], tried: ReadonlySet<KnownMember>): void {
    const { member } = route;
    const onEnd: LinkPorts['onEnd'] = (_, end) => {
      member.connections -= 1;
      route.links.delete(link);
      if (route.links.size === 0) this.#routes.delete(route);
      if (end === 'handed-over')
        this.#dispatch({ ...client, untilMs: clock.monotonicMs() + WAIT_MS_MAX }, new Set());
      if (end !== 'unreached') return;
      member.handshakes -= 1;
      this.#failed += 1;
      member.failedAtMs = this.#options.clock.monotonicMs();
      this.#dispatch(client, new Set([...tried, member]));
    };
    const onConnected = (): void => {
      member.handshakes -= 1;
      if (this.#unconfirmed.has(link)) void this.#confirm(link, member);
      this.#admit();
    };
    const onRefused = (): void => {
      this.#ended.origin += 1;
    };
    const onRequestsEnded = (count: number): void => {
      this.#requestsEnded += count;
    };
    const { clock, writeNow, keeper, allowedOrigins = [] } = this.#options;
    const onEarlyError = (error: NodeJS.ErrnoException): void => {
      // The network's errors name a system call, or are a reset. The others come from TLS.
      if (tls === undefined || error.syscall !== undefined || error.code === 'ECONNRESET') return;
      member.failedAtMs = this.#options.clock.monotonicMs();
      keeper?.noteRefusal(`the TLS handshake with ${member.address.client} failed: ${describeError(error)}`);
    };
    const origins = new OriginCheck(allowedOrigins);
    const mayHandOver = (): boolean => !this.#isStopping;
    const ports = {
      clock,
      writeNow,
      mayHandOver,
      onConnected,
      onEnd,
      origins,
      onRefused,
      onEarlyError,
      onRequestsEnded,
    };
    member.connections += 1;
    member.handshakes += 1;
    const link: Link = new Link(client.socket, { ...socketAddressOf(member.address.client), tls }, ports);
    route.links.add(link);
    if (this.#options.confirms === undefined) return;

    this.#unconfirmed.add(link);
    link.tick(clock.monotonicMs(), true);
  }

  async #confirm(link: Link, member: KnownMember): Promise<void> {
    const isConfirmed = await this.#options.confirms?.(member);
    if (isConfirmed !== true) return link.close();

    this.#unconfirmed.delete(link);
    const { leadership, nowMs } = this.#options.routing();
    link.tick(nowMs, leadership.holds(member, nowMs));
  }

  #routeTo(member: KnownMember, clusterId: string | null, isPlain: boolean): Route {
    const known = [...this.#routes].find(
      (route) => route.member === member && route.clusterId === clusterId && route.isPlain === isPlain,
    );
    const route = known ?? { member, clusterId, isPlain, links: new Set<Link>() };
    this.#routes.add(route);
    return route;
  }

  #evict({ member, links }: Route, reason: Eviction, nowMs: number): void {
    const connections = [...links].filter((link) => !link.isDraining).length;
    // The member may only be slow. Ending its calls sooner would fail writes that etcd is about to complete.
    const callsMs = GRACE_MS[reason] > 0 ? member.servedAtMs + ETCD_TIMEOUT_MS - nowMs : 0;
    for (const link of links) link.drain(nowMs, GRACE_MS[reason], callsMs);
    if (connections === 0) return;
    this.#ended[reason] += connections;
    const { slot, client } = member.address;
    this.#options.log.info('moving connections', { slot, client, reason, connections });
  }

  #divert({ member, links }: Route, nowMs: number): void {
    const connections = [...links].filter((link) => !link.isAskedToReconnect).length;
    for (const link of links) link.divert(nowMs);
    if (connections === 0) return;
    const { slot, client } = member.address;
    this.#options.log.info('diverting new requests', { slot, client, connections });
  }

  #turnAway(client: Socket, reason: 'no-member' | 'limit'): void {
    this.#ended[reason] += 1;
    client.destroy();
  }
}
