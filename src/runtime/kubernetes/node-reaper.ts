import { isTerminal } from '../../mesos/terminal-states.ts';
import type { KubeNode } from './kube-api.ts';
import { isOverdue, type NodeWorld, reportingOnce } from './node-world.ts';

const PAUSE_MS = 10_000;

/**
 * Deletes the Node of a task that could not do so itself. Kubernetes then replaces its pods, also those of a StatefulSet,
 * which must never run twice. So a host that is merely unreachable keeps its Node.
 */
export class NodeReaper {
  readonly #world: NodeWorld;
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

    for (const heartbeat of overdue) {
      const node = await api.readNode(heartbeat.node);
      if (node?.taskId == null || !(await this.#hasEnded(node.taskId, node))) continue;

      // A successor on that host takes the same name, and either the same object or a new one.
      if (await api.deleteNode(node))
        say(`deleted the Node ${node.name}, because its task ${node.taskId} has ended`);
    }
  }

  async #hasEnded(taskId: string, { name, kubelet }: KubeNode): Promise<boolean> {
    const { master, knock } = this.#world;
    const states = await master.readTaskStates(taskId);
    if (states.length > 0 && states.every(isTerminal)) return (await knock(kubelet)) !== 'accepted';
    if (states.some((state) => state !== 'TASK_UNREACHABLE')) return false;

    // A host that returns empty reports nothing about its tasks. The master may also hide a task, so the host must answer.
    const isAgentBack = (await master.readAgents()).some(({ host }) => host.toLowerCase() === name);
    return isAgentBack && (await knock(kubelet)) === 'refused';
  }
}
