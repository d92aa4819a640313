import { hostname, userInfo } from 'node:os';
import pRetry from 'p-retry';
import type * as z from 'zod';
import { readBody } from '../../base/body.ts';
import { CodedError, hasCode, hintOf } from '../../base/errors.ts';
import { command, joinMessages, type Message, readHint, readMessage, sentences } from '../../base/message.ts';
import { HttpTransportError } from '../../base/ports.ts';
import { responseExcerpt } from '../../base/printable-text.ts';
import { OPERATOR_HEADER } from '../../protocol/api/answers.ts';
import { partsSchema } from '../../protocol/api/message-parts.ts';
import { type DebugOffers, debugOffersSchema } from '../../protocol/api/offer-report.ts';
import { FOLLOWER_HEADER, ROLE_HEADER } from '../../protocol/api/token-header.ts';
import { type PublishedView, publishedViewSchema } from '../../protocol/api/view.ts';
import { type ApiChannel, directChannel } from './api-channel.ts';
import { TrustError } from './api-trust.ts';
import { createHttpTransport, type HttpTransportOptions, reasonOf } from './http-transport.ts';

/** The CLI's client for the scheduler's HTTP API. All methods reject with a {@link SchedulerClientError}. */
export interface SchedulerClient {
  /** `GET /v1/view`. */
  view(): Promise<PublishedView>;
  /** `GET /v1/debug/offers`. */
  offers(): Promise<DebugOffers>;
  /** Sends a GET request and returns the response body. */
  text(path: string): Promise<string>;
  /** Sends a GET request and parses the JSON response. */
  read<T>(path: string, schema: z.ZodType<T>): Promise<T>;
  /**
   * Sends one of many GET requests, and streams the response body. It has no timeout. `unreachable` and `not-ready` mean
   * that another try may succeed.
   */
  stream(path: string, signal: AbortSignal): AsyncIterable<Uint8Array>;
  /** Sends a POST request and returns the response body. */
  post(path: string, body: unknown): Promise<string>;
  /** Rejects if the scheduler would refuse a POST request because of the token. An older scheduler does not tell. */
  assertAllowed(path: string): Promise<void>;
}

/** A failed request to the scheduler. If the code is `refused`, the error message comes from the scheduler. */
export class SchedulerClientError extends CodedError<
  | 'unreachable'
  | 'not-a-scheduler'
  /** The command needs a scheduler, and `backup follow` has answered. */
  | 'is-follower'
  | 'refused'
  /** The scheduler is starting, or no scheduler is active. */
  | 'not-ready'
  /** DC/OS has rejected the user's login. */
  | 'not-logged-in'
  /** The API token cannot be read or is invalid. */
  | 'token-unreadable'
> {}

/** The timeout for receiving the entire response. */
const RESPONSE_TIMEOUT_MS = 10_000;
/** The scheduler searches the archive for a restore for up to 25 seconds, and waits 16 for a member's prefixes. */
const READING_TIMEOUT_MS = 35_000;
const RESPONSE_BYTES_MAX = 8 * 1024 * 1024;
/**
 * How long a refused connection is retried. A scheduler's time is shorter than the timeout of one connection, so that a
 * silent host or port is tried only once. systemd reports a follower's start seconds before it listens on a busy host.
 */
const RESTART_MS = { scheduler: 2_000, follower: 10_000 };
const RETRY_DELAY_MS = 250;
const VIEW_PATH = '/v1/view';

/** How requests reach the scheduler: directly or through a proxy. Redirects are never followed. */
export interface SchedulerRoute {
  /** The URL of the API, without a trailing slash. */
  readonly base: string;
  readonly tls?: HttpTransportOptions;
  /** What messages call the server. Default: `scheduler`. */
  readonly server?: 'follower';
  /** Returns the headers that authenticate a request, given the API token. */
  readonly headers: (token: string | null) => Readonly<Record<string, string>>;
  /**
   * Advice for the user if a request fails. If there is a hint for the response's HTTP status, it replaces the hint
   * that the scheduler sent.
   */
  readonly hints: {
    readonly unreachable: Message;
    readonly untrusted?: string;
    readonly [status: number]: string;
  };
  /** Explains a failed response that did not come from a scheduler. Returns `null` for an unexpected status. */
  readonly proxyError?: (status: number, method: string) => SchedulerClientError | null;
  /**
   * Is called if no active scheduler has answered. Resolves when the request is worth repeating, and otherwise rejects
   * with the best explanation.
   */
  readonly onAbsence?: (error: SchedulerClientError, mayRepeat: boolean) => Promise<void>;
}

