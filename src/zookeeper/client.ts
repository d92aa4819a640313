import { orAborted, startDeadline, withDeadline } from '../base/deadline.ts';
import type { Clock, Logger, Random } from '../base/ports.ts';
import { type Connection, openConnection, type ServerAddress, type Sockets } from './connection.ts';
import { isCode, ZooKeeperError } from './errors.ts';
import { NO_TICKET } from './messages.ts';
import { type DigestCredentials, SESSION_WAIT_MS, type SessionOptions, type ZooKeeper } from './port.ts';
import { createLiveSession, type LiveSession } from './session.ts';

export interface ZooKeeperOptions {
  readonly sockets: Sockets;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** The servers of the ensemble. Must not be empty. */
  readonly servers: readonly ServerAddress[];
  /** The requested session timeout. ZooKeeper grants at least 2 and at most 20 times `tickTime`. */
  readonly sessionTimeoutMs: number;
  readonly credentials?: DigestCredentials | null;
}

/** Maximum delay before retrying after all servers have failed. */
const PAUSE_MAX_MS = 1_000;
/** How long a connection must stay open to count as a successful attempt. */
const STEADY_MS = 1_000;
/** Timeout for closing the session. */
const CLOSE_MS = 1_000;

/**
 * Maintains a session with a ZooKeeper ensemble. The client connects on first use, fails over to the next server when
 * the connection is lost, and starts a new session when the current session expires.
 */
export function createZooKeeper(options: ZooKeeperOptions): ZooKeeper {
  const { clock } = options;
  let { log } = options;
  const stop = new AbortController();
  let live: LiveSession | null = null;
  let lastError: ZooKeeperError | null = null;
  let running: Promise<void> | null = null;
  /** Wakes up pending `session()` calls when the connection state changes. */
  let stateChanged = Promise.withResolvers<void>();
  const notify = (): void => {
    stateChanged.resolve();
    stateChanged = Promise.withResolvers<void>();
  };
  const fail = (error: ZooKeeperError): void => {
    lastError = error;
    notify();
  };

  /** Uses the connection until it is lost. Resolves with the connection's lifetime in milliseconds. */
  const use = async (connection: Connection): Promise<number> => {
    const sinceMs = clock.monotonicMs();
    const resumed = live?.ticket.id === connection.ticket.id;
    const session = live !== null && resumed ? live : createLiveSession(connection);
    if (!resumed) live?.end();
    live = session;
    session.attach(connection);
    lastError = null;
    log.info('zookeeper connected', { server: connection.server, session: session.view.id, resumed });
    notify();
    const reason = await orAborted(stop.signal, connection.lost);
    session.attach(null);
    log.warn('zookeeper connection lost', { server: connection.server, reason: reason.message });
    fail(reason);
    return clock.monotonicMs() - sinceMs;
  };

  /** Resolves with `true` if the server was usable. Never rejects with a `ZooKeeperError`. */
  const tryServer = async (address: ServerAddress): Promise<boolean> => {
    try {
      const ticket = live?.ticket ?? NO_TICKET;
      const { sockets, sessionTimeoutMs: timeoutMs, credentials = null } = options;
      const connection = await openConnection(
        { sockets, clock, address, ticket, timeoutMs, credentials },
        stop.signal,
      );
      if (connection !== null) return (await use(connection)) >= STEADY_MS;
      log.warn('zookeeper session expired', { session: live?.view.id });
      live?.end();
      live = null;
      notify();
      // An expired session does not count as a server failure. The next attempt requests a new session.
      return ticket !== NO_TICKET;
    } catch (error) {
      if (stop.signal.aborted) return false;
      if (!(error instanceof ZooKeeperError)) throw error;
      fail(error);
      return false;
    }
  };

  const run = async (): Promise<void> => {
    const onUnreachable = (): void => log.warn('zookeeper unreachable', { reason: lastError?.message });
    await tryInTurn(options, stop.signal, tryServer, onUnreachable);
    // A connection may have been established while the client was closing.
    live?.end();
  };

  return {
    async session({ signal = new AbortController().signal, waitMs = SESSION_WAIT_MS }: SessionOptions = {}) {
      running ??= run();
      const deadline = startDeadline(clock, waitMs, signal);
      try {
        for (;;) {
          if (stop.signal.aborted) throw closed();
          if (live?.isConnected() === true) return live.view;
          if (isCode(lastError, 'auth-failed')) throw lastError as ZooKeeperError;
          await orAborted(AbortSignal.any([deadline.signal, stop.signal]), stateChanged.promise).catch(
            () => undefined,
          );
          if (signal.aborted) throw new ZooKeeperError('aborted', 'cancelled while waiting for ZooKeeper');
          if (deadline.passed) throw unreachableError(options.servers, waitMs, lastError);
        }
      } finally {
        deadline.release();
      }
    },
    async close() {
      if (stop.signal.aborted) return;
      // The server ends the connection of a session that is being closed, which is no failure.
      log = { ...log, warn: () => undefined };
      const ending = live;
      const request = async (): Promise<void> => await ending?.requestClose();
      await withDeadline(clock, CLOSE_MS, stop.signal, request).catch(() => undefined);
      stop.abort(closed());
      ending?.end();
      notify();
      await running?.catch(() => undefined);
    },
  };
}

/**
 * Tries the servers in rotation until `signal` aborts. Sleeps after each round in which all servers failed.
 * @param onUnreachable called once per outage, after the first failed round
 */
async function tryInTurn(
  options: ZooKeeperOptions,
  signal: AbortSignal,
  tryServer: (address: ServerAddress) => Promise<boolean>,
  onUnreachable: () => void,
): Promise<void> {
  const servers = shuffled(options.servers, options.random);
  let failures = 0;
  for (let at = 0; !signal.aborted; at += 1) {
    const hasWorked = await tryServer(servers[at % servers.length] as ServerAddress);
    failures = hasWorked ? 0 : failures + 1;
    if (failures === 0 || failures % servers.length > 0) continue;
    if (failures === servers.length) onUnreachable();
    const pauseMs = Math.min(PAUSE_MAX_MS, options.sessionTimeoutMs / 8);
    await options.clock.sleep(pauseMs * (0.5 + options.random.next() / 2), signal);
  }
}

/** Shuffling the server list spreads clients across the ensemble. */
function shuffled<T>(items: readonly T[], random: Random): readonly T[] {
  const left = [...items];
  return items.map(() => left.splice(Math.floor(random.next() * left.length), 1)[0] as T);
}

function unreachableError(
  servers: readonly ServerAddress[],
  waitMs: number,
  cause: ZooKeeperError | null,
): ZooKeeperError {
  const names = servers.map(({ host, port }) => `${host}:${port}`).join(',');
  const why = cause === null ? '' : `: ${cause.message}`;
  return new ZooKeeperError(
    'not-connected',
    `could not reach ZooKeeper at ${names} within ${waitMs / 1000} s${why}`,
    {
      ...(cause === null ? {} : { cause }),
      hint: 'Check the addresses, and that a majority of the ensemble is running.',
    },
  );
}

function closed(): ZooKeeperError {
  return new ZooKeeperError('closed', 'the ZooKeeper session was closed');
}
