import { deliverCommand } from '../../protocol/delivered-keys.ts';
import { SHARED_USER } from '../../protocol/member-user.ts';
import type { DcosCluster } from '../../runtime/http/admin-router.ts';
import { type Setup, SetupError } from '../setup/setup.ts';
import type { SchedulerService, Step } from '../start/platform.ts';
import { when } from '../start/steps.ts';
import { deliverToAgents, dueAgentsOf, handOver } from './agent-delivery.ts';
import { findAgents, NAME_AGENTS } from './agents.ts';
import { type AgentKeys, isForAgents, readSchedulerKeys } from './key-sets.ts';

/* What `start` does about the keys on the agents. It logs in to them only if the scheduler gets another user. */

export type KeySteps = Pick<SchedulerService, 'copyLines' | 'notes' | 'prepare' | 'tidy'>;

/** @param installedUser the user of the installed app, or `null` if there is no app */
export async function inspectAgentKeys(
  setup: Setup,
  installedUser: string | null,
  cluster: DcosCluster | null,
): Promise<KeySteps> {
  const { directory } = setup;
  const { set, withOwnUser } = await readSchedulerKeys(setup);
  if (!isForAgents(set)) return { copyLines: null, notes: [], prepare: [], tidy: [] };

  const copyLines = [`Deliver the keys to the agents: ${deliverCommand(directory)}`];
  if (withOwnUser !== null) {
    const note =
      `the scheduler runs as ${SHARED_USER}, so every task of that user can read its keys. ` +
      `To end that, run ${deliverCommand(directory)}, and start again.`;
    return { copyLines, notes: [note], prepare: [], tidy: [] };
  }

  const changesUser = installedUser !== null && installedUser !== set.user;
  const due = await dueAgentsOf(directory, set);
  const handOverStep: Step = {
    text: `give the keys and the backups to ${set.user} alone`,
    run: () => handOver(directory, set),
  };
  return {
    copyLines,
    notes: [],
    prepare: when(changesUser, shareStep(set, due, cluster)),
    tidy: when(changesUser || due.length > 0, handOverStep),
  };
}

/** @param known the agents of an earlier delivery */
function shareStep(set: AgentKeys, known: readonly string[], cluster: DcosCluster | null): Step {
  const share = async (): Promise<void> => {
    const found = await findAgents(cluster);
    const agents = found.length > 0 ? found : known;
    const failed = await deliverToAgents(set, { directory: set.from, agents, changesUser: true });
    if (failed.length === 0 && (await dueAgentsOf(set.from, set)).length > 0) return;

    throw new SetupError(
      'step-failed',
      `${set.user} has not got the keys on ${failed.join(', ') || 'any agent'}`,
      {
        hint: `The scheduler was left as it is. ${NAME_AGENTS} Then repeat your command.`,
      },
    );
  };
  return { text: `let ${set.user} read the keys on the agents`, run: share };
}
