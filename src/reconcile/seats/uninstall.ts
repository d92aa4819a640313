import { command, joinMessages, type Message, sentences } from '../../base/message.ts';
import { type ClusterRecord, isUninstalling } from '../../protocol/record/cluster-record.ts';
import { areVotersKnown, mayHaveQuorumWithout } from '../cluster/voters.ts';
import { excuseAbsence } from '../members/absence.ts';
import type { Membership } from '../members/membership.ts';
import { isNameTaskOver } from '../members/name-tasks.ts';
import { unknownTasks } from '../members/unknown-tasks.ts';
import { block, type DraftSeat, evidenceOf, kill, type Pass, wakeWithin } from '../pass.ts';
import { retire } from '../seats.ts';
import { confirmLastWrites } from './last-writes.ts';
import { releaseLeavingSeats, skipSeat } from './release.ts';

/*
 * An uninstall has four stages. An operator confirms that the data may be destroyed, the last writes are archived
 * (last-writes.ts), the members are stopped, and the volumes and reservations are destroyed. The uninstall can be
 * cancelled until the final stage starts.
 */

export const REASON = 'the service is being uninstalled';
export const HOW_TO_CONFIRM = joinMessages([
  sentences`To destroy the data and uninstall, run \`${command('uninstall --destroy-data')}\`. `,
  sentences`To keep the service, run \`${command('uninstall --cancel')}\`.`,
]);
export const HOW_TO_CANCEL = sentences`You can cancel with \`${command('uninstall --cancel')}\` until the first volume is destroyed.`;

export const REMOVE_OPTION =
  'The scheduler is still configured to uninstall. Remove SDK_UNINSTALL or --uninstall from its options.';

/** Whether data may already have been destroyed. With sandbox storage, stopping a task destroys its data. */
export function isDestroying({ uninstall, seats }: Pick<ClusterRecord, 'uninstall' | 'seats'>): boolean {
  if (!isUninstalling({ uninstall })) return false;
  return seats.length === 0 || seats.some(({ storage }) => storage === 'sandbox');
}

/** Returns instructions for the operator if an uninstall is unconfirmed or cancelled, and `null` otherwise. */
export function pendingRequest({ uninstall, cancelledUninstall }: ClusterRecord): Message | null {
  if (cancelledUninstall !== null)
    return `${cancelledUninstall.by} has cancelled the uninstall. ${REMOVE_OPTION}`;
  return uninstall?.confirmed === false ? HOW_TO_CONFIRM : null;
}

/** Tells the operator that an uninstall is waiting for confirmation or has been cancelled. */
export function explainRequest(pass: Pass, membership: Membership | null): void {
  const { uninstall } = pass.record;
  const message = pendingRequest(pass.record);
  if (message === null) return;
  if (uninstall === null) block(pass, 'uninstall-cancelled', null, message);
  else {
    const archived = describeArchive(pass, membership);
    block(
      pass,
      'uninstall-waits',
      null,
      sentences`the uninstall needs confirmation because it destroys the members’ data. Note that ${archived}. ${message}`,
    );
  }
}

/** Describes the archive, which survives the uninstall but may be missing recent writes. */
function describeArchive({ seen, record }: Pass, membership: Membership | null): string {
  if (seen.archive === null) {
    if (record.archive === null) return 'there is no archive';
    return `archiving is no longer enabled; older data is in ${record.archive.place}`;
  }
  const { archivedRevision, isOnlyInCopy } = seen.archive;
  if (archivedRevision === '0') return 'the state of the archive is not known yet';
  const newest = membership === null ? 'not known' : membership.contact.probe.revision;
  const place =
    isOnlyInCopy === true ? 'the archive takes no writes, and the second backup location' : 'the archive';
  return `${place} ends at revision ${archivedRevision} (current revision: ${newest})`;
}

/**
 * Advances a confirmed uninstall, and returns whether it is complete. Each volume is destroyed as soon as Mesos offers
 * it. An agent is skipped if it is gone or has been unreachable for `unreachableTimeoutMs`. The cluster record lists
 * the skipped seats.
 */
