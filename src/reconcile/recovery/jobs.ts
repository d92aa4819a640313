import { type Message, sentences } from '../../base/message.ts';
import type { Job, JobResult } from '../../protocol/recovery/jobs.ts';
import { type DraftSeat, nameOf, order, type Pass } from '../pass.ts';
import { isTooOldForRecovery, pinSupervisor, withCurrentSupervisor } from '../versions/older-supervisors.ts';
import { noteBadDisk } from './bad-disks.ts';
import { liveStatus } from './fates.ts';
import { killTask } from './fencing.ts';

/** A `problem` begins with the member's name and a colon. */
export type JobOutcome<J extends Job> =
  | { readonly state: 'done'; readonly result: Extract<JobResult, { kind: J['kind'] }> }
  | { readonly state: 'running' }
  /**
   * `absent`: the supervisor is unresponsive. `stalled`: the job has not started, or is being retried after a failure.
   */
  | { readonly state: 'absent' | 'stalled'; readonly problem: string }
  | { readonly state: 'unusable'; readonly problem: string; readonly isDiskFault?: boolean };

/** Returns the state of a job on a seat, and orders the job if necessary. */
export function runJob<J extends Job>(pass: Pass, seat: DraftSeat, id: string, job: J): JobOutcome<J> {
  const status = liveStatus(pass, seat);
  if (status === null)
    return { state: 'absent', problem: `${nameOf(seat)}: its supervisor is not responding` };
  if (status.recovery === undefined || isTooOldForRecovery(pass, status))
    return { state: 'stalled', problem: String(replaceSupervisor(pass, seat)) };
  const known = status.recovery.job?.id === id ? status.recovery.job : null;
  if (known?.state === 'done' && known.result?.kind === job.kind) {
    return { state: 'done', result: known.result as Extract<JobResult, { kind: J['kind'] }> };
  }
  // A new job aborts the one before it. So of two that are wanted at once, the second waits.
  const wanted = pass.jobs.get(seat.id) ?? id;
  pass.jobs.set(seat.id, wanted);
  const current = status.recovery.job?.id === wanted ? status.recovery.job : null;
  if (current?.state === 'running' && current.problem === null) return { state: 'running' };
  if (wanted !== id) return { state: 'stalled', problem: `${nameOf(seat)}: another job comes first` };
  const problem = `${nameOf(seat)}: ${known?.problem ?? 'the job has not started yet'}`.slice(
    0,
    PROBLEM_LENGTH_MAX,
  );
  const isDiskFault = known?.isDiskFault === true;
  if (isDiskFault && pass.record.recovery !== null) noteBadDisk(pass.record.recovery, seat.id, problem);
  if (known?.state === 'unusable') return { state: 'unusable', problem, isDiskFault };
  if (known?.state === 'running')
    return known.progress === null ? { state: 'stalled', problem } : { state: 'running' };
  order(pass, seat, { kind: 'run-job', args: { id, job } }, REASONS[job.kind]);
  return { state: 'stalled', problem };
}

/** Error messages are cut to this length, because they go into reports that must fit into the cluster record. */
export const PROBLEM_LENGTH_MAX = 500;

const REASONS: Readonly<Record<Job['kind'], string>> = {
  'read-log': 'find out how far the member’s log reaches',
  build: 'build the data file for a recovery',
  fetch: 'all members of the new epoch need the same data file',
  'write-draft': 'prepare the data directory of the new epoch',
  trial: 'a rehearsal runs the new cluster, and discards it',
  examine: 'find out whether the disk holds writes that were not recovered',
};

/** Relaunches a supervisor that is too old for recovery jobs. Returns a message for operators. */
function replaceSupervisor(pass: Pass, seat: DraftSeat): Message {
  const reason = `${nameOf(seat)}: its supervisor is too old to take part in a recovery`;
  const next = withCurrentSupervisor(pass, seat);
  if ('objection' in next) return sentences`${reason}: ${next.objection}`;
  if (seat.storage === 'sandbox' && seat.data?.started === true) {
    return `${reason}, and relaunching it would destroy the data in its sandbox`;
  }
  pinSupervisor(seat, next.artifact);
  killTask(pass, seat, reason);
  return `${reason} and is being relaunched`;
}
