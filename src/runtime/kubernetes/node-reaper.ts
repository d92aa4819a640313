import { isTerminal } from '../../mesos/terminal-states.ts';
import type { KubeNode } from './kube-api.ts';
import { isOverdue, type NodeWorld, reportingOnce } from './node-world.ts';

const PAUSE_MS = 10_000;
/** On a host that lives, Marathon may start the next node, which then continues the Node with its pods. */
export const RETURN_MS_MAX = 60_000;

type End = 'unknown' | 'with-host' | 'on-living-host';

/**
 * Deletes the Node of a task that could not do so itself. Kubernetes then replaces its pods, also those of a StatefulSet,
 * which must never run twice. So a host that is merely unreachable keeps its Node.
 */
export class NodeReaper {
  readonly #world: NodeWorld;
  /** When each ended task was first seen, by its ID. */
  #endedAtMs: ReadonlyMap<string, number> = new Map();
  readonly step: () => Promise<void>;

  constructor(world: NodeWorld) {
    this.#world = world;
    this.step = reportingOnce(
      () => this.#reap(),
      (problem) => world.say(`cannot look for dead nodes: ${problem}`),
    );
  }

  /** It may be ended at any moment. */
  async run(): Promise<never> {
    for (;;) {
      await this.#world.clock.sleep(PAUSE_MS);
      await this.step();
    }
  }

  async #reap(): Promise<void> {
    const { api, clock, say } = this.#world;
    const overdue = (await api.readHeartbeats()).filter((heartbeat) => isOverdue(heartbeat, clock));
    const endedAtMs = new Map<string, number>();

    for (const heartbeat of overdue) {
      const node = await api.readNode(heartbeat.node);
      if (node?.taskId == null) continue;

      const end = await this.#endOf(node.taskId, node);
      if (end === 'unknown') continue;

      const sinceMs = this.#endedAtMs.get(node.taskId) ?? clock.monotonicMs();
      endedAtMs.set(node.taskId, sinceMs);
      if (end === 'on-living-host' && clock.monotonicMs() - sinceMs < RETURN_MS_MAX) continue;

      // A successor on that host takes the same name, and either the same object or a new one.
      if (await api.deleteNode(node))
        say(`deleted the Node ${node.name}, because its task ${node.taskId} has ended`);
    }

    this.#endedAtMs = endedAtMs;
  }

  async #endOf(taskId: string, { name, agentId, kubelet }: KubeNode): Promise<End> {
    const { master, knock } = this.#world;
    const answer = await knock(kubelet);
    if (answer === 'accepted') return 'unknown';

    const states = await master.readTaskStates(taskId);
    if (states.length > 0 && states.every(isTerminal))
      return answer === 'refused' ? 'on-living-host' : 'with-host';
    if (states.some((state) => state !== 'TASK_UNREACHABLE')) return 'unknown';

    // A host that returns empty reports nothing about its tasks. The master may also hide a task, so the host must answer.
    const isBack =
      answer === 'refused' && (await master.readAgents()).some(({ host }) => host.toLowerCase() === name);
    if (isBack) return 'on-living-host';

    // A new leader knows no task of a silent agent, but its registry still has the agents that are gone.
    const isGone =
      states.length === 0 && agentId !== null && (await master.readGoneAgents()).includes(agentId);
    return isGone ? 'with-host' : 'unknown';
  }
}
