import { Readable } from 'node:stream';
import { Agent, buildConnector, type Dispatcher, errors, request as send } from 'undici';
import { describeError } from '../../base/errors.ts';
import type { HttpRequest, HttpResponse, HttpTransport } from '../../base/ports.ts';
import { HttpTransportError } from '../../base/ports.ts';
import type { Relay } from '../../framework/api/api-standby.ts';
import { protocolMistakeOf } from './protocol-mistake.ts';
import { isUntrusted, trustedContext } from './trusted-certificates.ts';

/** The timeout for opening a connection, including the TLS handshake. */
const CONNECT_TIMEOUT_MS = 5000;
/** How long an idle connection stays open. */
const KEEP_ALIVE_MS = 4000;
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
}

/**
 * Creates an HTTP/1.1 client with its own connection pool. The client never retries and has only a connect timeout.
 * Callers set an overall timeout with the request's signal.
 */
export function createHttpTransport(options: HttpTransportOptions = {}): ClosableHttpTransport {
  const agent = new Agent({
    allowH2: false,
    bodyTimeout: 0,
    headersTimeout: 0,
    connect: createConnector(options),
    connections: CONNECTIONS_MAX,
    keepAliveTimeout: KEEP_ALIVE_MS,
    pipelining: 1,
  });
  const exchange = async (
    request: SentRequest,
    method: Dispatcher.HttpMethod,
    body: string | Readable | null,
  ): Promise<HttpResponse> => {
    try {
      const response = await send(request.url, {
        dispatcher: agent,
        method,
        headers: { ...request.headers },
        body,
        signal: request.signal,
      });
      return {
        status: response.statusCode,
        headers: joinRepeated(response.headers),
        body: withTypedErrors(request, response.body),
      };
    } catch (error) {
      throw transportErrorOf(request, error);
    }
  };
  return {
    request: async (request) => await exchange(request, request.method, request.body ?? null),
    relay: async (request) => {
      const body = request.body === null ? null : Readable.from(request.body);
      return await exchange(request, request.method as Dispatcher.HttpMethod, body);
    },
    close: async () => {
      await agent.destroy();
    },
  };
}

/** Creates a connector that defers the slow loading of system certificates until the first HTTPS connection. */
function createConnector({ ca = null, isInsecure = false }: HttpTransportOptions): buildConnector.connector {
  const common = { allowH2: false, timeout: CONNECT_TIMEOUT_MS };
  const connect = buildConnector(common);
  let connectSecurely: buildConnector.connector | null = null;
  return (target, done) => {
    if (target.protocol !== 'https:') {
      connect(target, done);
      return;
    }
    connectSecurely ??= buildConnector({
      ...common,
      ...(isInsecure ? { rejectUnauthorized: false } : { secureContext: trustedContext(ca) }),
    });
    connectSecurely(target, done);
  };
}

type SentRequest = Pick<HttpRequest, 'url' | 'headers' | 'signal'> & { readonly method: string };

async function* withTypedErrors(
  request: SentRequest,
  body: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  try {
    yield* body;
  } catch (error) {
    throw transportErrorOf(request, error, true);
  }
}

function joinRepeated(headers: NodeJS.Dict<string | string[]>): Record<string, string> {
  const joined: Record<string, string> = {};
  for (const [name, value] of Object.entries(headers)) {
    if (value !== undefined) joined[name] = Array.isArray(value) ? value.join(', ') : value;
  }
  return joined;
}

/** The error codes of a failed connection attempt. They guarantee that the server never received the request. */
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
  'UND_ERR_CONNECT_TIMEOUT',
]);

function transportErrorOf(request: SentRequest, error: unknown, hasResponse = false): HttpTransportError {
  const name = `${request.method} ${request.url}`;
  if (request.signal.aborted)
    return new HttpTransportError('aborted', `${name} was aborted`, { cause: error });
  const options = { cause: error };
  const reason = reasonOf(error);
  if (error instanceof errors.HTTPParserError || error instanceof errors.HeadersOverflowError) {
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

/** Describes why a request failed. Unwraps the `AggregateError` thrown when every address of a host fails. */
export function reasonOf(error: unknown): string {
  const mistake = protocolMistakeOf(error);
  if (mistake !== null) return mistake;
  if (error instanceof AggregateError) return error.errors.map(describeError).join(', ');
  // Drop Node's advice to trust the system's CAs, because they are already trusted.
  return describeError(error).replace(/; if the root CA is installed locally.*/, '');
}

function isConnectFailure(error: unknown): boolean {
  if (error instanceof AggregateError) return error.errors.every(isConnectFailure);
  if (!(error instanceof Error)) return false;
  const code = 'code' in error ? String(error.code) : '';
  return CONNECT_CODES.has(code) || code.startsWith('ERR_TLS') || code.startsWith('ERR_SSL');
}
