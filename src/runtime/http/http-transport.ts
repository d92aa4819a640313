import { X509Certificate } from 'node:crypto';
import { Agent, type ClientRequest, request as httpRequest } from 'node:http';
import { type AgentOptions, request as httpsRequest, Agent as SecureAgent } from 'node:https';
import { setImmediate } from 'node:timers/promises';
import { type ConnectionOptions, checkServerIdentity, createSecureContext } from 'node:tls';
import { describeError } from '../../base/errors.ts';
import type { HttpRequest, HttpResponse, HttpTransport } from '../../base/ports.ts';
import { HttpTransportError } from '../../base/ports.ts';
import type { Relay } from '../../framework/api/api-standby.ts';
import { API_SERVER_NAME } from '../../protocol/api/api-trust.ts';
import { exchange, type RequestBody } from './http-exchange.ts';
import { protocolMistakeOf } from './protocol-mistake.ts';
import { isUntrusted, trustedContext } from './trusted-certificates.ts';

/** How long an idle connection stays open. */
const KEEP_ALIVE_MS = 4000;
/** How long a connection may be silent before TCP checks that the server still exists. */
const TCP_PROBE_MS = 60_000;
/** The connection limit per server. Further requests wait for a free connection. */
const CONNECTIONS_MAX = 64;

export interface ClosableHttpTransport extends HttpTransport {
  /** Like `request`, but accepts any method and streams the request body. */
  readonly relay: Relay;
  /** Closes all connections, even if they are in use. */
  close(): Promise<void>;
}

export interface HttpTransportOptions {
  /** PEM certificates of CAs to trust besides the system's. Default: none. */
  readonly ca?: string | null;
  /** Accepts any server certificate. Default: false. */
  readonly isInsecure?: boolean;
  /** PEM certificates. If set, only a scheduler with a certificate of these CAs is accepted, at any address. */
  readonly clusterCa?: string;
  /** A PEM certificate chain. If set, it is trusted too, and a server with the same names is accepted at any address. */
  readonly twinOf?: string;
  /** Replaces the HTTPS agent, and with it all options above. */
  readonly secureAgent?: (pool: AgentOptions) => SecureAgent;
}

/**
 * Creates an HTTP/1.1 client with its own connection pool. The client never retries and has only a connect timeout.
 * Callers set an overall timeout with the request's signal.
 */
export function createHttpTransport(trust: HttpTransportOptions = {}): ClosableHttpTransport {
  const pool = {
    keepAlive: true,
    keepAliveMsecs: TCP_PROBE_MS,
    maxSockets: CONNECTIONS_MAX,
    timeout: KEEP_ALIVE_MS,
  };
  const agent = new Agent(pool);
  let secureAgent: SecureAgent | null = null;
  let isClosed = false;
  const open = ({ url, method, headers }: SentRequest, body: RequestBody): ClientRequest => {
    const target = new URL(url);
    const options = { method, headers: withLength(headers, body), auth: null };
    if (target.protocol !== 'https:') return httpRequest(target, { ...options, agent });
    // Loading the system's certificates is slow, so do it only on the first HTTPS request.
    secureAgent ??=
      trust.secureAgent?.(pool) ??
      new SecureAgent({
        ...pool,
        ...verificationOf(trust),
      });
    return httpsRequest(target, { ...options, agent: secureAgent });
  };
  const send = async (request: SentRequest, body: RequestBody): Promise<HttpResponse> => {
    try {
      // Give the event loop one full turn, so that the pool drops connections that the server has already closed.
      await setImmediate();
      await setImmediate();
      request.signal.throwIfAborted();
      if (isClosed) throw new Error('the HTTP client is closed');
      const response = await exchange(open(request, body), body, request.signal);
      return {
        status: response.head.statusCode ?? 0,
        headers: joinRepeated(response.head.headersDistinct),
        body: withTypedErrors(request, response.body),
      };
    } catch (error) {
      throw transportErrorOf(request, error);
    }
  };
  return {
    request: async (request) => await send(request, request.body ?? null),
    relay: async (request) => await send(request, request.body),
    close: async () => {
      isClosed = true;
      for (const each of secureAgent === null ? [agent] : [agent, secureAgent]) {
        for (const queued of Object.values(each.requests).flat()) queued?.destroy();
        each.destroy();
      }
    },
  };
}

