import { type BodyText, readBody } from '../base/body.ts';
import { DeadlineError, orAborted, startDeadline, withDeadline } from '../base/deadline.ts';
import { joinMessages, option, sentences } from '../base/message.ts';
import { type Clock, type HttpResponse, type HttpTransport, HttpTransportError } from '../base/ports.ts';
import type { MasterHeaders } from './credentials.ts';
import { MesosError } from './errors.ts';
import { isRedirect, redirectedBase } from './redirect.ts';

/** Timeout for receiving the response headers. It restarts after each redirect. */
export const HEAD_DEADLINE_MS = 10_000;
/** Maximum number of redirects per request. Several may be needed if the leader changes during the request. */
export const REDIRECTS_MAX = 5;
/** Error response bodies are truncated to this size. */
export const REFUSAL_BYTES_MAX = 64 * 1024;
/** Timeout for reading the body of an error response. */
const REFUSAL_DEADLINE_MS = 5000;

export interface MasterLink {
  readonly transport: HttpTransport;
  readonly clock: Clock;
  /** Provides the authentication headers. By default, requests carry no credentials. */
  readonly headers?: MasterHeaders | undefined;
}

export interface MasterRequest {
  /** URL of the master, without a trailing slash. */
  readonly base: string;
  /** The path relative to `base`, such as `/api/v1/scheduler`. */
  readonly path: string;
  readonly method: 'GET' | 'POST';
  /** The request body, which is sent as JSON. */
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  /** How many redirects to follow (default {@link REDIRECTS_MAX}). If 0, the caller receives the redirect response. */
  readonly redirectsMax?: number;
}

export interface MasterResponse extends HttpResponse {
  /** The base URL of the master that responded. */
  readonly base: string;
  /** Closes the connection. Must always be called, even if the body was not read. */
  close(): void;
}

/**
 * Sends a request to a master and follows redirects. Resolves once the headers arrive, regardless of the status.
 * @throws MesosError `no-master`, `timeout`, `connection-lost`, `not-mesos`, `redirect-loop`, `aborted`
 */
export async function requestMaster(
  link: MasterLink,
  request: MasterRequest,
  signal: AbortSignal,
): Promise<MasterResponse> {
  const redirectsMax = request.redirectsMax ?? REDIRECTS_MAX;
  let base = request.base;
  for (let redirects = 0; redirects <= redirectsMax; redirects += 1) {
    const answer = await requestAuthenticated(link, { ...request, base }, signal);
    if (!isRedirect(answer.status) || redirectsMax === 0) return answer;
    answer.close();
    const next = redirectedBase(base, request.path, answer.headers['location']);
    if (link.headers !== undefined && base.startsWith('https:') && next.startsWith('http:')) {
      const message = `refusing the redirect from ${base} to ${next}, because credentials would be sent unencrypted`;
      throw new MesosError('not-mesos', message);
    }
    base = next;
  }
  throw new MesosError('redirect-loop', `${request.base}: redirected more than ${redirectsMax} times`, {
    hint: 'The masters disagree about the leader. This should clear up once their election finishes.',
  });
}

/**
 * Reads the response body as text. If `mayTruncate` is set, the body is truncated to `bytesMax`.
 * @throws MesosError `body-too-large` unless `mayTruncate` is set, or any error listed at {@link requestMaster}
 */
export async function readText(
  answer: MasterResponse,
  bytesMax: number,
  signal: AbortSignal,
  mayTruncate = false,
): Promise<string> {
  let read: BodyText;
  try {
    read = await readBody(answer.body, bytesMax);
  } catch (error) {
    throw mesosErrorOf(error, answer.base, signal);
  }
  if (read.isComplete || mayTruncate) return read.text;
  throw new MesosError(
    'body-too-large',
    `${answer.base} sent a response that exceeds the limit of ${bytesMax} bytes`,
  );
}

/** Reads the body of an error response and closes the connection. Returns an empty string if reading fails. */
export async function readRefusal(
  link: MasterLink,
  answer: MasterResponse,
  signal: AbortSignal,
): Promise<string> {
  try {
    return await withDeadline(link.clock, REFUSAL_DEADLINE_MS, signal, (inner) =>
      readText(answer, REFUSAL_BYTES_MAX, inner, true),
    );
  } catch {
    return '';
  } finally {
    answer.close();
  }
}

/** Converts a network error to a MesosError. Other errors indicate bugs and are returned unchanged. */
export function mesosErrorOf(error: unknown, base: string, signal: AbortSignal): unknown {
  if (signal.aborted) {
    const { reason } = signal;
    if (reason instanceof MesosError) return reason;
    if (reason instanceof DeadlineError) return new MesosError('timeout', `${base}: ${reason.message}`);
    return new MesosError('aborted', `${base}: the request was cancelled`, { cause: error });
  }
  if (!(error instanceof HttpTransportError)) return error;
  const message = error.message.includes(base) ? error.message : `${base}: ${error.message}`;
  if (error.code === 'untrusted') {
    return new MesosError(
      'untrusted-master',
      `${message}; set --master-ca-file to the certificate of the issuing CA`,
      {
        cause: error,
        hint: joinMessages([
          sentences`${option('--master-ca-file')} must contain the CA certificate. `,
          sentences`Each master’s certificate must match its host name in ${option('--master')}.`,
        ]),
      },
    );
  }
  return new MesosError(TRANSPORT_CODES[error.code], message, { cause: error });
}

const TRANSPORT_CODES: Readonly<
  Record<Exclude<HttpTransportError['code'], 'untrusted'>, MesosError['code']>
> = {
  'connect-failed': 'no-master',
  'connection-lost': 'connection-lost',
  malformed: 'not-mesos',
  aborted: 'aborted',
};

/** Retries the request once if the master rejects the credentials and they can be renewed. */
async function requestAuthenticated(
  link: MasterLink,
  request: MasterRequest,
  signal: AbortSignal,
): Promise<MasterResponse> {
  const { answer, credentials } = await requestOnce(link, request, signal);
  if (answer.status !== 401 || link.headers?.renew?.(credentials) !== true) return answer;
  answer.close();
  return (await requestOnce(link, request, signal)).answer;
}

async function requestOnce(
  link: MasterLink,
  request: MasterRequest,
  signal: AbortSignal,
): Promise<{ readonly answer: MasterResponse; readonly credentials: Readonly<Record<string, string>> }> {
  const deadline = startDeadline(link.clock, HEAD_DEADLINE_MS, signal);
  try {
    const credentials = await orAborted(deadline.signal, link.headers?.() ?? Promise.resolve({}));
    const response = await link.transport.request({
      method: request.method,
      url: request.base + request.path,
      headers: { ...headersOf(request), ...credentials },
      body: request.body === undefined ? undefined : JSON.stringify(request.body),
      signal: deadline.signal,
    });
    deadline.lift();
    return { answer: { ...response, base: request.base, close: deadline.cancel }, credentials };
  } catch (error) {
    deadline.cancel();
    if (deadline.passed) {
      throw new MesosError('timeout', `${request.base}: no response within ${HEAD_DEADLINE_MS} ms`);
    }
    throw mesosErrorOf(error, request.base, signal);
  }
}

function headersOf(request: MasterRequest): Readonly<Record<string, string>> {
  return {
    accept: 'application/json',
    ...(request.body === undefined ? {} : { 'content-type': 'application/json' }),
    ...request.headers,
  };
}
