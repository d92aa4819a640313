import { describeError } from '../../base/errors.ts';
import { type OldEtcdPorts, reachOld } from '../../framework/recovery/old-members.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { alarmsIn, isMoveAlarm } from '../../protocol/record/move.ts';
import { openOldEtcd } from '../http/old-etcd.ts';
import { createLogger } from '../log/logger.ts';
import { createSystemClock } from '../machine/clock.ts';
import { openPasswordFile } from '../password/password-file.ts';

export type OldClusterState = { readonly from: readonly string[] } & (
  | {
      readonly clusterId: string;
      readonly revision: string;
      /** The member ID of a move's alarm, or `null` if there is none. */
      readonly fence: string | null;
    }
  | { readonly problem: string }
);

/**
 * Lets a command ask the old cluster with the scheduler's credentials.
 * @param ask also gets the name in the client certificate
 */
export async function withOldCluster<T>(
  options: SchedulerOptions,
  ask: (ports: OldEtcdPorts, user: string | null) => Promise<T>,
): Promise<T> {
  const clock = createSystemClock();
  const password = await openPasswordFile(options.etcdPasswordFile, clock, createLogger({ level: 'silent' }));
  const old = await openOldEtcd(options, clock, password?.login);
  return await ask({ clock, recovery: { oldMember: old.member } }, old.user).finally(old.close);
}

/** Asks the old cluster of a move. Never rejects. */
export async function readOldCluster(
  options: SchedulerOptions,
  from: readonly string[],
): Promise<OldClusterState> {
  try {
    const { status } = await withOldCluster(options, (ports) =>
      reachOld(ports, { from, clusterId: null }, new AbortController().signal),
    );
    const { clusterId, revision, errors } = status;
    return { from, clusterId, revision, fence: alarmsIn(errors).find(isMoveAlarm) ?? null };
  } catch (error) {
    return { from, problem: describeError(error) };
  }
}
