import { createSecureContext, type SecureContext } from 'node:tls';
import * as z from 'zod';
import { backoffMs } from '../../base/backoff.ts';
import { withDeadline } from '../../base/deadline.ts';
import { describeError, hasCode } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { type Trust, trustSchema } from '../../protocol/api/api-trust.ts';
import type { ProxyStatus } from '../../protocol/api/proxy-status.ts';
import type { Protocol } from '../gateway/member-socket.ts';
import { ProxyError, RevokedError } from '../proxy-error.ts';

const NOT_CERTIFIED = 'cannot get or renew the certificate';

const ownCertificateSchema = z.object({
  key: z.string(),
  certificate: z.string(),
  /** For clients of the JSON API. An earlier release of the scheduler gives none. */
  withoutUser: z.string().optional(),
  /** The etcd user. */
  name: z.string(),
  authority: z.string(),
  notAfterMs: z.number(),
  renewAtMs: z.number(),
});
type OwnCertificate = z.infer<typeof ownCertificateSchema>;

/** What a proxy keeps across restarts. It contains the private key. */
export const heldSchema = z.object({ trust: trustSchema, own: ownCertificateSchema.nullable() });
export type Held = z.infer<typeof heldSchema>;

export interface CertificatePorts {
  readonly clock: Clock;
  readonly log: Logger;
  readonly readToken: () => Promise<string>;
  /** Never sends the token. Rejects unless the server proves that it knows the token. */
  readonly readTrust: (scheduler: string, token: string, signal: AbortSignal) => Promise<Trust>;
  /** Makes a new key and has it signed. Sends the token only to a server that has a certificate from `ca`. */
  readonly certify: (
    scheduler: string,
    access: { readonly token: string; readonly ca: string },
    signal: AbortSignal,
  ) => Promise<OwnCertificate>;
  /** Checks the key, the chain and the dates. */
  readonly problemOf: (identity: Identity) => string | null;
  readonly saved: Held | null;
  readonly save: (held: Held) => void;
}

export interface Identity {
  readonly key: string;
  readonly cert: string;
  readonly ca: string;
}

/** How the proxy may connect to a member. */
export type Access =
  | { readonly kind: 'plain' }
  | { readonly kind: 'tls'; readonly contextFor: (protocol: Protocol) => SecureContext }
  | { readonly kind: 'none'; readonly why: string };

/** Where to ask, and whose answer to accept. If `framework` is `null`, the proxy stays with the first one. */
export interface Wanted {
  readonly schedulers: readonly string[];
  readonly framework: string | null;
  /** Absent until the proxy follows a cluster. */
  readonly cluster?: string | undefined;
}

/** Whether a member serves the holder of this identity, or with `null`, whether the members need none. */
export type Accepts = (identity: Identity | null, signal: AbortSignal) => Promise<boolean>;

const TICK_MS = 250;
const ASK_EVERY_MS = 5_000;
/** The interval while something is due, and after a first failure. */
const RETRY_MS = 1_000;
const REQUEST_MS_MAX = 5_000;
/** How long a refusal is reported. It leads to at most one new certificate in that time. */
const REFUSAL_MS = 30_000;

/**
 * Holds the proxy's certificate, renews it, and decides whether a connection may be plain. It believes
 * only a scheduler that has proven that it knows the proxy's token. Even that scheduler may be wrong, so the proxy keeps
 * what works until a member has accepted something else (rule H1).
 */
export class CertificateKeeper {
  readonly #ports: CertificatePorts;
  #held: Held | null = null;
  #secure: { readonly identity: Identity; readonly access: Access } | null = null;
  #accepts: Accepts = () => Promise.resolve(false);
  /** Until a scheduler has been asked, a saved permission for plain connections may be out of date. */
  #hasAsked = false;
  /** The token that this process got its certificate with. Another token may stand for another etcd user. */
  #certifiedWith: string | null = null;
  #problem: string | null = null;
  /** The name of the token, if that problem is its revocation. */
  #revoked: string | null = null;
  #refusal: { readonly message: string; readonly atMs: number } | null = null;
  #isHurried = false;

