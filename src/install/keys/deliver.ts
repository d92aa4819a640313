import path from 'node:path';
import { hasCode } from '../../base/errors.ts';
import { lineOf } from '../../base/shell-quote.ts';
import { deliverCommand } from '../../protocol/delivered-keys.ts';
import { failureOf, outdatedTasksOf } from '../../runtime/dcos/absent-scheduler.ts';
import type { DcosCluster } from '../../runtime/http/admin-router.ts';
import { appOf, isRunning } from '../../runtime/http/marathon.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import { platformOf } from '../setup/platform-name.ts';
import { assertComplete, jsonText, readSetup, SetupError } from '../setup/setup.ts';
import { createSecret } from '../start/dcos-secrets.ts';
import { say } from '../start/programs.ts';
import { writeStep } from '../start/steps.ts';
import { agentsFor, type Delivery, deliverToAgents, dueAgentsOf, handOver } from './agent-delivery.ts';
import { attachedCluster, findAgents, NAME_AGENTS } from './agents.ts';
import { type AgentKeys, isForAgents, type KeySet, readKeySets, readSchedulerKeys } from './key-sets.ts';
import { chooseSchedulerAgents } from './scheduler-agents.ts';

export interface DeliveryRequest extends Pick<Delivery, 'timeoutMs'> {
  /** SSH addresses. Without any, the agents are looked up. */
  readonly agents?: readonly string[];
}

/** Delivers the keys of the scheduler, and of Kubernetes if it was built for this directory. It is safe to repeat. */
export async function deliverKeys(name: string, request: DeliveryRequest = {}): Promise<void> {
  const setup = await readSetup(name);
  const { directory } = setup;
  const platform = platformOf(directory);
  if (platform === 'systemd') {
    throw new SetupError('check-failed', `${directory} is for systemd, where no agent needs keys`, {
      hint: `Run: ${lineOf(['etcd-mesos', 'start', '--config', directory])}`,
    });
  }
  assertComplete(setup);

  const others = await readKeySets(directory);
  const sets = [(await readSchedulerKeys(setup)).set, ...others];
  for (const set of sets.filter((one) => !isForAgents(one))) await storeKeys(set);
  if (!sets.some(isForAgents)) return;

  const cluster = platform === 'dcos' ? await attachedCluster() : null;
  const agents = request.agents?.length ? request.agents : await findAgents(cluster);
  if (agents.length === 0) throw new SetupError('step-failed', 'no agent is known', { hint: NAME_AGENTS });
  await chooseSchedulerAgents(setup, agents, cluster);

  const scheduler = await readSchedulerKeys(setup);
  const forAgents = [scheduler.set, ...others].filter(isForAgents);
  await deliverSets(forAgents, { ...request, directory, agents });
  // Arguments name only some agents, such as a new one.
  if (!request.agents?.length) for (const set of forAgents) checkPlaces(set, agents);
  else if (isForAgents(scheduler.set) && agentsFor(scheduler.set, agents).length === 0)
    say(`The scheduler’s keys are only for the agents named ${scheduler.set.hostPattern}.`);

  // The scheduler may change its user only now that the agents have that user.
  if (scheduler.withOwnUser !== null) {
    const { file, values } = scheduler.withOwnUser;
    await writeStep(file, jsonText(values)).run();
    say(`The next start runs the scheduler as ${scheduler.set.user}, as ${file} says now.`);
  }

  for (const set of forAgents) await handOverIfDue(directory, set, cluster);
}

async function storeKeys({ from, files }: KeySet): Promise<void> {
  for (const { file, secret } of files) await createSecret(secret, path.join(from, file));
}

/** An agent that has failed is left alone, so that a dead one costs only one wait. */
async function deliverSets(sets: readonly AgentKeys[], delivery: Delivery): Promise<void> {
  const failed: string[] = [];
  for (const set of sets) {
    const agents = delivery.agents.filter((agent) => !failed.includes(agent));
    failed.push(...(await deliverToAgents(set, { ...delivery, agents })));
  }

  if (failed.length === 0) return;
  throw new SetupError('step-failed', `the keys were not delivered to ${failed.join(', ')}`, {
    hint:
      `A task that needs them cannot start there. Each agent needs SSH, and root or sudo. ${NAME_AGENTS}\n` +
      `Correct the cause, and run: ${deliverCommand(delivery.directory)} ${lineOf(failed)}`,
  });
}

/** A pattern outlives the agents that it names, as on a new site. */
function checkPlaces(set: AgentKeys, agents: readonly string[]): void {
  const matching = agentsFor(set, agents);
  if (matching.length >= Math.min(2, agents.length)) return;

  const limit = `${set.app} may run only on agents named ${set.hostPattern}`;
  const remedy = `Change the host name pattern among its options in ${set.from}, and repeat your command.`;
  if (matching.length === 0)
    throw new SetupError('check-failed', `${limit}, so none has got its keys`, { hint: remedy });

  say(`warning: ${limit}, which is only ${matching.join()}. ${remedy}`);
}

async function handOverIfDue(directory: string, set: AgentKeys, cluster: DcosCluster | null): Promise<void> {
  if ((await dueAgentsOf(directory, set)).length === 0) return;

  if (cluster !== null && (await runsAsNewUser(set, cluster))) {
    say(`+ take the keys of ${set.app} from their former owner`);
    await handOver(directory, set);
  } else {
    say(
      `warning: the former user of ${set.app} can still read its keys. Once that app runs as ${set.user}, ` +
        `end that with: ${deliverCommand(directory)}`,
    );
  }
}

async function runsAsNewUser({ app: id, user }: AgentKeys, cluster: DcosCluster): Promise<boolean> {
  const app = await appOf(cluster, id).catch((error: unknown) =>
    hasCode(error, 'no-app') ? null : Promise.reject(error),
  );
  if (app?.user !== user || !app.tasks.some(isRunning)) return false;

  return outdatedTasksOf(app).length === 0 && failureOf(app, createSystemClock()) === null;
}
