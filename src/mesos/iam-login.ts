import * as z from 'zod';
import { jsonOf, readBody } from '../base/body.ts';
import { withDeadline } from '../base/deadline.ts';
import { describeError } from '../base/errors.ts';
import { option, sentences } from '../base/message.ts';
import type { Clock, HttpTransport } from '../base/ports.ts';
import type { MasterHeaders } from './credentials.ts';
import { MesosError } from './errors.ts';
import { loginToken, type ServiceAccount, tokenExpiryMs } from './service-account.ts';

/** The default DC/OS login URL, used if the secret has no `login_endpoint`. */
export const DCOS_LOGIN_URL = 'http://master.mesos/acs/api/v1/auth/login';

/** The login timeout. A login runs as part of a request to the master, so it must time out before the request does. */
export const LOGIN_DEADLINE_MS = 8_000;
/** A token is renewed this many milliseconds before it expires. */
export const RENEW_AHEAD_MS = 30_000;
/** Bounds for a token's lifetime. The default applies to tokens without an expiry time. */
const LIFE_MS_MIN = 60_000;
const LIFE_MS_MAX = 7 * 86_400_000;
const LIFE_MS_DEFAULT = 300_000;
/** Minimum delay before a failed login is retried. */
export const LOGIN_RETRY_MS = 1_000;
/** A rejected token is renewed only if it is at least this old. This prevents a rapid loop of useless logins. */
export const RENEW_INTERVAL_MS_MIN = 10_000;
const RESPONSE_BYTES_MAX = 64 * 1024;
/** The tolerated clock skew between this machine and the login server. A larger skew can make logins fail. */
const SKEW_MS_MAX = 30_000;

const responseSchema = z.object({ token: z.string().regex(/^[\x21-\x7e]{1,16384}$/) });

interface Token {
  readonly text: string;
  /** When the token was received. All timestamps in this interface use the monotonic clock. */
  readonly gotAtMs: number;
  readonly renewAtMs: number;
  readonly endsAtMs: number;
}

export interface IamOptions {
  readonly transport: HttpTransport;
  readonly clock: Clock;
  readonly account: ServiceAccount;
}

/**
 * Logs in to DC/OS with a service account and provides headers that carry the resulting token. Concurrent requests
 * share one login. If a token cannot be renewed, it stays in use until it expires. If the login fails, the returned
 * function rejects with a `MesosError`. The code is `login-failed` if a retry may help, and `refused-login` otherwise.
 */
export function createIamHeaders({ transport, clock, account }: IamOptions): MasterHeaders {
  let token: Token | null = null;
  let login: Promise<Token> | null = null;
  let failed: { readonly error: unknown; readonly atMs: number } | null = null;

  const logIn = async (): Promise<Token> => {
    try {
      const text = await requestToken(transport, clock, account);
      failed = null;
      token = tokenOf(text, clock);
      return token;
    } catch (error) {
      failed = { error, atMs: clock.monotonicMs() };
      throw error;
    } finally {
      login = null;
    }
  };

  const renewed = async (): Promise<Token> => {
    if (login === null && failed !== null && clock.monotonicMs() - failed.atMs < LOGIN_RETRY_MS) {
      throw failed.error as Error;
    }
    login ??= logIn();
    return await login;
  };

  const current = async (): Promise<Token> => {
    const known = token;
    if (known !== null && clock.monotonicMs() < known.renewAtMs) return known;
    try {
      return await renewed();
    } catch (error) {
      if (known !== null && clock.monotonicMs() < known.endsAtMs) return known;
      throw error;
    }
  };

  const headers = async () => ({ authorization: headerOf(await current()) });
  return Object.assign(headers, {
    renew(refused: Readonly<Record<string, string>>): boolean {
      // Another request has already renewed the token.
      if (token === null || refused['authorization'] !== headerOf(token)) return true;
      if (clock.monotonicMs() - token.gotAtMs < RENEW_INTERVAL_MS_MIN) return false;
      token = null;
      return true;
    },
  });
}

const headerOf = ({ text }: Token): string => `token=${text}`;

/** Computes the token's lifetime. Clamps it to fixed bounds, because the expiry time or local clock may be wrong. */
function tokenOf(text: string, clock: Clock): Token {
  const endMs = tokenExpiryMs(text);
  const statedMs = endMs === null ? LIFE_MS_DEFAULT : endMs - clock.wallMs();
  const lifeMs = Math.min(Math.max(statedMs, LIFE_MS_MIN), LIFE_MS_MAX);
  const gotAtMs = clock.monotonicMs();
  return { text, gotAtMs, renewAtMs: gotAtMs + lifeMs - RENEW_AHEAD_MS, endsAtMs: gotAtMs + lifeMs };
}

async function requestToken(
  transport: HttpTransport,
  clock: Clock,
  account: ServiceAccount,
): Promise<string> {
  const url = account.loginUrl ?? DCOS_LOGIN_URL;
  let answer = await postLogin({ transport, clock, account, url }, clock.wallMs());
  // A wrong local clock can make the signed login request look expired, so retry with the server's time.
  const isOurClockWrong = Math.abs(answer.serverMs - clock.wallMs()) > SKEW_MS_MAX;
  if (isRefusal(answer.status) && isOurClockWrong) {
    answer = await postLogin({ transport, clock, account, url }, answer.serverMs);
  }
  if (answer.status === 200) return tokenIn(answer.text, url);
  if (isRefusal(answer.status)) {
    throw new MesosError(
      'refused-login',
      `${url} rejected the login of ${account.uid} with status ${answer.status}`,
      {
        hint:
          'Check that the service account exists, that the private key belongs to it, ' +
          'and that this machine’s clock is correct.',
      },
    );
  }
  throw loginFailed(`${url} returned status ${answer.status}`);
}

const isRefusal = (status: number): boolean => status === 400 || status === 401 || status === 403;

interface LoginResponse {
  readonly status: number;
  readonly text: string;
  /** The server's time from the `Date` header, or the local time if that header is missing. */
  readonly serverMs: number;
}

/** @param wallMs the time from which the login request is valid */
async function postLogin(
  { transport, clock, account, url }: IamOptions & { readonly url: string },
  wallMs: number,
): Promise<LoginResponse> {
  // Callers cannot cancel the login, because several requests may be waiting for it.
  const { signal } = new AbortController();
  try {
    return await withDeadline(clock, LOGIN_DEADLINE_MS, signal, async (inner) => {
      const response = await transport.request({
        method: 'POST',
        url,
        headers: { 'content-type': 'application/json', accept: 'application/json' },
        body: JSON.stringify({ uid: account.uid, token: loginToken(account, wallMs) }),
        signal: inner,
      });
      const { text } = await readBody(response.body, RESPONSE_BYTES_MAX);
      const dateMs = Date.parse(response.headers['date'] ?? '');
      return { status: response.status, text, serverMs: Number.isNaN(dateMs) ? clock.wallMs() : dateMs };
    });
  } catch (cause) {
    throw loginFailed(`no response from ${url}: ${describeError(cause)}`, cause);
  }
}

function tokenIn(text: string, url: string): string {
  const parsed = responseSchema.safeParse(jsonOf(text));
  if (parsed.success) return parsed.data.token;
  throw loginFailed(`${url} returned status 200 without a token`);
}

function loginFailed(message: string, cause?: unknown): MesosError {
  return new MesosError('login-failed', `the service account could not log in: ${message}`, {
    ...(cause === undefined ? {} : { cause }),
    hint: sentences`Check login_endpoint in the credentials. If it uses https with your own CA, set ${option('--master-ca-file')}.`,
  });
}
