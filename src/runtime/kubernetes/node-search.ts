import { hash } from 'node:crypto';
import { posix } from 'node:path';
import * as z from 'zod';
import { exitStatusIn } from '../../protocol/task-exit.ts';
import { constraintsSchema, hostPatternIn, isRunning } from '../http/marathon.ts';
import {
  currentFailureOf,
  HOSTS_VARIABLE,
  liveTasksOf,
  SEARCH_LABEL,
  type Search,
  type ShownApp,
  searchOf,
  UNFIT_AGENT,
} from './first-node-app.ts';
import { fits, type Size } from './free-room.ts';
import type { AgentRoom } from './master-questions.ts';

/*
 * Finds an agent for the first node. Marathon has no preferences, and would restart the node for ever on an agent that
 * lacks containerd. So the app's constraint changes, but only while that ends no pod.
 */

/** Longer than Marathon's greatest delay between two starts, so that a node that crashes does not count as unplaced. */
export const UNPLACED_MS = 40_000;
/** After this time without any place, the agents that have refused get another try. */
export const RETRY_MS = 120_000;
/** Marathon has some reason of its own if it leaves an agent with room unused for so long, such as a port. */
export const UNUSED_ROOM_MS = 600_000;
const REFUSALS_MAX = 100;

const definitionSchema = z.looseObject({
  id: z.string(),
  cpus: z.number(),
  mem: z.number(),
  constraints: constraintsSchema,
  secrets: z.record(z.string(), z.object({ source: z.string() })).default({}),
});
type Definition = z.infer<typeof definitionSchema>;

export interface Surroundings {
  /** The ID of the node's app, with its leading slash. */
  readonly id: string;
  /** How long this version of the node's app has been without a task. */
  readonly unplacedMs: number;
  /** For each scheduler of an etcd, the pattern of the agents that have its keys. An empty one stands for all. */
  readonly schedulerHosts: readonly string[];
  /** For a successor, the hosts that have fallen silent. Mesos offers them for minutes. */
  readonly silentHosts: readonly string[];
  /** The host where the node's task has ended, if pods are still bound to it. */
  readonly home: string | null;
  /** Resolves with `null` if the master does not tell. */
  readonly readAgents: () => Promise<readonly AgentRoom[] | null>;
}

/** Where the node may run, and which hosts it keeps off, in the order in which that is given up. */
interface Wishes {
  readonly allowed: string;
  readonly avoided: readonly string[];
  /** These are never accepted. */
  readonly silentHosts: readonly string[];
}

/**
 * Returns the app that Marathon should get, or `null` if it has the right one.
 * @param definition the node's app, as the control plane's package has rendered it
 */
export async function nextNodeApp(
  definition: string,
  controlPlane: ShownApp,
  node: ShownApp | null,
  surroundings: Surroundings,
): Promise<object | null> {
  const wishes = wishesOf(controlPlane, surroundings);
  const { allowed } = wishes;
  const digest = hash('sha256', `${definition} ${allowed}`).slice(0, 16);
  const app = definitionSchema.parse(JSON.parse(definition));

  const current = node && searchOf(node);
  const isCurrent = node !== null && current?.definition === digest;
  const search = isCurrent
    ? await nextSearch(current, node, wishes, surroundings)
    : await firstSearch(digest, app, wishes, surroundings);
  if (search === null) return null;

  const rules =
    search.home === undefined
      ? [...hostRule('LIKE', allowed), ...hostRule('UNLIKE', avoidedBy(search, wishes))]
      : hostRule('LIKE', patternOf(search.home));
  return {
    ...renamed(app, surroundings.id.slice(1)),
    constraints: [...app.constraints, ...rules],
    labels: { [SEARCH_LABEL]: JSON.stringify(search) },
  };
}

/** DC/OS shows an app only the secrets in the folder of its own name, or of a group that it is in. */
function renamed(app: Definition, id: string): Definition {
  const secrets = Object.entries(app.secrets).map(([name, { source }]) => {
    const isOwn = posix.dirname(source) === app.id;
    return [name, { source: isOwn ? posix.join(id, posix.basename(source)) : source }] as const;
  });

  return { ...app, id, secrets: Object.fromEntries(secrets) };
}

