import type { Message } from '../../base/message.ts';
import { isSameArtifact, readPin, withImageFailure } from '../../protocol/artifact-pin.ts';
import type { Seat, TaskEnd } from '../../protocol/record/seat.ts';
import type { Pinned } from '../decision.ts';
import {
  isDeniedLaunch,
  isFailedDownload,
  isPortConflict,
  lacksUser,
  needsDownload,
  QUICK_END_MS,
} from '../members/failing-launches.ts';
import type { Spec } from '../observation.ts';
import { type DraftSeat, type Pass, viewOf } from '../pass.ts';
import { hasNeverRun, type Launchable, launchable, objectionToCurrent } from './artifacts.ts';
import { changesMinor } from './etcd-upgrades.ts';
import { hasVolumeCopy, isCopyRetryDue } from './volume-copy.ts';

/** An error message from Mesos is cut to this length before it is stored in the cluster record. */
const FAILURE_CHARACTERS_MAX = 300;

/** Returns what the seat's next task can run in place of `next`, or why it cannot be launched. */
export function relaunchOf(
  pass: Pass,
  seat: DraftSeat,
  next: Pinned,
): Launchable | { readonly objection: Message } {
  const chosen = tarballInsteadOfImage(pass, seat, next) ?? launchable(pass, next, hasVolumeCopy(seat, next));
  return 'objection' in chosen && isCopyRetryDue(seat, next, pass.seen.wallMs)
    ? launchable(pass, next, true)
    : chosen;
}

/**
 * Decides whether a seat's next task runs the scheduler's tarball instead of its image. Offers do not show whether an
 * agent supports images or can reach the registry, so a member tries the image first.
 * @returns `null` if the task should run `next` as usual.
 */
function tarballInsteadOfImage(pass: Pass, seat: DraftSeat, next: Pinned): Launchable | null {
  const { spec } = pass;
  if (spec.isImageOnly === true || !isSameArtifact(seat.pinned.artifact, next.artifact)) return null;
  const failure = imageFailureOf(pass, seat);
  if (failure === null) return null;
  const pin = readPin(seat.pinned.artifact);
  const isOutdated = !isSameArtifact(next.artifact, spec.artifact);
  if (isOutdated && hasNeverRun(pass, next)) return null;
  const ownTarball = { ...next, artifact: withImageFailure(seat.pinned.artifact, failure) };
  if (isOutdated && (spec.kept.has(pin.fallbackSha256 ?? '') || hasVolumeCopy(seat, ownTarball))) {
    return { run: ownTarball, instead: null };
  }
  // Do not fall back to a tarball with another minor version of etcd, because that change is hard to undo.
  const wasRunningTarball = pin.imageFailure !== undefined && seat.quickEnds === 0;
  if (!wasRunningTarball && changesMinor(pin.etcd, readPin(spec.artifact).etcd)) return null;
  if (objectionToCurrent(pass, next) !== null) return null;
  return {
    run: { artifact: withImageFailure(spec.artifact, failure), etcd: next.etcd },
    instead: `${seat.hostname} could not start the image`,
  };
}

/**
 * Chooses between the image and the tarball for a new seat. `failed` is the seat that was just abandoned on the same
 * agent. A seat normally switches to the tarball when it is relaunched. That is impossible if the seat has sandbox
 * storage, or if pulling the image takes longer than `--launch-timeout`.
 */
export function pinnedAfterFailure(spec: Spec, wanted: Pinned, failed: Seat | undefined): Pinned {
  if (failed === undefined || failed.data !== null || spec.isImageOnly === true) return wanted;
  const { pinned, taskEnd, lost } = failed;
  if (wanted.artifact !== spec.artifact || pinned.artifact !== spec.artifact) return wanted;
  const hasTimedOut = taskEnd === null || taskEnd.state === 'TASK_KILLED';
  if (!hasTimedOut && !mayBeDueToArtifact(taskEnd)) return wanted;
  const failure = hasTimedOut ? lost?.message : taskEnd.message;
  return {
    ...wanted,
    artifact: withImageFailure(wanted.artifact, failure?.slice(0, FAILURE_CHARACTERS_MAX)),
  };
}

function mayBeDueToArtifact(end: TaskEnd): boolean {
  const hasFailed = end.state === 'TASK_FAILED' || end.state === 'TASK_ERROR';
  const isExplained =
    isDeniedLaunch(end) || lacksUser(end) || needsDownload(end) || isPortConflict(end.message);
  return hasFailed && !isExplained;
}

/**
 * Returns why the seat should run the tarball instead of its image. Returns `null` if the seat has no image, or if the
 * image should be tried.
 */
function imageFailureOf(pass: Pass, seat: DraftSeat): string | null {
  const { source, imageFailure } = readPin(seat.pinned.artifact);
  const { taskEnd } = seat;
  if (source?.from !== 'image' || taskEnd === null) return null;
  if (imageFailure === undefined) {
    return hasFailedToStart(pass, seat) ? taskEnd.message.slice(0, FAILURE_CHARACTERS_MAX) : null;
  }
  // After a crash, keep the tarball, because a pull can hang for minutes. A planned restart tries the image again.
  return hasFailedToStart(pass, seat) || taskEnd.state === 'TASK_KILLED' ? null : imageFailure;
}

/** Whether the seat's task failed before its supervisor responded, for a reason that another artifact might fix. */
function hasFailedToStart(pass: Pass, seat: DraftSeat): boolean {
  const { taskEnd } = seat;
  if (taskEnd === null || !mayBeDueToArtifact(taskEnd)) return false;
  if (viewOf(pass, seat)?.status?.task === seat.task) return false;
  // A missing status does not prove that the task never started. After a scheduler restart, the status is missing even
  // for a task that ran for months.
  return isFailedDownload(taskEnd) || taskEnd.atMs - seat.launchedAtMs < QUICK_END_MS;
}
