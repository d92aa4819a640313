import { isSameArtifact } from '../../protocol/artifact-pin.ts';
import { NO_SUCH_USER } from '../../protocol/delivered-keys.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import type { TaskEnd } from '../../protocol/record/seat.ts';
import { exitStatusIn, TASK_EXIT } from '../../protocol/task-exit.ts';
import { type DraftSeat, freshStatus, type Pass } from '../pass.ts';

/*
 * Moves a member to another host after several failed launches. Typical causes are a port conflict, a missing tool, a
 * full disk, a work directory that is mounted noexec, or an outdated glibc.
 */

/** The minimum lifetime of a task. If the task terminates sooner, its launch counts as failed. */
export const QUICK_END_MS = 30_000;
/** Number of failed launches before a seat without data is replaced (about 10 s, including backoff). */
const WITHOUT_DATA_MAX = 3;
/** The limit on failed launches for a member with data (about 80 s of retries). Such a member is costly to replace. */
const WITH_DATA_MAX = 8;
/** The limit on failed launches if a port is taken (about 20 s of retries). Port conflicts rarely go away. */
const PORT_TAKEN_MAX = 5;
/** How long to wait for a port conflict to clear before replacing a member that has data. */
const PORT_TIMEOUT_MS = 60_000;

export function countFailedLaunch(seat: DraftSeat): void {
  seat.quickEnds += 1;
}

/** Once etcd has answered, or the next task will run something else, earlier launches say nothing about the host. */
export function forgiveLaunches(seat: DraftSeat): void {
  seat.quickEnds = 0;
}

/** Returns why the seat's host cannot run a member, or `null` if nothing shows that the host is at fault. */
export function whyHostFails(pass: Pass, seat: DraftSeat): string | null {
  const { taskEnd, hostname } = seat;
  if (seat.data?.formerHost !== undefined) return whyRenumbered(seat);
  const ports = freshStatus(pass, seat)?.portsTaken ?? [];
  if (ports.length > 0 && (seat.data?.started !== true || seat.absentMs >= PORT_TIMEOUT_MS)) {
    return `another process on ${hostname} is using port ${ports.join(', ')}`;
  }
  if (taskEnd === null) return whyDisabled(pass, seat);
  if (!hasFailedTooOften(seat) || !isWorthMoving(pass, seat)) return null;
  const times = seat.quickEnds === 1 ? 'once' : `${seat.quickEnds} times`;
  return `the task terminated ${times} shortly after launch on ${hostname}: ${taskEnd.message}`;
}

/** Peer URLs are never rewritten. Returns why the member therefore cannot run, or `null` if it has its address. */
export function whyRenumbered({ data, host }: DraftSeat): string | null {
  if (data?.formerHost === undefined) return null;
  return `its peers know it at ${data.formerHost}, but its host now has the address ${host}`;
}

function whyDisabled(pass: Pass, seat: DraftSeat): string | null {
  if (seat.data?.started !== true || seat.absentMs < pass.spec.volumeTimeoutMs) return null;
  const status = freshStatus(pass, seat);
  if (status === null || !isDisabled(status)) return null;
  const seconds = Math.round(seat.absentMs / 1000);
  const problem = status.problem ?? status.etcd?.lastExit?.line ?? status.phase;
  return `etcd has been unable to run on ${seat.hostname} for ${seconds} s: ${problem}`;
}

function hasFailedTooOften(seat: DraftSeat): boolean {
  return seat.quickEnds >= maxFailedLaunches(seat);
}

export function whatFollowsFailures(pass: Pass, seat: DraftSeat, hasQuorum: boolean): string {
  if (seat.lost !== null) return 'retries continue until another host has capacity for the member';
  if (!isWorthMoving(pass, seat)) {
    if (isDeniedLaunch(seat.taskEnd)) return 'retries continue until Mesos permits the launch';
    return 'the member will not be moved because its tarball may be at fault (no other host is running that tarball)';
  }
  if (seat.data?.started === true && !hasQuorum) return 'the member cannot be moved without a quorum';
  return `the member will be moved to another host if the number of failed launches reaches ${maxFailedLaunches(seat)}`;
}

