import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import type { Logger } from '../../base/ports.ts';
import type { MasterInput, MasterOutput } from '../master/state/master-io.ts';
import { createJsonLineReader, toJsonLine } from '../messages/json-lines.ts';
import type { AgentToMaster } from '../messages/messages.ts';
import { LINK_PATH, LINK_PROTOCOL } from './agent-link.ts';
import {
  CHALLENGE_HEADER,
  createNonce,
  hasProofOf,
  NONCE_HEADER,
  PROOF_HEADER,
  proofOf,
} from './link-proof.ts';
import { LocalMesosError } from './local-error.ts';

const BODY_BYTES_MAX = 64 * 1024 * 1024;
/** The maximum number of unsent bytes per stream. A client that falls further behind is disconnected. */
const UNREAD_BYTES_MAX = 64 * 1024 * 1024;

export interface MasterServerOptions {
  readonly logger: Logger;
  readonly onInput: (input: MasterInput) => void;
  readonly acceptsAgents: () => boolean;
  readonly agentSecret: string | undefined;
}

/** A master's HTTP server, which also accepts agent connections. */
export interface MasterServer {
  /** Resolves with the bound port. Rejects with code `port-in-use` if the port is taken. */
  listen(ip: string, port: number): Promise<number>;
  /** Sends the master's output to an HTTP client or an agent. Does nothing if the recipient has disconnected. */
  send(output: Extract<MasterOutput, { exchange: string } | { link: string }>): void;
  disconnect(): void;
  close(): Promise<void>;
}

export function createMasterServer(options: MasterServerOptions): MasterServer {
  const exchanges = new Map<string, ServerResponse>();
  const links = new Map<string, Duplex>();
  const challenge = createNonce();
  let names = 0;
  const server = createServer((request, response) => {
    names += 1;
    const exchange = `exchange-${names}`;
    exchanges.set(exchange, response);
    readRequest(exchange, request, { exchanges, onInput: options.onInput });
  });
  server.on('upgrade', (request: IncomingMessage, socket: Duplex, head: Buffer) => {
    names += 1;
    acceptLink(`link-${names}`, request, socket, { ...options, links, challenge });
    if (head.length > 0) socket.unshift(head);
  });
  return {
    listen: (ip, port) => listen(server, ip, port),
    send: (output) => {
      if (output.kind === 'send') links.get(output.link)?.write(toJsonLine(output.message));
      else respond(exchanges, output);
    },
    disconnect: () => {
      for (const response of exchanges.values()) response.destroy();
      for (const link of links.values()) link.destroy();
    },
    close: async () => {
      exchanges.clear();
      const open = [...links.values()];
      links.clear();
      for (const link of open) link.destroy();
      const ended = new Promise<void>((resolve) => server.close(() => resolve()));
      server.closeAllConnections();
      await ended;
    },
  };
}

function listen(server: Server, ip: string, port: number): Promise<number> {
  return new Promise((resolve, reject) => {
    server.once('error', (error: NodeJS.ErrnoException) => {
      if (error.code !== 'EADDRINUSE') return reject(error);
      const message = `port ${port} of ${ip} is in use`;
      const hint = 'choose another --port, or use --port 0 to pick a free port';
      return reject(new LocalMesosError('port-in-use', message, { hint }));
    });
    server.listen(port, ip, () => {
      const address = server.address();
      resolve(typeof address === 'object' && address !== null ? address.port : port);
    });
  });
}

interface Exchanges extends Pick<MasterServerOptions, 'onInput'> {
  /** The open responses, both pending and streaming, keyed by request ID. */
  readonly exchanges: Map<string, ServerResponse>;
}

function readRequest(exchange: string, request: IncomingMessage, { exchanges, onInput }: Exchanges): void {
  const response = exchanges.get(exchange);
  const chunks: Buffer[] = [];
  let sizeBytes = 0;
  request.on('data', (chunk: Buffer) => {
    sizeBytes += chunk.length;
    if (sizeBytes <= BODY_BYTES_MAX) {
      chunks.push(chunk);
    } else if (exchanges.delete(exchange)) {
      response?.writeHead(413, { connection: 'close' }).end(`More than ${BODY_BYTES_MAX} bytes\n`);
    }
  });
  request.once('end', () => {
    if (!exchanges.has(exchange)) return;
    onInput({
      kind: 'request',
      exchange,
      method: request.method ?? '',
      path: request.url ?? '/',
      headers: plainHeaders(request),
      body: Buffer.concat(chunks).toString('utf8'),
    });
  });
  request.on('error', () => response?.destroy());
  response?.on('error', () => response.destroy());
  response?.once('close', () => {
    if (exchanges.delete(exchange)) onInput({ kind: 'stream-closed', exchange });
  });
}

