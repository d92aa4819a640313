import * as z from 'zod';
import { hasPort, sumOf } from '../../src/framework/placement/resources.ts';
import { attachedCluster, describeAgents, findAgents, hostOf } from '../../src/install/keys/agents.ts';
import type { Resource } from '../../src/mesos/wire.ts';

/* What the agents of the attached cluster have left for Marathon. */

export interface Size {
  readonly cpus: number;
  readonly mem: number;
}

export interface Room extends Size {
  readonly host: string;
  readonly hasPort: (port: number) => boolean;
}

export interface SiteRoom {
  /** In the order of preference. */
  readonly agents: readonly Room[];
  /** Whether Marathon knows the agents by these names. An SSH address need not be one. */
  readonly areListed: boolean;
}

const resourcesSchema = z.array(z.custom<Resource>((value) => typeof value === 'object' && value !== null));
const usageSchema = z.object({
  unreserved_resources_full: resourcesSchema,
  used_resources_full: resourcesSchema,
});

/** Lists the agents that get keys. One that DC/OS does not describe is taken to have room for everything. */
export async function readSiteRoom(): Promise<SiteRoom> {
  const cluster = await attachedCluster();
  const chosen = (await findAgents(cluster)).map(hostOf);
  const described = cluster === null ? [] : await describeAgents(cluster);

  const listed = described.filter(({ hostname }) => chosen.includes(hostname));
  if (listed.length === 0) return { agents: chosen.map(unlimited), areListed: false };
  return { agents: listed.map((agent) => roomOf(agent.hostname, agent)), areListed: true };
}

const unlimited = (host: string): Room => ({ host, cpus: Infinity, mem: Infinity, hasPort: () => true });

function roomOf(host: string, agent: unknown): Room {
  const { data } = usageSchema.safeParse(agent);
  if (data === undefined) return unlimited(host);

  const total = data.unreserved_resources_full;
  const used = data.used_resources_full.filter(({ reservations = [] }) => reservations.length === 0);
  const isAmong = (resources: readonly Resource[], port: number): boolean =>
    resources.some(({ name, ranges }) => name === 'ports' && hasPort(ranges?.range ?? [], port));

  return {
    host,
    cpus: sumOf(total, 'cpus') - sumOf(used, 'cpus'),
    mem: sumOf(total, 'mem') - sumOf(used, 'mem'),
    hasPort: (port) => isAmong(total, port) && !isAmong(used, port),
  };
}
