import { describeArtifact, isSameArtifact, readPin } from '../../protocol/artifact-pin.ts';
import { readEtcdVersion } from '../../protocol/etcd-versions.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';

import { etcdVersionOf } from '../members/membership.ts';
import { type DraftSeat, evidenceOf, type Pass } from '../pass.ts';

/** The minimum task age at which the scheduler retries killing a task that still runs an old supervisor. */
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
    seat.pinned.artifact = artifact;
    const { killGraceMs: graceMs } = pass.spec;
    const reason = 'the supervisor is from an older release that can wrongly report intact data as corrupt';
    pass.actions.push({ kind: 'kill', task: seat.task, agentId: seat.agentId, graceMs, reason });
  }
  return 'restarting the supervisor with the current release to check the data again';
}

/** Whether `present` has the same minor version as `before` and the same or a newer patch version. */
function mayStandIn(before: string | null, present: string | null): boolean {
  const [old, next] = [readEtcdVersion(before), readEtcdVersion(present)];
  if (old === null || next === null) return false;
  return old.major === next.major && old.minor === next.minor && old.patch <= next.patch;
}
