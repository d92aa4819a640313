import type { Connection } from './connection.ts';
import { isCode, ZooKeeperError } from './errors.ts';
import {
  aclRequest,
  childrenRequest,
  closeRequest,
  createRequest,
  getRequest,
  hex,
  multiRequest,
  type Request,
  removeRequest,
  type SessionTicket,
  setAclRequest,
  setRequest,
  statRequest,
  syncRequest,
} from './messages.ts';
import type { ZooKeeperSession } from './port.ts';

/** A session and its current connection. */
export interface LiveSession {
  readonly ticket: SessionTicket;
  readonly view: ZooKeeperSession;
  isConnected(): boolean;
  /** Sets the current connection. Pass `null` after a disconnect. */
  attach(connection: Connection | null): void;
  requestClose(): Promise<void>;
  end(): void;
}

export function createLiveSession(first: Connection): LiveSession {
  const { ticket } = first;
  const ended = new AbortController();
  let connection: Connection | null = first;
  /** The session timeout can change on reconnect, because a restarted server may grant a different value. */
  let timeoutMs = first.timeoutMs;
  let provenMs = Number.NEGATIVE_INFINITY;
  const noteProof = (): void => {
    provenMs = Math.max(provenMs, connection?.provenMs() ?? provenMs);
  };
  const calls = createCalls(() => {
    if (ended.signal.aborted) throw new ZooKeeperError('session-ended', 'the ZooKeeper session has ended');
    if (connection !== null) return connection;
    throw new ZooKeeperError('not-connected', 'not connected to ZooKeeper');
  });

  return {
    ticket,
    isConnected: () => connection?.isOpen() === true && !ended.signal.aborted,
    attach: (next) => {
      noteProof();
      connection = next;
      timeoutMs = next?.timeoutMs ?? timeoutMs;
    },
    requestClose: async () => {
      await connection?.request(closeRequest);
    },
    end: () => {
      if (ended.signal.aborted) return;
      connection?.drop(new ZooKeeperError('connection-lost', 'the session was closed'));
      connection = null;
      ended.abort(new ZooKeeperError('session-ended', 'the ZooKeeper session has ended'));
    },
    view: {
      ...calls,
      id: hex(ticket.id),
      get timeoutMs() {
        return timeoutMs;
      },
      ended: ended.signal,
      certainUntilMs: () => {
        noteProof();
        return provenMs + timeoutMs;
      },
    },
  };
}

type Calls = Omit<ZooKeeperSession, 'id' | 'timeoutMs' | 'ended' | 'certainUntilMs'>;

/** @param connection returns the current connection, or throws while disconnected */
function createCalls(connection: () => Connection): Calls {
  const write = async <T>(request: Request<T>): Promise<T> => await connection().request(request);
  const read = async <T>(request: Request<T>): Promise<T> => await readOn(connection(), request);
  return {
    get: (path) => read(getRequest(path, false)),
    watch: async (path) => {
      const { outcome, changed } = await watchOn(connection(), getRequest(path, true), 'data');
      if (outcome instanceof ZooKeeperError) throw outcome;
      return { ...outcome, changed };
    },
    stat: async (path) => {
      try {
        return await read(statRequest(path, false));
      } catch (error) {
        if (isCode(error, 'no-node')) return null;
        throw error;
      }
    },
    watchStat: async (path) => {
      // The watch is set even if the node does not exist, and fires when the node is created.
      const isSet = (error: ZooKeeperError | null): boolean => error === null || error.code === 'no-node';
      const { outcome, changed } = await watchOn(connection(), statRequest(path, true), 'data', isSet);
      return { stat: outcome instanceof ZooKeeperError ? null : outcome, changed };
    },
    children: (path) => read(childrenRequest(path, false)),
    watchChildren: async (path) => {
      const { outcome, changed } = await watchOn(connection(), childrenRequest(path, true), 'children');
      if (outcome instanceof ZooKeeperError) throw outcome;
      return { names: outcome, changed };
    },
    create: (path, data, options = {}) => write(createRequest(path, data, options)),
    set: (path, data, version) => write(setRequest(path, data, version)),
    remove: (path, version) => write(removeRequest(path, version)),
    acl: (path) => read(aclRequest(path)),
    setAcl: (path, acl) => write(setAclRequest(path, acl)),
    multi: (changes) => write(multiRequest(changes)),
  };
}

/** Sends a ZooKeeper `sync` and then the read on the same connection, so that the read sees all earlier writes. */
async function readOn<T>(
  connection: Connection,
  request: Request<T>,
  onResponse: (error: ZooKeeperError | null) => void = () => undefined,
): Promise<T> {
  const synced = connection.request(syncRequest);
  const response = connection.request(request, onResponse);
  // Await both promises so that neither rejection goes unhandled.
  const [first, second] = await Promise.allSettled([synced, response]);
  if (first.status === 'rejected') throw first.reason as ZooKeeperError;
  if (second.status === 'rejected') throw second.reason as ZooKeeperError;
  return second.value;
}

/**
 * Reads a node and sets a watch, and rejects if no watch was set. The returned `changed` promise resolves when the
 * watch fires.
 */
async function watchOn<T>(
  connection: Connection,
  request: Request<T>,
  kind: 'data' | 'children',
  isSetBy: (error: ZooKeeperError | null) => boolean = (error) => error === null,
): Promise<{ readonly outcome: T | ZooKeeperError; readonly changed: Promise<void> }> {
  let changed: Promise<void> | null = null;
  const outcome = await readOn(connection, request, (error) => {
    if (isSetBy(error)) changed = connection.watches[kind](request.path);
  }).catch((error: unknown) => error as ZooKeeperError);
  if (changed === null) throw outcome as ZooKeeperError;
  return { outcome, changed };
}
