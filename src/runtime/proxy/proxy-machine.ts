import { networkInterfaces } from 'node:os';
import type { Logger } from '../../base/ports.ts';
import { certificateProblem } from '../../protocol/tls/certificate-check.ts';
import { CertificateKeeper, type CertificatePorts } from '../../proxy/certificate/certificate-keeper.ts';
import type { AskPorts } from '../../proxy/members/member-report.ts';
import type { ProxyOptions } from '../../proxy/proxy.ts';
import { readTrust } from '../http/api-trust.ts';
import { createConnector } from '../http/connector.ts';
import { createHttpTransport } from '../http/http-transport.ts';
import { createSystemClock } from '../machine/clock.ts';
import { createSystemIds } from '../machine/ids.ts';
import { requestCertificate } from './request-certificate.ts';
import { writeNow } from './write-now.ts';

type Machine = Pick<ProxyOptions, 'id' | 'transport' | 'greet' | 'localHosts' | 'writeNow' | keyof AskPorts>;

/** What a proxy needs to hold a certificate. Without `saved` and `save`, the certificate is kept only in memory. */
export interface ProxyCredentials
  extends Pick<CertificatePorts, 'readToken'>,
    Partial<Pick<CertificatePorts, 'saved' | 'save'>> {
  readonly log: Logger;
}

/** Connects a proxy to this machine's clock and network. */
export function openProxyMachine(
  credentials: ProxyCredentials | null = null,
): Machine & { close(): Promise<void> } {
  const clock = createSystemClock();
  // With a token, the proxy believes only answers that are signed with it, and members that have a certificate.
  const transport = createHttpTransport({ isInsecure: credentials !== null });
  const keeper =
    credentials &&
    new CertificateKeeper({
      ...{ saved: null, save: () => undefined, ...credentials },
      clock,
      readTrust: (...request) => readTrust(transport, ...request),
      certify: requestCertificate,
      problemOf: (identity) => certificateProblem(identity, clock.wallMs()),
    });
  const connector = createConnector({ identity: () => keeper?.identity() ?? null });
  return {
    id: createSystemIds().uuid(),
    clock,
    transport,
    members: connector.members,
    etcdHttp: connector.http,
    openEtcd: async (url) => {
      // Most proxies never need the gRPC client, which takes time and memory to load.
      const { createEtcdClient } = await import('../../etcd/client.ts');
      return createEtcdClient(connector.etcd(url), clock);
    },
    greet: async (url, identity, signal) => {
      const trial = createConnector({ identity: () => identity });
      await trial.http
        .request({ method: 'GET', url: `${url}/version`, headers: {}, signal })
        .finally(trial.close);
    },
    keeper,
    localHosts: Object.values(networkInterfaces()).flatMap((all = []) => all.map(({ address }) => address)),
    writeNow,
    close: async () => {
      await Promise.all([transport.close(), connector.close()]);
    },
  };
}
