import type { Clock, HttpTransport } from '../../base/ports.ts';
import { sumOf } from '../../framework/placement/resources.ts';
import { createOperatorClient, type OperatorClient } from '../../mesos/operator-client.ts';
import type { OperatorAgent } from '../../mesos/operator-types.ts';
import type { Resource } from '../../mesos/wire.ts';
import { givenOptions } from '../../protocol/options/option-sources.ts';
import type { Door } from '../http/knock.ts';
import { createLogger } from '../log/logger.ts';
import { createEnsembles, mastersOf } from '../state/ensembles.ts';

const TIMEOUT_MS = 4_000;

/** What an agent could offer to Marathon. */
export interface AgentRoom {
  readonly host: string;
  readonly cpus: number;
  readonly mem: number;
  /** Where the agent listens, if the master says so. */
  readonly door: Door | null;
}

/** What a control plane asks the Mesos master about its nodes. */
export interface MasterQuestions {
  /** Lists the agents that the master offers. */
  readonly readAgents: () => Promise<readonly AgentRoom[]>;
  readonly readTaskStates: (taskId: string) => Promise<readonly string[]>;
}

/**
 * Questions are rare, so no session with ZooKeeper is kept between them.
 * @param master as the option `master` takes it
 */
export function createMasterQuestions(
  master: string,
  ports: { readonly transport: HttpTransport; readonly clock: Clock },
): MasterQuestions {
  const ask = async <T>(
    question: (client: OperatorClient, signal: AbortSignal) => Promise<T>,
  ): Promise<T> => {
    const log = createLogger({ level: 'silent' });
    const masterUrls =
      givenOptions({ argv: [`--master=${master}`], environment: {}, file: null }).masterUrls ?? [];
    const ensembles = createEnsembles(TIMEOUT_MS, null, log);

    try {
      const masters = mastersOf({ masterUrls, masterCaFile: null }, ensembles, log);
      return await question(createOperatorClient({ ...ports, masters }), AbortSignal.timeout(TIMEOUT_MS));
    } finally {
      await ensembles.close();
    }
  };

  return {
    readAgents: () => ask(readAgents),
    readTaskStates: (taskId) => ask((client, signal) => client.getTaskStates(taskId, signal)),
  };
}

async function readAgents(client: OperatorClient, signal: AbortSignal): Promise<readonly AgentRoom[]> {
  const [{ agents }, usage] = await Promise.all([client.getAgents(signal), client.getUsage(signal)]);

  const offering = new Set(usage.filter((one) => one.active && !one.deactivated).map(({ id }) => id));
  return agents.filter(({ agent_info: info }) => offering.has(info.id.value)).map(roomOf);
}

function roomOf(agent: OperatorAgent): AgentRoom {
  const unreserved = (resources: readonly Resource[] = []): readonly Resource[] =>
    resources.filter(({ reservations = [] }) => reservations.length === 0);
  const [total, used] = [unreserved(agent.total_resources), unreserved(agent.allocated_resources)];
  const [, address, port] = /@\[?(.+?)\]?:(\d+)$/.exec(agent.pid ?? '') ?? [];

  return {
    host: agent.agent_info.hostname,
    cpus: sumOf(total, 'cpus') - sumOf(used, 'cpus'),
    mem: sumOf(total, 'mem') - sumOf(used, 'mem'),
    door: address === undefined ? null : { host: address, port: Number(port) },
  };
}
