import { claimPortRange } from '../../local/cluster/port-range.ts';
import { ROOT_USER } from '../../protocol/tls/authority.ts';
import { operatorCredentials } from '../http/operator-credentials.ts';
import type { SchedulerClient } from '../http/scheduler-client.ts';
import { createSystemRandom } from '../machine/random.ts';
import { startClientGateway } from '../trial/client-gateway.ts';
import type { EtcdAccess } from './etcd3-client.ts';

export interface OpenAccess {
  readonly access: EtcdAccess;
  readonly close: () => Promise<void>;
}

/**
 * Starts a proxy on loopback that follows the scheduler's cluster. The proxy passes TLS through and lends no certificate,
 * so its port gives other users of this machine nothing that the members' ports do not.
 */
export async function openEtcdAccess(api: SchedulerClient, passwordFile?: string): Promise<OpenAccess> {
  const view = await api.view();
  const { identity, password } = await operatorCredentials(api, view, passwordFile);
  const { begin: port, release } = await claimPortRange(1, createSystemRandom());
  const gateway = await startClientGateway({ host: '127.0.0.1', port }).finally(release);
  gateway.follow(view.scheduler.url, () => identity);
  const access: EtcdAccess = {
    url: `${identity === null ? 'http' : 'https'}://127.0.0.1:${port}`,
    tls: identity && {
      ca: Buffer.from(identity.ca),
      cert: Buffer.from(identity.cert),
      key: Buffer.from(identity.key),
    },
    user: password === null ? null : { name: ROOT_USER, password },
  };
  return { access, close: gateway.close };
}
