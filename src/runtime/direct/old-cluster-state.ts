import { describeError } from '../../base/errors.ts';
import { reachOld } from '../../framework/recovery/old-members.ts';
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

/** Asks the old cluster of a move. Never rejects. */
export async function readOldCluster(
  options: SchedulerOptions,
  from: readonly string[],
): Promise<OldClusterState> {
  const clock = createSystemClock();
  try {
    const password = await openPasswordFile(
      options.etcdPasswordFile,
      clock,
      createLogger({ level: 'silent' }),
    );
    const old = await openOldEtcd(options, clock, password?.login);
    const ports = { clock, recovery: { oldMember: old.member } };
    const { status } = await reachOld(ports, { from, clusterId: null }, new AbortController().signal).finally(
      old.close,
    );
    const { clusterId, revision, errors } = status;
    return { from, clusterId, revision, fence: alarmsIn(errors).find(isMoveAlarm) ?? null };
  } catch (error) {
    return { from, problem: describeError(error) };
  }
}