function directRoute(url: string, absenceAdvice: Message | undefined): SchedulerRoute {
  return {
    base: url.replace(/\/+$/, ''),
    headers: (token) => (token === null ? {} : { authorization: `Bearer ${token}` }),
    hints: {
      unreachable: joinMessages([
        absenceAdvice === undefined ? '' : sentences`${absenceAdvice}\n`,
        'Set the scheduler’s address with --config, --scheduler http://<host>:<port> or ETCD_MESOS_SCHEDULER.\n',
        sentences`If no scheduler is running, ask the members from its host: ${command('status --direct')}\n`,
        'From another host, or with another --framework-name or --state-dir, add the scheduler’s options.',
      ]),
      untrusted:
        'If the certificate is from the cluster’s CA, add --token-file: the token vouches for that CA.\n' +
        'For another CA, set NODE_EXTRA_CA_CERTS to its certificate.',
    },
  };
}

export function followerRoute(url: string): SchedulerRoute {
  const unreachable = 'Check that `backup follow` runs on this host. If it has ended, its log says why.';
  return { ...directRoute(url, undefined), server: 'follower', hints: { unreachable } };
}

/** @param subject the follower's address or directory */
export function followerError(subject: string): SchedulerClientError {
  return new SchedulerClientError(
    'is-follower',
    `${subject} belongs to a follower, and this command needs a scheduler`,
    {
      hint: '`backup status` shows a follower’s state, and `backup follow --check` checks its options. With a follower, you can use `backup`, `restore` to a file, and `drill run --no-scheduler`. `backup undo` needs --endpoints.',
    },
  );
}

export interface SchedulerClientOptions {
  /** Whether to retry refused connections for some seconds, because the service may be restarting. Default: false. */
  readonly retryDuringRestart?: boolean;
  /** Comes before the usual advice if the scheduler cannot be reached. */
  readonly absenceAdvice?: Message | undefined;
  /** The API token. Default: the token that the service has generated, if it is on this machine and this user can read it. */
  readonly token?: string | null;
  /** Where `token` comes from, for messages. */
  readonly tokenFile?: string;
  /** Why the user's token could not be read. Every change rejects with it, and so does a query that needs a token. */
  readonly tokenError?: Error;
  /** Is told each view, and the role that the scheduler grants this client. */
  readonly onLearned?: (
    facts: { readonly role: string } | { readonly view: PublishedView } | { readonly isFollower: true },
  ) => void;
}

/** @param target the scheduler's own URL, or a route through a proxy */
export function createSchedulerClient(
  target: string | SchedulerRoute,
  options: SchedulerClientOptions = {},
): SchedulerClient {
  const route = typeof target === 'string' ? directRoute(target, options.absenceAdvice) : target;
  const { base } = route;
  const retryMs = options.retryDuringRestart === true ? RESTART_MS[route.server ?? 'scheduler'] : 0;
  const { token = null, tokenError, onLearned } = options;
  // Avoid the built-in fetch, because it blocks some ports that a scheduler may use, such as 10080.
  const given: ApiChannel = { http: createHttpTransport(route.tls), base, token, problem: null };
  const isDirect = typeof target === 'string' || target.server === 'follower';
  const channel = isDirect ? directChannel(given, options.tokenFile) : async () => given;
  const send = async (request: ApiRequest): Promise<string> => {
    if (tokenError !== undefined && request.method !== 'GET') throw tokenError;
    const again = async (error: SchedulerClientError, isUndelivered: boolean): Promise<string> => {
      if (route.onAbsence === undefined) throw error;
      await route.onAbsence(error, isUndelivered || request.method !== 'POST');
      return await send(request);
    };
    const response = await sendWithRetries(channel, route, request, retryMs).catch((error: unknown) => {
      if (error instanceof SchedulerClientError && hasCode(error.cause, 'aborted')) return error;
      throw error instanceof Error && isUntrusted(error.cause) ? (tokenError ?? error) : error;
    });
    if (response instanceof SchedulerClientError) return await again(response, false);
    const { status, body, role, isFollower, problem } = response;
    if (isFollower) onLearned?.({ isFollower });
    if (isFollower && status === 404 && !request.path.startsWith('/v1/backup')) throw followerError(base);
    if (role !== undefined) onLearned?.({ role });
    if (status === 200 || status === 202 || status === 208) return body;
    if (request.method === 'OPTIONS' && status !== 401 && status !== 403) return body;
    if (tokenError !== undefined && (status === 401 || status === 403)) throw tokenError;
    if (problem !== null && status === 401)
      throw new SchedulerClientError('refused', problem.message, {
        hint: hintOf(problem, 'Check the token.'),
      });
    const error = errorIn(route, request, { status, body });
    if (status === 403 || !['unreachable', 'not-ready'].includes(error.code)) throw error;
    return await again(error, status === 404);
  };
  const text = (path: string): Promise<string> => send({ method: 'GET', path, body: null });
  const read = async <T>(path: string, schema: z.ZodType<T>): Promise<T> => {
    const body = await text(path);
    try {
      return schema.parse(JSON.parse(body));
    } catch (cause) {
      throw new SchedulerClientError('not-a-scheduler', `${base} did not return a valid scheduler response`, {
        cause,
        hint: 'Check the address. Also check that the scheduler and this CLI use the same etcd-mesos version.',
      });
    }
  };
  const readView = async (): Promise<PublishedView> => {
    const view = await read(VIEW_PATH, publishedViewSchema);
    onLearned?.({ view });
    return view;
  };
  const post = async (path: string, body: unknown): Promise<string> => {
    // A router's 502 does not tell whether a change has arrived. So a query does the waiting, and the change is sent once.
    if (route.onAbsence !== undefined && tokenError === undefined)
      await readView().catch((error: unknown) => {
        if (hasCode(error, 'unreachable')) throw error;
      });
    return await send({ method: 'POST', path, body: JSON.stringify(body) });
  };
  return {
    text,
    read,
    post,
    stream: createStreams(channel, route, tokenError),
    assertAllowed: async (path) => void (await send({ method: 'OPTIONS', path, body: null })),
    view: readView,
    offers: async () => await read('/v1/debug/offers', debugOffersSchema),
  };
}

