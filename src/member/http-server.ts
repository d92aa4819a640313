import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import * as z from 'zod';
import { jsonOf, readBody } from '../base/body.ts';
import { CodedError, describeError } from '../base/errors.ts';
import { hostPort } from '../base/http-address.ts';
import type { Logger } from '../base/ports.ts';
import { STATUS_WAIT_MS_MAX } from '../protocol/members-port.ts';
import { ORDER_LENGTH_MAX, signedOrderSchema } from '../protocol/orders.ts';
import { TRANSFER_STALL_MS } from '../protocol/recovery/download.ts';
import { TICKET_HEADER, TicketError } from '../protocol/recovery/ticket.ts';
import type { MemberLogs } from '../protocol/shareable-log.ts';
import { serveBothSchemes } from './both-schemes.ts';
import { limitConnections } from './connection-limit.ts';
import { rejectingMalformed } from './malformed-request.ts';
import type { PortGuard } from './port-guard.ts';
import { PROXIES_MAX } from './proxy-notice.ts';
import { PIECES_ENCODING, PieceCompressor } from './recovery/compressed-transfer.ts';
import { DataFileError, type ServedFile } from './recovery/data-file-server.ts';
import { written } from './response-writing.ts';
import type { Supervisor } from './supervisor.ts';

export interface MemberServer {
  close(): Promise<void>;
}
/** What the supervisor serves for monitoring and bug reports. */
export interface MemberReports {
  /** Fetches etcd's own metrics. */
  metrics(): Promise<string>;
  logs(): MemberLogs;
}
/** The supervisor could not listen on its port. */
export class MemberServerError extends CodedError<'port-in-use' | 'not-listening'> {}

/** The maximum request body size. JSON escaping can double the size of an order. */
export const BODY_BYTES_MAX = 2 * ORDER_LENGTH_MAX;
/** The maximum number of concurrent long polls. Additional status requests get an immediate response. */
export const WAITING_MAX = 64;
/** The maximum number of concurrent connections from schedulers, health checks and operators. */
export const CONNECTIONS_MAX = 256;
/** The timeout for receiving a request's headers and body. */
const REQUEST_MS_MAX = 10_000;
const IDLE_MS_MAX = 60_000;

/** Serves the supervisor API on each of the given hosts. Rejects with a {@link MemberServerError}. */
export async function listenForSchedulers(options: {
  readonly supervisor: Supervisor;
  readonly hosts: readonly string[];
  readonly port: number;
  /** The limit for all hosts together. Default: {@link CONNECTIONS_MAX}. */
  readonly connectionsMax?: number;
  /** Without a guard, the port serves plain HTTP to everyone. */
  readonly guard?: PortGuard;
  /** Default: their routes are not served. */
  readonly reports?: MemberReports;
  readonly log: Logger;
}): Promise<MemberServer> {
  const closing = new AbortController();
  const handle = createHandler(options, closing.signal);
  const { guard, reports } = options;
  const servers: Server[] = [];
  const closeIdle: (() => void)[] = [];
  const close = async (): Promise<void> => {
    closing.abort();
    for (const each of closeIdle) each();
    await Promise.all(servers.map(closed));
  };
  try {
    for (const host of options.hosts) {
      const server = createServer(
        { requestTimeout: REQUEST_MS_MAX, headersTimeout: REQUEST_MS_MAX },
        rejectingMalformed((request, response) => {
          // The metrics pass the guard, because any certificate that it accepts can also read keys.
          if (reports !== undefined && request.method === 'GET' && request.url?.split('?')[0] === '/metrics')
            return void sendMetrics(reports, response);
          const refusal = guard?.refusal(request.socket) ?? null;
          if (refusal !== null) return respond(response, refusal.status, { error: refusal.error });
          handle(request, response).catch((error: unknown) => {
            options.log.warn('request failed', { method: request.method, url: request.url, error });
            respond(response, 500, { error: describeError(error) });
          });
        }),
      );
      server.keepAliveTimeout = IDLE_MS_MAX;
      if (guard !== undefined) serveBothSchemes(server, guard.tlsOptions);
      closeIdle.push(
        limitConnections(server, (options.connectionsMax ?? CONNECTIONS_MAX) / options.hosts.length),
      );
      servers.push(server);
      await listening(server, host, options.port);
    }
  } catch (error) {
    await close();
    throw error;
  }
  return { close };
}

type Handler = (request: IncomingMessage, response: ServerResponse) => Promise<void>;

