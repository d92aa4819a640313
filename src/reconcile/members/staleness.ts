import { option, sentences } from '../../base/message.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import { type DraftSeat, everySeatOf, freshStatus, nameOf, type Pass } from '../pass.ts';
import { placesOf } from '../places/survey.ts';
import type { Objection } from '../quorum.ts';
import { type UnknownTask, unknownMemberTasks } from './unknown-tasks.ts';

/** The evidence that the cluster record is older than the cluster, strongest first. */
export interface Staleness {
  /** The seats whose members were started after the record was written. What it calls an old disk may be among them. */
  readonly startedSince: readonly DraftSeat[];
  /** Says which member knows a later epoch than the record, or is `null`. */
  readonly laterEpoch: string | null;
  /** The members' tasks that run, and are missing from the record. */
  readonly running: readonly UnknownTask[];
  /** The members' tasks that may run, and are missing from the record. */
  readonly unreachable: readonly UnknownTask[];
}

/** All rules that distrust the cluster record start here. They differ only in what they do about the evidence. */
export function staleness(pass: Pass): Staleness {
  const { number } = pass.record.epoch;
  const seats = everySeatOf(pass);
  const ahead = seats.find((seat) => (freshStatus(pass, seat)?.fence.epoch ?? 0) > number);
  return {
    startedSince: seats.filter((seat) => isStartedSince(pass, freshStatus(pass, seat)?.identity ?? null)),
    laterEpoch: ahead === undefined ? null : `${nameOf(ahead)} belongs to a later epoch`,
    running: unknownMemberTasks(pass),
    unreachable: unknownMemberTasks(pass, 'unreachable'),
  };
}

/** The scheduler stores the phase `go` before it starts any member (invariant S5), so a later start gives it away. */
function isStartedSince({ record }: Pass, identity: MemberStatus['identity']): boolean {
  const { phase, number, attempt } = record.epoch;
  if (identity === null || !identity.started || identity.epoch < number) return false;
  if (identity.epoch > number) return phase !== 'adopting';
  return phase === 'preparing' ? identity.attempt >= attempt : phase === 'go' && identity.attempt > attempt;
}

/** Returns an error message if the cluster record is out of date or another cluster claims to succeed it, or `null`. */
export function contradictionOf(pass: Pass): Objection {
  const { laterEpoch, running } = staleness(pass);
  if (laterEpoch === null && running.length === 0)
    return placesOf(pass).flatMap((one) => (one.kind === 'holds' && one.rival) || [])[0] ?? null;
  const found = laterEpoch ?? `it does not contain the running task ${running[0]?.task}`;
  const remedy = sentences`Start the scheduler with the current state, or move this state aside and use ${option('--bootstrap', 'adopt')}`;
  return sentences`the cluster record is out of date: ${found}. ${remedy}`;
}