function verificationOf({
  ca = null,
  isInsecure,
  clusterCa,
  twinOf,
}: HttpTransportOptions): ConnectionOptions {
  if (isInsecure === true) return { rejectUnauthorized: false };
  if (clusterCa !== undefined) {
    // A scheduler without a usable CA vouches for its own certificate, which is not a root.
    return {
      secureContext: createSecureContext({ ca: clusterCa, allowPartialTrustChain: true }),
      servername: API_SERVER_NAME,
    };
  }
  if (twinOf === undefined) return { secureContext: trustedContext(ca) };
  const names = new X509Certificate(twinOf).subjectAltName;
  return {
    secureContext: trustedContext(twinOf, { allowPartialTrustChain: true }),
    checkServerIdentity: (host, certificate) =>
      names !== undefined && certificate.subjectaltname === names
        ? undefined
        : checkServerIdentity(host, certificate),
  };
}

/**
 * Sets Content-Length or Transfer-Encoding. Node.js omits these headers for some HTTP methods, and the Content-Length
 * of a forwarded request may be wrong.
 */
function withLength(headers: SentRequest['headers'], body: RequestBody): SentRequest['headers'] {
  const { 'content-length': _relayed, ...others } = headers;
  if (body === null) return others;
  if (typeof body === 'string') return { ...others, 'content-length': String(Buffer.byteLength(body)) };
  return { ...others, 'transfer-encoding': 'chunked' };
}

type SentRequest = Pick<HttpRequest, 'url' | 'headers' | 'signal'> & { readonly method: string };

async function* withTypedErrors(
  request: SentRequest,
  body: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  try {
    request.signal.throwIfAborted();
    yield* body;
  } catch (error) {
    throw transportErrorOf(request, error, true);
  }
}

function joinRepeated(headers: NodeJS.Dict<string[]>): Record<string, string> {
  const joined: Record<string, string> = {};
  for (const [name, value] of Object.entries(headers)) {
    if (value !== undefined) joined[name] = value.join(', ');
  }
  return joined;
}

/** The error codes of a failed connection attempt. With these errors, the server cannot have received the request. */
const CONNECT_CODES: ReadonlySet<string> = new Set([
  'ECONNREFUSED',
  'EHOSTUNREACH',
  'EHOSTDOWN',
  'ENETUNREACH',
  'EADDRNOTAVAIL',
  'ENOTFOUND',
  'EAI_AGAIN',
  'EACCES',
  'EPROTO',
  'ETIMEDOUT',
]);

function transportErrorOf(request: SentRequest, error: unknown, hasResponse = false): HttpTransportError {
  const name = `${request.method} ${request.url}`;
  if (request.signal.aborted)
    return new HttpTransportError('aborted', `${name} was aborted`, { cause: error });
  const options = { cause: error };
  const reason = reasonOf(error);
  if (error instanceof Error && 'code' in error && String(error.code).startsWith('HPE_')) {
    return new HttpTransportError('malformed', `${name}: the response is not HTTP (${reason})`, options);
  }
  if (isUntrusted(error)) {
    return new HttpTransportError(
      'untrusted',
      `${name}: the server’s certificate is not trusted (${reason})`,
      options,
    );
  }
  if (hasResponse || !isConnectFailure(error)) {
    return new HttpTransportError('connection-lost', `${name}: the connection was lost (${reason})`, options);
  }
  return new HttpTransportError('connect-failed', `${name}: cannot connect (${reason})`, options);
}

/** Describes why a request failed. If all addresses of a host failed, looks inside the `AggregateError`. */
export function reasonOf(error: unknown): string {
  const mistake = protocolMistakeOf(error);
  if (mistake !== null) return mistake;
  if (error instanceof AggregateError) return error.errors.map(describeError).join(', ');
  if (error instanceof Error && error.message === 'socket hang up') return 'the server closed the connection';
  // Node.js suggests trusting the system's CAs. Remove this advice, because they are already trusted.
  return describeError(error).replace(/; if the root CA is installed locally.*/, '');
}

function isConnectFailure(error: unknown): boolean {
  if (error instanceof AggregateError) return error.errors.every(isConnectFailure);
  if (!(error instanceof Error)) return false;
  const code = 'code' in error ? String(error.code) : '';
  return CONNECT_CODES.has(code) || code.startsWith('ERR_TLS') || code.startsWith('ERR_SSL');
}
