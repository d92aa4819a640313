import type { Clock, Logger } from '../../base/ports.ts';
import { findOurs, isVisible, portsOf, readMasterFacts } from '../../framework/adoption/found-seats.ts';
import { labelValue } from '../../framework/mesos/labels.ts';
import type { OperatorClient } from '../../mesos/operator-client.ts';
import { API_LABEL } from '../../protocol/api/endpoint-view.ts';
import { discoveryDomainOf } from '../../protocol/dns-names.ts';
import { clientUrlOf, supervisorUrlOf } from '../../protocol/launch.ts';
import type { Sources } from '../../proxy/discovery/sources.ts';
import { findInDns } from '../../proxy/discovery/srv-records.ts';
import type { MemberAddress } from '../../proxy/members/address.ts';
import { ProxyError } from '../../proxy/proxy-error.ts';
import { createHttpTransport } from '../http/http-transport.ts';
import { type AccessOptions, openMasterAccess, operatorClientOf } from '../scheduler/master-access.ts';
import { connectZooKeeper, createEnsembles, mastersOf } from '../state/ensembles.ts';
import { createDns } from './dns.ts';

export interface SourceOptions extends AccessOptions {
  /** If `null`, any framework is accepted. A name is required if `masterUrls` has entries. */
  readonly frameworkName: string | null;
  readonly masterUrls: readonly string[];
  readonly schedulers: readonly string[];
  /** If `null` and `masterUrls` has entries, the framework's domain in Mesos-DNS is used. */
  readonly discoverySrv: string | null;
  readonly dnsServers: readonly string[];
  /** The proxy's own Mesos sandbox, if it runs as a task. */
  readonly sandbox: string | undefined;
  /** After an uninstall, the scheduler still answers at the address that its removed framework names. */
  readonly findsUninstalled?: boolean;
}

/** If ZooKeeper hangs, the session ends after this time, and the proxy polls the scheduler instead. */
const ZK_SESSION_TIMEOUT_MS = 6_000;

/** Rejects like `openMasterAccess` if a credential file is unusable. */
export async function openSources(
  options: SourceOptions,
  clock: Clock,
  log: Logger,
): Promise<Sources & { close(): Promise<void> }> {
  const { frameworkName, schedulers, masterUrls } = options;
  const access = await openMasterAccess(options, options.sandbox);
  const transport = createHttpTransport({ ca: access.ca });
  const ensembles = createEnsembles(ZK_SESSION_TIMEOUT_MS, null, log);
  const name = masterUrls.length === 0 ? null : frameworkName;
  const domain = options.discoverySrv ?? (name === null ? null : discoveryDomainOf(name));
  const dns = createDns(options.dnsServers);
  const masterOf = (framework: string): Sources['master'] => {
    const client = operatorClientOf(access, {
      transport,
      clock,
      masters: mastersOf(options, ensembles, log),
    });
    return {
      findScheduler: (signal) => findScheduler(client, framework, options, signal),
      findMembers: (signal) => findMembers(client, framework, signal),
    };
  };
  return {
    frameworkName,
    schedulers,
    master: name === null ? null : masterOf(name),
    findInDns: domain === null ? null : () => findInDns(dns, domain),
    openZooKeeper: (servers) => connectZooKeeper(servers, ZK_SESSION_TIMEOUT_MS, null, log),
    close: async () => {
      await Promise.all([ensembles.close(), transport.close()]);
    },
  };
}

async function findScheduler(
  client: OperatorClient,
  name: string,
  { findsUninstalled }: SourceOptions,
  signal: AbortSignal,
): Promise<string> {
  const { frameworks, completed_frameworks: removed } = await client.getFrameworks(signal);
  // The last one wins, and Mesos lists the removed frameworks from the oldest to the newest.
  const candidates = findsUninstalled ? [...removed, ...frameworks] : frameworks;
  const named = candidates.filter(({ framework_info: info }) => info.name === name);
  if (named.length === 0) {
    throw new ProxyError(
      'not-found',
      `the master shows no framework named ${name}; check --framework-name, and that the proxy may view it`,
    );
  }
  const url = named
    .toSorted((a, b) => Number(a.connected) - Number(b.connected))
    .flatMap(({ framework_info: info }) => labelValue(info.labels, API_LABEL) ?? [])
    .at(-1);
  if (url !== undefined) return url;
  throw new ProxyError('not-found', `the framework ${name} has no label ${API_LABEL}; upgrade its scheduler`);
}

async function findMembers(
  client: OperatorClient,
  name: string,
  signal: AbortSignal,
): Promise<MemberAddress[]> {
  const members = findOurs(await readMasterFacts(client, signal), name).seats.flatMap((found) => {
    const { owner, host, zone, live } = found;
    const ports = portsOf(found);
    if (live === null || ports === null || !isVisible(found)) return [];
    const urls = { client: clientUrlOf({ host, ports }), supervisor: supervisorUrlOf({ host, ports }) };
    return { slot: owner.slot, seat: owner.seat, ...urls, zone, draining: false };
  });
  if (members.length > 0) return members;
  throw new ProxyError('not-found', `the master shows no running member of the framework ${name}`);
}
