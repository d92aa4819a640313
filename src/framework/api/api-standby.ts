import { Hono } from 'hono';
import { startDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import { type Clock, type HttpResponse, HttpTransportError, type Logger } from '../../base/ports.ts';
import { isDcosLogin, TOKEN_HEADER } from '../../protocol/api/token-header.ts';
import { BODY_BYTES_MAX } from './api-access.ts';
import { FORWARDED_BY, givenToken, isPrivate } from './api-guard.ts';
import { type Liveness, livenessRoute } from './api-health.ts';
import { type ApiContext, type ApiEnvironment, type ProblemStatus, problem } from './api-routes.ts';

/** A forwarded request with a streamed body. */
export interface RelayedRequest {
  readonly method: string;
  /** An absolute URL, including the scheme. */
  readonly url: string;
  /** Header names are lowercase. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: AsyncIterable<Uint8Array> | null;
  readonly signal: AbortSignal;
}
/** Sends a request. Results and errors are the same as for `HttpTransport.request`. */
export type Relay = (request: RelayedRequest) => Promise<HttpResponse>;

export interface StandbyApiOptions {
  readonly liveness: () => Liveness;
  /** Returns the external base URL of this scheduler, or `null` if the URL is not known yet. */
  readonly ownUrl: () => string | null;
  readonly relay: Relay;
  /**
   * Returns a relay that verifies the active scheduler's certificate, `unverifiable` if this scheduler serves HTTPS but
   * knows no CA for that, or `null` if it serves no HTTPS. Default: `null`.
   */
  readonly secureRelay?: () => Relay | 'unverifiable' | null;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Timeouts for the active scheduler's response headers and for each chunk of the response body. */
const HEADERS_TIMEOUT_MS = 30_000;
const CHUNK_TIMEOUT_MS = 30_000;
/** The size limit for a response body. It must be large enough for the member tarball. */
const RESPONSE_BYTES_MAX = 2 * 1024 ** 3;
/** The maximum number of requests that are forwarded concurrently. */
const RELAYED_MAX = 256;
/** The value of the Retry-After header, which is roughly the duration of a scheduler election. */
const RETRY_AFTER_SECONDS = 2;

/**
 * Creates the API of a standby scheduler, which forwards requests to the active scheduler. The active scheduler treats
 * every forwarded request as remote. Clients therefore need a token even if they reach the standby through localhost.
 */
export function createStandbyApi(options: StandbyApiOptions): Hono<ApiEnvironment> {
  const app = new Hono<ApiEnvironment>();
  const liveness = livenessRoute(options.liveness);
  app.get(liveness.path, liveness.handler);
  let inFlight = 0;

  app.all('*', async (context) => {
    const leader = leaderFor(context, options);
    if (leader instanceof Response) return leader;
    if (Number(context.req.header('content-length') ?? 0) > BODY_BYTES_MAX) return tooLarge(context);
    if (inFlight >= RELAYED_MAX) {
      return retryLater(
        context,
        `this standby scheduler is already forwarding the maximum of ${RELAYED_MAX} requests`,
        'Try again in a moment.',
      );
    }
    inFlight += 1;
    let isOver = false;
    const onEnd = (): void => {
      if (!isOver) inFlight -= 1;
      isOver = true;
    };
    try {
      return await forward(context, { ...leader, onEnd }, options);
    } catch (error) {
      onEnd();
      throw error;
    }
  });
  app.onError((error, context) => {
    options.log.error('api request was not forwarded', { path: context.req.path, error });
    return problem(context, 500, 'the request could not be forwarded', 'See the scheduler log for details.');
  });
  return app;
}

interface Leader {
  readonly url: string;
  /** The URL of this standby scheduler. */
  readonly ownUrl: string;
}

function leaderFor(context: ApiContext, options: StandbyApiOptions): Leader | Response {
  if (context.req.header(FORWARDED_BY) !== undefined) {
    const hint = 'The schedulers do not yet agree on which of them is active. Try again in a moment.';
    return retryLater(context, 'the request was forwarded to a scheduler that is not active', hint);
  }
  const { leader: url } = options.liveness();
  const ownUrl = options.ownUrl();
  if (url !== null && ownUrl !== null && url !== ownUrl) return { url, ownUrl };
  const hint = 'A scheduler will be elected within seconds, unless ZooKeeper is unavailable. Try again.';
  return retryLater(context, 'no scheduler is active now', hint);
}

/** @param leader.onEnd called at least once when the forwarded request has completed or failed */
async function forward(
  context: ApiContext,
  leader: Leader & { readonly onEnd: () => void },
  options: StandbyApiOptions,
): Promise<Response> {
  const { clock } = options;
  const { relay, url, headers } = legOf(context, leader.url, options);
  const { onEnd } = leader;
  const { pathname, search } = new URL(context.req.url);
  const { method, raw } = context.req;
  const deadline = startDeadline(clock, HEADERS_TIMEOUT_MS, raw.signal);
  const over = { isTooMuch: false };
  try {
    const answer = await relay({
      method,
      url: url + pathname + search,
      headers: {
        ...endToEnd(headers),
        'x-forwarded-for': [context.req.header('x-forwarded-for'), context.env.remoteAddress ?? 'unknown']
          .filter((address) => address !== undefined)
          .join(', '),
        [FORWARDED_BY]: leader.ownUrl,
      },
      body: raw.body === null || method === 'GET' || method === 'HEAD' ? null : bounded(raw.body, over),
      signal: deadline.signal,
    });
    deadline.lift();
    const hasBody = method !== 'HEAD' && !BODILESS.has(answer.status);
    if (!hasBody) {
      deadline.cancel();
      onEnd();
    }
    return new Response(hasBody ? streamOf(answer, raw.signal, clock, deadline.cancel, onEnd) : null, {
      status: answer.status,
      headers: endToEnd(new Headers({ ...answer.headers })),
    });
  } catch (error) {
    deadline.cancel();
    onEnd();
    if (over.isTooMuch) return tooLarge(context);
    return unanswered(context, leader.url, error, deadline.passed);
  }
}

/** Chooses how to reach the active scheduler. A token that came in private never continues in plain text. */
function legOf(
  context: ApiContext,
  url: string,
  { relay, secureRelay }: StandbyApiOptions,
): { readonly relay: Relay; readonly url: string; readonly headers: Headers } {
  const headers = withoutDcosLogin(context.req.raw.headers);
  const secure = isPrivate(context) && givenToken(context) !== undefined ? (secureRelay?.() ?? null) : null;
  if (secure === null) return { relay, url, headers };
  if (secure !== 'unverifiable') return { relay: secure, url: url.replace(/^http:/, 'https:'), headers };
  for (const name of ['authorization', TOKEN_HEADER]) headers.delete(name);
  return { relay, url, headers };
}

/** Streams the response body. Aborts if the active scheduler stalls or the client stops reading. */
function streamOf(
  answer: HttpResponse,
  clientGone: AbortSignal,
  clock: Clock,
  cancel: () => void,
  onEnd: () => void,
): ReadableStream<Uint8Array> {
  const pieces = answer.body[Symbol.asyncIterator]();
  let sentBytes = 0;
  const close = (): void => {
    cancel();
    onEnd();
  };
  return new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        const silence = startDeadline(clock, CHUNK_TIMEOUT_MS, new AbortController().signal);
        silence.signal.addEventListener('abort', cancel, { once: true });
        try {
          const piece = await pieces.next();
          if (piece.done === true) {
            close();
            controller.close();
            return;
          }
          sentBytes += piece.value.byteLength;
          if (sentBytes > RESPONSE_BYTES_MAX) {
            throw new HttpTransportError('malformed', 'the response is too long to be forwarded');
          }
          controller.enqueue(piece.value);
        } catch (error) {
          close();
          // The server prints the stack of each error, and a reader of the backups often leaves early.
          if (clientGone.aborted) controller.close();
          else controller.error(error);
        } finally {
          silence.signal.removeEventListener('abort', cancel);
          silence.release();
        }
      },
      cancel: close,
    },
    { highWaterMark: 0 },
  );
}

