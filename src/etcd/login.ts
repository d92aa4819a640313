import { keepNewest } from '../base/newest-entries.ts';
import type { Clock } from '../base/ports.ts';

export interface RootPassword {
  /** A user with the role root. Default: root itself. */
  readonly user?: string;
  readonly password: string;
  /** The client URL of a voter. A learner does not accept logins, but it accepts the tokens of other members. */
  readonly voterUrl: string | null;
}

/** Resolves with a token, or with `null` if authentication is disabled. */
export type Authenticate = (secret: RootPassword) => Promise<string | null>;

/** Keeps the tokens of etcd's user root for one process. It logs in only when etcd rejects a call. */
export interface Login {
  hasPassword(): boolean;
  /** Returns the token for the member at this URL, or `null` if calls go without one. */
  token(url: string): string | null;
  /**
   * Replaces a token that etcd has rejected. If the login fails, calls go without a token, so that etcd's answers are
   * the same as without a password. Never rejects.
   */
  renew(url: string, rejected: string | null, authenticate: Authenticate): Promise<void>;
  /** Call it when a URL may lead to a new cluster. etcd does not reject a token from a longer log, but hangs. */
  forget(): void;
}

/** The pause between logins with one password. Each login costs etcd a bcrypt hash, and a failed one a log line. */
const PAUSE_MS = 1_000;
const MEMBERS_MAX = 32;

interface Session {
  token: string | null;
  readonly password: string;
  /** The monotonic time at which the login ended, or `null` while it is in progress. */
  endedAtMs: number | null;
  readonly ended: Promise<void>;
}

export function createLogin(secretOf: () => RootPassword | null, clock: Clock): Login {
  const sessions = new Map<string, Session>();
  const begin = (secret: RootPassword, authenticate: Authenticate): Session => {
    const end = (token: string | null): void => {
      session.token = token;
      session.endedAtMs = clock.monotonicMs();
    };
    const ended = authenticate(secret).then(end, () => end(null));
    const session: Session = { token: null, password: secret.password, endedAtMs: null, ended };
    return session;
  };
  return {
    hasPassword: () => secretOf() !== null,
    token: (url) => sessions.get(url)?.token ?? null,
    forget: () => sessions.clear(),
    async renew(url, rejected, authenticate) {
      const last = sessions.get(url);
      if (last?.endedAtMs === null) return await last.ended;
      if (last !== undefined && last.token !== null && last.token !== rejected) return;
      if (last !== undefined) last.token = null;
      const secret = secretOf();
      if (secret === null) return;
      if (last?.password === secret.password && clock.monotonicMs() - last.endedAtMs < PAUSE_MS) return;
      const session = begin(secret, authenticate);
      sessions.delete(url);
      keepNewest(sessions.set(url, session), MEMBERS_MAX);
      await session.ended;
    },
  };
}
