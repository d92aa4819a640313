import { connect, type OnReadOpts, type Socket } from 'node:net';
import { connect as connectTls, type SecureContext } from 'node:tls';
import type { Clock } from '../../base/ports.ts';

/** The options for both sockets of a link. TCP keep-alive notices a peer whose host has died. */
export const SOCKET_OPTIONS = {
  noDelay: true,
  allowHalfOpen: true,
  keepAlive: true,
  keepAliveInitialDelay: 30_000,
} as const;

/** Long enough for TCP to repeat one lost SYN. */
const CONNECT_MS_MAX = 1_500;
const HANDSHAKE_MS_MAX = 5_000;

/** What a client speaks. */
export type Protocol = 'h2' | 'http/1.1' | 'tls';
/** This many bytes tell the protocols apart. */
export const GREETING_BYTES = 3;

export function protocolOf(greeting: Buffer): Protocol {
  if (greeting[0] === 0x16) return 'tls';
  return greeting.toString('latin1') === 'PRI' ? 'h2' : 'http/1.1';
}

export interface Target {
  readonly host: string;
  readonly port: number;
  /** Set if the proxy wraps the client's bytes in TLS. etcd must be told the protocol in the handshake. */
  readonly tls?: { readonly context: SecureContext; readonly protocol: Exclude<Protocol, 'tls'> } | undefined;
}

/** Calls `onReady` once bytes may be sent. The socket is destroyed if that takes too long. */
export function connectToMember(
  { host, port, tls }: Target,
  clock: Pick<Clock, 'sleep'>,
  onread: OnReadOpts,
  onReady: () => void,
): Socket {
  // An address that drops packets must leave time for the name's next one.
  const autoSelectFamilyAttemptTimeout = CONNECT_MS_MAX / 2;
  const options = { host, port, ...SOCKET_OPTIONS, autoSelectFamilyAttemptTimeout, onread };
  const socket =
    tls === undefined
      ? connect(options)
      : connectTls({
          ...options,
          secureContext: tls.context,
          ALPNProtocols: [tls.protocol],
          // The default depends on an environment variable.
          rejectUnauthorized: true,
        });
  // A TLS socket ignores these options in its constructor.
  if (tls !== undefined) socket.setNoDelay().setKeepAlive(true, SOCKET_OPTIONS.keepAliveInitialDelay);
  const settled = new AbortController();
  void clock.sleep(CONNECT_MS_MAX, settled.signal).then(async () => {
    if (!socket.connecting) await clock.sleep(HANDSHAKE_MS_MAX, settled.signal);
    if (!settled.signal.aborted) socket.destroy();
  });
  return socket
    .once('close', () => settled.abort('closed'))
    .once(tls === undefined ? 'connect' : 'secureConnect', () => {
      settled.abort('connected');
      onReady();
    });
}
