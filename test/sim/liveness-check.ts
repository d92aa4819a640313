import type { EtcdProcess } from './model-etcd.ts';
import type { World } from './world.ts';

/*
 * If the living agents could hold a healthy cluster of the wanted size, there must be one in time. Both are read from the
 * models of the hosts and of etcd. What the scheduler believes, stores or waits for is no excuse.
 */

/** docs/contributing/simulation.md gives the reason. */
export const LIVE_WITHIN_MS = 10 * 60_000;

/** What nobody repairs while the check runs, besides the hosts that are lost. */
export interface Obstacles {
  readonly off: string[];
  /** The hosts whose peer port drops packets. None of them had a member then. */
  readonly firewalled: string[];
  /** Every host, in the order of the maintenance windows, or none. */
  readonly schedule: string[];
}

export const noObstacles = (): Obstacles => ({ off: [], firewalled: [], schedule: [] });

export type LivenessWorld = Pick<World, 'hosts' | 'isGone' | 'requestedSize' | 'etcd' | 'epochs'>;

/** Lists what the cluster lacks although it could have it. */
export function livenessProblems(world: LivenessWorld, obstacles: Obstacles): readonly string[] {
  const { off, firewalled, schedule } = obstacles;
  const size = world.requestedSize;
  const living = world.hosts.filter((host) => !world.isGone(host) && !off.includes(host));
  const usable = living.filter((host) => !firewalled.includes(host));
  if (usable.length < size) return [];

  const leader = world.etcd.leaderOf(world.epochs.clusterId ?? '');
  if (leader === null) return ['no member leads'];

  const { members, store, clusterId } = leader.data;
  const isVoting = ({ data, node, serving }: EtcdProcess): boolean =>
    data.clusterId === clusterId &&
    members.get(data.memberId)?.isLearner === false &&
    serving &&
    (node === leader || node?.leader === leader);
  const voting = [...world.etcd.running].filter(isVoting).map(({ host }) => host);

  const problems = [...store.alarms].map((alarm) => `the alarm ${alarm} is raised`);
  if (members.size !== size) problems.push(`etcd lists ${members.size} members instead of ${size}`);
  if (voting.length !== size) problems.push(`${voting.length} of ${size} members vote`);

  const [next = ''] = schedule;
  const canLeave = usable.filter((host) => host !== next).length >= size;
  if (canLeave && voting.includes(next)) problems.push(`${next} is the next to go down, and has a voter`);
  return problems;
}
