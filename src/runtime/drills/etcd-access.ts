import { claimPortRange } from '../../local/cluster/port-range.ts';
import type { SchedulerClient } from '../http/scheduler-client.ts';
import { createSystemRandom } from '../machine/random.ts';
import { startClientGateway } from '../trial/client-gateway.ts';
import type { EtcdAccess } from './etcd3-client.ts';

export interface OpenAccess {
  readonly access: EtcdAccess;
  readonly close: () => Promise<void>;
}

/** Starts a proxy on loopback that follows the scheduler's cluster. */
export async function openEtcdAccess(api: SchedulerClient): Promise<OpenAccess> {
  const { scheduler } = await api.view();
  const { begin: port, release } = await claimPortRange(1, createSystemRandom());
  const gateway = await startClientGateway({ host: '127.0.0.1', port }).finally(release);
  gateway.follow(scheduler.url);
  return { access: { url: gateway.url, tls: null, user: null }, close: gateway.close };
}