  constructor(ports: CertificatePorts) {
    this.#ports = ports;
    if (ports.saved !== null) this.#hold(ports.saved);
  }

  /** Returns a new object after each change. */
  identity(): Identity | null {
    return this.#secure?.identity ?? null;
  }

  /** @param servesTls whether the member is said to serve TLS. Anyone can say so, or say the opposite. */
  accessTo(servesTls: boolean): Access {
    const own = this.#held?.own ?? null;
    const isValid = own !== null && this.#ports.clock.wallMs() < own.notAfterMs;
    const allowsPlain = this.#hasAsked && this.#held?.trust.allowsPlain === true;
    if (isValid && this.#secure !== null && (servesTls || this.#held?.trust.allowsPlain === false))
      return this.#secure.access;
    if (allowsPlain) return { kind: 'plain' };
    const why = own === null || isValid ? 'has no certificate yet' : 'has an expired certificate';
    return { kind: 'none', why: `the proxy ${why}` };
  }

  /** Asks the scheduler soon, because the cluster may have changed. */
  hurry(): void {
    this.#isHurried = true;
  }

  /** Call if a member's certificate is not trusted, or if a member refuses the proxy's. */
  noteRefusal(message: string): void {
    if (this.#recentRefusal() !== null) return;
    this.hurry();
    this.#ports.log.warn('a certificate was refused', { message });
    this.#refusal = { message, atMs: this.#ports.clock.monotonicMs() };
    this.#certifiedWith = null;
  }

  status(): { readonly tls: NonNullable<ProxyStatus['tls']>; readonly warnings: readonly string[] } {
    const own = this.#held?.own ?? null;
    const allowsPlain = this.#held?.trust.allowsPlain === true;
    const problem = this.#problem && `${NOT_CERTIFIED}: ${this.#problem}`;
    return {
      tls: {
        allowsPlain,
        certificate: own && { name: own.name, authority: own.authority, notAfterMs: own.notAfterMs },
        ...(problem !== null && { problem: { revoked: this.#revoked } }),
      },
      warnings: [problem, this.#recentRefusal()].filter((warning) => warning !== null),
    };
  }

  /** Keeps the certificate current until `signal` aborts. */
  async run(wanted: () => Wanted, accepts: Accepts, signal: AbortSignal): Promise<void> {
    this.#accepts = accepts;
    let askedAtMs = Number.NEGATIVE_INFINITY;
    let failures = 0;
    while (!signal.aborted) {
      const isUrgent = failures > 0 || this.#isDue();
      const pauseMs = isUrgent ? backoffMs(Math.max(1, failures), RETRY_MS, ASK_EVERY_MS) : ASK_EVERY_MS;
      const waitedMs = this.#ports.clock.monotonicMs() - askedAtMs;
      const whom = wanted();
      if (whom.schedulers.length > 0 && waitedMs >= (this.#isHurried ? RETRY_MS : pauseMs)) {
        this.#isHurried = false;
        await this.#askEach(whom, signal);
        askedAtMs = this.#ports.clock.monotonicMs();
        failures = this.#problem === null ? 0 : failures + 1;
      }
      this.#hasAsked = true;
      await this.#ports.clock.sleep(TICK_MS, signal);
    }
  }

  async #askEach(wanted: Wanted, signal: AbortSignal): Promise<void> {
    const problems: string[] = [];
    let revoked: string | null = null;
    for (const url of new Set(wanted.schedulers)) {
      try {
        await this.#ask(url, wanted, signal);
        this.#problem = null;
        return;
      } catch (error) {
        if (error instanceof RevokedError) revoked = error.tokenName;
        problems.push(
          describeError(error) + (hasCode(error, 'wrong-token') ? ' (check --proxy-token-file)' : ''),
        );
      }
    }
    if (signal.aborted) return;
    const problem = [...new Set(problems)].join('; ');
    if (this.#problem === null) this.#ports.log.warn(NOT_CERTIFIED, { problem });
    this.#problem = problem;
    this.#revoked = revoked;
  }

  async #ask(url: string, wanted: Wanted, signal: AbortSignal): Promise<void> {
    const timed = <T>(work: (within: AbortSignal) => Promise<T>): Promise<T> =>
      withDeadline(this.#ports.clock, REQUEST_MS_MAX, signal, work);
    const token = await this.#ports.readToken();
    const trust = await timed((within) => this.#ports.readTrust(url, token, within));
    const framework = wanted.framework ?? this.#held?.trust.framework ?? null;
    if (framework !== null && trust.framework !== framework) {
      const message = `${url} belongs to the framework ${trust.framework}, not to ${framework}`;
      throw new ProxyError('wrong-framework', message);
    }
    const { ca, allowsPlain } = trust;
    // The scheduler knows no members yet, as while it rebuilds a lost record. What it said before still holds.
    if (allowsPlain === null) return;
    if (wanted.cluster !== undefined && (trust.cluster ?? wanted.cluster) !== wanted.cluster)
      throw new ProxyError('wrong-cluster', `${url} belongs to another cluster`);
    const old = this.#held?.own ?? null;
    this.#keep({ trust: { ...trust, ca: this.identity()?.ca ?? ca }, own: old });
    if (ca === null) {
      if (!allowsPlain)
        throw new ProxyError('not-found', `${url} has no usable CA; see etcd-mesos tls status`);
      if (old !== null && (await this.#accepts(null, signal))) this.#keep({ trust, own: null });
      return;
    }
    let problem = await this.#offer({ trust, own: old }, signal);
    const own =
      token === this.#certifiedWith && !this.#isDue()
        ? null
        : await timed((within) => this.#ports.certify(url, { token, ca }, within));
    if (own !== null) problem = await this.#offer({ trust, own }, signal);
    if (problem !== null)
      throw new ProxyError(
        'no-certificate',
        `the proxy keeps its certificate and CA, and not those of ${url}: ${problem}`,
      );
    if (own === null) return;
    this.#certifiedWith = token;
    const until = new Date(own.notAfterMs).toISOString();
    this.#ports.log.info('new certificate', { user: own.name, authority: own.authority, until });
  }

  /** Takes `next` unless that would give up something that works. Returns the reason if it does not. */
  async #offer(next: Held, signal: AbortSignal): Promise<string | null> {
    const [present, offered] = [this.identity(), identityOf(next)];
    const isChange = JSON.stringify(present) !== JSON.stringify(offered);
    if (isChange && present !== null && offered !== null && this.#ports.problemOf(present) === null) {
      const problem = this.#ports.problemOf(offered);
      if (problem !== null) return problem;
      const isProven = offered.ca.includes(present.ca) && next.own?.authority === this.#held?.own?.authority;
      if (!isProven && !(await this.#accepts(offered, signal))) return 'no member accepts them';
    }
    this.#keep(next);
    return null;
  }

  #isDue(): boolean {
    if (this.#held?.trust.ca == null) return false;
    const { trust, own } = this.#held;
    return own === null || own.authority !== trust.signer || this.#ports.clock.wallMs() >= own.renewAtMs;
  }

  #keep(held: Held): void {
    if (JSON.stringify(held) === JSON.stringify(this.#held)) return;
    this.#hold(held);
    this.#ports.save(held);
  }

  #hold(held: Held): void {
    const identity = identityOf(held);
    this.#secure = identity && { identity, access: accessWith(identity, held.own?.withoutUser) };
    this.#held = held;
  }

  #recentRefusal(): string | null {
    const refusal = this.#refusal;
    return refusal !== null && this.#ports.clock.monotonicMs() - refusal.atMs < REFUSAL_MS
      ? refusal.message
      : null;
  }
}

function identityOf({ trust, own }: Held): Identity | null {
  return own && trust.ca !== null ? { key: own.key, cert: own.certificate, ca: trust.ca } : null;
}

/** With authentication, etcd's JSON API refuses a certificate that names a user. Only that API uses HTTP/1.1. */
function accessWith(identity: Identity, withoutUser: string = identity.cert): Access {
  const contexts: Partial<Record<Protocol, SecureContext>> = {};
  const contextFor = (protocol: Protocol): SecureContext =>
    (contexts[protocol] ??= createSecureContext(
      protocol === 'h2' ? identity : { ...identity, cert: withoutUser },
    ));
  return { kind: 'tls', contextFor };
}
