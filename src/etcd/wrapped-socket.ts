import { ChannelCredentials, type experimental } from '@grpc/grpc-js';

type Socket = experimental.SecureConnectResult['socket'];

/** Puts a stream of one's own between a TCP connection and the TLS or HTTP/2 on it. */
export type WrapSocket = (socket: Socket) => NodeJS.ReadWriteStream;

/** grpc-js shows its sockets only to the credentials. */
export class WrappingCredentials extends ChannelCredentials {
  readonly #inner: ChannelCredentials;
  readonly #wrap: WrapSocket;

  constructor(inner: ChannelCredentials, wrap: WrapSocket) {
    super();
    this.#inner = inner;
    this.#wrap = wrap;
  }

  _isSecure(): boolean {
    return this.#inner._isSecure();
  }

  _equals(other: ChannelCredentials): boolean {
    return other === this;
  }

  _createSecureConnector(
    ...args: Parameters<ChannelCredentials['_createSecureConnector']>
  ): experimental.SecureConnector {
    const connector = this.#inner._createSecureConnector(...args);

    return {
      // Node.js runs both protocols on any duplex stream.
      connect: (socket) => connector.connect(this.#wrap(socket) as Socket),
      waitForReady: () => connector.waitForReady(),
      getCallCredentials: () => connector.getCallCredentials(),
      destroy: () => connector.destroy(),
    };
  }
}
