import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { RecoveryReport } from '../../protocol/record/recovery.ts';
import { slotIndexOf } from '../pass.ts';

/*
 * etcd may list voters that have no seat in the cluster record. Either the cluster was adopted and some seats were
 * never found, or a recovery released a seat to make room and was then cancelled.
 */

/** Counts the members that a cancelled recovery knew, and that have since been neither replaced nor scaled away. */
function forgottenBy({ state, oldEpoch, members }: RecoveryReport, record: ClusterRecord): number {
  const { epoch, seats, size, scaling } = record;
  if (state !== 'cancelled' || oldEpoch?.number !== epoch.number) return 0;
  const isVacant = (slot: string): boolean =>
    slotIndexOf(slot) < Math.max(size, scaling?.from ?? 0) &&
    seats.every((seat) => seat.slot !== slot || seat.data?.started !== true);
  return members.filter(({ slot, missing }) => missing && isVacant(slot)).length;
}

function forgottenCounts(record: ClusterRecord): readonly number[] {
  return record.recoveries.map((report) => forgottenBy(report, record));
}

/** Returns the report that knows the most forgotten voters, if any report knows one. */
export function reportOfForgottenVoters(record: ClusterRecord): RecoveryReport | undefined {
  const counts = forgottenCounts(record);
  const most = Math.max(0, ...counts);
  return most === 0 ? undefined : record.recoveries[counts.indexOf(most)];
}

export function mayHaveForgottenVoters(record: ClusterRecord): boolean {
  return record.epoch.source.kind === 'adopted' || reportOfForgottenVoters(record) !== undefined;
}

/** The number of voters to assume, given the number of seats on which etcd has run. */
export function votersAtMost(record: ClusterRecord, seats: number): number {
  const known = seats + Math.max(0, ...forgottenCounts(record));
  return record.epoch.source.kind === 'adopted' ? Math.max(known, record.size) : known;
}