function createStreams(
  channel: () => Promise<ApiChannel>,
  route: SchedulerRoute,
  tokenError: Error | undefined,
): SchedulerClient['stream'] {
  /** Finding the channel takes a request of its own, so it is kept until something fails. */
  let kept: Promise<ApiChannel> | null = null;

  return async function* (path, signal) {
    try {
      kept ??= channel();
      const { http, base, token, problem } = await kept;
      if (problem !== null) throw problem;

      const headers = { ...route.headers(token), [OPERATOR_HEADER]: operatorName() };
      const { status, body } = await http.request({ method: 'GET', url: base + path, headers, signal });
      if (status === 200) return yield* body;
      if (tokenError !== undefined && (status === 401 || status === 403)) throw tokenError;

      const { text } = await readBody(body, RESPONSE_BYTES_MAX);
      const refusal = errorIn(route, { method: 'GET', path, body: null }, { status, body: text });
      throw status >= 502 ? new SchedulerClientError('not-ready', refusal.message) : refusal;
    } catch (error) {
      signal.throwIfAborted();
      kept = null;

      if (error instanceof TrustError) throw new SchedulerClientError(TRUST_CODES[error.code], error.message);
      if (!(error instanceof HttpTransportError)) throw error;
      throw new SchedulerClientError(
        'unreachable',
        `cannot read from ${route.base}: ${reasonOf(error.cause)}`,
      );
    }
  };
}

interface ApiResponse {
  readonly status: number;
  readonly body: string;
  readonly role?: string | undefined;
  readonly isFollower?: boolean;
}

interface ApiRequest {
  readonly method: 'GET' | 'POST' | 'OPTIONS';
  readonly path: string;
  readonly body: string | null;
}

