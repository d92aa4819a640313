import { isDamaged } from './model-corruption.ts';
import type { DataDirectory } from './model-raft.ts';
import type { World } from './world.ts';

/** Long enough for a member to catch up and be hashed, with a scheduler that is killed meanwhile. */
const SERVING_MS_MAX = 20_000;
/** An order to start a new member may be on its way when the damage becomes known. */
const NOTICED_MS = 5_000;

/** Holds rule E8 against the model, which knows whose data is damaged. */
export interface DamageChecks {
  /** Call it several times a second. Throws at the first violation. */
  check(): void;
  /** Whatever happens to the data on this host from now on is not the scheduler's verdict on that data. */
  excuse(host: string): void;
  /** The scheduler has had the time to find the difference, even if it has not reported it. */
  differenceKnown(): void;
  /** From now on, the operator answers for what the members serve. */
  operatorDecided(): void;
}

export function createDamageChecks(world: World): DamageChecks {
  const { etcd, clock } = world;
  const hosts = new Map([...etcd.running].map(({ data, host }) => [data, host]));
  const fillsSeen = new Set(hosts.keys());
  const servedMs = new Map<DataDirectory, number>();
  const excused = new Set<string>();
  let [lastMs, reportedAtMs, isDecided] = [clock.monotonicMs(), Number.POSITIVE_INFINITY, false];

  const checkIntactKept = (): void => {
    const members = etcd.leaderOf(world.record()?.epoch.clusterId ?? '')?.data.members;
    for (const [data, host] of hosts) {
      const isKept = members?.has(data.memberId) !== false || data.log.length === 0;
      if (!isKept && !isDamaged(data.store) && !excused.has(host))
        throw new Error(`E8 violated: the intact member on ${host} was removed`);
    }
  };

  const check = (): void => {
    const nowMs = clock.monotonicMs();
    if (world.blocked().some(({ code }) => code === 'corrupt')) reportedAtMs = Math.min(reportedAtMs, nowMs);
    for (const { data, host, serving, mode } of etcd.running) {
      hosts.set(data, host);
      if (!isDamaged(data.store)) {
        if (data.log.length > 0) fillsSeen.add(data);
        continue;
      }
      if (mode === 'join' && !fillsSeen.has(data) && nowMs - reportedAtMs > NOTICED_MS)
        throw new Error(`E8 violated: the new member on ${host} was filled from a damaged one`);
      fillsSeen.add(data);
      if (!serving || !etcd.refused.has(data) || isDecided) continue;
      servedMs.set(data, (servedMs.get(data) ?? 0) + nowMs - lastMs);
      if ((servedMs.get(data) ?? 0) > SERVING_MS_MAX)
        throw new Error(`E8 violated: etcd has refused the member on ${host}, and it serves wrong data`);
    }
    checkIntactKept();
    lastMs = nowMs;
  };

  return {
    check,
    excuse: (host) => void excused.add(host),
    differenceKnown: () => {
      reportedAtMs = 0;
    },
    operatorDecided: () => {
      isDecided = true;
    },
  };
}
