import { lookup } from 'node:dns/promises';
import { lineOf } from '../../base/shell-quote.ts';
import { askDcos, type DcosCluster } from '../http/admin-router.ts';
import { knock } from '../http/knock.ts';
import { isStaging, type MarathonTask } from '../http/marathon.ts';

/* Until Mesos gives a dead host up, Marathon keeps its tasks, and Mesos offers it for new ones. */

/** How the operator gets Marathon past a dead host. */
export interface DeadHostCommands {
  /** Makes Mesos stop offering an agent. Unlike marking it as gone, this keeps a member's volume, and can be undone. */
  deactivate(agentId: string): string;
  reactivate(agentId: string): string;
  /** Makes Marathon forget a task, and start another. */
  wipe(taskId: string): string;
}

export const DCOS_COMMANDS: DeadHostCommands = {
  deactivate: (agentId) => lineOf(['dcos', 'node', 'deactivate', agentId]),
  reactivate: (agentId) => lineOf(['dcos', 'node', 'reactivate', agentId]),
  wipe: (taskId) => lineOf(['dcos', 'marathon', 'task', 'stop', '--wipe', taskId]),
};

const SILENCE_MS = 3_000;

/** A wipe alone frees room on the dead host, where the next task may then go. */
export function deadHostAdvice(silent: readonly MarathonTask[], commands = DCOS_COMMANDS): string {
  const steps = silent.flatMap(({ id, host, slaveId = 'AGENT_ID' }) => [
    `If ${host} is down, run: ${commands.deactivate(slaveId)} && ${commands.wipe(id)}`,
    `Once it is back, run: ${commands.reactivate(slaveId)}`,
  ]);
  return [
    'Marathon waits for a dead host, and even sends it new tasks, until Mesos gives it up. That takes five minutes on DC/OS.',
    ...steps,
  ].join('\n');
}

export function describeStalled(stalled: readonly MarathonTask[]): string {
  const hosts = [...new Set(stalled.map(({ host }) => host))].join(' and ');
  return `Marathon is starting a task on ${hosts}, from where no answer comes`;
}

/** Returns the tasks that stage on a silent host. */
export async function findStalled(
  tasks: readonly MarathonTask[],
  cluster: DcosCluster | null,
): Promise<readonly MarathonTask[]> {
  return await findSilent(tasks.filter(isStaging), cluster);
}

/** @param cluster `null` on plain Marathon */
export async function findSilent(
  tasks: readonly MarathonTask[],
  cluster: DcosCluster | null,
): Promise<readonly MarathonTask[]> {
  const isSilent = await Promise.all(tasks.map((task) => isHostSilent(task, cluster)));
  return tasks.filter((_, at) => isSilent[at]);
}

/** From outside the cluster's network, every host is silent, unless the Admin Router asks it. */
async function isHostSilent(task: MarathonTask, cluster: DcosCluster | null): Promise<boolean> {
  const witnesses = [isSilentFromHere(task), ...(cluster === null ? [] : [isSilentForRouter(task, cluster)])];

  return await new Promise((resolve) => {
    for (const witness of witnesses) void witness.then((isSilent) => isSilent || resolve(false));
    void Promise.all(witnesses).then((all) => resolve(all.every(Boolean)));
  });
}

async function isSilentFromHere({ host, ports: [port = 0] }: MarathonTask): Promise<boolean> {
  // That this machine does not know an agent's name says nothing about the agent.
  const found = await lookup(host).catch(() => null);
  return found !== null && (await knock({ host: found.address, port }, SILENCE_MS)) === 'silent';
}

async function isSilentForRouter({ slaveId }: MarathonTask, cluster: DcosCluster): Promise<boolean> {
  if (slaveId === undefined) return true;

  const path = `/agent/${encodeURIComponent(slaveId)}/health`;
  const request = { method: 'GET', path, headers: {}, timeoutMs: SILENCE_MS } as const;
  const answer = await askDcos(cluster, request, ({ reason }) => new Error(reason)).catch(() => null);
  return answer?.status !== 200;
}
