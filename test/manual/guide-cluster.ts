import { expect, type TestContext } from 'vitest';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { freePorts, until } from '../wait.ts';
import { blocksUnder } from './command-blocks.ts';
import { ETCDCTL, newHost } from './new-host.ts';
import { userWithBuild } from './new-user.ts';
import { operatorOf } from './operator.ts';
import { withOptions } from './readme-cluster.ts';

/** One block may hold a restart of the scheduler and a rolling update. */
const BLOCK_MS_MAX = 5 * PHASE_MS_MAX;

/**
 * Follows docs/install.md under systemd, apart from the install and the drill. The key `greeting` is then in both backup
 * locations. ETCD_MESOS_CONFIG is not set, as in a new terminal.
 * @param release the entry script of an earlier release
 */
export async function startGuideCluster(context: TestContext, release?: string) {
  const host = await newHost(context, (directory) => userWithBuild(directory, release));
  const mesos = await host.startSite('10.0.0.1', 'first');
  // Other test files use the default port, and all hosts share one network. A rehearsal takes the second port.
  const [port = 0] = await freePorts(2);
  host.places.set('10.0.0.5:23400', `127.0.0.1:${port}`);
  const operator = operatorOf(host.user, host.places, BLOCK_MS_MAX);

  /** Returns the cluster's revision once both backup locations have it. */
  const awaitArchived = async (): Promise<string> => {
    const fields = await host.run(`${ETCDCTL} get greeting -w fields`);
    const revision = /"Revision" : (\d+)/.exec(fields)?.[1] ?? expect.unreachable(fields);
    await until('both backup locations to catch up', PHASE_MS_MAX, async () => {
      const { archive } = await host.view();
      return archive?.archivedRevision === revision && archive.copy?.copiedRevision === revision;
    });
    return revision;
  };
  /** Returns the indexes of the agents that run a member. */
  const usedAgents = (): readonly number[] =>
    [...mesos.agents.keys()].filter((at) => mesos.tasks(at).length > 0);
  const taskIds = (): readonly string[] =>
    usedAgents().flatMap((at) => mesos.tasks(at).map(({ taskId }) => taskId));

  const [init = expect.unreachable()] = blocksUnder('docs/install.md', '2. Write the directory');
  await operator.follow(withOptions(init, `--port ${port}`));
  // An earlier release may print other words.
  for (const block of blocksUnder('docs/install.md', '3. Start'))
    await operator.follow(release === undefined ? block : { ...block, output: '…' });
  for (const { commands } of blocksUnder('docs/install.md', '5. Connect a client'))
    await operator.run(`export ETCD_MESOS_CONFIG=~/etcd\n${commands}`);
  await awaitArchived();
  return { ...host, operator, mesos, port, awaitArchived, usedAgents, taskIds };
}
