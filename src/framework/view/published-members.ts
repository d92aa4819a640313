import type { ArchiveWork } from '../../protocol/api/archive-view.ts';
import type { PublishedMember } from '../../protocol/api/view.ts';
import { judgeVersion, readEtcdVersion } from '../../protocol/etcd-versions.ts';
import { clientUrlOf } from '../../protocol/launch.ts';
import type { MemberStatus, Probe } from '../../protocol/member-status.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { consequencesOf } from '../../reconcile/losses.ts';
import { whyUnrestartable } from '../../reconcile/members/lost-files.ts';
import type { MemberView, Observation } from '../../reconcile/observation.ts';
import { slotsOf } from '../../reconcile/pass.ts';
import type { SchedulerSnapshot } from './snapshot.ts';

/**
 * Builds each member's status from the cluster record, the latest decision, and what Mesos and the supervisors report.
 */

type Known = Pick<SchedulerSnapshot, 'observation' | 'decision'> &
  Partial<Pick<SchedulerSnapshot, 'archive'>>;

export function membersOf(record: ClusterRecord, known: Known): PublishedMember[] {
  const slots = slotsOf(record);
  const extra = record.seats.map((seat) => seat.slot).filter((slot) => !slots.includes(slot));
  return [...slots, ...new Set(extra)].flatMap((slot) => {
    const seats = record.seats.filter((seat) => seat.slot === slot);
    return seats.length === 0 ? [emptySlot(slot)] : seats.map((seat) => memberOf(seat, known));
  });
}

function memberOf(seat: Seat, { observation: seen, decision, archive }: Known): PublishedMember {
  const view = seen?.members.get(seat.id);
  const status = view?.status ?? null;
  const member = decision?.members.find((one) => one.seat === seat.id);
  const memberId = member?.memberId ?? seat.data?.memberId ?? null;
  const probe = member?.status?.probe ?? null;
  const etcdVersion = probe?.version ?? status?.etcd?.version ?? null;
  return {
    slot: seat.slot,
    seat: seat.id,
    task: seat.task,
    agentId: seat.agentId,
    hostname: seat.hostname,
    zone: seat.zone,
    host: seat.host,
    ports: seat.ports,
    memberId,
    role: member?.role ?? 'none',
    phase: status?.phase ?? null,
    mesosState: mesosStateOf(seat.task, seen) ?? seat.taskEnd?.state ?? null,
    nameTask:
      seat.nameTask === null
        ? null
        : { task: seat.nameTask.task, mesosState: mesosStateOf(seat.nameTask.task, seen) },
    paused: seat.paused,
    etcdVersion,
    leader: memberId !== null && memberId === decision?.health.leader,
    healthy: member?.healthy ?? false,
    ...progressOf(probe),
    quotaBytes: seat.pinned.etcd.quotaBytes,
    diskFreeBytes: member?.status?.freeBytes?.data,
    walFreeBytes: member?.status?.freeBytes?.wal,
    busy: member?.status?.busy ?? null,
    ...(whyUnrestartable(member?.status) !== null && { hasLostFiles: true }),
    problem:
      problemOf(seat, view) ?? (member?.role === 'voter' ? readProblemOf(seat, view, archive?.work) : null),
    restarts: status?.etcd?.restarts ?? 0,
    warnings: warningsOf(etcdVersion, status),
  };
}

/**
 * Returns the warnings for a member's etcd version. An older supervisor may not know about every etcd defect. The
 * scheduler therefore computes the warnings itself whenever the version is known.
 */
function warningsOf(etcdVersion: string | null, status: MemberStatus | null): string[] {
  const version = readEtcdVersion(etcdVersion);
  return version === null ? (status?.warnings ?? []) : [...judgeVersion(version).warnings];
}

function mesosStateOf(task: string, seen: Observation | null): string | null {
  const evidence = seen?.mesos.tasks.get(task);
  return evidence?.kind === 'over' ? evidence.end.state : (evidence?.state ?? null);
}

function progressOf(
  probe: Probe | null,
): Pick<
  PublishedMember,
  'revision' | 'raftTerm' | 'raftIndex' | 'dbSizeBytes' | 'dbSizeInUseBytes' | 'alarms'
> {
  if (probe === null) {
    const unknown = { revision: null, raftTerm: null, raftIndex: null };
    return { ...unknown, dbSizeBytes: null, dbSizeInUseBytes: null, alarms: [] };
  }
  const { revision, raftTerm, raftIndex, dbSizeBytes, dbSizeInUseBytes, alarms } = probe;
  return { revision, raftTerm, raftIndex, dbSizeBytes, dbSizeInUseBytes, alarms: [...alarms] };
}

function problemOf(seat: Seat, view: MemberView | undefined): string | null {
  const { status = null, failingMs = 0 } = view ?? {};
  // A planned move is no problem. The recovery plan shows it.
  if (seat.lost !== null && consequencesOf(seat)?.mayServe !== true) return seat.lost.message;
  if (seat.taskEnd !== null) return [seat.taskEnd.state, seat.taskEnd.message].filter(Boolean).join(': ');
  if (status !== null && failingMs > 0) {
    return `its supervisor has not responded for ${Math.max(1, Math.round(failingMs / 1000))} s`;
  }
  if (status?.isPausing === true && status.busy === null && status.probe?.confirmedMembers == null)
    return 'etcd does not serve while it hashes its database for the scheduler';
  return status?.problem ?? whyUnrestartable(status);
}

function readProblemOf(
  seat: Seat,
  view: MemberView | undefined,
  work: ArchiveWork | undefined,
): string | null {
  if (view?.serving?.isFailing === true && work?.memberUrl === clientUrlOf(seat))
    return `etcd does not complete reads while the scheduler is ${work.what}`;
  if (view?.serving?.isBlamed !== true) return null;
  return view.serving.isFailing
    ? 'etcd does not complete reads although other members do; check its disk and its connection to them'
    : 'etcd completes reads again, and counts as healthy if it keeps doing so';
}

function emptySlot(slot: string): PublishedMember {
  return {
    slot,
    seat: null,
    task: null,
    agentId: null,
    hostname: null,
    zone: null,
    host: null,
    ports: null,
    memberId: null,
    role: 'none',
    phase: null,
    mesosState: null,
    nameTask: null,
    paused: null,
    etcdVersion: null,
    leader: false,
    healthy: false,
    ...progressOf(null),
    quotaBytes: null,
    busy: null,
    problem: null,
    restarts: 0,
    warnings: [],
  };
}
