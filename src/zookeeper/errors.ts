import { CodedError } from '../base/errors.ts';

/** A failed ZooKeeper request or connection attempt. */
export class ZooKeeperError extends CodedError<
  /** The request was not sent because the client is not connected to a server. */
  | 'not-connected'
  /** The response was lost, so the request may or may not have been applied. */
  | 'connection-lost'
  /** The session has expired or was closed, and its ephemeral nodes are gone. The request was not applied. */
  | 'session-ended'
  | 'no-node'
  | 'node-exists'
  | 'bad-version'
  | 'not-empty'
  /** The node's ACL denies access. */
  | 'no-auth'
  /** The server rejected the credentials. */
  | 'auth-failed'
  /** The request is too large, or too many requests are in flight. */
  | 'too-much'
  /** The received data is not a valid ZooKeeper response. */
  | 'malformed'
  /** Any other server error. The message includes the numeric error code. */
  | 'refused'
  | 'aborted'
  | 'closed'
> {}

/** Whether the error is temporary. The request may still have been applied, so re-read the node before retrying. */
export function isTransient(error: unknown): error is ZooKeeperError {
  return (
    error instanceof ZooKeeperError &&
    ['not-connected', 'connection-lost', 'session-ended', 'too-much'].includes(error.code)
  );
}

export function isCode(error: unknown, ...codes: readonly ZooKeeperError['code'][]): boolean {
  return error instanceof ZooKeeperError && codes.includes(error.code);
}

/** Converts a server error code (`KeeperException.Code`) to an error for `path`. */
export function errorOfNumber(number: number, path: string): ZooKeeperError {
  const code = CODES.get(number);
  if (code === undefined) return new ZooKeeperError('refused', `${path}: ZooKeeper returned error ${number}`);
  return new ZooKeeperError(code, `${path}: ${MESSAGES[code] ?? code}`);
}

const CODES: ReadonlyMap<number, ZooKeeperError['code']> = new Map([
  [-4, 'connection-lost'],
  [-101, 'no-node'],
  [-102, 'no-auth'],
  [-103, 'bad-version'],
  [-110, 'node-exists'],
  [-111, 'not-empty'],
  [-112, 'session-ended'],
  [-115, 'auth-failed'],
  // The session has moved to another server, so the request was not applied.
  [-118, 'not-connected'],
  // The request was throttled, or the ZooKeeper leader is not ready.
  [-127, 'too-much'],
]);

const MESSAGES: Partial<Record<ZooKeeperError['code'], string>> = {
  'no-node': 'there is no such node',
  'node-exists': 'the node already exists',
  'bad-version': 'the node’s version does not match',
  'not-empty': 'the node has children',
  'no-auth': 'the node’s ACL denies access',
  'session-ended': 'the session has expired',
  'auth-failed': 'the credentials were rejected',
};
