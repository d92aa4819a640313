import * as z from 'zod';
import { hasPort } from '../../src/framework/placement/resources.ts';
import { attachedCluster, describeAgents, hostOf, namedAgents } from '../../src/install/keys/agents.ts';
import type { Resource } from '../../src/mesos/wire.ts';
import { freeRoomOf, type Size, unreserved } from '../../src/runtime/kubernetes/free-room.ts';

/* What the agents of the attached cluster have left for Marathon. */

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

/** Lists the agents that get keys. No room is assumed that DC/OS does not show. */
export async function readSiteRoom(): Promise<SiteRoom> {
  const cluster = await attachedCluster();
  if (cluster === null) throw new Error('dcos is attached to no cluster');

  const described = await describeAgents(cluster);
  if (described.length === 0) throw new Error('DC/OS lists no private agent');

  const named = namedAgents()?.map(hostOf);
  const listed = described.filter(({ hostname }) => named?.includes(hostname) ?? true);
  const agents = (listed.length > 0 ? listed : described).map((agent) => roomOf(agent.hostname, agent));
  return { agents, areListed: listed.length > 0 };
}

function roomOf(host: string, agent: unknown): Room {
  const { data } = usageSchema.safeParse(agent);
  if (data === undefined) return { host, cpus: 0, mem: 0, hasPort: () => false };

  const [total, used] = [data.unreserved_resources_full, unreserved(data.used_resources_full)];
  const isAmong = (resources: readonly Resource[], port: number): boolean =>
    resources.some(({ name, ranges }) => name === 'ports' && hasPort(ranges?.range ?? [], port));

  return {
    ...freeRoomOf(total, used),
    host,
    hasPort: (port) => isAmong(total, port) && !isAmong(used, port),
  };
}