function createHandler(
  { supervisor, reports }: { readonly supervisor: Supervisor; readonly reports?: MemberReports },
  closing: AbortSignal,
): Handler {
  const waiting = { proxies: 0, others: 0 };
  const compressor = new PieceCompressor();

  const status = async (request: IncomingMessage, response: ServerResponse, query: URLSearchParams) => {
    const wait = waitOf(query);
    if ('error' in wait) return respond(response, 400, wait);
    // Proxies have their own share, so that they cannot crowd out the scheduler.
    const proxy = query.get('proxy') ?? undefined;
    const [share, max] =
      proxy === undefined ? (['others', WAITING_MAX] as const) : (['proxies', PROXIES_MAX] as const);
    if (wait.after === null || waiting[share] >= max) {
      return respond(response, 200, supervisor.status());
    }
    const gone = new AbortController();
    request.once('close', () => gone.abort('closed'));
    response.once('close', () => gone.abort('closed'));
    waiting[share] += 1;
    try {
      const signal = AbortSignal.any([gone.signal, closing]);
      const next = await supervisor.waitStatus(wait.after, wait.waitMs, signal, proxy, query.has('moving'));
      respond(response, 200, next);
    } finally {
      waiting[share] -= 1;
    }
  };

  const health = (response: ServerResponse) => {
    const { phase, probe, problem } = supervisor.status();
    // Check only the local etcd, because this member can be healthy even if the cluster has no quorum.
    const serves = phase === 'running' && probe !== null;
    respond(response, serves ? 200 : 503, { serves, phase, problem });
  };

  const order = async (request: IncomingMessage, response: ServerResponse) => {
    const { text, isComplete } = await readBody(request as AsyncIterable<Buffer>, BODY_BYTES_MAX);
    if (!isComplete)
      return respond(response, 413, { error: `the body must not exceed ${BODY_BYTES_MAX} bytes` });
    const parsed = signedOrderSchema.safeParse(jsonOf(text));
    if (!parsed.success) return respond(response, 400, { error: z.prettifyError(parsed.error) });
    respond(response, 200, await supervisor.order(parsed.data));
  };

  const dataFile = async (request: IncomingMessage, response: ServerResponse, sha256: string) => {
    try {
      const ticket = String(request.headers[TICKET_HEADER] ?? '');
      const file = await supervisor.dataFile({ sha256, ticket });
      if (request.headers['accept-encoding'] !== PIECES_ENCODING)
        return await sendFile(file, response.setHeader('content-length', file.sizeBytes));

      const chunks = compressor.piecesOf(sha256, file.chunks);
      await sendFile({ ...file, chunks }, response.setHeader('content-encoding', PIECES_ENCODING));
    } catch (error) {
      if (error instanceof TicketError) return respond(response, 403, { error: error.message });
      if (!(error instanceof DataFileError)) throw error;
      respond(response, error.code === 'busy' ? 503 : 404, { error: error.message });
    }
  };

  return async (request, response) => {
    const url = URL.parse(request.url ?? '/', 'http://member');
    const route = `${request.method} ${url?.pathname}`;
    if (route === 'GET /v1/status')
      return await status(request, response, url?.searchParams ?? new URLSearchParams());
    if (route === 'GET /v1/health') return health(response);
    if (route === 'GET /v1/log' && reports !== undefined) return respond(response, 200, reports.logs());
    if (route === 'POST /v1/orders') return await order(request, response);
    if (route === 'GET /v1/data-file')
      return await dataFile(request, response, url?.searchParams.get('sha256') ?? '');
    const known = ['/v1/status', '/v1/health', '/v1/orders', '/v1/data-file'].includes(url?.pathname ?? '');
    respond(response, known ? 405 : 404, { error: `${route} is not served here` });
  };
}

async function sendMetrics(reports: MemberReports, response: ServerResponse): Promise<void> {
  try {
    const text = await reports.metrics();
    response.writeHead(200, { 'content-type': 'text/plain; version=0.0.4; charset=utf-8' }).end(text);
  } catch (error) {
    respond(response, 503, { error: `etcd does not serve its metrics: ${describeError(error)}` });
  }
}

async function sendFile(file: ServedFile, response: ServerResponse): Promise<void> {
  const cutOff = (): void => void response.destroy();
  file.cancelled.addEventListener('abort', cutOff);
  response.setTimeout(TRANSFER_STALL_MS, cutOff);
  response.setHeader('content-type', 'application/octet-stream');
  try {
    for await (const chunk of file.chunks) {
      if (response.destroyed || file.cancelled.aborted) return cutOff();
      await written(response, chunk);
    }
    response.end();
  } catch (error) {
    if (response.headersSent) cutOff();
    throw error;
  } finally {
    file.cancelled.removeEventListener('abort', cutOff);
    file.release();
  }
}

function waitOf(query: URLSearchParams): { after: number | null; waitMs: number } | { error: string } {
  const after = query.get('after');
  if (after === null) return { after: null, waitMs: 0 };
  const waitMs = query.get('waitMs') ?? '0';
  if (!/^\d{1,15}$/.test(after))
    return { error: `the query parameter after=${after} is not a sequence number` };
  if (!/^\d{1,5}$/.test(waitMs) || Number(waitMs) > STATUS_WAIT_MS_MAX) {
    return { error: `waitMs=${waitMs} must be an integer from 0 to ${STATUS_WAIT_MS_MAX}` };
  }
  return { after: Number(after), waitMs: Number(waitMs) };
}

function respond(response: ServerResponse, status: number, body: unknown): void {
  if (response.headersSent || response.destroyed) return;
  const text = `${JSON.stringify(body)}\n`;
  const headers: Record<string, string | number> = {
    'content-type': 'application/json',
    'content-length': Buffer.byteLength(text),
  };
  // Close the connection, because the unread part of the body would be parsed as the next request.
  if (status === 413) headers['connection'] = 'close';
  response.writeHead(status, headers).end(text);
}

async function listening(server: Server, host: string, port: number): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    server.once('error', (cause: NodeJS.ErrnoException) => {
      const code = cause.code === 'EADDRINUSE' ? 'port-in-use' : 'not-listening';
      reject(
        new MemberServerError(
          code,
          `cannot listen on ${hostPort(host, port)}: ${cause.code ?? cause.message}`,
          {
            cause,
          },
        ),
      );
    });
    server.listen(port, host, resolve);
  });
}

async function closed(server: Server): Promise<void> {
  await new Promise<void>((resolve) => {
    server.close(() => resolve());
    server.closeAllConnections();
  });
}
