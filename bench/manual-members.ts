import { type ChildProcess, execFile, type PromiseWithChild } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type EtcdStart, etcdArguments } from '../src/etcd/arguments.ts';
import { createEtcdClient } from '../src/etcd/client.ts';
import type { ClientIdentity, EtcdEndpoint } from '../src/etcd/port.ts';
import { parseEtcdVersion } from '../src/protocol/etcd-versions.ts';
import { etcdOptions } from '../src/protocol/launch.ts';
import { findEtcdProgram } from '../src/runtime/artifact/etcd-program.ts';
import { createSystemClock } from '../src/runtime/machine/clock.ts';
import { freePorts } from '../test/wait.ts';
import { type Host, hostAt } from './hosts.ts';
import { startServer } from './scheduler-process.ts';
import { until, untilHealthy, untilListening } from './timed-cluster.ts';

const clock = createSystemClock();

export interface ManualMember {
  readonly name: string;
  readonly host: Host;
  /** What its clients show, if it has TLS. */
  readonly identity: ClientIdentity | undefined;
  readonly peerPort: number;
  readonly clientPort: number;
  readonly directory: string;
  process: ChildProcess | null;
}

/** etcd processes that run without a supervisor, but with the same arguments. */
export interface ManualMembers {
  readonly directory: string;
  /** The member list that a starting member is given. */
  readonly members: ManualMember[];
  createMember(): Promise<ManualMember>;
  /** Writes the member's data directory with etcd's own tool. */
  restore(member: ManualMember, etcdutl: string, snapshot: string): PromiseWithChild<unknown>;
  start(member: ManualMember, state: 'new' | 'existing', ...flags: readonly string[]): void;
  /** Adds a learner, and promotes it as soon as it has caught up. */
  grow(): Promise<void>;
  close(): Promise<void>;
}

interface ManualOptions extends Pick<EtcdStart, 'tls' | 'unchecked'> {
  readonly quotaBytes?: number;
  readonly identity?: ClientIdentity;
}

export async function createManualMembers(
  binary = 'etcd',
  { quotaBytes, identity, ...settings }: ManualOptions = {},
): Promise<ManualMembers> {
  const etcd = await findEtcdProgram(binary);
  const directory = await mkdtemp(join(tmpdir(), 'etcd-by-hand-'));
  const members: ManualMember[] = [];
  let created = 0;
  const createMember = async (): Promise<ManualMember> => {
    const [peerPort = 0, clientPort = 0] = await freePorts(2);
    created += 1;
    return {
      name: `hand-${created}`,
      host: hostAt(created - 1),
      identity,
      peerPort,
      clientPort,
      directory: join(directory, `hand-${created}`),
      process: null,
    };
  };
  const start: ManualMembers['start'] = (member, state, ...flags) => {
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
      options: etcdOptions.parse({ quotaBytes }),
      ...settings,
    });
    member.process = startServer([...member.host.prefix, etcd.path, ...args, ...flags]);
  };
  const grow = async (): Promise<void> => {
    const contact = members[0] as ManualMember;
    const next = await createMember();
    const added = await onMember(contact, (client, signal) => client.memberAddLearner(peerUrl(next), signal));
    members.push(next);
    start(next, 'existing');
    await untilListening(clientUrl(next));
    await until(async (signal) => {
      const learner = createEtcdClient(endpointOf(next), clock);
      const leader = createEtcdClient(endpointOf(contact), clock);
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
    members,
    createMember,
    restore: (member, etcdutl, snapshot) =>
      promisify(execFile)(etcdutl, [
        ...['snapshot', 'restore', snapshot, `--data-dir=${member.directory}`, `--name=${member.name}`],
        `--initial-cluster=${members.map((each) => `${each.name}=${peerUrl(each)}`).join(',')}`,
        `--initial-advertise-peer-urls=${peerUrl(member)}`,
      ]),
    start,
    grow,
    close: async () => {
      await Promise.all(members.map((member) => kill(member)));
      await rm(directory, { recursive: true, force: true });
    },
  };
}

export async function kill(member: ManualMember): Promise<void> {
  const running = member.process;
  member.process = null;
  if (running === null || running.exitCode !== null || running.signalCode !== null) return;
  const exit = once(running, 'exit');
  running.kill('SIGKILL');
  await exit;
}

/** Retries `work` until it succeeds. */
export function onMember<T>(
  member: ManualMember,
  work: (client: ReturnType<typeof createEtcdClient>, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const client = createEtcdClient(endpointOf(member), clock);
  const results: T[] = [];
  return until(async (signal) => results.push(await work(client, signal)) > 0)
    .then(() => results[0] as T)
    .finally(() => client.close());
}

const urlOf = ({ identity, host }: ManualMember, port: number): string =>
  `${identity === undefined ? 'http' : 'https'}://${host.address}:${port}`;
export const peerUrl = (member: ManualMember): string => urlOf(member, member.peerPort);
export const clientUrl = (member: ManualMember): string => urlOf(member, member.clientPort);

export function endpointOf(member: ManualMember): EtcdEndpoint {
  const { identity } = member;
  return { url: clientUrl(member), ...(identity !== undefined && { identity: () => identity }) };
}

export function untilHealthyMember(member: ManualMember): Promise<void> {
  return untilHealthy(endpointOf(member));
}
