import { readBody } from '../base/body.ts';
import type { HttpTransport } from '../base/ports.ts';
import type { Right } from '../base/rights.ts';
import type { UnaryMethod } from './messages.ts';
import { type AuthState, EtcdError } from './port.ts';
import { bytesOf, decodeFields, encodeFields, textOf, textsOf, uint64Of } from './protobuf.ts';

export type Call = <Request, Response>(
  method: UnaryMethod<Request, Response>,
  request: Request,
  signal: AbortSignal,
) => Promise<Response>;

const authenticateMethod: UnaryMethod<{ name: string; password: string }, { token: string }> = {
  path: '/etcdserverpb.Auth/Authenticate',
  encode: ({ name, password }) =>
    encodeFields([
      [1, name],
      [2, password],
    ]),
  decode: (bytes) => ({ token: textOf(decodeFields(bytes), 2) }),
};

const authStatusMethod: UnaryMethod<null, AuthState> = {
  path: '/etcdserverpb.Auth/AuthStatus',
  encode: () => encodeFields([]),
  decode: (bytes) => {
    const fields = decodeFields(bytes);
    return { isEnabled: uint64Of(fields, 2) !== 0n, revision: uint64Of(fields, 3) };
  },
};

/** Lists the users, which needs a quorum. Like a snapshot, it is only for the role root. */
export const confirmRootMethod: UnaryMethod<null, 'answered'> = {
  path: '/etcdserverpb.Auth/UserList',
  encode: () => encodeFields([]),
  decode: () => 'answered',
};

/** Resolves with a token, or with `null` if authentication is disabled. Rejects with `wrong-password`. */
export async function authenticate(
  call: Call,
  user: { readonly name: string; readonly password: string },
  signal: AbortSignal,
): Promise<string | null> {
  try {
    return (await call(authenticateMethod, user, signal)).token;
  } catch (error) {
    if (error instanceof EtcdError && error.code === 'auth-disabled') return null;
    throw error;
  }
}

const METRICS_BYTES_MAX = 4 * 1024 * 1024;

/**
 * Implements `authState` of the clients.
 * @param clusterVersion AuthStatus is an entry in the Raft log, on which etcd 3.4 panics. It must not be sent even to a
 * newer member while the cluster may still contain an old one.
 */
export async function readAuthState(
  { call, transport, url }: { readonly call: Call; readonly transport: HttpTransport; readonly url: string },
  clusterVersion: string | null,
  signal: AbortSignal,
): Promise<AuthState | null> {
  if (clusterVersion === null) return null;
  if (!/^3\.[0-4]\./.test(clusterVersion)) return await call(authStatusMethod, null, signal);
  const metrics = await transport.request({
    method: 'GET',
    url: new URL('/metrics', url).href,
    headers: {},
    signal,
  });
  const { text } = await readBody(metrics.body, METRICS_BYTES_MAX);
  const revision = Number(/^etcd_debugging_auth_revision (\S+)$/m.exec(text)?.[1]);
  if (!Number.isSafeInteger(revision)) return null;
  // The only way to ask etcd 3.4 whether authentication is enabled is a login.
  const isEnabled = await authenticate(call, { name: '', password: '' }, signal).then(
    (token) => token !== null,
    (error: unknown) => {
      if (error instanceof EtcdError && error.code === 'wrong-password') return true;
      throw error;
    },
  );
  return { isEnabled, revision: BigInt(revision) };
}

const rolesMethod: UnaryMethod<string, readonly string[]> = {
  path: '/etcdserverpb.Auth/UserGet',
  encode: (user) => encodeFields([[1, user]]),
  decode: (bytes) => textsOf(decodeFields(bytes), 2),
};

const FIRST_KEY = '\0';
/** Sorts after every key in Latin-1. */
const NO_END = '\u0100';
/** In the order of `authpb.Permission.Type`. */
const MODES: readonly (readonly Right['mode'][])[] = [['read'], ['write'], ['read', 'write']];

const rightsMethod: UnaryMethod<string, readonly Right[]> = {
  path: '/etcdserverpb.Auth/RoleGet',
  encode: (role) => encodeFields([[1, role]]),
  decode: (bytes) =>
    bytesOf(decodeFields(bytes), 2).flatMap((permission) => {
      const fields = decodeFields(permission);
      const keyAt = (number: number): string =>
        Buffer.from(bytesOf(fields, number).at(-1) ?? []).toString('latin1');
      const from = keyAt(2) || FIRST_KEY;
      const to = keyAt(3) === FIRST_KEY ? NO_END : keyAt(3) || from + FIRST_KEY;
      return (MODES[Number(uint64Of(fields, 1))] ?? []).map((mode) => ({ mode, from, to }));
    }),
};

const localCountMethod: UnaryMethod<string, 'answered'> = {
  path: '/etcdserverpb.KV/Range',
  encode: (key) =>
    encodeFields([
      [1, Buffer.from(key, 'latin1')],
      [7, true],
      [9, true],
    ]),
  decode: () => 'answered',
};

/** Whether the caller may read this key, which is in Latin-1. Unlike {@link readRights}, it adds nothing to the Raft log. */
export async function mayRead(call: Call, key: string, signal: AbortSignal): Promise<boolean> {
  try {
    await call(localCountMethod, key, signal);
    return true;
  } catch (error) {
    if (error instanceof EtcdError && error.code === 'denied') return false;
    throw error;
  }
}

/** etcd tells that to the user and to root, also under an alarm. A user that does not exist has no rights. */
export async function readRights(call: Call, user: string, signal: AbortSignal): Promise<readonly Right[]> {
  const roles = await call(rolesMethod, user, signal).catch((error: unknown): readonly string[] => {
    if (error instanceof EtcdError && error.message.includes('user name not found')) return [];
    throw error;
  });
  if (roles.includes('root'))
    return (['read', 'write', 'manage'] as const).map((mode) => ({ mode, from: FIRST_KEY, to: NO_END }));
  return (await Promise.all(roles.map((role) => call(rightsMethod, role, signal)))).flat();
}