function plainHeaders(request: IncomingMessage): Record<string, string> {
  const headers: Record<string, string> = {};
  for (const [name, value] of Object.entries(request.headers)) {
    if (value !== undefined) headers[name] = Array.isArray(value) ? value.join(', ') : value;
  }
  return headers;
}

function respond(
  exchanges: Map<string, ServerResponse>,
  output: Extract<MasterOutput, { exchange: string }>,
): void {
  const response = exchanges.get(output.exchange);
  if (response === undefined) return;
  switch (output.kind) {
    case 'respond':
      exchanges.delete(output.exchange);
      response.writeHead(output.status, output.headers).end(output.body);
      return;
    case 'open-stream':
      response.writeHead(output.status, output.headers).flushHeaders();
      return;
    case 'record':
      response.write(`${Buffer.byteLength(output.json)}\n${output.json}`);
      if (response.writableLength > UNREAD_BYTES_MAX) response.destroy();
      return;
    case 'close-stream':
      exchanges.delete(output.exchange);
      response.end();
  }
}

interface Links extends MasterServerOptions {
  readonly links: Map<string, Duplex>;
  readonly challenge: string;
}

function acceptLink(
  link: string,
  request: IncomingMessage,
  socket: Duplex,
  { links, logger, onInput, acceptsAgents, agentSecret, challenge }: Links,
): void {
  socket.on('error', () => socket.destroy());
  if (!acceptsAgents()) {
    socket.end('HTTP/1.1 503 Service Unavailable\r\nconnection: close\r\n\r\n');
    return;
  }
  if (request.url !== LINK_PATH || request.headers.upgrade !== LINK_PROTOCOL) {
    socket.end('HTTP/1.1 404 Not Found\r\nconnection: close\r\n\r\n');
    return;
  }

  const nonce = String(request.headers[NONCE_HEADER]);
  const handshake = agentSecret === undefined ? null : { secret: agentSecret, challenge, nonce };
  if (handshake !== null && !hasProofOf('agent', handshake, request.headers)) {
    socket.end(`HTTP/1.1 401 Unauthorized\r\n${CHALLENGE_HEADER}: ${challenge}\r\nconnection: close\r\n\r\n`);
    return;
  }

  const proof = handshake === null ? '' : `${PROOF_HEADER}: ${proofOf('master', handshake)}\r\n`;
  links.set(link, socket);
  socket.write(
    `HTTP/1.1 101 Switching Protocols\r\nconnection: Upgrade\r\nupgrade: ${LINK_PROTOCOL}\r\n${proof}\r\n`,
  );
  const read = createJsonLineReader((value) => {
    if (!isAgentMessage(value)) throw new RangeError('not a valid agent message');
    if (links.has(link)) onInput({ kind: 'agent-message', link, message: value });
  });
  socket.on('data', (chunk: Buffer) => {
    try {
      read(chunk);
    } catch (error) {
      if (!(error instanceof SyntaxError || error instanceof RangeError)) throw error;
      logger.error('agent link broke', { link, error });
      socket.destroy();
    }
  });
  socket.once('end', () => socket.destroy());
  socket.once('close', () => {
    if (links.delete(link)) onInput({ kind: 'agent-link-lost', link });
  });
}

/** All kinds of agent messages. With the `Record` type, the compiler reports any kind that is left out. */
const AGENT_MESSAGES: Readonly<Record<AgentToMaster['kind'], true>> = {
  register: true,
  reregister: true,
  unregister: true,
  pong: true,
  update: true,
  'executor-ended': true,
  'operation-update': true,
};

/** Checking `kind` is sufficient, because only local Mesos agents use this protocol. */
function isAgentMessage(value: unknown): value is AgentToMaster {
  const kind = (value as { kind?: unknown } | null)?.kind;
  return typeof kind === 'string' && Object.hasOwn(AGENT_MESSAGES, kind);
}
