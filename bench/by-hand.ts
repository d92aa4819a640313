import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { etcdArguments } from '../src/etcd/arguments.ts';
import { createEtcdClient } from '../src/etcd/client.ts';
import { parseEtcdVersion } from '../src/protocol/etcd-versions.ts';
import { etcdOptions } from '../src/protocol/launch.ts';
import { findEtcdProgram } from '../src/runtime/artifact/etcd-program.ts';
import { createSystemClock } from '../src/runtime/machine/clock.ts';
import { freePorts } from '../test/wait.ts';
import { type TimedCluster, until, untilHealthy, untilListening } from './timed-cluster.ts';

const clock = createSystemClock();

interface ManualMember {
  readonly name: string;
  readonly peerPort: number;
  readonly clientPort: number;
  readonly directory: string;
  process: ChildProcess | null;
}

/**
 * The baseline cluster, which is managed the way an operator would do it manually, but without delays. The members get
 * the same arguments as under a supervisor.
 */
export async function createHandCluster(): Promise<TimedCluster> {
  const etcd = await findEtcdProgram('etcd');
  const directory = await mkdtemp(join(tmpdir(), 'etcd-by-hand-'));
  const members: ManualMember[] = [];
  let created = 0;
  const createMember = async (): Promise<ManualMember> => {
    const [peerPort = 0, clientPort = 0] = await freePorts(2);
    created += 1;
    return {
      name: `hand-${created}`,
      peerPort,
      clientPort,
      directory: join(directory, `hand-${created}`),
      process: null,
    };
  };
  const start = (member: ManualMember, state: 'new' | 'existing'): void => {
    const args = etcdArguments({
      version: parseEtcdVersion(`etcd Version: ${etcd.version}`),
      name: member.name,
      dataDirectory: member.directory,
      logDirectory: null,
      listenPeerUrls: [peerUrl(member)],
      listenClientUrls: [clientUrl(member)],
      peerUrl: peerUrl(member),
      clientUrl: clientUrl(member),
      state,
      token: 'by-hand',
      initialCluster: members.map((each) => ({ name: each.name, peerUrl: peerUrl(each) })),
      options: etcdOptions.parse({}),
    });
    member.process = spawn(etcd.path, args, { stdio: 'ignore', env: { PATH: '/usr/bin:/bin' } });
  };
  const kill = async (member: ManualMember): Promise<void> => {
    const running = member.process;
    member.process = null;
    if (running === null || running.exitCode !== null || running.signalCode !== null) return;
    const exit = once(running, 'exit');
    running.kill('SIGKILL');
    await exit;
  };
  const at = (index: number): ManualMember => members[index] as ManualMember;
  const follower = async (): Promise<number> => {
    const status = await onMember(at(0), (client, signal) => client.status(signal));
    return status.leaderId === status.memberId ? 1 : 0;
  };
  const restart: TimedCluster['etcd'] = async () => {
    const member = at(await follower());
    return async () => {
      await kill(member);
      start(member, 'new');
      await untilHealthyMember(member);
    };
  };
  const replace = async (index: number): Promise<void> => {
    const old = at(index);
    const others = members.filter((member) => member !== old);
    const contact = others[0] as ManualMember;
    await onMember(contact, async (client, signal) => {
      const list = await client.members(signal);
      const id = list.find(({ name }) => name === old.name)?.id ?? '';
      await client.memberRemove(id, signal);
    });
    const next = await createMember();
    const added = await onMember(contact, (client, signal) => client.memberAddLearner(peerUrl(next), signal));
    members.splice(index, 1, next);
    start(next, 'existing');
    await untilListening(clientUrl(next));
    await until(async (signal) => {
      const learner = createEtcdClient({ url: clientUrl(next) }, clock);
      const leader = createEtcdClient({ url: clientUrl(contact) }, clock);
      try {
        const target = await leader.status(signal);
        const reached = await learner.status(signal);
        return BigInt(reached.raftAppliedIndex) >= BigInt(target.raftAppliedIndex);
      } finally {
        learner.close();
        leader.close();
      }
    });
    await onMember(contact, (client, signal) => client.memberPromote(added.memberId, signal));
    await untilHealthyMember(next);
  };

  return {
    directory,
    deploy: async () => async () => {
      for (let index = 0; index < 3; index += 1) members.push(await createMember());
      for (const member of members) start(member, 'new');
      await Promise.all(members.map((member) => untilHealthyMember(member)));
    },
    etcd: restart,
    supervisor: restart,
    agent: async () => {
      const index = await follower();
      await kill(at(index));
      return async () => await replace(index);
    },
    close: async () => {
      await Promise.all(members.map((member) => kill(member)));
      await rm(directory, { recursive: true, force: true });
    },
  };

  function onMember<T>(
    member: ManualMember,
    work: (client: ReturnType<typeof createEtcdClient>, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const client = createEtcdClient({ url: clientUrl(member) }, clock);
    const results: T[] = [];
    return until(async (signal) => results.push(await work(client, signal)) > 0)
      .then(() => results[0] as T)
      .finally(() => client.close());
  }
}

const peerUrl = (member: ManualMember): string => `http://127.0.0.1:${member.peerPort}`;
const clientUrl = (member: ManualMember): string => `http://127.0.0.1:${member.clientPort}`;

function untilHealthyMember(member: ManualMember): Promise<void> {
  return untilHealthy(clientUrl(member));
}
