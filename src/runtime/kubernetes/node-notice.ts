import { quote } from '../../base/shell-quote.ts';
import { exitStatusIn } from '../../protocol/task-exit.ts';
import { deadHostAdvice, describeStalled } from '../dcos/dead-hosts.ts';
import { appIdOf, type MarathonTask } from '../http/marathon.ts';
import { currentFailureOf, liveTasksOf, type ShownApp, searchOf, UNFIT_AGENT } from './first-node-app.ts';

const HOSTS_SHOWN_MAX = 5;
const NO_NODE = 'Kubernetes has no ready node, so pods stay Pending.';

export const logCommandOf = (taskId: string): string => `dcos task log --completed ${quote(taskId)} stderr`;

/** Kubernetes keeps a StatefulSet's pods until their Node is deleted, so that none runs twice. */
export function explainUnreachable(names: readonly string[]): string {
  const [first = ''] = names;
  if (names.length === 1) {
    return [
      `The Node ${first} is unreachable, and may still run pods.`,
      `Once you know that its host is off, this frees a StatefulSet’s pods: dcos kubectl delete node ${quote(first)}`,
    ].join('\n');
  }

  const more = names.length > HOSTS_SHOWN_MAX ? ` and ${names.length - HOSTS_SHOWN_MAX} more` : '';
  return [
    `The Nodes ${names.slice(0, HOSTS_SHOWN_MAX).join(', ')}${more} are unreachable, and may still run pods.`,
    'For each whose host you know to be off, this frees a StatefulSet’s pods: dcos kubectl delete node NAME',
  ].join('\n');
}

export type NodeApp = ShownApp & { readonly id: string };

/** What is known of dead hosts. */
interface Silences {
  /** The names of Nodes. */
  readonly unreachable: readonly string[];
  readonly stalled: readonly MarathonTask[];
}

/**
 * Tells the operator why no node is ready.
 * @param node the app of the first node, or `null` if Marathon has none
 */
export function explainMissingNode(
  controlPlane: string,
  node: NodeApp | null,
  { unreachable, stalled }: Silences = { unreachable: [], stalled: [] },
): string {
  if (node === null || node.instances === 0) {
    return [
      NO_NODE,
      'To add nodes, run: dcos package install kubernetes-node',
      `If you expected one, the log of ${controlPlane} says whether Marathon has refused it.`,
    ].join('\n');
  }

  if (stalled.length > 0)
    return [NO_NODE, `${describeStalled(stalled)}.`, deadHostAdvice(stalled)].join('\n');

  const [task] = liveTasksOf(node);
  // A Node has the name of its host.
  if (task?.state === 'TASK_RUNNING' && unreachable.includes(task.host.toLowerCase())) return NO_NODE;

  const failures = failuresOf(node);
  if (task !== undefined) {
    const state = `The first node is starting on ${task.host}. For its log, run: dcos task log ${quote(task.id)} stderr`;
    return [NO_NODE, ...failures, state].join('\n');
  }

  return [
    NO_NODE,
    ...failures,
    `The first node waits for an agent that can run it, with ${node.cpus} free CPUs and ${node.mem} MiB. It keeps trying.`,
    `To see what the agents offer, run: dcos marathon debug details ${appIdOf(node.id)}`,
  ].join('\n');
}

/** One line for each cause, with the log of the last task that met it. */
function failuresOf(node: ShownApp): readonly string[] {
  const last = currentFailureOf(node);
  const earlier = (searchOf(node)?.refusals ?? []).filter(({ host }) => host !== last?.host);
  const failures = [
    ...earlier.map((one) => ({ ...one, cause: UNFIT_AGENT.get(one.code) })),
    ...(last ? [{ ...last, cause: UNFIT_AGENT.get(exitStatusIn(last.message)) }] : []),
  ];

  return [...Map.groupBy(failures, ({ cause }) => cause)].map(([cause, group]) => {
    const hosts = group.map(({ host }) => host).slice(-HOSTS_SHOWN_MAX);
    const subject = hosts.length === 1 ? `The agent ${hosts[0]}` : `Each of the agents ${hosts.join(', ')}`;
    const what = cause ?? `has ended the node: ${last?.message}`;
    return `${subject} ${what}. For details, run: ${logCommandOf(group.at(-1)?.taskId ?? '')}`;
  });
}
