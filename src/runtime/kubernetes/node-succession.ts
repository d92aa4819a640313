import { exitStatusIn } from '../../protocol/task-exit.ts';
import { isRunning, type MarathonTask } from '../http/marathon.ts';
import { type ShownApp, UNFIT_AGENT } from './first-node-app.ts';
import { isOverdue, type NodeWorld } from './node-world.ts';

/*
 * While no node is ready, Kubernetes does not begin the five minutes after which it moves a dead node's pods. So the
 * successor cannot wait for Mesos. The silent node may be only cut off, so it is left alone, and one of the two goes later.
 */

const REPORTED_BY_AGENT = ['TASK_FAILED', 'TASK_GONE'];
/** The node's name in a pod that waits for one. */
const NO_NODE = '';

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

/** Whether the app's last task has ended on a host that lives, as after a reboot. Local volumes may wait there for it. */
export function mayReturn(app: ShownApp | null): boolean {
  const failure = app?.lastTaskFailure;
  // Marathon shows the task's end a moment before it has stored the failure.
  const ends = failure ? [failure] : (app?.tasks ?? []);
  const isUnfit = UNFIT_AGENT.has(exitStatusIn(failure?.message ?? ''));

  return !isUnfit && ends.some(({ state }) => REPORTED_BY_AGENT.includes(state));
}

/** Whether the end of this app would end no pod that matters, and keep none from running. */
export async function isIdle(app: ShownApp, standing: Standing, { api }: NodeWorld): Promise<boolean> {
  if (mayReturn(app) && (standing !== 'serving' || (await api.hasWork(NO_NODE)))) return false;

  const haveWork = await Promise.all(
    app.tasks.filter(isRunning).map((task) => api.hasWork(nodeNameOf(task))),
  );
  return !haveWork.includes(true);
}

const nodeNameOf = ({ host }: MarathonTask): string => host.toLowerCase();
