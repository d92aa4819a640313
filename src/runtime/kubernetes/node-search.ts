import { hash } from 'node:crypto';
import * as z from 'zod';
import { exitStatusIn } from '../../protocol/task-exit.ts';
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

/*
 * Finds an agent for the first node. Marathon has no preferences, and would restart the node for ever on an agent that
 * lacks containerd. So the app's constraint changes, but only while the node has no task.
 */

/** Longer than Marathon's greatest delay between two starts, so that a node that crashes does not count as unplaced. */
export const UNPLACED_MS = 40_000;
/** After this time without any place, the agents that have refused get another try. */
export const RETRY_MS = 120_000;
const REFUSALS_MAX = 100;

const definitionSchema = z.looseObject({ constraints: z.array(z.array(z.string())) });

/**
 * Returns the app that Marathon should get, or `null` if it has the right one.
 * @param definition the node's app, as the control plane's package has rendered it
 * @param unplacedMs how long this version of the node's app has been without a task
 */
export function nextNodeApp(
  definition: string,
  controlPlane: ShownApp,
  node: ShownApp | null,
  unplacedMs: number,
): object | null {
  const wishes = wishesOf(controlPlane);
  const allowed = z.string().catch('').parse(controlPlane.env[HOSTS_VARIABLE]);
  const digest = hash('sha256', `${definition} ${allowed}`).slice(0, 16);

  const first: Search = { definition: digest, concessions: 0, refusals: [] };
  const current = node && searchOf(node);
  const isCurrent = node !== null && current?.definition === first.definition;
  const search = isCurrent ? nextSearch(current, node, wishes.length, unplacedMs) : first;
  if (search === null) return null;

  const refusing = search.refusals.filter(({ isAvoided }) => isAvoided).map(({ host }) => patternOf(host));
  const avoided = [...wishes.slice(search.concessions), ...refusing].map((pattern) => `(${pattern})`);
  const app = definitionSchema.parse(JSON.parse(definition));
  return {
    ...app,
    constraints: [...app.constraints, ...hostRule('LIKE', allowed), ...hostRule('UNLIKE', avoided.join('|'))],
    // Kubernetes has given the node up long before Mesos does.
    unreachableStrategy: { inactiveAfterSeconds: 0, expungeAfterSeconds: 0 },
    labels: { [SEARCH_LABEL]: JSON.stringify(search) },
  };
}

/** The hosts to keep off, in the order in which that is given up: all that have the keys, then those that use them. */
function wishesOf(controlPlane: ShownApp): readonly string[] {
  const withKeys = controlPlane.constraints.find(([field, rule]) => field === 'hostname' && rule === 'LIKE');
  const running = liveTasksOf(controlPlane).map(({ host }) => patternOf(host));

  return [withKeys?.[2] ?? '', running.toSorted().join('|')].filter((pattern) => pattern !== '');
}

function nextSearch(search: Search, node: ShownApp, wishCount: number, unplacedMs: number): Search | null {
  if (node.instances === 0 || liveTasksOf(node).length > 0) return null;

  const failure = currentFailureOf(node);
  const code = exitStatusIn(failure?.message ?? '');
  if (failure && code !== null && UNFIT_AGENT.has(code)) {
    const others = search.refusals.filter(({ host }) => host !== failure.host);
    const refusal = { host: failure.host, taskId: failure.taskId, code, isAvoided: true };
    return { ...search, refusals: [...others, refusal].slice(-REFUSALS_MAX) };
  }

  if (search.concessions < wishCount)
    return unplacedMs < UNPLACED_MS ? null : { ...search, concessions: search.concessions + 1 };

  if (unplacedMs < RETRY_MS) return null;
  return {
    ...search,
    concessions: 0,
    refusals: search.refusals.map((one) => ({ ...one, isAvoided: false })),
  };
}

function hostRule(operator: 'LIKE' | 'UNLIKE', pattern: string): readonly string[][] {
  return pattern === '' ? [] : [['hostname', operator, pattern]];
}

function patternOf(host: string): string {
  return host.replaceAll(/[^\w-]/g, '\\$&');
}
