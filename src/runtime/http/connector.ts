import { Agent, type RequestOptions } from 'node:https';
import type { Duplex } from 'node:stream';
import { createSecureContext, type TLSSocket } from 'node:tls';
import { withTls } from '../../base/http-address.ts';
import { keepNewest } from '../../base/newest-entries.ts';
import type { HttpRequest, HttpTransport } from '../../base/ports.ts';
import type { Login } from '../../etcd/login.ts';
import type { ClientIdentity, EtcdEndpoint } from '../../etcd/port.ts';
import { type Members, MembersError, TLS_REQUIRED_STATUS } from '../../protocol/members-port.ts';
import type { OrderKey } from '../../protocol/signature.ts';
import { keyPem, publicKeyText, selfSignedCertificate } from '../../protocol/tls/self-signed.ts';
import { type ClosableHttpTransport, createHttpTransport } from './http-transport.ts';
import { createMembersHttp } from './members-http.ts';

/** Holds the credentials of one process, and opens all its connections to etcd and to supervisors. */
export interface Connector {
  readonly members: Members;
  /** For the supervisors' routes that {@link Members} lacks. The pin works as it does there. */
  supervisor(pin: string | undefined): HttpTransport;
  /** For etcd's HTTP routes. With HTTPS, it presents the identity and trusts only the identity's CAs. */
  readonly http: HttpTransport;
  /** Returns what the gRPC clients need. They are created elsewhere, because their code takes long to load. */
  etcd(url: string): EtcdEndpoint;
  close(): Promise<void>;
}

export interface ConnectorOptions {
  /** Must return a new object after each renewal, and the same object otherwise. */
  readonly identity?: () => ClientIdentity | null;
  /** Supervisors accept the order key in place of an identity. That depends on no CA and on no date. */
  readonly orderKey?: () => OrderKey | null;
  /** For an etcd that has authentication but no TLS. */
  readonly login?: Login | undefined;
}

/** Each identity and each pin has its own pool. The connections of a forgotten pool close once they are idle. */
const POOLS_MAX = 64;

export function createConnector(options: ConnectorOptions = {}): Connector {
  const { identity = () => null, orderKey = () => null } = options;
  const pools = new Map<string, ClosableHttpTransport>();
  const pool = (name: string, tls: () => RequestOptions, pin?: string): HttpTransport => {
    const transport =
      pools.get(name) ??
      createHttpTransport({ secureAgent: (limits) => new PinningAgent(limits, tls(), pin) });
    pools.delete(name);
    keepNewest(pools.set(name, transport), POOLS_MAX);
    return transport;
  };
  const byIdentity = (): HttpTransport => {
    const current = identity();
    return pool(`${current?.cert}${current?.ca}`, () => current ?? {});
  };
  const supervisor: Connector['supervisor'] = (pin) => {
    const key = orderKey();
    const transport = key === null ? byIdentity() : pool(`${key.publicKey} ${pin}`, () => proofOf(key), pin);
    return {
      async request(request) {
        if (pin !== undefined) return await transport.request(overTls(request));
        const response = await transport.request(request);
        const mayRetry = response.status === TLS_REQUIRED_STATUS && (key ?? identity()) !== null;
        return mayRetry ? await transport.request(overTls(request)) : response;
      },
    };
  };
  const toSupervisor = (pin: string | undefined): Members => createMembersHttp(supervisor(pin));
  const status: Members['status'] = async (url, wait, signal, pin) => {
    const found = await toSupervisor(pin).status(url, wait, signal);
    const shown = found.tls?.publicKey;
    const isFirstContact = pin === undefined && url.startsWith('https:') && orderKey() !== null;
    // Public keys are public, so a server must prove the one that it shows.
    if (isFirstContact && shown !== undefined) return await status(url, null, signal, shown);
    if (isFirstContact || (pin !== undefined && shown !== pin))
      throw new MembersError('malformed', `${url} does not show the key that it holds`);
    return found;
  };
  return {
    members: {
      status,
      order: async (url, order, signal, pin) => await toSupervisor(pin).order(url, order, signal),
      dataFile: (url, request, signal) => toSupervisor(request.pin).dataFile(url, request, signal),
    },
    supervisor,
    http: { request: async (request) => await byIdentity().request(request) },
    etcd: (url) => ({ url, identity, login: options.login }),
    close: async () => void (await Promise.all([...pools.values()].map((one) => one.close()))),
  };
}

/** Returns the same request for HTTPS at the same port. */
export function overTls(request: HttpRequest): HttpRequest {
  return { ...request, url: withTls(request.url) };
}

/** The supervisor is recognized by its pin. Without a pin this is the first contact, which trusts the network. */
function proofOf({ privateKey }: OrderKey): RequestOptions {
  return { key: keyPem(privateKey), cert: selfSignedCertificate(privateKey), rejectUnauthorized: false };
}

/** Closes a connection before any request is sent on it, unless the server holds the pinned key. */
class PinningAgent extends Agent {
  readonly #pin: string | undefined;

  constructor(limits: object, { key, cert, ca, rejectUnauthorized = true }: RequestOptions, pin?: string) {
    const secureContext = createSecureContext({ key, cert, ca });
    // A resumed session would not show the server's certificate.
    super({ ...limits, secureContext, rejectUnauthorized, maxCachedSessions: 0 });
    this.#pin = pin;
  }

  override createConnection(options: RequestOptions): Duplex {
    const socket = super.createConnection(options) as TLSSocket;
    return socket.once('secureConnect', () => {
      const shown = socket.getPeerX509Certificate()?.publicKey;
      if (this.#pin === undefined || (shown !== undefined && publicKeyText(shown) === this.#pin)) return;
      const error = new Error('the server does not hold the member’s key');
      socket.destroy(Object.assign(error, { code: 'CERT_REJECTED' }));
    });
  }
}
