import { assert } from '../../base/assert.ts';
import { peerUrlOf } from '../../protocol/launch.ts';
import { type Epoch, newEpoch } from '../../protocol/record/cluster-record.ts';
import { clusterOriginOf } from '../../protocol/record/origin.ts';
import type { Recovery } from '../../protocol/record/recovery.ts';
import type { DataDraft, DataFile } from '../../protocol/recovery/jobs.ts';
import { needsOperator } from '../destruction.ts';
import { consequencesOf, reinstateSeat } from '../losses.ts';
import { excuseAbsence } from '../members/absence.ts';
import { mustRaiseRevision } from '../members/drafts.ts';
import { forgetData, noteData } from '../members/seat-data.ts';
import { type DraftSeat, isSurplus, nameOf, type Pass } from '../pass.ts';
import { archiveEndOf } from '../places/survey.ts';
import type { Objection } from '../quorum.ts';
import { rulesOf } from '../recovery-kinds.ts';
import { retire, setAside } from '../seats.ts';
import { isAboutToReturn, type MemberFate } from './fates.ts';
import { closeRecovery, nextEpochOf } from './lifecycle.ts';
import { whichSeatlessMayRun, whoMayStillRun } from './lost-quorum.ts';
import { isTooOldToJoin } from './new-seats.ts';
import { closeData } from './old-data-proofs.ts';
import { describeChoice } from './report-text.ts';
import { isSourceCorrupt, rankedDisks, sourceSeatOf } from './sources.ts';
import { knownRevisionOf, riskOfRecovery, servedUntilMsOf } from './write-loss.ts';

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
  // The members that were not read have never served.
  if (mustRaiseRevision(pass)) return null;
  const unread = fates.filter(({ seat }) => members.find((one) => one.seat === seat.id)?.log == null);
  if (unread.length > 0 && !pass.seen.mesos.subscribed) return 'waiting for a Mesos master';
  const returning = unread.find(({ seat }) => isAboutToReturn(pass, seat));
  return returning === undefined
    ? (whoMayStillRun(pass, unread) ?? whichSeatlessMayRun(pass))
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
    voters: founders.map(({ seat }) => seat.id).toSorted(),
  };
  const clusterOrigin = clusterOriginOf(record);
  const result = {
    epoch: number,
    attempt,
    clusterId,
    founders: founders.map(({ seat }) => seat.slot),
    sourceSeat: sourceSeatOf(recovery) ?? earlierSourceOf(recovery),
    knownRevision: knownRevisionOf(pass),
    servedUntilMs: servedUntilMsOf(pass),
    ...riskOfRecovery(pass, recovery),
    file: { ...file, ...(clusterOrigin && { clusterOrigin }) },
  };
  const isCorrupt = isSourceCorrupt(pass, recovery);
  const reason = describeChoice(pass, recovery);
  closeData(pass, recovery, number);
  closeRecovery(pass, recovery, { reason, result });
  record.epoch = epoch;
  for (const { seat, draft } of founders) {
    noteData(pass, seat, { memberId: draft.memberId });
    excuseAbsence(seat);
    // A move that was planned before the recovery stays planned.
    if (consequencesOf(seat)?.mayServe === false || seat.lost?.cause === 'surplus') reinstateSeat(seat);
  }
  for (const seat of [...record.seats]) {
    if (founders.every((founder) => founder.seat !== seat)) leaveOut(pass, recovery, seat);
    seat.paused = null;
  }
  for (const disk of record.oldDisks) {
    disk.recovery ??= recovery.id;
    // An examination would only compare the disk with the corrupt data.
    if (isCorrupt) disk.state = 'kept';
  }
  if (recovery.by === null) record.automaticAtMs = [...record.automaticAtMs.slice(-1), wallMs];
  record.authentication = file.authentication;
  record.outage = null;
  pass.requests = { ...pass.requests, power: [] };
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
  if (!rulesOf(recovery).hasOldCluster) return null;
  const archived =
    sourceSeatOf(recovery) === null ? (recovery.read?.epoch ?? archiveEndOf(pass)?.newestEpoch) : undefined;
  return {
    epoch: recovery.point?.epoch ?? recovery.builder?.earlierEpoch ?? archived ?? pass.record.epoch.number,
    revision,
  };
}

/** A report must not name a seat whose log of the current epoch was read, because that log would count as recovered. */
function earlierSourceOf({ builder, members }: Recovery): string | null {
  const hasLog = rankedDisks(members).some(({ seat }) => seat === builder?.seat);
  return builder?.earlierEpoch === undefined || hasLog ? null : builder.seat;
}

/** Handles a seat that is not a founder. The seat joins later, is kept as an old disk, or is released. */
function leaveOut(pass: Pass, recovery: Recovery, seat: DraftSeat): void {
  const isVacant =
    !isSurplus(pass, seat.slot) && pass.record.epoch.members.every(({ slot }) => slot !== seat.slot);
  const mayJoin = seat.lost === null && isVacant && !isTooOldToJoin(pass, seat);
  if (mayJoin && !needsOperator(pass.record, seat) && seat.id !== sourceSeatOf(recovery)) forgetData(seat);
  else if (seat.oldData !== undefined) setAside(pass, seat, recovery.id);
  else retire(pass, seat, seat.lost?.message ?? 'the seat is not part of the new epoch');
}
