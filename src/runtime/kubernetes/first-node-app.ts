import * as z from 'zod';
import { jsonOf } from '../../base/body.ts';
import { tasksSchema } from '../http/marathon.ts';

/*
 * A package is one Marathon app, so the control plane creates a second one for its first node. All that is known about
 * that node is in this app. So every copy of the control plane comes to the same decision, and `dcos kubectl` can tell it.
 */

/** The variable of the control plane's app that holds the node's app. It is empty if no node is wanted. */
export const DEFINITION_VARIABLE = 'FIRST_NODE_APP';
/** The variable that holds the pattern of the node's hosts. A template cannot escape it for the definition. */
export const HOSTS_VARIABLE = 'FIRST_NODE_HOSTS';
export const SEARCH_LABEL = 'ETCD_MESOS_SEARCH';

export const firstNodeIdOf = (controlPlane: string): string => `${controlPlane}-first-node`;

/** The node and its successor take turns with two apps, because a change of one app's place would end its task. */
export const nodeIdsOf = (controlPlane: string): readonly [string, string] => [
  firstNodeIdOf(controlPlane),
  `${controlPlane}-next-node`,
];

/** The exit codes with which `node.sh` says that its agent cannot run a node, and their meanings. */
export const UNFIT_AGENT: ReadonlyMap<number | null, string> = new Map([
  [3, 'lacks something that a node needs, such as containerd, runc, the CNI plugins or jq'],
  [4, 'lacks the keys of this Kubernetes for nodes, which etcd-mesos deliver copies'],
  [5, 'already has a Kubernetes node'],
]);

const searchSchema = z.object({
  /** A hash of the definition, because Marathon shows another app than it was sent. */
  definition: z.string(),
  /** How many of the wishes for the node's place have been given up. */
  concessions: z.int().nonnegative(),
  /** The only host that the app admits, because pods wait there for the node. */
  home: z.string().optional(),
  /** The agents that could not run the node. One that is not avoided gets another try. */
  refusals: z.array(
    z.object({ host: z.string(), taskId: z.string(), code: z.int(), isAvoided: z.boolean() }),
  ),
});
export type Search = z.infer<typeof searchSchema>;

export const shownAppSchema = z.object({
  app: z.object({
    instances: z.int(),
    cpus: z.number(),
    mem: z.number(),
    version: z.string(),
    versionInfo: z.object({ lastConfigChangeAt: z.string().optional() }).nullish(),
    env: z.record(z.string(), z.unknown()).default({}),
    labels: z.record(z.string(), z.string()).default({}),
    constraints: z.array(z.array(z.string())).default([]),
    upgradeStrategy: z.object({ minimumHealthCapacity: z.number() }).nullish(),
    tasks: z.array(
      tasksSchema.shape.tasks.element.extend({
        healthCheckResults: z.array(z.object({ alive: z.boolean() }).nullable()).default([]),
      }),
    ),
    lastTaskFailure: z
      .object({
        taskId: z.string(),
        host: z.string(),
        state: z.string().default(''),
        message: z.string().default(''),
        version: z.string(),
      })
      .nullish(),
  }),
});
export type ShownApp = z.infer<typeof shownAppSchema>['app'];

/** Returns `null` for an app that no control plane has created. */
export function searchOf({ labels }: ShownApp): Search | null {
  return searchSchema.safeParse(jsonOf(labels[SEARCH_LABEL] ?? '')).data ?? null;
}

export function liveTasksOf({ tasks }: ShownApp): ShownApp['tasks'] {
  return tasks.filter(({ state }) => ['TASK_STAGING', 'TASK_STARTING', 'TASK_RUNNING'].includes(state));
}

/** Marathon keeps showing the failure of an earlier version. */
export function currentFailureOf({ lastTaskFailure, version }: ShownApp): ShownApp['lastTaskFailure'] {
  return lastTaskFailure?.version === version ? lastTaskFailure : null;
}
