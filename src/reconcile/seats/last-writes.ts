import { command, type Message, sentences } from '../../base/message.ts';
import { compareUint64, highestUint64 } from '../../protocol/identifiers.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { isUninstallAlarm, type LastWrites, uninstallAlarmOf } from '../../protocol/record/last-writes.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { isVolumeGone, needsOperator, reportOf } from '../destruction.ts';
import { type Membership, membershipOf } from '../members/membership.ts';
import type { Closing, LocationEnd, SpoolEnd } from '../observation.ts';
import { BUSY_WAKE_MS, block, evidenceOf, nameOf, order, type Pass, viewOf, wakeWithin } from '../pass.ts';
import type { Objection } from '../quorum.ts';
import { skipSeat } from './release.ts';

/*
 * An uninstall destroys no write that the backups lack (rule D5). A stopped etcd cannot tell its last revision, and an
 * archiver never catches up with a client that keeps writing. So the writes end before the members do:
 *
 *     open ── a location has the revision ──► fenced ── it has the final one ──► stopped ── it still has ──► destruction
 *                                               ▲                                   │
 *                                               └───────── it no longer has ────────┘
 */

const HOW_TO_DISCARD = sentences`To uninstall without the writes that no backup has, run \`${command('uninstall --discard-unarchived')}\`.`;
export const WAYS_OUT = sentences`To keep the cluster, run \`${command('uninstall --cancel')}\`. ${HOW_TO_DISCARD}`;

/** Once one location has everything, another that is still taking it gets this long. */
const OTHER_LOCATION_MS = 60_000;

/** No client has used the members of a cluster that has never formed, as before the commit of a move. */
export function mayHaveWrites({ epoch }: ClusterRecord): boolean {
  return epoch.phase === 'formed' || epoch.phase === 'adopting';
}

/** Advances a confirmed uninstall until its members may be stopped. */
export function awaitLastWrites(pass: Pass): void {
  const { uninstall } = pass.record;
  if (uninstall?.lastWrites === undefined) return;

  const { archive } = pass.seen;
  if (archive === null || archive.isRehearsal === true || !mayHaveWrites(pass.record)) {
    delete uninstall.lastWrites;
    return;
  }

  const { lastWrites } = uninstall;
  if (lastWrites.state === 'stopped') return;

  const objection = objectionToOldData(pass) ?? advance(pass, lastWrites);
  if (objection !== null) explainWait(pass, lastWrites, objection, WAYS_OUT);
}

type DraftWrites = { -readonly [Key in keyof LastWrites]: LastWrites[Key] };

function advance(pass: Pass, lastWrites: DraftWrites): Objection {
  if (!hasMemberData(pass)) return stopAt(pass, lastWrites, '0');

  const membership = pass.record.recovery === null ? membershipOf(pass) : null;
  if (membership === null) return 'no quorum of the members tells their revision';

  return lastWrites.state === 'open'
    ? fenceOnceArchived(pass, lastWrites, membership)
    : stopOnceArchived(pass, lastWrites, membership);
}

function hasMemberData({ record, seen }: Pass): boolean {
  if (record.epoch.phase === 'adopting') return true;

  return record.seats.some(
    (seat) => seat.data?.started === true && !isVolumeGone(seat) && !seen.mesos.agentsGone.has(seat.agentId),
  );
}

/** The revision is noted once, because a location is always somewhat behind a client that keeps writing. */
function fenceOnceArchived(pass: Pass, lastWrites: DraftWrites, membership: Membership): Objection {
  const current = revisionOf(membership);
  lastWrites.revision ??= current;

  const noted = lastWrites.revision;
  const objection = objectionToLoss(pass, ({ takesWrites }) => (takesWrites ? noted : current));
  if (objection !== null) return objection;

  lastWrites.state = 'fenced';
  return 'the last writes are being archived';
}

function stopOnceArchived(pass: Pass, lastWrites: DraftWrites, membership: Membership): Objection {
  const closing = closingOf(pass);
  if (closing?.fence === undefined) return 'the last writes are being archived';
  if ('problem' in closing.fence) return `the writes cannot be ended: ${closing.fence.problem}`;
  if (!fencesOf(membership).includes(ownFenceOf(pass.record))) return 'the last writes are being archived';
  if (closing.fullWanted !== null) return `the backups need a full backup: ${closing.fullWanted}`;

  const revision = highestUint64([closing.fence.revision, revisionOf(membership)]);
  const isTaking = (end: LocationEnd): boolean => end.takesWrites && !restores(end, revision);
  if (closing.waitedMs < OTHER_LOCATION_MS && closing.locations.some(isTaking))
    return 'the last writes are being archived';

  return stopAt(pass, lastWrites, revision);
}

function stopAt(pass: Pass, lastWrites: DraftWrites, revision: string): Objection {
  const objection = objectionToLoss(pass, () => revision);
  if (objection === null) Object.assign(lastWrites, { state: 'stopped', revision });

  return objection;
}

/**
 * Repeats the check when the members have stopped, and returns whether their data may go.
 * @param mayResume whether the members can run again, to give a location what it lacks
 */
export function confirmLastWrites(pass: Pass, mayResume: boolean): boolean {
  const { uninstall, seats, epoch } = pass.record;
  if (uninstall?.lastWrites === undefined) return true;

  const { lastWrites } = uninstall;
  const probes = seats.flatMap((seat) => viewOf(pass, seat)?.status?.probe ?? []);
  const reported = probes.filter(({ clusterId }) => clusterId === epoch.clusterId);
  const revision = highestUint64([lastWrites.revision ?? '0', ...reported.map((probe) => probe.revision)]);

  const objection = objectionToLoss(pass, () => revision);
  if (objection === null) {
    spareOldData(pass);
    delete uninstall.lastWrites;
    return true;
  }

  explainWait(pass, lastWrites, objection, mayResume ? WAYS_OUT : HOW_TO_DISCARD);
  const closing = closingOf(pass);
  const isRead = closing?.spool !== undefined && closing.locations.every((end) => end.revision !== undefined);
  if (mayResume && isRead) lastWrites.state = 'fenced';
  return false;
}

