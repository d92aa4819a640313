import { isRunning, type MarathonTask } from '../http/marathon.ts';
import type { ShownApp } from './first-node-app.ts';
import { isOverdue, type NodeWorld } from './node-world.ts';

/*
 * While no node is ready, Kubernetes does not begin the five minutes after which it moves a dead node's pods. So the
 * successor cannot wait for Mesos. The silent node may be only cut off, so it is left alone, and one of the two goes later.
 */

export type Standing = 'serving' | 'silent' | 'absent';

/** `absent` also stands for a node that starts, and for one that is not ready although its kubelet answers. */
export async function standingOf(app: ShownApp | null, world: NodeWorld): Promise<Standing> {
  const tasks = app?.tasks.filter(isRunning) ?? [];
  const standings = await Promise.all(tasks.map((task) => standingOfTask(task, world)));

  if (standings.includes('serving')) return 'serving';
  return standings.includes('silent') ? 'silent' : 'absent';
}

async function standingOfTask(task: MarathonTask, { api, clock, knock }: NodeWorld): Promise<Standing> {
  const node = await api.readNode(nodeNameOf(task));
  // An earlier task on that host may have left its Node.
  if (node === null || (node.taskId ?? task.id) !== task.id) return 'absent';

  const heartbeats = await api.readHeartbeats(node.name);
  const isLate = heartbeats.some((heartbeat) => isOverdue(heartbeat, clock));
  if (isLate && (await knock(node.kubelet)) !== 'accepted') return 'silent';
  return node.isReady ? 'serving' : 'absent';
}

/** Whether the end of this app would end no pod that matters. */
export async function isIdle(app: ShownApp, { api }: NodeWorld): Promise<boolean> {
  const haveWork = await Promise.all(
    app.tasks.filter(isRunning).map((task) => api.hasWork(nodeNameOf(task))),
  );

  return !haveWork.includes(true);
}

const nodeNameOf = ({ host }: MarathonTask): string => host.toLowerCase();
