import { appIdOf, appOf, isRunning, isStaging, type MarathonTask } from '../http/marathon.ts';
import { deadHostAdvice, describeStalled, findStalled } from './dead-hosts.ts';
import { recall, remember } from './kubectl-cache.ts';
import type { KubectlCall } from './kubectl-call.ts';

const TOPIC = 'lone-control-plane';
const COST =
  'If its host dies, there is no API until Mesos gives the host up, which takes five minutes on DC/OS.';

/** Says what it costs that only one control plane runs, once for each set of tasks. */
export async function warnIfAlone(call: KubectlCall, tasks: readonly MarathonTask[]): Promise<void> {
  if (tasks.filter(isRunning).length !== 1) return;

  const live = tasks.filter((task) => isRunning(task) || isStaging(task));
  const subject = live
    .map(({ id }) => id)
    .toSorted()
    .join(' ');
  if ((await recall(call, TOPIC)) === subject || !(await remember(call, TOPIC, subject))) return;

  const notice = live.length > 1 ? await explainStalled(call, live) : await explainAlone(call);
  if (notice !== null) call.warn(notice);
}

async function explainStalled(
  { cluster }: KubectlCall,
  tasks: readonly MarathonTask[],
): Promise<string | null> {
  const stalled = await findStalled(tasks, cluster);
  if (stalled.length === 0) return null;

  return `Only one control plane runs. ${describeStalled(stalled)}.\n${deadHostAdvice(stalled)}`;
}

async function explainAlone({ cluster, app }: KubectlCall): Promise<string | null> {
  const shown = await appOf(cluster, app).catch(() => null);
  if (shown === null) return null;

  if (shown.instances <= 1)
    return `Kubernetes has only one control plane. ${COST}\nTo add one, see "Several control planes" in docs/kubernetes.md.`;

  return [
    `Only one of ${shown.instances} control planes runs. ${COST}`,
    `To see what Marathon waits for, run: dcos marathon debug details ${appIdOf(app)}`,
  ].join('\n');
}