/** A disk that was out of reach has not held the uninstall up, but it may still return while the others are destroyed. */
function spareOldData(pass: Pass): void {
  const { record } = pass;
  const { uninstall } = record;
  const spared = record.oldDisks.map(({ seat }) => seat).filter((seat) => needsOperator(record, seat));
  if (uninstall === null || spared.length === 0) return;

  uninstall.spared = spared.map(({ id }) => id);
  for (const seat of spared) skipSeat(pass, seat, 'its volume may hold writes that no backup has');
}

/** Lifts the fence of an uninstall that was cancelled. The alarm itself is the only trace of it that is needed. */
export function liftLeftFence(pass: Pass, membership: Membership): void {
  const memberId = fencesOf(membership).find((fence) => fence !== ownFenceOf(pass.record));
  if (memberId === undefined) return;

  const body = { kind: 'disarm', args: { memberId, alarm: 'CORRUPT' } } as const;
  order(pass, membership.contact.seat, body, 'the uninstall was cancelled');
}

function fencesOf({ contact }: Membership): readonly string[] {
  return contact.probe.alarms.map(({ memberId }) => memberId).filter(isUninstallAlarm);
}

function ownFenceOf({ uninstall }: ClusterRecord): string {
  return uninstall?.lastWrites?.state === 'fenced' ? uninstallAlarmOf(uninstall) : '';
}

function revisionOf({ witnesses }: Membership): string {
  return highestUint64(witnesses.map(({ probe }) => probe.revision));
}

/** What was seen in an earlier state or epoch is no evidence. */
function closingOf({ record, seen }: Pass): Closing | undefined {
  const closing = seen.archive?.closing;
  const isCurrent =
    closing?.state === record.uninstall?.lastWrites?.state && closing?.epoch === record.epoch.number;

  return isCurrent ? closing : undefined;
}

/** A host that is lost for good must not hold the uninstall up, so a disk that was never read counts only within reach. */
function objectionToOldData(pass: Pass): Objection {
  const { record, seen } = pass;
  const isWithinReach = ({ id, task }: Seat): boolean =>
    seen.mesos.offered.has(id) || evidenceOf(pass, task)?.kind === 'alive';

  const disks = record.oldDisks.filter(({ state, seat }) => state !== 'unread' || isWithinReach(seat));
  const kept = [...disks.map(({ seat }) => seat), ...record.seats].filter((seat) =>
    needsOperator(record, seat),
  );
  if (kept[0] === undefined) return null;

  return sentences`the volume of ${nameOf(kept[0])} has old data, which may include writes that no backup has. To give only that up, run ${command('recovery discard', kept[0].id)}`;
}

/** @param neededOf the members' revision that this location must restore */
function objectionToLoss(pass: Pass, neededOf: (end: LocationEnd) => string): Objection {
  const closing = closingOf(pass);
  if (closing?.spool === undefined) return 'the backup locations are being checked';

  const { spool, locations } = closing;
  const spoolObjection = objectionToSpool(pass.record, spool);
  if (spoolObjection !== null) return spoolObjection;

  // Without members, the scheduler may have the only copy of their last writes.
  const buffered = hasMemberData(pass) ? '0' : spool.revision;
  const hasAll = (end: LocationEnd): boolean => {
    const needed = highestUint64([neededOf(end), buffered]);
    return needed === '0' || restores(end, needed);
  };

  return locations.some(hasAll) ? null : locations.map(describeLack).join('; ');
}

function restores({ revision }: LocationEnd, needed: string): boolean {
  return revision !== undefined && compareUint64(revision, needed) >= 0;
}

/** It leaves out the members' revision, because the waiting command prints each change of the message. */
function describeLack({ place, revision, problem }: LocationEnd): string {
  if (revision === undefined) return `${place} is being checked`;

  const extent = revision === '0' ? 'is not known to restore anything' : `ends at revision ${revision}`;
  return `${place} ${extent}, and lacks the last writes${problem === null ? '' : ` (${problem})`}`;
}

/** The archiver stores the files of an earlier epoch and deletes them, once the archive takes writes. */
function objectionToSpool(record: ClusterRecord, { problem, earlier }: SpoolEnd): Objection {
  if (problem !== null) return `the spool may hold writes that no backup has: ${problem}`;

  const lacking = earlier.find(({ epoch, revision }) => {
    const report = reportOf(record, epoch + 1);
    const recovered = report?.kind === 'quorum-loss' ? report.result?.file.revision : undefined;
    return compareUint64(recovered ?? '0', revision) < 0;
  });
  return lacking === undefined
    ? null
    : `only the spool has revision ${lacking.revision} of epoch ${lacking.epoch}`;
}

const CLUSTER_STATES: Readonly<Record<LastWrites['state'], string>> = {
  open: 'Nothing has been stopped',
  fenced: 'The members keep their data, but refuse requests',
  stopped: 'Nothing more is destroyed until then',
};

function explainWait(pass: Pass, { state }: LastWrites, objection: Message, ways: Message): void {
  const message = sentences`the uninstall waits until a backup location has every write: ${objection}. ${CLUSTER_STATES[state]}. ${ways}`;

  block(pass, 'uninstall-unarchived', null, message);
  wakeWithin(pass, state === 'open' ? 1000 : BUSY_WAKE_MS);
}
