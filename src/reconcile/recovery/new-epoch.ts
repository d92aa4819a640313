import { assert } from '../../base/assert.ts';
import { peerUrlOf } from '../../protocol/launch.ts';
import { type Epoch, newEpoch } from '../../protocol/record/cluster-record.ts';
import type { Recovery } from '../../protocol/record/recovery.ts';
import type { DataDraft, DataFile } from '../../protocol/recovery/jobs.ts';
import { type DraftSeat, isSurplus, nameOf, type Pass, retire } from '../pass.ts';
import type { Objection } from '../quorum.ts';
import { liveStatus, type MemberFate } from './fates.ts';
import { closeRecovery, nextEpochOf } from './lifecycle.ts';
import { whoMayStillRun } from './lost-quorum.ts';
import { setAside } from './old-disks.ts';
import { archiveEndOf, disksCoveredBy, rankedDisks, sourceSeatOf } from './sources.ts';
import { knownRevisionOf, lossOfRecovery } from './write-loss.ts';

/* The commit point of a recovery. One write to the cluster record replaces the old epoch (invariant S5). */

export interface Founder {
  readonly seat: DraftSeat;
  readonly draft: DataDraft;
}

/** The last check that the old cluster has stopped. A member whose log was read starts only if it is ordered to. */
export function objectionToNewEpoch(
  pass: Pass,
  { members }: Recovery,
  fates: readonly MemberFate[],
): Objection {
  if (!pass.seen.mesos.subscribed) return 'waiting for a Mesos master';
  const running = fates.find(({ status }) => status?.phase === 'running' || status?.phase === 'backing-off');
  if (running !== undefined) return `etcd is still running as ${nameOf(running.seat)}`;
  const unread = fates.filter(({ seat }) => members.find((one) => one.seat === seat.id)?.log == null);
  return whoMayStillRun(pass, unread);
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
  closeRecovery(pass, recovery, { reason: describeChoice(recovery), result });
  record.epoch = epoch;
  for (const seat of [...record.seats]) {
    const memberId = founders.find((founder) => founder.seat === seat)?.draft.memberId;
    if (memberId === undefined) leaveOut(pass, recovery, seat);
    else {
      seat.data = { epoch: number, attempt, started: true, memberId, floor: null };
      seat.absentMs = 0;
    }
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

/** Decides what becomes of a seat that is not a founder. It joins later, is set aside with its data, or is released. */
function leaveOut(pass: Pass, recovery: Recovery, seat: DraftSeat): void {
  const source = sourceSeatOf(recovery);
  const isCovered = disksCoveredBy(recovery.members, source).some((disk) => disk.seat === seat.id);
  const isBlank = liveStatus(pass, seat)?.phase === 'idle';
  const hasNoData = seat.data?.started !== true || seat.lost?.cause === 'volume-gone' || isBlank;
  const isVacant =
    !isSurplus(pass, seat.slot) && pass.record.epoch.members.every(({ slot }) => slot !== seat.slot);
  if (seat.lost === null && isVacant && (hasNoData || (isCovered && seat.id !== source))) seat.data = null;
  else if (hasNoData || (seat.storage === 'sandbox' && seat.id !== source)) {
    retire(pass, seat, seat.lost?.message ?? 'the seat is not part of the new epoch');
  } else setAside(pass, seat, { recovery: recovery.id, state: isCovered ? 'recovered' : 'unread' });
}

function describeChoice(recovery: Recovery): string {
  const skipped = recovery.rejected.map(({ problem }) => `. Not usable: ${problem}`).join('');
  return `${describeSource(recovery)}${skipped}`;
}

function describeSource(recovery: Recovery): string {
  const { kind, point, choice, by } = recovery;
  if (kind === 'initial-snapshot') return 'the cluster was created from --initial-snapshot';
  if (point !== null) return `${by} requested a restore to ${point.target} of epoch ${point.epoch}`;
  const disks = rankedDisks(recovery.members);
  const disk = disks.find(({ seat }) => seat === sourceSeatOf(recovery));
  if (disk === undefined) {
    const isChosen = choice === 'archive' && disks.length > 0 && by !== null;
    return `the archive was used, because ${isChosen ? `${by} chose it` : 'no usable disk was left'}`;
  }
  const why = disks.length === 1 ? 'the only log that could be read' : 'the most advanced usable log';
  return `the disk of ${nameOf(disk)} was used, because it had ${why} (term ${disk.last.term}, index ${disk.last.index})`;
}
