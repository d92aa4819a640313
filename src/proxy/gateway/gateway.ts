import type { Socket } from 'node:net';
import type { Clock, Logger } from '../../base/ports.ts';
import type { ProxyStatus } from '../../protocol/api/proxy-status.ts';
import { socketAddressOf } from '../members/address.ts';
import { type Eviction, evictionOf, type KnownMember, pickMember, type Routing } from '../members/routing.ts';
import { ignore, Link, type LinkPorts } from './link.ts';
import { OriginCheck } from './origin-check.ts';

export interface GatewayOptions {
  readonly clock: Clock;
  readonly log: Logger;
  readonly routing: () => Routing;
  readonly writeNow: LinkPorts['writeNow'];
  readonly connectionsMax: number;
  /** The web pages that may use etcd. Default: none. */
  readonly allowedOrigins?: readonly string[];
}

/** How long a new client waits for a usable member. gRPC clients allow 20 seconds for connecting. */
const WAIT_MS_MAX = 15_000;
/**
 * How long requests in flight may take to finish. Watches never finish, so the proxy cuts them off and the clients
 * resume them on another member.
 */
const GRACE_MS: Readonly<Record<Eviction | 'proxy-stopping', number>> = {
  'old-epoch': 0,
  'member-failing': 1_000,
  'member-leaving': 5_000,
  'proxy-stopping': 2_000,
};

/** The links to one member in one epoch. */
interface Route {
  readonly member: KnownMember;
  readonly clusterId: string | null;
  readonly links: Set<Link>;
}

/** Forwards each client to the best member, and ends connections that should go elsewhere. */
export class Gateway {
  readonly #options: GatewayOptions;
  readonly #routes = new Set<Route>();
  /** Maps each waiting client to the time at which it is turned away. */
  readonly #waiting = new Map<Socket, number>();
  readonly #ended = {
    'old-epoch': 0,
    'member-failing': 0,
    'member-leaving': 0,
    'no-member': 0,
    limit: 0,
    origin: 0,
  };
  #accepted = 0;
  #failed = 0;
  #isStopping = false;

  constructor(options: GatewayOptions) {
    this.#options = options;
  }

  counts(): ProxyStatus['connections'] {
    const open = [...this.#routes].reduce((sum, { links }) => sum + links.size, 0);
    const waiting = this.#waiting.size;
    return { open, waiting, accepted: this.#accepted, failed: this.#failed, ended: { ...this.#ended } };
  }

  /** @param client a paused socket */
  accept(client: Socket): void {
    client.on('error', ignore);
    const { open, waiting } = this.counts();
    if (open + waiting >= this.#options.connectionsMax) {
      this.#turnAway(client, 'limit');
      return;
    }
    this.#accepted += 1;
    this.#dispatch(client, this.#options.clock.monotonicMs() + WAIT_MS_MAX, new Set());
  }

  /** Call whenever the routing may have changed, and several times a second. */
  review(): void {
    const routing = this.#options.routing();
    for (const route of this.#routes) {
      const eviction = evictionOf(route.member, route.clusterId, routing);
      if (eviction !== null) this.#evict(route, eviction, routing.nowMs);
      for (const link of route.links) link.tick(routing.nowMs);
    }
    const canForward = pickMember(routing, new Set()) !== null;
    for (const [client, untilMs] of [...this.#waiting]) {
      if (!canForward && routing.nowMs < untilMs) continue;
      this.#waiting.delete(client);
      this.#dispatch(client, untilMs, new Set());
    }
  }

  /** Drains all connections. Keep calling {@link review} until all of them are closed. */
  stop(): void {
    this.#isStopping = true;
    const nowMs = this.#options.clock.monotonicMs();
    for (const client of this.#waiting.keys()) client.destroy();
    this.#waiting.clear();
    for (const { links } of this.#routes)
      for (const link of links) link.drain(nowMs, nowMs + GRACE_MS['proxy-stopping']);
  }

  #dispatch(client: Socket, untilMs: number, tried: ReadonlySet<KnownMember>): void {
    const routing = this.#options.routing();
    const member = pickMember(routing, tried);
    if (client.destroyed || this.#isStopping) client.destroy();
    else if (routing.nowMs >= untilMs) this.#turnAway(client, 'no-member');
    else if (member === null) this.#waiting.set(client, untilMs);
    else {
      const retry = (): void => this.#dispatch(client, untilMs, new Set([...tried, member]));
      this.#connect(client, this.#routeTo(member, routing.followed?.clusterId ?? null), retry);
    }
  }

  #connect(client: Socket, route: Route, retry: () => void): void {
    const { member } = route;
    const onEnd: LinkPorts['onEnd'] = (link, isUnused) => {
      member.connections -= 1;
      route.links.delete(link);
      if (route.links.size === 0) this.#routes.delete(route);
      if (!isUnused) return;
      this.#failed += 1;
      member.failedAtMs = this.#options.clock.monotonicMs();
      retry();
    };
    const onRefused = (): void => {
      this.#ended.origin += 1;
    };
    const { writeNow, allowedOrigins = [] } = this.#options;
    const ports = { writeNow, onEnd, origins: new OriginCheck(allowedOrigins), onRefused };
    member.connections += 1;
    route.links.add(new Link(client, socketAddressOf(member.address.client), ports));
  }

  #routeTo(member: KnownMember, clusterId: string | null): Route {
    const known = [...this.#routes].find((route) => route.member === member && route.clusterId === clusterId);
    const route = known ?? { member, clusterId, links: new Set<Link>() };
    this.#routes.add(route);
    return route;
  }

  #evict({ member, links }: Route, reason: Eviction, nowMs: number): void {
    const connections = [...links].filter((link) => !link.isDraining).length;
    for (const link of links) link.drain(nowMs, nowMs + GRACE_MS[reason]);
    if (connections === 0) return;
    this.#ended[reason] += connections;
    const { slot, client } = member.address;
    this.#options.log.info('moving connections', { slot, client, reason, connections });
  }

  #turnAway(client: Socket, reason: 'no-member' | 'limit'): void {
    this.#ended[reason] += 1;
    client.destroy();
  }
}
