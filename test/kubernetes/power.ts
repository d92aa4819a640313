import { execFileSync } from 'node:child_process';
import { hostOf } from '../../scripts/kubernetes/machine.ts';
import { agentNames } from '../e2e/small-agents.ts';
import type { DcosShell, DcosSite } from './dcos-shell.ts';
import { descendantsOf } from './processes.ts';

/* Five hosts that can lose power. Each has a loopback address for its agent and its member, and a network for Kubernetes. */

const NODE_HOSTS = ['node-1', 'node-2'];
const PORTS_OF_DCOS = [1025, 32_000] as const;

/** The members are on the first three, because the others' disks are too small. */
export const FIVE_HOSTS: DcosSite = {
  agents: [...agentNames(3), ...NODE_HOSTS].map((hostname, index) => ({
    hostname,
    ip: `127.0.0.${11 + index}`,
    ports: PORTS_OF_DCOS,
    ...(NODE_HOSTS.includes(hostname) && { diskMb: 100 }),
  })),
  planeHosts: agentNames(3),
  nodeHosts: NODE_HOSTS,
  isolatesPlanes: true,
  stoppedAgents: [],
};

/** No connection is closed or refused. Returns a function that boots the host again. */
export function cutPower({ dcos: { mesos, marathon } }: DcosShell, hostname: string): () => Promise<void> {
  const index = mesos.agents.findIndex((agent) => agent.hostname === hostname);
  const schedulers = marathon.running('etcd').filter(({ agent }) => agent === hostname);
  const { enter } = hostOf(hostname, true);

  const setRules = (action: '-I' | '-D'): void => {
    const drop = (prefix: readonly string[], rule: string): void => {
      const [program, ...args] = [...prefix, 'iptables', '--wait', action, ...rule.split(' '), '-j', 'DROP'];
      execFileSync(program, args);
    };
    drop([], `INPUT -d ${mesos.agents[index]?.ip}`);
    for (const { ports } of schedulers) drop([], `INPUT -p tcp --dport ${ports[0]}`);
    for (const hook of ['PREROUTING', 'OUTPUT']) drop(enter, `${hook} -t raw`);
  };

  setRules('-I');
  mesos.stopAgent(index);
  const roots = [
    ...mesos.tasks(index).map(({ taskPid }) => taskPid),
    ...schedulers.map(({ scheduler }) => scheduler.pid),
  ];
  const pids = roots.flatMap((root) => (root == null ? [] : descendantsOf(root, '')));
  // A process may have ended since it was listed.
  execFileSync('sh', ['-c', `kill -STOP ${pids.join(' ')} 2>/dev/null || true`]);

  return async () => {
    await mesos.killHost(index);
    for (const { scheduler } of schedulers) await scheduler.kill();

    setRules('-D');
    await mesos.restartAgent(index);
  };
}
