import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { RecoveryReport } from '../../protocol/record/recovery.ts';

/*
 * etcd may list voters that have no seat in the cluster record. Either the cluster was adopted and some seats were never
 * found, or a recovery released a seat to make room and was then cancelled.
 */

/** Returns the latest cancelled recovery of this epoch that knew a member whose seat is now gone. */
export function reportOfForgottenVoter({
  recoveries,
  epoch,
  seats,
}: ClusterRecord): RecoveryReport | undefined {
  return recoveries.findLast(
    ({ state, oldEpoch, members }) =>
      state === 'cancelled' &&
      oldEpoch?.number === epoch.number &&
      members.some(({ seat, missing }) => missing && seats.every(({ id }) => id !== seat)),
  );
}

export function mayHaveForgottenVoters(record: ClusterRecord): boolean {
  return record.epoch.source.kind === 'adopted' || reportOfForgottenVoter(record) !== undefined;
}

/** The number of voters to assume, given the number of seats on which etcd has run. */
export function votersAtMost(record: ClusterRecord, seats: number): number {
  if (!mayHaveForgottenVoters(record)) return seats;
  return Math.max(seats, record.size, reportOfForgottenVoter(record)?.members.length ?? 0);
}
