import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { etcdArguments } from '../src/etcd/arguments.ts';
import { createEtcdClient } from '../src/etcd/client.ts';
import type { EtcdVersion } from '../src/protocol/etcd-versions.ts';
import { etcdOptions } from '../src/protocol/launch.ts';
import { createSystemClock } from '../src/runtime/machine/clock.ts';
import { freePorts } from '../test/wait.ts';

/**
 * The baseline cluster, which is managed the way an operator would do it manually, but without delays. The members get
 * the same arguments as under a supervisor and are polled every {@link POLL_MS}.
 */
export interface ManualCluster {
  /** Starts three members of a new cluster and waits until each completes a linearizable read. */
  bootstrap(): Promise<void>;
  /** Returns the index of a follower. */
  follower(): Promise<number>;
  kill(index: number): Promise<void>;
  /** Restarts a killed member with its data, and waits until it completes a linearizable read. */
  restart(index: number): Promise<void>;
  /** Replaces a member with a learner, promotes the learner, and waits until it serves a linearizable read. */
  replace(index: number): Promise<void>;
  close(): Promise<void>;
}

const POLL_MS = 10;
const LIMIT_MS = 60_000;
const clock = createSystemClock();

interface ManualMember {
  readonly name: string;
  readonly peerPort: number;
  readonly clientPort: number;
  readonly directory: string;
  process: ChildProcess | null;
}

export async function createHandCluster(etcd: {
  binary: string;
  version: EtcdVersion;
}): Promise<ManualCluster> {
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
      version: etcd.version,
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
    member.process = spawn(etcd.binary, args, { stdio: 'ignore', env: { PATH: '/usr/bin:/bin' } });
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

  return {
    bootstrap: async () => {
      for (let index = 0; index < 3; index += 1) members.push(await createMember());
      for (const member of members) start(member, 'new');
      await Promise.all(members.map((member) => untilHealthyMember(member)));
    },
    follower: async () => {
      const status = await onMember(at(0), (client, signal) => client.status(signal));
      return status.leaderId === status.memberId ? 1 : 0;
    },
    kill: (index) => kill(at(index)),
    restart: async (index) => {
      start(at(index), 'new');
      await untilHealthyMember(at(index));
    },
    replace: async (index) => {
      const old = at(index);
      const others = members.filter((member) => member !== old);
      const contact = others[0] as ManualMember;
      await onMember(contact, async (client, signal) => {
        const list = await client.members(signal);
        const id = list.find(({ name }) => name === old.name)?.id ?? '';
        await client.memberRemove(id, signal);
      });
      const next = await createMember();
      const added = await onMember(contact, (client, signal) =>
        client.memberAddLearner(peerUrl(next), signal),
      );
      members.splice(index, 1, next);
      start(next, 'existing');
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

/** Waits until the member at `url` completes a linearizable read. */
export async function untilHealthy(url: string): Promise<void> {
  const client = createEtcdClient({ url }, clock);
  try {
    await until(async (signal) => {
      await client.confirmQuorum(signal);
      return true;
    });
  } finally {
    client.close();
  }
}

/** Calls `check` every {@link POLL_MS} until it returns true. An error counts as false. */
export async function until(check: (signal: AbortSignal) => Promise<boolean>): Promise<void> {
  const endMs = clock.monotonicMs() + LIMIT_MS;
  let last: unknown = null;
  while (clock.monotonicMs() < endMs) {
    try {
      if (await check(AbortSignal.timeout(2_000))) return;
    } catch (error) {
      last = error;
    }
    await clock.sleep(POLL_MS);
  }
  throw new Error(`timed out after ${LIMIT_MS} ms`, { cause: last });
}