/** The node first accepts the keys of a scheduler, then those of the control plane, and at last its task. */
function wishesOf(controlPlane: ShownApp, { schedulerHosts, silentHosts }: Surroundings): Wishes {
  const schedulers = schedulerHosts.filter((pattern) => pattern !== '');
  const running = liveTasksOf(controlPlane).map(({ host }) => patternOf(host));
  const avoided = [
    schedulers.toSorted().join('|'),
    hostPatternIn(controlPlane.constraints),
    running.toSorted().join('|'),
  ];

  return {
    allowed: z.string().catch('').parse(controlPlane.env[HOSTS_VARIABLE]),
    avoided: avoided.filter((pattern) => pattern !== ''),
    silentHosts,
  };
}

function avoidedBy({ concessions, refusals }: Search, { avoided, silentHosts }: Wishes): string {
  const refusing = refusals.filter(({ isAvoided }) => isAvoided).map(({ host }) => host);
  const unusable = [...refusing, ...silentHosts].map(patternOf);
  return [...avoided.slice(concessions), ...unusable].map((pattern) => `(${pattern})`).join('|');
}

/** Pods wait for a successor, so it takes the best place that has room now. */
async function firstSearch(
  definition: string,
  size: Size,
  wishes: Wishes,
  { readAgents }: Surroundings,
): Promise<Search> {
  const first: Search = { definition, concessions: 0, refusals: [] };
  if (wishes.silentHosts.length === 0) return first;

  const agents = await readAgents();
  const searches = [first, ...wishes.avoided.map((_, at) => ({ ...first, concessions: at + 1 }))];
  return searches.find((search) => hasRoom(agents, size, search, wishes)) ?? first;
}

async function nextSearch(
  search: Search,
  node: ShownApp,
  wishes: Wishes,
  { unplacedMs, home, readAgents }: Surroundings,
): Promise<Search | null> {
  if (node.instances === 0) return null;

  const failure = currentFailureOf(node);
  const isAwaited = home !== null && failure?.host === home;
  // Marathon starts the next task within seconds, on any agent.
  if (isAwaited && search.home !== home && !liveTasksOf(node).some(({ host }) => host === home))
    return { ...search, home };
  if (node.tasks.some(isRunning)) return null;

  const code = exitStatusIn(failure?.message ?? '');
  const isUnfit = failure && code !== null && UNFIT_AGENT.has(code);

  if (search.home !== undefined) {
    const isGivenUp = (failure && !isAwaited) || unplacedMs >= UNPLACED_MS;
    return isGivenUp ? { ...search, home: undefined } : null;
  }

  // No pods wait for the node, so a better place costs nothing now.
  const anew: Search = { ...search, concessions: 0 };
  const mayMove = failure && !isUnfit && !isAwaited && search.concessions > 0;
  if (mayMove && hasRoom(await readAgents(), node, anew, wishes)) return anew;
  if (liveTasksOf(node).length > 0) return null;

  if (isUnfit) {
    const others = search.refusals.filter(({ host }) => host !== failure.host);
    const refusal = { host: failure.host, taskId: failure.taskId, code, isAvoided: true };
    return { ...search, refusals: [...others, refusal].slice(-REFUSALS_MAX) };
  }

  if (unplacedMs < UNPLACED_MS) return null;
  if (search.concessions < wishes.avoided.length) {
    const isRoomLeft = hasRoom(await readAgents(), node, search, wishes);
    const patienceMs = isRoomLeft === null ? RETRY_MS : isRoomLeft ? UNUSED_ROOM_MS : UNPLACED_MS;
    return unplacedMs < patienceMs ? null : { ...search, concessions: search.concessions + 1 };
  }

  if (unplacedMs < RETRY_MS) return null;
  return {
    ...search,
    concessions: 0,
    refusals: search.refusals.map((one) => ({ ...one, isAvoided: false })),
  };
}

/** Whether an agent that this search admits could run the node, or `null` if that is not known. */
function hasRoom(
  agents: readonly AgentRoom[] | null,
  node: Size,
  search: Search,
  wishes: Wishes,
): boolean | null {
  const [allowed, avoided] = [wholeNameOf(wishes.allowed || '.*'), wholeNameOf(avoidedBy(search, wishes))];
  if (agents === null || allowed === null || avoided === null) return null;

  return agents.some((agent) => fits(agent, node) && allowed.test(agent.host) && !avoided.test(agent.host));
}

/** Returns `null` for a pattern that only Java understands. */
function wholeNameOf(pattern: string): RegExp | null {
  try {
    return new RegExp(`^(?:${pattern})$`);
  } catch {
    return null;
  }
}

function hostRule(operator: 'LIKE' | 'UNLIKE', pattern: string): readonly string[][] {
  return pattern === '' ? [] : [['hostname', operator, pattern]];
}

function patternOf(host: string): string {
  return host.replaceAll(/[^\w-]/g, '\\$&');
}