export function continueUninstall(pass: Pass): boolean {
  pass.record.disruption = null;
  if (!isDestroying(pass.record) && !canDestroy(pass)) {
    stopMembers(pass);
    return false;
  }
  if (!confirmLastWrites(pass, !isDestroying(pass.record))) return false;
  const { mesos } = pass.seen;
  for (const seat of [...pass.record.seats]) retire(pass, seat, REASON);
  for (const { seat } of pass.record.oldDisks) retire(pass, seat, REASON);
  pass.record.intent = null;
  for (const { seat } of [...pass.record.leaving]) skipIfOutOfReach(pass, seat);
  releaseLeavingSeats(pass, null);
  const strays = mesos.strays.filter(({ seat }) => pass.record.uninstall?.spared?.includes(seat) !== true);
  for (const { seat } of strays) pass.wants.push({ kind: 'release', seat, reason: REASON });
  const tasks = unknownTasks(pass);
  for (const { task, agentId } of tasks) {
    // Skip tasks whose agent is unknown. The master kills any remaining tasks when the framework is torn down.
    if (agentId !== null) kill(pass, { task, agentId }, REASON);
  }
  const left = pass.record.leaving.length + strays.length + tasks.length;
  if (left > 0) wakeWithin(pass, 1000);
  return mesos.subscribed && left === 0;
}

/** Whether the cluster can acknowledge no more writes. An agent that is only out of reach proves nothing (rule E1). */
export function hasStoppedCluster(pass: Pass): boolean {
  const ended = pass.record.seats.filter(({ taskEnd }) => taskEnd?.standing === 'ended').map(({ id }) => id);
  return ended.length > 0 && areVotersKnown(pass) && !mayHaveQuorumWithout(pass, ended);
}

/**
 * Whether the scheduler can start destroying volumes. All members must have stopped. In addition, either Mesos must be
 * offering at least one of the volumes, or all of the members' agents must be unreachable.
 */
function canDestroy(pass: Pass): boolean {
  const { seats } = pass.record;
  if (!pass.seen.mesos.subscribed) return false;
  if (seats.some((seat) => evidenceOf(pass, seat.task)?.kind === 'alive')) return false;
  return (
    seats.some((seat) => isReleasable(pass, seat)) ||
    seats.every((seat) => whyOutOfReach(pass, seat) !== null)
  );
}

function isReleasable(pass: Pass, seat: DraftSeat): boolean {
  const { offered, unanswered } = pass.seen.mesos;
  const isAnswered = !unanswered.has(seat.task) && !unanswered.has(seat.nameTask?.task ?? '');
  return offered.has(seat.id) && isAnswered && isNameTaskOver(pass, seat);
}

function stopMembers(pass: Pass): void {
  const { seats, leaving } = pass.record;
  for (const seat of [...seats, ...leaving.map((entry) => entry.seat)])
    if (evidenceOf(pass, seat.task)?.kind === 'alive') kill(pass, seat, REASON);
  wakeWithin(pass, 1000);
  block(pass, 'uninstall-stops-members', null, sentences`the members are being stopped. ${HOW_TO_CANCEL}`);
}

/** Returns the reason to skip a seat that cannot be released, or `null` to keep waiting for an offer. */
function whyOutOfReach(pass: Pass, seat: DraftSeat): string | null {
  const { agentsGone, offered } = pass.seen.mesos;
  if (agentsGone.has(seat.agentId)) return 'the agent and its volumes are gone';
  if (seat.absentMs < pass.spec.unreachableTimeoutMs || offered.has(seat.id)) return null;
  return `the agent was unreachable for ${Math.round(seat.absentMs / 1000)} s, so its reservation was not released`;
}

function skipIfOutOfReach(pass: Pass, seat: DraftSeat): void {
  // An offer proves that the agent is reachable, even if Mesos keeps refusing to release the seat.
  if (pass.seen.mesos.offered.has(seat.id)) excuseAbsence(seat);
  const why = whyOutOfReach(pass, seat);
  if (why !== null) skipSeat(pass, seat, why);
}
