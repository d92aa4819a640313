import { assert } from '../../base/assert.ts';
import { peerUrlOf } from '../../protocol/launch.ts';
import { type Epoch, newEpoch } from '../../protocol/record/cluster-record.ts';
import type { Recovery } from '../../protocol/record/recovery.ts';
import type { DataDraft, DataFile } from '../../protocol/recovery/jobs.ts';
import { consequencesOf, reinstateSeat } from '../losses.ts';
import { type DraftSeat, isSurplus, nameOf, type Pass, retire, seatById, setAside } from '../pass.ts';
import type { Objection } from '../quorum.ts';
import { isAboutToReturn, liveStatus, type MemberFate } from './fates.ts';
import { closeRecovery, nextEpochOf } from './lifecycle.ts';
import { whoMayStillRun } from './lost-quorum.ts';
import { isTooOldToJoin, mayFound } from './new-seats.ts';
import { diskToArchive } from './old-data.ts';
import { describeChoice } from './report-text.ts';
import { archiveEndOf, disksCoveredBy, isSourceCorrupt, sourceSeatOf } from './sources.ts';
import { knownRevisionOf, lossOfRecovery } from './write-loss.ts';

/* The commit point of a recovery. One write to the cluster record replaces the old epoch (invariant S5). */

export interface Founder {
  readonly seat: DraftSeat;
  readonly draft: DataDraft;
}

/** Checks once more that the old cluster has stopped. Members whose logs were read cannot restart without an order. */
export function objectionToNewEpoch(
  pass: Pass,
  { members }: Recovery,
  fates: readonly MemberFate[],
): Objection {
  const running = fates.find(({ status }) => status?.phase === 'running' || status?.phase === 'backing-off');
  if (running !== undefined) return `etcd has not stopped yet on ${nameOf(running.seat)}`;
  const unread = fates.filter(({ seat }) => members.find((one) => one.seat === seat.id)?.log == null);
  if (unread.length > 0 && !pass.seen.mesos.subscribed) return 'waiting for a Mesos master';
  const returning = unread.find(({ seat }) => isAboutToReturn(pass, seat));
  return returning === undefined
    ? whoMayStillRun(pass, unread)
    : `Mesos is offering the volume of ${nameOf(returning.seat)} again`;
}

export function startEpoch(
  pass: Pass,
  recovery: Recovery,
  file: DataFile,
  founders: readonly Founder[],
): void {
  const { record } = pass;
  const { wallMs } = pass.seen;
  const { attempt, token } = recovery;
  const number = nextEpochOf(pass);
  const clusterId = founders[0]?.draft.clusterId;
  assert(clusterId !== undefined, 'an epoch has at least one founder');
  const epoch: Epoch = {
    ...newEpoch({ number, attempt, token, openedAtMs: wallMs }),
    source: { kind: 'restored', parent: parentOf(pass, recovery, file), firstRevision: file.headRevision },
    phase: 'formed',
    members: founders.map(({ seat }) => ({ slot: seat.slot, seat: seat.id, peerUrl: peerUrlOf(seat) })),
    clusterId,
  };
  const result = {
    epoch: number,
    attempt,
    clusterId,
    founders: founders.map(({ seat }) => seat.slot),
    sourceSeat: sourceSeatOf(recovery),
    knownRevision: knownRevisionOf(pass),
    servedUntilMs: record.outage?.servedUntilMs ?? wallMs,
    loss: lossOfRecovery(pass, recovery),
    file,
  };
  keepUnusedData(pass, recovery, founders);
  closeRecovery(pass, recovery, { reason: describeChoice(pass, recovery), result });
  record.epoch = epoch;
  for (const { seat, draft } of founders) {
    seat.data = { epoch: number, attempt, started: true, memberId: draft.memberId, floor: null };
    seat.absentMs = 0;
    // A move that was planned before the recovery stays planned.
    if (consequencesOf(seat)?.mayServe === false || seat.lost?.cause === 'surplus') reinstateSeat(seat);
  }
  for (const seat of [...record.seats]) {
    if (founders.every((founder) => founder.seat !== seat)) leaveOut(pass, recovery, seat);
    seat.paused = null;
  }
  if (recovery.by === null) record.automaticAtMs = [...record.automaticAtMs.slice(-1), wallMs];
  record.authentication = file.authentication;
  record.outage = null;
  record.intent = null;
  record.disruption = null;
  record.space = null;
  if (record.rollout !== null) record.rollout.step = null;
}