const BODILESS: ReadonlySet<number> = new Set([204, 205, 304]);

/** The headers that are not forwarded: `host`, `expect` and the hop-by-hop headers (RFC 9110, 7.6.1). */
const HOP_BY_HOP: ReadonlySet<string> = new Set([
  'connection',
  'expect',
  'host',
  'keep-alive',
  'proxy-authenticate',
  'proxy-authorization',
  'proxy-connection',
  'te',
  'trailer',
  'transfer-encoding',
  'upgrade',
]);

function endToEnd(headers: Headers): Record<string, string> {
  const named = (headers.get('connection') ?? '').split(',').map((name) => name.trim().toLowerCase());
  return Object.fromEntries([...headers].filter(([name]) => !HOP_BY_HOP.has(name) && !named.includes(name)));
}

/** Removes the user's DC/OS login token. The active scheduler does not need it, so it is not sent over the network. */
function withoutDcosLogin(headers: Headers): Headers {
  return new Headers([...headers].filter(([name, value]) => name !== 'authorization' || !isDcosLogin(value)));
}

async function* bounded(
  body: ReadableStream<Uint8Array>,
  over: { isTooMuch: boolean },
): AsyncGenerator<Uint8Array> {
  let readBytes = 0;
  for await (const piece of body) {
    readBytes += piece.byteLength;
    over.isTooMuch = readBytes > BODY_BYTES_MAX;
    if (over.isTooMuch) throw new HttpTransportError('malformed', 'the body is too long to be forwarded');
    yield piece;
  }
}

function tooLarge(context: ApiContext): Response {
  return problem(context, 413, `the body has more than ${BODY_BYTES_MAX} bytes`, 'Send a smaller body.');
}

/** Responds with 503 and Retry-After. Use only if the request has not been executed. */
function retryLater(context: ApiContext, message: string, hint: string): Response {
  context.header('retry-after', String(RETRY_AFTER_SECONDS));
  return problem(context, 503, message, hint);
}

function unanswered(context: ApiContext, leader: string, error: unknown, isLate: boolean): Response {
  const why = isLate ? `timed out after ${HEADERS_TIMEOUT_MS / 1000} s` : describeError(error);
  if (!isLate && error instanceof HttpTransportError && error.code === 'connect-failed') {
    return retryLater(context, `the active scheduler cannot be reached: ${why}`, UNREACHABLE_HINT);
  }
  const status: ProblemStatus = isLate ? 504 : 502;
  const message = `the active scheduler at ${leader} did not respond to the forwarded request: ${why}`;
  return problem(
    context,
    status,
    message,
    'The request may have been executed. Check whether it took effect before you retry.',
  );
}

const UNREACHABLE_HINT =
  'If the active scheduler has exited, a standby takes over once the ZooKeeper session expires. Try again.';
