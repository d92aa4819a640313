import { join } from 'node:path';
import { parentContainer } from '../containers/container-runtime.ts';
import { EXECUTOR_JOURNAL } from '../containers/executor-protocol.ts';
import { createJournalReader } from '../containers/journal.ts';
import { sandboxOf } from '../containers/sandbox.ts';
import type { Realm } from '../master/access/authentication.ts';
import { readStoredAgent } from '../processes/agent-files.ts';
import type { AgentSettings, LocalTask, MasterSettings, MesosPrograms } from './mesos-programs.ts';

/** @param program the command that runs `etcd-mesos`, as an executable followed by any leading arguments */
export function createLocalPrograms(program: readonly [string, ...string[]]): MesosPrograms {
  return {
    master: (master) => ({ words: [...program, ...masterArguments(master)] }),
    agent: (agent) => ({ words: [...program, ...agentArguments(agent)] }),
    agentId: (workDirectory) => readStoredAgent(workDirectory)?.checkpoint.agentId ?? null,
    tasks: readTasks,
  };
}

function masterArguments(master: MasterSettings): string[] {
  const { access } = master;
  const args = ['local', 'master', '--port', String(master.port)];
  if (master.agentPingTimeoutMs !== undefined) {
    args.push('--agent-ping-timeout', `${master.agentPingTimeoutMs}ms`);
  }
  if (master.agentPingTimeoutsMax !== undefined) {
    args.push('--max-agent-ping-timeouts', String(master.agentPingTimeoutsMax));
  }
  if (master.allocationIntervalMs !== undefined) {
    args.push('--allocation-interval', `${master.allocationIntervalMs}ms`);
  }
  if (master.zookeeper !== undefined) {
    args.push('--zk', master.zookeeper, '--registry-dir', join(master.directory, 'registry'));
  }
  if (master.zookeeperSessionMs !== undefined) {
    args.push('--zk-session-timeout', `${master.zookeeperSessionMs}ms`);
  }
  if (access === null) return args;
  args.push('--credentials', access.credentials);
  if (access.tokens !== null) args.push('--tokens', access.tokens);
  if (access.acls !== null) args.push('--acls', access.acls);
  if (access.agentSecret !== null) args.push('--agent-secret-file', access.agentSecret);
  return [...args, ...access.realms.map((realm) => REALM_OPTIONS[realm])];
}

const REALM_OPTIONS: Readonly<Record<Realm, string>> = {
  scheduler: '--authenticate-http-frameworks',
  readonly: '--authenticate-http-readonly',
  readwrite: '--authenticate-http-readwrite',
  changes: '--authenticate-http-changes',
};

function agentArguments(agent: AgentSettings): string[] {
  const args = ['local', 'agent', '--master', agent.masterAddress, '--work-dir', agent.workDirectory];
  args.push('--hostname', agent.hostname, '--ip', agent.ip, '--port', String(agent.port));
  args.push('--cpus', String(agent.cpus), '--mem', String(agent.memMb), '--disk', String(agent.diskMb));
  args.push('--ports', `${agent.ports[0]}-${agent.ports[1]}`);
  for (const [name, value] of Object.entries(agent.attributes ?? {})) {
    args.push('--attribute', `${name}:${value}`);
  }
  if (agent.secretFile !== null) args.push('--secret-file', agent.secretFile);
  if (agent.zone !== undefined) args.push('--zone', agent.zone);
  if (agent.sandboxPathVolumes === true) args.push('--isolation', 'volume/sandbox_path');
  if (agent.servesFiles === true) args.push('--serve-files');
  if (agent.switchesUser === true) args.push('--switch-user');
  return args;
}

/** Mesos writes a task to the disk only if its framework asks for checkpoints. */
function readTasks(directory: string): readonly LocalTask[] {
  const { tasks = [], frameworks = [] } = readStoredAgent(directory)?.checkpoint ?? {};
  const asking = frameworks.filter(({ checkpoint }) => checkpoint === true).map(({ id }) => id?.value);
  const recorded = tasks.filter(({ frameworkId }) => asking.includes(frameworkId));

  return recorded.map(({ task, containerId, executorId, executorPid }) => {
    const parent = parentContainer(containerId);
    const path = join(directory, 'containers', parent ?? containerId, EXECUTOR_JOURNAL);
    const started = createJournalReader(path)().find(
      (entry) => entry.taskPid !== undefined && (parent === null || entry.containerId === containerId),
    );
    return {
      taskId: task.task_id.value,
      containerId,
      executorPid,
      taskPid: started?.taskPid ?? null,
      sandbox: sandboxOf(directory, { taskId: task.task_id.value, executorId, containerId }),
    };
  });
}
