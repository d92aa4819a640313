import { hostPort } from '../../../base/http-address.ts';
import type { AgentDescription } from '../../messages/messages.ts';
import type { LocalMasterInfo } from './master-io.ts';
import type { MasterConfig } from './master-state.ts';
import { MASTER_CAPABILITIES, MESOS_VERSION, UNNAMED_IN_V1 } from './mesos-build.ts';

export function masterInfo(config: MasterConfig): LocalMasterInfo {
  const { masterId, hostname, ip, port, domain } = config;
  return {
    id: masterId,
    ip: ipv4AsNumber(ip),
    port,
    pid: `master@${hostPort(ip, port)}`,
    hostname,
    version: MESOS_VERSION,
    address: { hostname, ip, port },
    ...(domain === null ? {} : { domain }),
    capabilities: MASTER_CAPABILITIES.map((type) => ({ type })),
  };
}

/** Returns the master info in the form that the v1 scheduler API uses. */
export function masterInfoInV1(config: MasterConfig): LocalMasterInfo {
  const capabilities = MASTER_CAPABILITIES.map((type) => (UNNAMED_IN_V1.has(type) ? {} : { type }));
  return { ...masterInfo(config), capabilities };
}

export function pidOfAgent({ ip, port }: AgentDescription): string {
  return `slave(1)@${hostPort(ip, port)}`;
}

/** The agent's address in offers and inverse offers. */
export function urlOfAgent({ hostname, ip, port }: AgentDescription) {
  return { scheme: 'http', address: { hostname, ip, port }, path: '/slave(1)' };
}

function ipv4AsNumber(ip: string): number {
  return ip.split('.').reduceRight((sum, byte) => sum * 256 + Number(byte), 0);
}
