import type { Clock, HttpTransport } from '../../base/ports.ts';
import { sumOf } from '../../framework/placement/resources.ts';
import { createOperatorClient } from '../../mesos/operator-client.ts';
import type { OperatorAgent } from '../../mesos/operator-types.ts';
import type { Resource } from '../../mesos/wire.ts';
import { givenOptions } from '../../protocol/options/option-sources.ts';
import { createLogger } from '../log/logger.ts';
import { createEnsembles, mastersOf } from '../state/ensembles.ts';

const TIMEOUT_MS = 4_000;

/** What an agent could offer to Marathon. */
export interface AgentRoom {
  readonly host: string;
  readonly cpus: number;
  readonly mem: number;
}

/**
 * Asks the master about its active agents.
 * @param master as the option `master` takes it
 */
export async function readAgentRoom(
  master: string,
  ports: { readonly transport: HttpTransport; readonly clock: Clock },
): Promise<readonly AgentRoom[]> {
  const log = createLogger({ level: 'silent' });
  const masterUrls =
    givenOptions({ argv: [`--master=${master}`], environment: {}, file: null }).masterUrls ?? [];
  const ensembles = createEnsembles(TIMEOUT_MS, null, log);
  const signal = AbortSignal.timeout(TIMEOUT_MS);

  try {
    const masters = mastersOf({ masterUrls, masterCaFile: null }, ensembles, log);
    const client = createOperatorClient({ ...ports, masters });
    const [{ agents }, usage] = await Promise.all([client.getAgents(signal), client.getUsage(signal)]);

    const offering = new Set(usage.filter((one) => one.active && !one.deactivated).map(({ id }) => id));
    return agents.filter(({ agent_info: info }) => offering.has(info.id.value)).map(roomOf);
  } finally {
    await ensembles.close();
  }
}

function roomOf(agent: OperatorAgent): AgentRoom {
  const unreserved = (resources: readonly Resource[] = []): readonly Resource[] =>
    resources.filter(({ reservations = [] }) => reservations.length === 0);
  const [total, used] = [unreserved(agent.total_resources), unreserved(agent.allocated_resources)];

  return {
    host: agent.agent_info.hostname,
    cpus: sumOf(total, 'cpus') - sumOf(used, 'cpus'),
    mem: sumOf(total, 'mem') - sumOf(used, 'mem'),
  };
}
