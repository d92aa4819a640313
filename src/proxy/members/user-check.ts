import { withDeadline } from '../../base/deadline.ts';
import { describeError, hasCode } from '../../base/errors.ts';
import { withTls } from '../../base/http-address.ts';
import type { Logger } from '../../base/ports.ts';
import { describeLockout } from '../../protocol/api/proxy-status.ts';
import type { CertificateKeeper } from '../certificate/certificate-keeper.ts';
import type { AskPorts, Etcd, MemberReport } from './member-report.ts';
import { accessToOld, type OldMembers } from './old-members.ts';
import { isUsable, latestReport, pickMember, type Routing, servesTls, stateOf } from './routing.ts';

/*
 * Finds out whether the user in the proxy's certificate may do anything at all (rule E11). The routing never sees the
 * result, because clients with a password or a certificate of their own are served either way (rule H1).
 */

export interface UserCheckPorts extends Pick<AskPorts, 'clock' | 'openEtcd'> {
  readonly log: Logger;
  readonly keeper: Pick<CertificateKeeper, 'accessTo' | 'status'> | null;
  readonly old?: OldMembers | undefined;
  readonly routing: () => Routing;
}

export interface Standing {
  readonly user: string;
  /** Whether the user is missing, or has no role with a permission. */
  readonly isLockedOut: boolean;
  /** A key to try first next time. */
  readonly key?: string | undefined;
}

/** How a new client would reach etcd. */
interface Way {
  readonly user: string;
  readonly open: () => Promise<Etcd>;
}

const TICK_MS = 250;
const EVERY_MS = 5_000;
const RETRY_MS = 1_000;
const CHECK_MS_MAX = 8_000;
/** Longer than an election, in which no supervisor knows of users, and loading the gRPC client would delay clients. */
const UNKNOWN_MS_MAX = 10_000;

/** etcd refuses a read alike for a missing user and for a narrow role, so a refusal is followed by a look at the roles. */
export async function readStanding(
  etcd: Pick<Etcd, 'mayRead' | 'rightsOf'>,
  { user, key }: Pick<Standing, 'user' | 'key'>,
  signal: AbortSignal,
): Promise<Standing> {
  try {
    if (await etcd.mayRead(key ?? '\0', signal)) return { user, isLockedOut: false, key };

    const rights = await etcd.rightsOf(user, signal);
    return { user, isLockedOut: rights.length === 0, key: rights.find(({ mode }) => mode === 'read')?.from };
  } catch (error) {
    // This etcd takes no user from a certificate, so each client logs in by itself.
    if (hasCode(error, 'needs-user')) return { user, isLockedOut: false };
    throw error;
  }
}

export class UserCheck {
  readonly #ports: UserCheckPorts;
  #standing: Standing | null = null;
  #failure: string | null = null;

  constructor(ports: UserCheckPorts) {
    this.#ports = ports;
  }

  /** The user whose clients etcd refuses, or `null`. */
  lockedOut(): string | null {
    const standing = this.#standing;
    return standing?.isLockedOut === true && standing.user === this.#way()?.user ? standing.user : null;
  }

  /** Why the proxy is not ready for clients that act as its user, or `null`. */
  problem(): string | null {
    const lockedOut = this.lockedOut();
    if (lockedOut !== null) return describeLockout(lockedOut);

    const user = this.#way()?.user;
    if (user === undefined || user === this.#standing?.user || hasUsers(this.#ports.routing()) !== true)
      return null;

    const why = this.#failure === null ? '' : `: ${this.#failure}`;
    return `etcd has not told the rights of the user ${user} yet${why}`;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, routing } = this.#ports;
    let knownAtMs = clock.monotonicMs();
    let dueAtMs = knownAtMs;

    for (; !signal.aborted; await clock.sleep(TICK_MS, signal)) {
      const way = this.#way();
      const isEnabled = hasUsers(routing());
      const nowMs = clock.monotonicMs();
      if (way === null || isEnabled !== undefined) knownAtMs = nowMs;
      if (way === null) continue;

      if (isEnabled === false) this.#note({ user: way.user, isLockedOut: false });
      else if (nowMs >= dueAtMs && (isEnabled === true || nowMs - knownAtMs >= UNKNOWN_MS_MAX)) {
        await this.#check(way, signal);
        dueAtMs = clock.monotonicMs() + (this.#failure === null ? EVERY_MS : RETRY_MS);
      }
    }
  }

  /** A check that fails proves nothing, so the last standing holds. */
  async #check({ user, open }: Way, signal: AbortSignal): Promise<void> {
    try {
      const standing = await withDeadline(this.#ports.clock, CHECK_MS_MAX, signal, async (within) => {
        const etcd = await open();
        return await readStanding(etcd, { user, key: this.#standing?.key }, within).finally(() =>
          etcd.close(),
        );
      });
      this.#note(standing);
    } catch (error) {
      this.#failure = describeError(error);
    }
  }

  #note(standing: Standing): void {
    const { log } = this.#ports;
    const { user, isLockedOut } = standing;
    const wasLockedOut = this.#standing?.isLockedOut === true;
    if (isLockedOut && !wasLockedOut) log.warn('clients are locked out', { problem: describeLockout(user) });
    if (!isLockedOut && wasLockedOut) log.info('clients are let in again', { user });

    this.#standing = standing;
    this.#failure = null;
  }

  /** Returns `null` if no member is usable, or if the proxy lends its clients no user, as without TLS. */
  #way(): Way | null {
    const { keeper, old, openEtcd, routing } = this.#ports;
    const member = pickMember(routing(), new Set());
    if (member === null) return null;

    const { client, oldCluster } = member.address;
    if (oldCluster !== undefined) {
      if (old?.user == null || accessToOld(old, client).kind !== 'tls') return null;
      return { user: old.user, open: () => old.openEtcd(client) };
    }

    const user = keeper?.status().tls.certificate?.name;
    if (user === undefined || keeper?.accessTo(servesTls(member)).kind !== 'tls') return null;
    return { user, open: () => openEtcd(withTls(client)) };
  }
}

function hasUsers(routing: Routing): MemberReport['hasUsers'] {
  const usable = routing.members.filter((member) => isUsable(stateOf(member, routing)));
  const claims = usable.flatMap((member) => latestReport(member)?.hasUsers ?? []);
  return claims.length === 0 ? undefined : claims.includes(true);
}
