import { joinMessages, type Message, option, sentences } from '../../base/message.ts';
import { describeArtifact, isSameArtifact, readPin, writePin } from '../../protocol/artifact-pin.ts';
import { NEWEST_MINOR, readEtcdVersion } from '../../protocol/etcd-versions.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import { type Staged, servesTls } from '../../protocol/tls/member-tls.ts';
import { etcdVersionOf } from '../members/membership.ts';
import { type DraftSeat, evidenceOf, freshStatus, kill, type Pass } from '../pass.ts';
import { archiveEndOf } from '../places/survey.ts';
import { mixedPin } from './artifacts.ts';

/** If the relaunched task also has an old supervisor, the task is killed again after running for this long. */
const RETRY_MS = 600_000;

/**
 * Works around a bug in the previous release, whose supervisors report any unknown file in etcd's data directory as
 * corruption. etcd can leave such files after a power failure, so a member with intact data may stay down. This
 * function restarts the task with the current release, unless that would change the etcd minor version.
 * @returns a message for operators, or `null` if the supervisor is not affected.
 */
export function replaceOlderSupervisor(pass: Pass, seat: DraftSeat, status: MemberStatus): string | null {
  if (status.dataProblem !== 'corrupt' || status.portsTaken !== undefined) return null;
  const { artifact } = pass.spec;
  const [before, present] = [etcdVersionOf(pass, seat), readPin(artifact).etcd];
  if (!mayStandIn(before, present)) {
    const other = `${describeArtifact(artifact)} cannot replace the member’s etcd ${before ?? '(unknown)'}`;
    return (
      'the supervisor is from an older release that can wrongly report intact data as corrupt. ' +
      `The supervisor was not updated because ${other}`
    );
  }
  const isDue =
    !isSameArtifact(seat.pinned.artifact, artifact) || pass.seen.wallMs - seat.launchedAtMs >= RETRY_MS;
  if (isDue && evidenceOf(pass, seat.task)?.kind === 'alive') {
    pinSupervisor(seat, artifact);
    kill(
      pass,
      seat,
      'the supervisor is from an older release that can wrongly report intact data as corrupt',
    );
  }
  return 'restarting the supervisor with the current release to check the data again';
}

/** The one change of a member's program that needs no rollout. It keeps etcd's minor version, and takes a relaunch. */
export function pinSupervisor(seat: DraftSeat, artifact: string): void {
  seat.pinned.artifact = artifact;
}

/** The latest etcd minor version whose data a supervisor can read if it does not say. */
const NEWEST_MINOR_UNSTATED = 6;

/** Whether the supervisor lacks recovery jobs or the seat's TLS, or cannot read data that this release can. */
export function isTooOldForRecovery(
  pass: Pass,
  { recovery, program, tls }: MemberStatus,
  seat: Staged,
): boolean {
  if ((recovery?.archiveFormat ?? 1) < (archiveEndOf(pass)?.format ?? 1)) return true;
  if (tls === undefined && servesTls(seat)) return true;
  const minor = Math.min(readEtcdVersion(program)?.minor ?? 0, NEWEST_MINOR);
  return recovery === undefined || (recovery.newestMinor ?? NEWEST_MINOR_UNSTATED) < minor;
}

/**
 * Returns an artifact with the current supervisor, which a recovery needs. etcd keeps the member's version or moves to
 * a newer patch release. The minor version must not change, because an upgrade needs a quorum.
 */
export function withCurrentSupervisor(
  pass: Pass,
  seat: DraftSeat,
): { artifact: string } | { objection: Message } {
  if (seat.storage === 'sandbox' && seat.data !== null && seat.taskEnd === null) {
    return {
      objection: joinMessages([
        'its supervisor is too old for a recovery, and a restart would delete the data in its sandbox. ',
        sentences`Save the data with \`etcdctl snapshot save\`, and start a new cluster with ${option('--initial-snapshot')}`,
      ]),
    };
  }
  if (hasOutdatedArtifact(pass, seat)) {
    return {
      objection: joinMessages([
        `the supervisor in ${describeArtifact(pass.spec.artifact)} is too old for a recovery. Give the scheduler `,
        sentences`a tarball or image of its own release (${option('--artifact-uri')}, ${option('--artifact-file')} or ${option('--artifact-image')})`,
      ]),
    };
  }
  const current = readPin(pass.spec.artifact);
  const etcd = etcdVersionOf(pass, seat);
  const isSameEtcd =
    isSameArtifact(seat.pinned.artifact, pass.spec.artifact) || (etcd !== null && etcd === current.etcd);
  const exact = isSameEtcd ? current : mixedPin(pass, { ...readPin(seat.pinned.artifact), etcd });
  const next = exact ?? (mayStandIn(etcd, current.etcd) ? current : null);
  if (next !== null) return { artifact: writePin({ ...next, replacesTask: seat.task }) };
  const wanted = etcd === null ? 'the member’s etcd version' : `etcd ${etcd}`;
  return {
    objection: joinMessages([
      `its supervisor is too old for a recovery, and this scheduler cannot launch a newer one with ${wanted}. `,
      sentences`Use that version or a later patch release, for example with ${option('--etcd-binary')}`,
    ]),
  };
}

/** Whether the scheduler's configured artifact also contains the old supervisor. If so, a relaunch cannot help. */
function hasOutdatedArtifact(pass: Pass, seat: DraftSeat): boolean {
  const status = freshStatus(pass, seat);
  const { id, source, supervisor = id, replacesTask } = readPin(seat.pinned.artifact);
  if (status?.task !== seat.task || !isTooOldForRecovery(pass, status, seat)) return false;
  return source !== null && replacesTask !== seat.task && supervisor === readPin(pass.spec.artifact).id;
}

/** Whether `present` has the same minor version as `before` and the same or a newer patch version. */
function mayStandIn(before: string | null, present: string | null): boolean {
  const [old, next] = [readEtcdVersion(before), readEtcdVersion(present)];
  if (old === null || next === null) return false;
  return old.major === next.major && old.minor === next.minor && old.patch <= next.patch;
}
