import * as z from 'zod';
import { jsonOf } from '../../base/body.ts';
import { MINUTE_MS } from '../../base/duration.ts';
import { conditionsSchema, readinessOf } from '../kubernetes/node-readiness.ts';
import { recall, remember } from './kubectl-cache.ts';
import { getRaw, type KubectlCall } from './kubectl-call.ts';

/* What `dcos kubectl` learns about the Nodes, at a cost that does not grow with each of them. */

export interface Nodes {
  readonly hasReady: boolean;
  /** The names of those whose kubelet has stopped reporting. */
  readonly unreachable: readonly string[];
  readonly hasMore: boolean;
}

export const FIRST_NODES = '/api/v1/nodes?limit=10';
/** kube-apiserver answers this from its cache. */
const ALL_NODES = '/api/v1/nodes?resourceVersion=0';
const SURVEY_EVERY_MS = MINUTE_MS;
const SURVEY_MS_MAX = 3_000;
const TOPIC = 'node-survey';
/** With this taint, an operator has already said that the host is off. */
const OUT_OF_SERVICE = 'node.kubernetes.io/out-of-service';

const nodeSchema = z.object({
  metadata: z.object({ name: z.string() }),
  spec: z.object({ taints: z.array(z.object({ key: z.string() })).optional() }).optional(),
  status: z.object({ conditions: conditionsSchema }),
});
const listSchema = z.object({
  metadata: z.object({ continue: z.string().optional() }),
  items: z.array(nodeSchema),
});

/** Returns `null` for anything but a list, such as the empty output of a user who may not list Nodes. */
export function parseNodes(text: string): Nodes | null {
  const { data: list } = listSchema.safeParse(jsonOf(text));
  if (list === undefined) return null;

  const unreachable = list.items
    .filter(({ status }) => readinessOf(status.conditions) === 'Unknown')
    .filter(({ spec }) => !spec?.taints?.some(({ key }) => key === OUT_OF_SERVICE));
  return {
    hasReady: list.items.some(({ status }) => readinessOf(status.conditions) === 'True'),
    unreachable: unreachable.map(({ metadata }) => metadata.name),
    hasMore: Boolean(list.metadata.continue),
  };
}

/** The API cannot select by readiness, so the rest of a large cluster is read only now and then. */
export async function findUnreachable(
  call: KubectlCall,
  url: string,
  first: Nodes,
): Promise<readonly string[]> {
  if (!first.hasMore || !(await takeTurn(call))) return first.unreachable;

  const all = await getRaw(call, url, ALL_NODES, AbortSignal.timeout(SURVEY_MS_MAX));
  return (parseNodes(all?.stdout ?? '') ?? first).unreachable;
}

async function takeTurn(call: KubectlCall): Promise<boolean> {
  const nowMs = call.clock.wallMs();
  const lastMs = await recall(call, TOPIC);
  if (typeof lastMs === 'number' && Math.abs(nowMs - lastMs) < SURVEY_EVERY_MS) return false;

  return await remember(call, TOPIC, nowMs);
}
