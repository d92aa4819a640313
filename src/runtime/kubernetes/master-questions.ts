import { MINUTE_MS } from '../../base/duration.ts';
import type { Clock, HttpTransport } from '../../base/ports.ts';
import { createOperatorClient, type OperatorClient } from '../../mesos/operator-client.ts';
import type { OperatorAgent } from '../../mesos/operator-types.ts';
import { givenOptions } from '../../protocol/options/option-sources.ts';
import type { Door } from '../http/knock.ts';
import { createLogger } from '../log/logger.ts';
import { createEnsembles, mastersOf } from '../state/ensembles.ts';
import { freeRoomOf, type Size } from './free-room.ts';

const TIMEOUT_MS = 4_000;
/** The lists of a large cluster's agents cost its master some work. */
const AGENTS_KEPT_MS = 20_000;
const GONE_KEPT_MS = MINUTE_MS;

/** What an agent could offer to Marathon. */
export interface AgentRoom extends Size {
  readonly host: string;
  /** Where the agent listens, if the master says so. */
  readonly door: Door | null;
}

/** What a control plane asks the Mesos master about its nodes. */
export interface MasterQuestions {
  /** Lists the agents that the master offers. */
  readonly readAgents: () => Promise<readonly AgentRoom[]>;
  /** Lists the IDs of the agents that are marked gone. */
  readonly readGoneAgents: () => Promise<readonly string[]>;
  readonly readTaskStates: (taskId: string) => Promise<readonly string[]>;
}

/** @param master as the option `master` takes it */
export function createMasterQuestions(
  master: string,
  ports: { readonly transport: HttpTransport; readonly clock: Clock },
): MasterQuestions {
  const connect = (): OperatorClient =>
    createOperatorClient({ ...ports, masters: { next: (signal) => findMasters(master, signal) } });
  let client = connect();

  const ask = async <T>(question: (signal: AbortSignal) => Promise<T>): Promise<T> => {
    try {
      return await question(AbortSignal.timeout(TIMEOUT_MS));
    } catch (error) {
      // The client keeps to its last leader, whose silence would use up the time of every question.
      client = connect();
      throw error;
    }
  };

  return {
    readAgents: keptFor(AGENTS_KEPT_MS, ports.clock, () => ask((signal) => readAgents(client, signal))),
    readGoneAgents: keptFor(GONE_KEPT_MS, ports.clock, () => ask((signal) => client.getGoneAgents(signal))),
    readTaskStates: (taskId) => ask((signal) => client.getTaskStates(taskId, signal)),
  };
}

/** The leader is looked up only when it has changed, so no session with ZooKeeper is kept. */
async function findMasters(master: string, signal: AbortSignal): Promise<readonly string[]> {
  const log = createLogger({ level: 'silent' });
  const { masterUrls } = givenOptions({ argv: [`--master=${master}`], environment: {}, file: null });
  const ensembles = createEnsembles(TIMEOUT_MS, null, log);

  try {
    return await mastersOf({ masterUrls: masterUrls ?? [], masterCaFile: null }, ensembles, log).next(signal);
  } finally {
    await ensembles.close();
  }
}

/** A failure is kept too. */
function keptFor<T>(keptMs: number, clock: Clock, read: () => Promise<T>): () => Promise<T> {
  let last: { readonly answer: Promise<T>; readonly atMs: number } | null = null;

  return () => {
    const atMs = clock.monotonicMs();
    if (last === null || atMs - last.atMs >= keptMs) last = { answer: read(), atMs };

    return last.answer;
  };
}

async function readAgents(client: OperatorClient, signal: AbortSignal): Promise<readonly AgentRoom[]> {
  const { agents } = await client.getAgents(signal);
  const usage = await client.getUsage(signal);

  const offering = new Set(usage.filter((one) => one.active && !one.deactivated).map(({ id }) => id));
  return agents.filter(({ agent_info: info }) => offering.has(info.id.value)).map(roomOf);
}

function roomOf(agent: OperatorAgent): AgentRoom {
  const [, address, port] = /@\[?(.+?)\]?:(\d+)$/.exec(agent.pid ?? '') ?? [];

  return {
    ...freeRoomOf(agent.total_resources, agent.allocated_resources ?? []),
    host: agent.agent_info.hostname,
    door: address === undefined ? null : { host: address, port: Number(port) },
  };
}
