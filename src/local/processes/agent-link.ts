import { type IncomingMessage, type OutgoingHttpHeaders, request } from 'node:http';
import type { Duplex } from 'node:stream';
import { backoffMs } from '../../base/backoff.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger, Random } from '../../base/ports.ts';
import { createJsonLineReader, toJsonLine } from '../messages/json-lines.ts';
import type { AgentToMaster, MasterToAgent } from '../messages/messages.ts';
import type { LeaderWatch } from './leadership.ts';
import {
  CHALLENGE_HEADER,
  createNonce,
  hasProofOf,
  NONCE_HEADER,
  PROOF_HEADER,
  proofOf,
} from './link-proof.ts';

/**
 * An agent connects to the master with an HTTP upgrade request to this path. Both sides then exchange JSON lines.
 * Messages can be lost but are never reordered.
 */
export const LINK_PATH = '/local/agent-link';
export const LINK_PROTOCOL = 'etcd-mesos-local-agent';

/** The initial reconnect delay. The delay doubles after each failure, with up to 50% random jitter. */
const RETRY_FIRST_MS = 20;
const RETRY_MAX_MS = 500;
const CONNECT_MS_MAX = 3000;

export interface AgentLinkOptions {
  readonly leader: LeaderWatch;
  /** If set, the agent obeys only a master that knows this secret. */
  readonly secret?: string | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly onUp: () => void;
  readonly onDown: () => void;
  readonly onMessage: (message: MasterToAgent) => void;
}

export interface AgentLink {
  /** Drops the message if there is no connection. */
  send(message: AgentToMaster): void;
  /** Resolves once pending messages have been flushed, or after a short timeout. */
  close(): Promise<void>;
}

const CLOSE_MS_MAX = 500;

/** Maintains a connection to the leading master. */
export function openAgentLink(options: AgentLinkOptions): AgentLink {
  const { clock, logger } = options;
  const closed = new AbortController();
  let socket: Duplex | null = null;
  let masterUrl: string | null = null;
  /** Aborts the connection when the leading master changes. */
  let leaderChanged = new AbortController();
  options.leader.follow((url) => {
    if (url === masterUrl || closed.signal.aborted) return;
    masterUrl = url;
    leaderChanged.abort();
    leaderChanged = new AbortController();
    socket?.destroy();
  });
  void keepConnected();

  async function keepConnected(): Promise<void> {
    let failures = 0;
    let isRefusalLogged = false;
    while (!closed.signal.aborted) {
      const attemptSignal = AbortSignal.any([closed.signal, leaderChanged.signal]);
      const master = masterUrl;
      if (master !== null) {
        try {
          socket = await connectToMaster(master, options, attemptSignal);
          failures = 0;
          logger.info('master link up', { master });
          await readMessages(socket);
          logger.warn('master link down', { master });
        } catch (error) {
          const level = error instanceof LinkRefusal && !isRefusalLogged ? 'warn' : 'debug';
          isRefusalLogged ||= error instanceof LinkRefusal;
          if (!isAborted(attemptSignal)) logger[level]('master link failed', { master, error });
        }
      }
      if (isAborted(attemptSignal)) failures = 0;
      failures += 1;
      const retryMs = backoffMs(failures, RETRY_FIRST_MS, RETRY_MAX_MS);
      await clock.sleep(retryMs * (0.5 + options.random.next() / 2), attemptSignal);
    }
  }

  /** Resolves when the connection closes. */
  function readMessages(connection: Duplex): Promise<void> {
    const read = createJsonLineReader((value) => {
      if (!closed.signal.aborted) options.onMessage(value as MasterToAgent);
    });
    return new Promise((resolve) => {
      connection.on('data', (chunk: Buffer) => {
        try {
          read(chunk);
        } catch (error) {
          logger.error('master link broke', { why: describeError(error) });
          connection.destroy();
        }
      });
      connection.on('error', () => connection.destroy());
      connection.once('end', () => connection.destroy());
      connection.once('close', () => {
        socket = null;
        if (!closed.signal.aborted) options.onDown();
        resolve();
      });
      options.onUp();
    });
  }

  return {
    send: (message) => {
      socket?.write(toJsonLine(message));
    },
    close: async () => {
      const last = socket;
      closed.abort();
      await options.leader.close();
      if (last === null) return;
      const flushed = new Promise<void>((resolve) => last.end(resolve));
      await Promise.race([flushed, clock.sleep(CLOSE_MS_MAX)]);
      last.destroy();
    },
  };
}

/** The agent and the master do not share a secret. Trying again does not help. */
class LinkRefusal extends Error {}

async function connectToMaster(
  masterUrl: string,
  { secret, clock }: AgentLinkOptions,
  closed: AbortSignal,
): Promise<Duplex> {
  const first = await requestLink(masterUrl, {}, clock, closed);
  if (secret === undefined) return connectionOf(masterUrl, first);

  first.connection?.destroy();
  const challenge = String(first.response.headers[CHALLENGE_HEADER]);
  const handshake = { secret, challenge, nonce: createNonce() };
  const headers = { [NONCE_HEADER]: handshake.nonce, [PROOF_HEADER]: proofOf('agent', handshake) };
  const second = await requestLink(masterUrl, headers, clock, closed);
  const connection = connectionOf(masterUrl, second);
  if (hasProofOf('master', handshake, second.response.headers)) return connection;

  connection.destroy();
  throw new LinkRefusal(`${masterUrl} does not know the secret in --secret-file`);
}

interface LinkAnswer {
  readonly response: IncomingMessage;
  /** `null` if the master has refused the upgrade. */
  readonly connection: Duplex | null;
}

function connectionOf(masterUrl: string, { response, connection }: LinkAnswer): Duplex {
  if (connection !== null) return connection;

  const refusal = `${masterUrl} returned HTTP ${response.statusCode}`;
  if (response.statusCode === 401)
    throw new LinkRefusal(`${refusal}, because agents must authenticate with its secret in --secret-file`);
  throw new Error(`${refusal}, so it is not the leading master of local Mesos`);
}

async function requestLink(
  masterUrl: string,
  headers: OutgoingHttpHeaders,
  clock: Clock,
  closed: AbortSignal,
): Promise<LinkAnswer> {
  const settled = new AbortController();
  const attempt = request(`${masterUrl}${LINK_PATH}`, {
    headers: { ...headers, connection: 'Upgrade', upgrade: LINK_PROTOCOL },
    signal: closed,
  });
  void clock.sleep(CONNECT_MS_MAX, settled.signal).then(() => {
    if (!settled.signal.aborted) attempt.destroy(new Error(`no response within ${CONNECT_MS_MAX} ms`));
  });
  try {
    return await new Promise<LinkAnswer>((resolve, reject) => {
      attempt.once('upgrade', (response, connection, head) => {
        if (head.length > 0) connection.unshift(head);
        resolve({ response, connection });
      });
      attempt.once('response', (response) => {
        response.resume();
        resolve({ response, connection: null });
      });
      attempt.on('error', reject);
      attempt.end();
    });
  } finally {
    settled.abort();
  }
}

function isAborted(signal: AbortSignal): boolean {
  return signal.aborted;
}
