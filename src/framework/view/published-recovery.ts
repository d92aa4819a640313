import type { Finding } from '../../assessment/problems.ts';
import {
  caveatOf,
  describeOutcome,
  diskWithLostChanges,
  isLossCertain,
  totalMsOf,
} from '../../assessment/recovery-status.ts';
import { formatAge } from '../../base/duration.ts';
import { command, sentences } from '../../base/message.ts';
import {
  NO_RECOVERY,
  type OldVolume,
  type PublishedRecovery,
  type RunningRecovery,
} from '../../protocol/api/recoveries.ts';
import { type ClusterRecord, seatsOf } from '../../protocol/record/cluster-record.ts';
import type { RecoveryReport } from '../../protocol/record/recovery.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { Observation, Spec } from '../../reconcile/observation.ts';
import { whyNeverAutomatic } from '../../reconcile/recovery/policy.ts';
import type { SchedulerSnapshot } from './snapshot.ts';

export function recoveryOf(
  { record, observation, decision }: SchedulerSnapshot,
  spec: Spec,
): PublishedRecovery {
  if (record === null) return NO_RECOVERY;
  const last = record.recoveries.at(-1);
  const why = whyNeverAutomatic(spec.recovery);
  return {
    outlook: decision?.outlook ?? null,
    running: runningRecoveryOf(record, observation),
    oldDisks: record.oldDisks.map(({ seat, ...disk }) => ({ ...volumeOf(record, seat), ...disk })),
    keptOldData: keptOldDataOf(record),
    last: last === undefined ? null : summaryOf(last),
    ...(why === null ? {} : { whyNeverAutomatic: why }),
  };
}

function keptOldDataOf(record: ClusterRecord): OldVolume[] {
  return record.seats
    .filter(({ id }) => record.keptOldData.includes(id))
    .map((seat) => volumeOf(record, seat));
}

function volumeOf(
  { recoveries }: ClusterRecord,
  { id, slot, hostname, volumeId, oldData = [] }: Seat,
): OldVolume {
  const epochs = oldData.flatMap(({ origin }) => origin?.epoch ?? []);
  const writer = recoveries
    .filter(({ oldEpoch }) => oldEpoch !== null && epochs.includes(oldEpoch.number))
    .flatMap(({ members }) => members)
    .findLast(({ seat }) => seat === id);
  const former = writer === undefined || writer.slot === slot ? {} : { formerSlot: writer.slot };
  const isOutvoted = oldData.some(({ outvoted }) => outvoted !== undefined);
  return { seat: id, slot, hostname, ...former, volumeId, epochs, ...(isOutvoted && { isOutvoted }) };
}

export function runningRecoveryOf(record: ClusterRecord, seen: Observation | null): RunningRecovery | null {
  if (record.recovery === null) return null;
  const { id, kind, by, openedAtMs, attempt, step } = record.recovery;
  const jobs = seatsOf(record).flatMap((seat) => {
    const job = seen?.members.get(seat.id)?.status?.recovery?.job ?? null;
    if (job === null || job.state === 'done' || seat.taskEnd !== null) return [];
    return [{ slot: seat.slot, state: job.state, progress: job.progress, problem: job.problem }];
  });
  return { id, kind, by, openedAtMs, attempt, step, jobs };
}

function summaryOf(report: RecoveryReport): PublishedRecovery['last'] {
  const { id, kind, state, decidedAtMs, result } = report;
  return {
    id,
    kind,
    state,
    decidedAtMs,
    tookMs: totalMsOf(report),
    loss: result?.loss ?? null,
    ...(result?.estimateMs === undefined ? {} : { estimateMs: result.estimateMs }),
    ...(isLossCertain(report) ? { isLossFound: true } : {}),
    ...(caveatOf(report) === null ? {} : { hasCaveat: true }),
  };
}

/** How long to warn about lost data. A loss on Friday evening must still be shown on Monday morning. */
const LOSS_WARNING_MS = 3 * 86_400_000;

export function recoveryWarningsOf(record: ClusterRecord, atMs: number): readonly Finding[] {
  const losses = record.recoveries.flatMap((report): Finding[] => {
    const { id, decidedAtMs, result } = report;
    const learnedAtMs = diskWithLostChanges(report)?.atMs ?? decidedAtMs;
    if (result?.loss.kind !== 'possible' || atMs - learnedAtMs >= LOSS_WARNING_MS) return [];
    const message = sentences`the cluster was recovered ${formatAge(atMs - decidedAtMs)} ago, and ${describeOutcome(report)}. See ${command('recovery show', id)}`;
    return [{ code: 'loss-possible', message }];
  });
  const disks = record.oldDisks
    .filter(({ state }) => state === 'kept')
    .map(({ seat }) => volumeOf(record, seat));
  const kept = [...disks, ...keptOldDataOf(record)].map(
    (volume): Finding => ({
      code: 'old-disk-kept',
      message: sentences`${describeKept(volume)}. Copy what you need, then run ${command('recovery discard', volume.seat)}`,
    }),
  );
  return [...losses, ...kept];
}

function describeKept({ slot, formerSlot = slot, hostname, isOutvoted }: OldVolume): string {
  return isOutvoted
    ? `${formerSlot} on ${hostname} was outvoted, and its volume is kept in case the majority was wrong`
    : `the old data of ${formerSlot} on ${hostname} may hold writes that were not recovered`;
}
