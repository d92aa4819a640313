import type { RecoveryReport } from '../src/protocol/record/recovery.ts';
import type { Seat } from '../src/protocol/record/seat.ts';
import { createKvClient } from '../test/real-etcd/kv-client.ts';
import { hostsOf } from '../test/recovery/hosts.ts';
import { clock, GiveUp, until } from '../test/wait.ts';
import type { TimedStep } from './harness.ts';
import type { OurCluster } from './our-cluster.ts';
import { signalAll } from './signals.ts';
import { type RecoveryTiming, recoveryTimingOf, untilServing } from './timed-cluster.ts';

const RECOVERY_MS_MAX = 20 * 60_000;
/** Long enough for the leader to send a write, and too short for it to step down. */
const IN_FLIGHT_MS = 300;

export interface Loss {
  readonly lost: readonly Seat[];
  /** The last acknowledged revision, which the recovery must reach. */
  readonly revision: bigint;
}

/** Kills the hosts of a majority of an idle cluster. */
export async function loseMajority(cluster: OurCluster): Promise<Loss> {
  await cluster.certificate();
  const { archive } = await cluster.awaitArchived();
  const seats = await cluster.awaitHealthy();
  const lost = seats.slice(0, Math.ceil(seats.length / 2));
  await hostsOf(cluster.trial).powerOff(...lost);
  return { lost, revision: BigInt(archive?.archivedRevision ?? 0) };
}

/**
 * Kills the hosts of the leader and a follower while a write is in flight. The survivor has logged that write but not
 * applied it, as in a busy cluster, so the recovery needs a temporary etcd.
 */
export async function loseMajorityDuringWrite(cluster: OurCluster): Promise<Loss> {
  const hosts = hostsOf(cluster.trial);
  const [leader, ...followers] = await cluster.awaitHealthy();
  const lost = [leader, ...followers.slice(1)];
  const pids = {
    leader: hosts.etcdPids(leader),
    followers: hosts.etcdPids(...followers),
    survivor: hosts.etcdPids(...followers.slice(0, 1)),
  };
  const client = createKvClient(await cluster.endpointOf(leader), clock);
  try {
    const last = await client.put('bench/applied', '', AbortSignal.timeout(RECOVERY_MS_MAX));
    signalAll('SIGSTOP', pids.followers);
    // Nobody can acknowledge it.
    await Promise.allSettled([client.put('bench/in-flight', '', AbortSignal.timeout(IN_FLIGHT_MS))]);
    signalAll('SIGSTOP', pids.leader);
    signalAll('SIGCONT', pids.survivor);
    await hosts.powerOff(...lost);
    return { lost, revision: BigInt(last.revision) };
  } finally {
    client.close();
  }
}

/** The time counts from marking the hosts as gone, until all members serve and a write is acknowledged. */
export async function recoverByScheduler(
  cluster: OurCluster,
  { lost, revision }: Loss,
): Promise<RecoveryTiming & { readonly hasWriteInFlight: boolean }> {
  const { trial } = cluster;
  const before = trial.record().epoch.number;
  const startMs = Date.now();
  await hostsOf(trial).markGone(...lost);
  const { seats } = await until('the recovery', RECOVERY_MS_MAX, () => {
    if (cluster.containers.memoryKills() > 0) throw new GiveUp('a process was killed for memory');
    const record = trial.record();
    return record.epoch.number > before && record.seats.length === record.size && record;
  });
  const endpoints = await Promise.all(seats.map((seat) => cluster.endpointOf(seat)));
  const { firstMs, allMs } = await untilServing(endpoints);
  const report = trial.record().recoveries.at(-1);
  const reached = BigInt(report?.result?.file.revision ?? 0);
  if (report === undefined || reached < revision)
    throw new Error(`revision ${reached} was recovered, not ${revision}`);
  const timing = recoveryTimingOf(stepsOf(report, startMs, allMs), allMs - firstMs);
  return { ...timing, hasWriteInFlight: reached > revision };
}

/** Takes the first and the last step from the benchmark's clock, so that the steps add up to the total. */
function stepsOf(
  { times, decidedAtMs }: RecoveryReport,
  startMs: number,
  endMs: number,
): readonly TimedStep[] {
  const middle = times.filter(({ step }) => step !== 'detect' && step !== 'start');
  const detectMs = middle.reduce((leftMs, { tookMs }) => leftMs - tookMs, decidedAtMs - startMs);
  const all = [
    { step: 'detect', tookMs: detectMs },
    ...middle,
    { step: 'start', tookMs: endMs - decidedAtMs },
  ];
  return all.map(({ step, tookMs }) => [step, tookMs / 1000]);
}
