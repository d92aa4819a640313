import {
  caveatOf,
  describeKind,
  describeLoss,
  describeRequester,
  describeStep,
  verdictOfReport,
} from '../../assessment/recovery-status.ts';
import type { Activity } from '../../protocol/api/view.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { RecoveryReport } from '../../protocol/record/recovery.ts';
import { seatWithBadDisk } from '../../reconcile/recovery/bad-disks.ts';
import { activity } from './activity-parts.ts';

/** Compares two versions of the cluster record, and returns activity log entries for the recovery's progress. */
export function recoveryChanges(before: ClusterRecord, after: ClusterRecord): readonly Activity[] {
  return [
    ...vouchedHosts(before, after),
    ...after.recoveries.flatMap((report) => {
      const old = before.recoveries.find(({ id }) => id === report.id);
      const lateDisks = report.lateDisks
        .filter(({ seat, message }) => old?.lateDisks.find((disk) => disk.seat === seat)?.message !== message)
        .map(
          ({ slot, hostname, message, kept }): Activity =>
            activity(
              slot,
              `the member’s old volume on ${hostname} is reachable again`,
              message,
              kept ? 'warning' : undefined,
            ),
        );
      return old?.state === report.state ? lateDisks : [stateChange(report), ...lateDisks];
    }),
    ...stepChanges(before, after),
  ];
}

function vouchedHosts(before: ClusterRecord, after: ClusterRecord): readonly Activity[] {
  return after.seats.flatMap(({ slot, hostname, task }) => {
    const [old, vouched] = [before, after].map(({ outage }) =>
      outage?.vouched.find((one) => one.task === task),
    );
    if (vouched === undefined || old !== undefined) return [];
    return [activity(slot, `${hostname} counts as switched off`, `confirmed by ${vouched.by}`, 'notice')];
  });
}

function stepChanges(before: ClusterRecord, { recovery, seats }: ClusterRecord): readonly Activity[] {
  if (recovery === null) return [];
  const { id, kind, by, step, attempt, rejected } = recovery;
  const old = before.recovery?.id === id ? before.recovery : null;
  const parts: Activity[] = [];
  if (old === null)
    parts.push(activity(null, `the ${describeKind(kind)} has begun`, describeRequester(by), 'notice'));
  for (const rejection of rejected.slice(old?.rejected.length ?? 0)) {
    const { source, problem } = rejection;
    const badSeat = seatWithBadDisk(rejection);
    const slot = seats.find((seat) => seat.id === (badSeat ?? source))?.slot ?? null;
    const unusable = `${slot === null ? `the ${source}` : 'its disk'} cannot be used`;
    parts.push(activity(slot, badSeat === null ? unusable : 'a disk has failed', problem, 'warning'));
  }
  if (old?.step !== step || old.attempt !== attempt)
    parts.push(activity(null, describeStep(step), `${describeKind(kind)}, attempt ${attempt}`));
  return parts;
}

function stateChange(report: RecoveryReport): Activity {
  const { kind, state, reason, result } = report;
  const name = describeKind(kind);
  if (result === null) return activity(null, `the ${name} was cancelled`, reason, 'notice');
  const { epoch, founders } = result;
  if (state === 'starting')
    return activity(null, `starting epoch ${epoch} with ${founders.join(', ')}`, reason);
  const text = state === 'serving' ? `epoch ${epoch} is serving clients` : `the ${name} has finished`;
  const level = state === 'serving' ? verdictOfReport(report).tone : undefined;
  return activity(null, text, caveatOf(report) ?? describeLoss(result), level);
}
