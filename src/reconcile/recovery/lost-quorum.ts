import { isNameTaskId } from '../../protocol/identifiers.ts';
import { seatsOf } from '../../protocol/record/cluster-record.ts';
import { freshStatus, nameOf, type Pass } from '../pass.ts';
import { type Objection, quorumOf } from '../quorum.ts';
import { isCertainVoter, type MemberFate, mayRunUnseen } from './fates.ts';
import { reportOfForgottenVoters, votersAtMost } from './forgotten-voters.ts';
import { electionLimitMs } from './outage.ts';
import { archiveEndOf } from './sources.ts';

/* Decides whether the quorum is lost for good, and whether it is certain that the old cluster has stopped. */

/** Whether the scheduler has stopped waiting for this member to run again. */
export function isBeyondRepair({ fate }: MemberFate): boolean {
  return fate === 'gone' || fate === 'broken';
}

/** Whether the cluster would need at least one of the members that `isLost` selects to regain its quorum. */
export function isQuorumLost(
  pass: Pass,
  fates: readonly MemberFate[],
  isLost: (member: MemberFate) => boolean,
): boolean {
  const lost = fates.filter(isLost);
  const others = fates.filter((member) => !isLost(member));
  if (others.length === 0) return true;
  if (others.some(({ status }) => status?.probe?.leaderId != null)) return false;
  const { record } = pass;
  const needsForgotten =
    reportOfForgottenVoters(record) !== undefined &&
    others.length < quorumOf(votersAtMost(record, fates.length));
  if (needsForgotten && hasFailedToElect(pass)) return true;
  if (lost.length === 0) return false;
  if (others.filter(({ seat }) => isCertainVoter(pass, seat)).length >= quorumOf(fates.length)) return false;
  const { size, scaling, epoch } = record;
  if (epoch.source.kind !== 'adopted' && fates.every(({ seat }) => isCertainVoter(pass, seat))) return true;
  if (others.length === 1 && lost.length > 1 && size > 1 && scaling === null) return true;
  // Get the quorum size from the member lists. The record may still count lost members that were removed earlier.
  const lostIds = new Set(lost.map(({ seat }) => seat.data?.memberId));
  const lists = others.flatMap(({ status }) => (status?.probe == null ? [] : [status.probe.localMembers]));
  const isTooShort = (list: (typeof lists)[number]): boolean => {
    const voters = list.filter(({ isLearner }) => !isLearner);
    return voters.length > 0 && voters.filter(({ id }) => !lostIds.has(id)).length < quorumOf(voters.length);
  };
  if (lists.length > 0 && lists.every(isTooShort)) return true;
  return others.every(({ fate }) => fate === 'present') && hasFailedToElect(pass);
}

/** Whether all members that can run have had ample time to elect a leader. */
export function hasFailedToElect(pass: Pass): boolean {
  return (pass.record.outage?.leaderlessMs ?? 0) >= electionLimitMs(pass);
}

/** Describes a member that may still be running out of the scheduler's reach. Returns `null` if there is none. */
export function whoMayStillRun(pass: Pass, fates: readonly MemberFate[]): Objection {
  const unseen = fates.filter(mayRunUnseen).map(({ seat }) => nameOf(seat));
  if (unseen.length > 0) return `${unseen.join(' and ')} may still be running`;
  for (const { seat } of fates.filter(({ status }) => status === null)) {
    const address = pass.seen.recovery.addresses.get(seat.id);
    if (address === undefined) return `checking that ${nameOf(seat)} has stopped`;
    if (address === 'answers')
      return `etcd still responds at the address of ${nameOf(seat)}; stop that process`;
  }
  return null;
}

/** Returns an error message if there is evidence that the cluster record is out of date, and `null` otherwise. */
export function contradictionOf(pass: Pass): Objection {
  const found = signOfNewerCluster(pass);
  if (found === null) return null;
  const remedy =
    'Start the scheduler with the current state, or move this state aside and use --bootstrap=adopt';
  return `the cluster record is out of date: ${found}. ${remedy}`;
}

function signOfNewerCluster(pass: Pass): string | null {
  const { epoch, seats } = pass.record;
  const archived = archiveEndOf(pass)?.newestEpoch ?? 0;
  if (archived > epoch.number) return `it has epoch ${epoch.number}, but the archive has epoch ${archived}`;
  const ahead = seats.find((seat) => (freshStatus(pass, seat)?.fence.epoch ?? 0) > epoch.number);
  if (ahead !== undefined) return `${nameOf(ahead)} belongs to a later epoch`;
  const [task] = unrecordedTasks(pass, 'alive');
  return task === undefined ? null : `it does not contain the running task ${task}`;
}

/**
 * Returns the IDs of member tasks that are missing from the cluster record. `kind` selects alive or unreachable tasks.
 */
export function unrecordedTasks({ record, seen }: Pass, kind: 'alive' | 'unreachable'): readonly string[] {
  const known = new Set(seatsOf(record).map(({ task }) => task));
  const isUnknown = (task: string): boolean => !known.has(task) && !isNameTaskId(task);
  return [...seen.mesos.tasks].flatMap(([task, evidence]) =>
    evidence.kind === kind && isUnknown(task) && !seen.mesos.agentsGone.has(evidence.agentId ?? '')
      ? [task]
      : [],
  );
}
