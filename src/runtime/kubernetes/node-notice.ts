import { quote } from '../../base/shell-quote.ts';
import { exitStatusIn } from '../../protocol/task-exit.ts';
import { appIdOf } from '../http/marathon.ts';
import {
  currentFailureOf,
  firstNodeIdOf,
  liveTasksOf,
  type ShownApp,
  searchOf,
  UNFIT_AGENT,
} from './first-node-app.ts';

const HOSTS_SHOWN_MAX = 5;
const NO_NODE = 'Kubernetes has no ready node, so pods stay Pending.';

export const logCommandOf = (taskId: string): string => `dcos task log --completed ${quote(taskId)} stderr`;

/**
 * Tells the operator why no node is ready.
 * @param node the app of the first node, or `null` if Marathon has none
 */
export function explainMissingNode(controlPlane: string, node: ShownApp | null): string {
  if (node === null || node.instances === 0) {
    return [
      NO_NODE,
      'To add nodes, run: dcos package install kubernetes-node',
      `If you expected one, the log of ${controlPlane} says whether Marathon has refused it.`,
    ].join('\n');
  }

  const failures = failuresOf(node);
  const [task] = liveTasksOf(node);
  if (task !== undefined) {
    const state = `The first node is starting on ${task.host}. For its log, run: dcos task log ${quote(task.id)} stderr`;
    return [NO_NODE, ...failures, state].join('\n');
  }

  return [
    NO_NODE,
    ...failures,
    `The first node waits for an agent that can run it, with ${node.cpus} free CPUs and ${node.mem} MiB. It keeps trying.`,
    `To see what the agents offer, run: dcos marathon debug details ${appIdOf(firstNodeIdOf(controlPlane))}`,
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