/** Sends a request. Retries only if it is certain that the scheduler did not receive the request. */
async function sendWithRetries(
  channel: () => Promise<ApiChannel>,
  route: SchedulerRoute,
  request: ApiRequest,
  retryMs: number,
): Promise<ApiResponse & Pick<ApiChannel, 'problem'>> {
  const { base, hints, server = 'scheduler' } = route;
  try {
    return await pRetry(async () => await sendOnce(await channel(), route, request), {
      retries: retryMs / RETRY_DELAY_MS,
      maxRetryTime: retryMs,
      factor: 1,
      minTimeout: RETRY_DELAY_MS,
      shouldRetry: ({ error }) => error instanceof HttpTransportError && error.code === 'connect-failed',
    });
  } catch (cause) {
    if (cause instanceof HttpTransportError && cause.code === 'aborted') {
      const message = `${base} did not respond within ${timeoutMsOf(request.path) / 1000} s, so it hangs or is not a ${server}`;
      const risk = request.method === 'GET' ? '' : ' The command may still be executed despite the timeout.';
      throw new SchedulerClientError('unreachable', message, {
        cause,
        hint: `Check the address and the ${server}’s log.${risk}`,
      });
    }
    const reason = cause instanceof HttpTransportError ? cause.cause : cause;
    if (reason instanceof TrustError) {
      const hint = hintOf(reason, 'Check the address.');
      throw new SchedulerClientError(TRUST_CODES[reason.code], reason.message, { cause, hint });
    }
    const usualHint = isUntrusted(cause) ? (hints.untrusted ?? hints.unreachable) : hints.unreachable;
    throw new SchedulerClientError(
      'unreachable',
      `cannot reach a ${server} at ${base}: ${reasonOf(reason)}`,
      {
        cause,
        hint: hintOf(reason, usualHint),
      },
    );
  }
}

/** The server has answered in all these cases, so none of them is `unreachable`. */
const TRUST_CODES: Readonly<Record<TrustError['code'], SchedulerClientError['code']>> = {
  'wrong-token': 'refused',
  'not-ready': 'not-ready',
  'not-offered': 'not-a-scheduler',
  unproven: 'not-a-scheduler',
};

const isUntrusted = (error: unknown): boolean =>
  error instanceof HttpTransportError && error.code === 'untrusted';

const timeoutMsOf = (path: string): number =>
  /^\/v1\/(restore|space)/.test(path) ? READING_TIMEOUT_MS : RESPONSE_TIMEOUT_MS;

async function sendOnce(
  { http, base, token, problem }: ApiChannel,
  route: SchedulerRoute,
  { method, path, body }: ApiRequest,
): Promise<ApiResponse & Pick<ApiChannel, 'problem'>> {
  const response = await http.request({
    method,
    url: base + path,
    headers: {
      ...route.headers(token),
      [ROLE_HEADER]: 'ask',
      ...(method === 'GET' ? {} : { [OPERATOR_HEADER]: operatorName() }),
      ...(body === null ? {} : { 'content-type': 'application/json' }),
    },
    ...(body === null ? {} : { body }),
    signal: AbortSignal.timeout(timeoutMsOf(path)),
  });
  const { text, isComplete } = await readBody(response.body, RESPONSE_BYTES_MAX);
  if (!isComplete) throw new Error(`the response is longer than ${RESPONSE_BYTES_MAX} bytes`);
  const { status, headers } = response;
  return { status, body: text, role: headers[ROLE_HEADER], isFollower: FOLLOWER_HEADER in headers, problem };
}

/** Returns `user@host` as a valid header value. The scheduler records this name but does not verify it. */
export function operatorName(): string {
  return `${userName()}@${hostname()}`.replace(/[^\x21-\x7e]/g, '');
}

/** Returns the user's name. Falls back to the user ID if there is no name, as can happen in a container. */
function userName(): string {
  try {
    return userInfo().username;
  } catch {
    return `uid-${process.getuid?.() ?? 'unknown'}`;
  }
}

/** Converts a failed response to an exception. The scheduler sends a JSON body with `error` and `hint`. */
function errorIn(
  route: SchedulerRoute,
  request: ApiRequest,
  { status, body }: ApiResponse,
): SchedulerClientError {
  try {
    const { error, parts, hint, hintParts } = JSON.parse(body) as Record<string, unknown>;
    if (typeof error === 'string') {
      const message = readMessage({ message: error, parts: partsSchema.parse(parts) });
      const sentHint =
        typeof hint === 'string' ? readHint({ hint, hintParts: partsSchema.parse(hintParts) }) : undefined;
      const options = { hint: route.hints[status] ?? sentHint };
      // Report `not-ready` only for `/v1/view`. On other paths, a status of 502 or higher can also mean that an
      // operation failed.
      if (request.path === VIEW_PATH && status >= 502)
        return new SchedulerClientError('not-ready', message, options);
      return new SchedulerClientError('refused', message, options);
    }
  } catch {
    // The body is not JSON, so the server is not a scheduler.
  }
  const proxyError = route.proxyError?.(status, request.method) ?? null;
  if (proxyError !== null) return proxyError;
  const text = responseExcerpt(body);
  const message = `${route.base} is not a scheduler: it responded with status ${status}${text === '' ? '' : `: ${text}`}`;
  return new SchedulerClientError('not-a-scheduler', message, { hint: 'Check the address.' });
}
