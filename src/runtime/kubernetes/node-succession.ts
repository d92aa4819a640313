import { exitStatusIn } from '../../protocol/task-exit.ts';
import { isRunning, type MarathonTask } from '../http/marathon.ts';
import { liveTasksOf, type ShownApp, UNFIT_AGENT } from './first-node-app.ts';
import type { KubeApi } from './kube-api.ts';
import { isOverdue, type NodeWorld } from './node-world.ts';

/*
 * While no node is ready, Kubernetes does not begin the five minutes after which it moves a dead node's pods. So the
 * successor cannot wait for Mesos. The silent node may be only cut off, so it is left alone, and one of the two goes later.
 */

const REPORTED_BY_AGENT = ['TASK_FAILED', 'TASK_GONE'];
/** The node's name in a pod that waits for one. */
const NO_NODE = '';

type Place = Pick<MarathonTask, 'host'>;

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

/**
 * Returns the living host on which a task of the app has ended, as in a reboot, while its Node is there to be continued.
 * Marathon records no failure for an unreachable task, and shows an older one for ever, so the host is asked too.
 */
export async function homeOf(app: ShownApp | null, { api, knock }: NodeWorld): Promise<string | null> {
  if (app === null) return null;

  // Marathon shows the task's end a moment before it has stored the failure.
  const ends = [...app.tasks, ...(app.lastTaskFailure ? [app.lastTaskFailure] : [])];
  const host = ends.find(({ state }) => REPORTED_BY_AGENT.includes(state))?.host;
  if (host === undefined || hasRefused(app, host)) return null;
  if (liveTasksOf(app).some((task) => task.host === host)) return host;

  const node = await api.readNode(nodeNameOf({ host }));
  return node !== null && (await knock(node.kubelet)) === 'refused' ? host : null;
}

function hasRefused({ lastTaskFailure: failure }: ShownApp, host: string): boolean {
  return failure?.host === host && UNFIT_AGENT.has(exitStatusIn(failure.message));
}

/** Whether pods wait for the node at its home, and a return there would end no others. */
export async function isAwaitedAt(home: string, app: ShownApp, { api }: NodeWorld): Promise<boolean> {
  const running = app.tasks.filter(isRunning);
  if (running.some(({ host }) => host === home)) return false;

  return (await api.hasWork(nodeNameOf({ host: home }))) && !(await haveWork(running, api));
}

/** Whether the end of this app would end no pod that matters, and keep none from running. */
export async function isIdle(
  app: ShownApp,
  { standing, home }: { readonly standing: Standing; readonly home: string | null },
  { api }: NodeWorld,
): Promise<boolean> {
  if (home !== null && (standing !== 'serving' || (await api.hasWork(NO_NODE)))) return false;

  const running = app.tasks.filter(isRunning);
  return !(await haveWork(home === null ? running : [...running, { host: home }], api));
}

async function haveWork(places: readonly Place[], api: KubeApi): Promise<boolean> {
  const answers = await Promise.all(places.map((place) => api.hasWork(nodeNameOf(place))));
  return answers.includes(true);
}

const nodeNameOf = ({ host }: Place): string => host.toLowerCase();