/** Whether the supervisor is running but cannot run etcd. */
export function isDisabled({ phase, differs, portsTaken = [] }: MemberStatus): boolean {
  if (phase === 'running') return false;
  // Ignore crashes caused by a data mismatch between members, because the corrupt data may be on another member.
  const isFailing = phase === 'backing-off' && !differs;
  return portsTaken.length > 0 || phase === 'failed' || isFailing;
}

/** Whether etcd cannot run, or runs only for the moment after a start. */
export function isFailing(status: MemberStatus): boolean {
  return isDisabled(status) || (status.phase === 'running' && status.problem !== null);
}

function maxFailedLaunches({ data, taskEnd }: DraftSeat): number {
  const isPortTaken = isPortConflict(taskEnd?.message ?? '');
  if (data?.started === true) return isPortTaken ? PORT_TAKEN_MAX : WITH_DATA_MAX;
  return isPortTaken ? 1 : WITHOUT_DATA_MAX;
}

/** Whether the task's last message says that the supervisor's own port is in use. */
export function isPortConflict(message: string): boolean {
  return exitStatusIn(message) === TASK_EXIT.portInUse;
}

/** Whether the task exited because its volume has no usable copy of the tarball. */
export function needsDownload({ message }: TaskEnd): boolean {
  return exitStatusIn(message) === TASK_EXIT.needsDownload;
}

/** Whether Mesos failed to fetch the task's image or tarball, or took too long to do so. */
export function isFailedDownload(end: TaskEnd): boolean {
  const reasons = ['REASON_CONTAINER_LAUNCH_FAILED', 'REASON_EXECUTOR_REGISTRATION_TIMEOUT'];
  return reasons.includes(end.reason) && !lacksUser(end);
}

/** Whether the task could not run as its user. Mesos has no reason of its own for a missing one. */
export function lacksUser({ message }: TaskEnd): boolean {
  return exitStatusIn(message) === TASK_EXIT.noOwnUser || NO_SUCH_USER.test(message);
}

/** Whether the task got no usable image or tarball: the download failed, or had the wrong checksum. */
export function lacksArtifact(end: TaskEnd): boolean {
  return isFailedDownload(end) || exitStatusIn(end.message) === TASK_EXIT.wrongChecksum;
}

/** Whether the ACLs of the master or the agent denied the launch. */
export function isDeniedLaunch(end: TaskEnd | null): boolean {
  return end?.reason === 'REASON_TASK_UNAUTHORIZED';
}

/**
 * Whether moving the member to another host is worth trying. A member without data has nothing to lose. One with data
 * is moved only after a port conflict, or if the same tarball already runs successfully on another host.
 */
function isWorthMoving(pass: Pass, seat: DraftSeat): boolean {
  if (isPortConflict(seat.taskEnd?.message ?? '')) return true;
  // The master's ACLs apply to every host.
  if (isDeniedLaunch(seat.taskEnd) && seat.taskEnd?.source === 'SOURCE_MASTER') return false;
  if (seat.data?.started !== true) return true;
  return pass.record.seats.some(
    (other) =>
      other.agentId !== seat.agentId &&
      isSameArtifact(other.pinned.artifact, seat.pinned.artifact) &&
      freshStatus(pass, other) !== null,
  );
}

/** Whether etcd or its task is crash-looping, in which case stopping the member cannot harm the cluster. */
export function cannotStart(pass: Pass, seat: DraftSeat): boolean {
  if (seat.taskEnd !== null) return seat.quickEnds > 1;
  const status = freshStatus(pass, seat);
  return status?.phase === 'backing-off' && (status.etcd?.restarts ?? 0) > 1;
}