function parentOf(
  pass: Pass,
  recovery: Recovery,
  { revision }: DataFile,
): { epoch: number; revision: string } | null {
  if (recovery.kind === 'initial-snapshot') return null;
  const archived = sourceSeatOf(recovery) === null ? archiveEndOf(pass)?.newestEpoch : undefined;
  return { epoch: recovery.point?.epoch ?? archived ?? pass.record.epoch.number, revision };
}

/** Handles a seat that is not a founder. The seat joins later, is kept as an old disk, or is released. */
function leaveOut(pass: Pass, recovery: Recovery, seat: DraftSeat): void {
  const source = sourceSeatOf(recovery);
  const isCovered = disksCoveredBy(recovery.members, source).some((disk) => disk.seat === seat.id);
  const isKept = pass.record.keptOldData.includes(seat.id);
  const isBlank = liveStatus(pass, seat)?.phase === 'idle';
  const hasNoData = seat.data?.started !== true || seat.lost?.cause === 'volume-gone' || isBlank;
  const isVacant =
    !isSurplus(pass, seat.slot) && pass.record.epoch.members.every(({ slot }) => slot !== seat.slot);
  const mayJoin = seat.lost === null && isVacant && !isTooOldToJoin(pass, seat);
  if (mayJoin && (hasNoData || (isCovered && seat.id !== source))) seat.data = null;
  else if (hasNoData || (seat.storage === 'sandbox' && seat.id !== source)) {
    retire(pass, seat, seat.lost?.message ?? 'the seat is not part of the new epoch');
  } else
    setAside(pass, seat, {
      recovery: recovery.id,
      state: isKept ? 'kept' : isCovered ? 'recovered' : 'unread',
    });
}

/** Keeps the old data on reachable disks if the new epoch does not contain that data (invariant S8). */
function keepUnusedData(pass: Pass, recovery: Recovery, founders: readonly Founder[]): void {
  const { record } = pass;
  // A restore has archived the members' data, unless no disk could be read.
  const isArchived = recovery.kind === 'restore' && diskToArchive(pass, recovery) !== undefined;
  if (recovery.kind === 'initial-snapshot' || isArchived) return;
  // Any other disk that returns may be the only correct copy.
  if (isSourceCorrupt(pass, recovery)) {
    const missing = recovery.members
      .filter((member) => member.missing)
      .map(({ seat }) => seatById(pass, seat));
    for (const seat of missing) if (seat !== undefined && mayFound(seat)) record.keptOldData.push(seat.id);
  }
  const covered = disksCoveredBy(recovery.members, sourceSeatOf(recovery)).map(({ seat }) => seat);
  // If an earlier recovery never finished, keep its source disk, which may still hold the best copy.
  const earlierSources = record.recoveries.flatMap(({ state, result }) =>
    covered.length === 0 && state !== 'finished' ? (result?.sourceSeat ?? []) : [],
  );
  for (const disk of record.oldDisks) if (earlierSources.includes(disk.seat.id)) disk.state = 'kept';
  const isUnused = ({ seat }: Founder): boolean => {
    const status = liveStatus(pass, seat);
    if (earlierSources.includes(seat.id)) return status?.identity != null;
    const log = recovery.members.find((member) => member.seat === seat.id)?.log;
    if (log == null || covered.includes(seat.id)) return false;
    return status?.dataProblem === 'data-missing'
      ? seat.wal !== null
      : log.last !== null || log.damage !== null;
  };
  const kept = [...record.keptOldData, ...founders.filter(isUnused).map(({ seat }) => seat.id)];
  record.keptOldData = record.seats.map(({ id }) => id).filter((id) => kept.includes(id));
}
