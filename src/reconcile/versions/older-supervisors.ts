import { joinMessages, type Message, option, sentences } from '../../base/message.ts';
import { describeArtifact, isSameArtifact, readPin, writePin } from '../../protocol/artifact-pin.ts';
import { NEWEST_MINOR, readEtcdVersion } from '../../protocol/etcd-versions.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import { etcdVersionOf } from '../members/membership.ts';
import { type DraftSeat, freshStatus, type Pass } from '../pass.ts';
import { archiveEndOf } from '../places/survey.ts';
import { mixedPin } from './artifacts.ts';

/** The one change of a member's program that needs no rollout. It keeps etcd's minor version, and takes a relaunch. */
export function pinSupervisor(seat: DraftSeat, artifact: string): void {
  seat.pinned.artifact = artifact;
}

/** Whether the supervisor lacks a recovery job, or cannot read data that this release can. */
export function isTooOldForRecovery(pass: Pass, { recovery, program }: MemberStatus): boolean {
  const { runsTrials, archiveFormat = 0, newestMinor = 0 } = recovery ?? {};
  if (runsTrials !== true) return true;

  const minor = Math.min(readEtcdVersion(program)?.minor ?? 0, NEWEST_MINOR);
  return archiveFormat < (archiveEndOf(pass)?.format ?? 0) || newestMinor < minor;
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
  if (status?.task !== seat.task || !isTooOldForRecovery(pass, status)) return false;
  return source !== null && replacesTask !== seat.task && supervisor === readPin(pass.spec.artifact).id;
}

/** Whether `present` has the same minor version as `before` and the same or a newer patch version. */
function mayStandIn(before: string | null, present: string | null): boolean {
  const [old, next] = [readEtcdVersion(before), readEtcdVersion(present)];
  if (old === null || next === null) return false;
  return old.major === next.major && old.minor === next.minor && old.patch <= next.patch;
}
