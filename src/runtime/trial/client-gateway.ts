import type { ClientIdentity } from '../../etcd/port.ts';
import { createProxy, type EtcdProxy } from '../../proxy/proxy.ts';
import { createConnector } from '../http/connector.ts';
import { createLogger } from '../log/logger.ts';
import { listenForClients } from '../proxy/client-listeners.ts';
import { openProxyMachine } from '../proxy/proxy-machine.ts';
import { connectZooKeeper } from '../state/ensembles.ts';

const CONNECTIONS_MAX = 1_000;
const ZK_SESSION_TIMEOUT_MS = 10_000;

export interface GatewayAddress {
  /** An IPv4 address. */
  readonly host: string;
  readonly port: number;
}

/**
 * A proxy that gives a trial cluster one fixed address. The members' own ports are random, and change when a member is
 * replaced.
 */
export interface ClientGateway {
  /** The plain URL for clients on this machine. TLS passes through the same port. */
  readonly url: string;
  /**
   * Starts forwarding clients to the given scheduler's cluster. Before this call, the gateway closes every incoming
   * connection. Call this only once.
   * @param identity is only for checking closed members. Clients need a certificate of their own.
   */
  follow(schedulerUrl: string, identity?: () => ClientIdentity | null): void;
  /** Stops listening and closes all connections. */
  close(): Promise<void>;
}

/** Rejects with a `StartError` if the address is unavailable. */
export async function startClientGateway({ host, port }: GatewayAddress): Promise<ClientGateway> {
  const log = createLogger({ level: 'silent' });
  const closed = new AbortController();
  let proxy: EtcdProxy | null = null;
  let running: Promise<void> | null = null;
  const listeners = await listenForClients([{ host, port }], {
    flag: '--gateway',
    log,
    accept: (client) => (proxy === null ? void client.destroy() : proxy.accept(client)),
  });
  return {
    url: `http://${host === '0.0.0.0' ? '127.0.0.1' : host}:${port}`,
    follow: (schedulerUrl, identity = () => null) => {
      const connector = createConnector({ identity });
      const machine = { ...openProxyMachine(), members: connector.members };
      proxy = createProxy(
        { ...machine, log, zone: null, connectionsMax: CONNECTIONS_MAX, saved: null, save: () => undefined },
        {
          frameworkName: null,
          schedulers: [schedulerUrl],
          master: null,
          findInDns: null,
          openZooKeeper: (servers) => connectZooKeeper(servers, ZK_SESSION_TIMEOUT_MS, null, log),
        },
      );
      running = proxy.run(closed.signal).finally(machine.close).finally(connector.close);
    },
    close: async () => {
      listeners.close();
      closed.abort();
      await running;
    },
  };
}
