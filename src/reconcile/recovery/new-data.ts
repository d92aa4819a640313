import { assert } from '../../base/assert.ts';
import { compareUint64 } from '../../protocol/identifiers.ts';
import { peerUrlOf, supervisorUrlOf } from '../../protocol/launch.ts';
import type { Recovery } from '../../protocol/record/recovery.ts';
import { type DataFile, EPOCH_INDEXES, type Job } from '../../protocol/recovery/jobs.ts';
import { isCorrupt } from '../losses.ts';
import { type DraftSeat, everySeatOf, isSurplus, nameOf, type Pass, seatById } from '../pass.ts';
import type { Objection } from '../quorum.ts';
import { rulesOf, type StepOutcome, stalled } from '../recovery-kinds.ts';
import { hasBadDisk, rejectedSources, withBadDisks } from './bad-disks.ts';
import { chooseBuilder, FORGIVEN_ATTEMPTS, hasBetterBuilder, keepsAltering } from './builder.ts';
import { liveStatus, type MemberFate } from './fates.ts';
import { type JobOutcome, runJob } from './jobs.ts';
import { countedMsOf, countStall, jobIdOf, nextEpochOf, startNextAttempt } from './lifecycle.ts';
import { type Founder, objectionToNewEpoch, startEpoch } from './new-epoch.ts';
import { candidatesOf, mayAnotherFound, mayFound } from './new-seats.ts';
import { maySkipDisk, sourceOf } from './old-source-choice.ts';
import { turnToOtherPlace } from './read-place.ts';
import { cancelled, dropsAuthentication, recovering } from './situation.ts';
import { excessOf, knownRevisionOf, lossOfRecovery, revisionToExceed } from './write-loss.ts';

/* The later steps of a recovery: one member builds the data file, the others fetch it, and all write their drafts. */

type BuildJob = Extract<Job, { kind: 'build' }>;

export function buildFile(pass: Pass, recovery: Recovery, fates: readonly MemberFate[]): StepOutcome {
  const source = sourceOf(pass, recovery);
  if (recovery.builder?.earlierEpoch !== undefined && source?.builder?.earlierEpoch === undefined) {
    startNextAttempt(pass, recovery);
    return 'next';
  }
  if (source === null) {
    const problems = rejectedSources(recovery).map(({ problem }) => problem);
    const damage = recovery.members.flatMap((one) =>
      one.log?.damage == null ? [] : `${nameOf(one)}: ${one.log.damage}`,
    );
    return {
      state: 'stuck',
      message: ['there is no usable data to recover from', ...problems, ...damage].join('; '),
    };
  }
  recovery.builder ??= source.builder ?? chooseBuilder(pass, recovery);
  if (recovery.builder === null) return stalled('waiting for a member to be launched');
  const seat = builderOf(pass, recovery);
  if (seat === undefined || liveStatus(pass, seat) === null) return awaitBuilder(pass, recovery, fates);
  const raiseAbove =
    lossOfRecovery(pass, recovery).kind === 'complete' ? null : revisionToExceed(pass, recovery);
  const isDisk = source.builder !== null;
  const outcome: JobOutcome<BuildJob> =
    isDisk && keepsAltering(recovery, seat.id) && maySkipDisk(pass, recovery)
      ? { state: 'unusable', problem: `${nameOf(seat)}: its disk keeps altering the data file` }
      : runJob(pass, seat, jobIdOf(recovery, 'build'), { kind: 'build', source: source.job, raiseAbove });
  if (outcome.state === 'running') return recovering(`${nameOf(seat)} is building the data file`);
  if (outcome.state === 'done') {
    recovery.file = outcome.result.file;
    return 'done';
  }
  if (!isDisk && hasBetterBuilder(pass, recovery, seat)) {
    startNextAttempt(pass, recovery);
    return 'next';
  }
  if (outcome.state !== 'unusable') {
    const message = `building the data file on ${outcome.problem}`;
    if (rulesOf(recovery).onStall === 'cancel') return stalled(message);
    if (!countStall(pass, recovery)) return recovering(message);
    if (isDisk && !maySkipDisk(pass, recovery))
      return { state: 'asking', message: withBadDisks(message, recovery) };
  }
  if (isDisk || (outcome.state === 'unusable' && !turnToOtherPlace(pass, recovery, '0')))
    recovery.rejected.push({ source: source.id, problem: outcome.problem });
  // An approval of any loss was given for the source that has just failed. A corrupt disk needs its own approval.
  if (isDisk && pass.record.seats.some(isCorrupt)) recovery.maxLossMs ??= pass.spec.recovery.maxLossMs;
  startNextAttempt(pass, recovery);
  return 'next';
}

/** The builder may be an old disk. */
function builderOf(pass: Pass, { builder }: Recovery): DraftSeat | undefined {
  return everySeatOf(pass).find(({ id }) => id === builder?.seat);
}

function awaitBuilder(pass: Pass, recovery: Recovery, fates: readonly MemberFate[]): StepOutcome {
  const seat = builderOf(pass, recovery);
  const fromDisk = recovery.builder?.fromDisk === true || recovery.builder?.earlierEpoch !== undefined;
  const isGone = fromDisk
    ? fates.some((one) => one.seat === seat && one.fate === 'gone')
    : seat?.taskEnd !== null;
  const message = `${seat === undefined ? 'the member with the data file' : nameOf(seat)} is not responding`;
  if (!isGone && !countStall(pass, recovery)) return recovering(message);
  if (fromDisk) return cancelled(message);
  startNextAttempt(pass, recovery);
  return 'next';
}

export function fetchFile(pass: Pass, recovery: Recovery, fates: readonly MemberFate[]): StepOutcome {
  const { file } = recovery;
  assert(file !== null, 'the data file is built before it is fetched');
  const builder = builderOf(pass, recovery);
  const status = builder === undefined ? null : liveStatus(pass, builder);
  if (builder === undefined || status === null) return awaitBuilder(pass, recovery, fates);
  const objection = objectionToFile(pass, recovery);
  if (objection !== null) return { state: 'asking', message: objection };
  if (status.recovery?.job?.id !== jobIdOf(recovery, 'build')) {
    startNextAttempt(pass, recovery);
    return 'next';
  }
  const job = {
    kind: 'fetch',
    from: supervisorUrlOf(builder),
    sha256: file.sha256,
    sizeBytes: file.sizeBytes,
  } as const;
  const ready: DraftSeat[] = [];
  let isDownloading = false;
  for (const seat of candidatesOf(pass)) {
    const outcome = seat === builder ? null : runJob(pass, seat, jobIdOf(recovery, 'fetch'), job);
    if (outcome === null || (outcome.state === 'done' && outcome.result.sha256 === file.sha256))
      ready.push(seat);
    else if (outcome.state === 'running')
      isDownloading ||= liveStatus(pass, seat)?.recovery?.job?.problem === null;
  }
  const { size } = pass.record;
  const message = `${ready.length} of ${size} members have the data file`;
  if (ready.length === 0 && !isDownloading) return awaitFounder(pass, recovery, builder, message);
  recovery.waitedMs += countedMsOf(pass, recovery);
  const isWorthWaiting = isDownloading || recovery.waitedMs < pass.spec.recovery.prepareTimeoutMs;
  if (isWorthWaiting && mayAnotherFound(pass, ready)) return recovering(message);
  recovery.founders = chooseFounders(recovery, ready).map(({ id }) => id);
  return 'done';
}

function chooseFounders(recovery: Recovery, ready: readonly DraftSeat[]): readonly DraftSeat[] {
  const reliable = ready.filter(({ id }) => !recovery.failedSeats.includes(id));
  if (reliable.length > 0) return reliable;
  if (!ready.some(({ id }) => hasBadDisk(recovery, id))) return ready;
  // One bad disk spoils the attempt for all, so each seat gets a turn alone.
  return ready.filter((_, at) => at === (recovery.attempt - 1) % ready.length);
}

/** If only surplus members of a scale-down are left and no other seat is found, the builder founds the epoch alone. */
function awaitFounder(pass: Pass, recovery: Recovery, builder: DraftSeat, message: string): StepOutcome {
  const mayStandIn =
    isSurplus(pass, builder.slot) && mayFound(builder) && pass.record.seats.includes(builder);
  if (!mayStandIn) return stalled(message);
  if (!countStall(pass, recovery)) return recovering(message);
  recovery.founders = [builder.id];
  return 'done';
}

/** Returns why an operator must approve the finished data file, or `null` if no approval is needed. */
function objectionToFile(pass: Pass, recovery: Recovery): Objection {
  if (dropsAuthentication(pass)) {
    return 'etcd authentication is disabled in the recovered data, which would open the cluster to everyone (see --allow-no-authentication)';
  }
  return excessOf(lossOfRecovery(pass, recovery), recovery.maxLossMs);
}

export function writeDrafts(pass: Pass, recovery: Recovery, fates: readonly MemberFate[]): StepOutcome {
  const { file, attempt, token } = recovery;
  assert(file !== null, 'the data file is built before the drafts are written');
  const seats = recovery.founders.flatMap((id) => seatById(pass, id) ?? []);
  const members = seats.map((seat) => ({ name: seat.slot, peerUrl: peerUrlOf(seat) }));
  const job = {
    kind: 'write-draft',
    sha256: file.sha256,
    epoch: nextEpochOf(pass),
    attempt,
    token,
    members,
    ...firstIndexOf(pass, file),
  } as const;
  const founders: Founder[] = [];
  let isSpoiled = seats.length < recovery.founders.length || !isRaisedEnough(pass, recovery, file);
  let problem: string | null = null;
  const withBadDisk: string[] = [];
  for (const seat of isSpoiled ? [] : seats) {
    const draft = liveStatus(pass, seat)?.recovery?.draft;
    if (!mayFound(seat)) isSpoiled = true;
    else if (draft?.token === token) founders.push({ seat, draft });
    else {
      const outcome = runJob(pass, seat, jobIdOf(recovery, 'write-drafts'), job);
      if (outcome.state === 'unusable') {
        isSpoiled = true;
        if (outcome.isDiskFault) withBadDisk.push(seat.id);
      } else if (outcome.state !== 'running')
        problem = 'problem' in outcome ? outcome.problem : `${nameOf(seat)} has no draft`;
    }
  }
  const areEqual = founders.every(
    ({ draft }) =>
      draft.sha256 === file.sha256 &&
      draft.clusterId === founders[0]?.draft.clusterId &&
      draft.firstIndex === founders[0].draft.firstIndex,
  );
  const hasStalled = problem !== null && countStall(pass, recovery);
  if (isSpoiled || !areEqual || hasStalled) {
    // Do not blame a seat in the first attempts. Often its supervisor has just restarted and lost the data file.
    const failed = recovery.founders.filter(
      (id) => !founders.some(({ seat, draft }) => seat.id === id && draft.sha256 === file.sha256),
    );
    if (withBadDisk.length > 0) blame(pass, recovery, withBadDisk);
    else if (hasStalled || attempt >= FORGIVEN_ATTEMPTS) blame(pass, recovery, failed);
    startNextAttempt(pass, recovery);
    return 'next';
  }
  const message = `${founders.length} of ${seats.length} members have written their data directory`;
  if (founders.length < seats.length)
    return recovering(problem === null ? message : `${message}; ${problem}`);
  if (recovery.step !== rulesOf(recovery).steps.at(-1)) return 'done';
  // The loss bound may have grown since the file was fetched (invariant E2).
  const excess = objectionToFile(pass, recovery);
  if (excess !== null) return { state: 'asking', message: excess };
  const objection = objectionToNewEpoch(pass, recovery, fates);
  if (objection !== null)
    return countStall(pass, recovery) && recovery.members.length > 0
      ? cancelled(objection)
      : recovering(objection);
  startEpoch(pass, recovery, file, founders);
  return recovering('starting the new epoch');
}

function blame({ record }: Pass, recovery: Recovery, seats: readonly string[]): void {
  const others = recovery.failedSeats.filter((id) => !seats.includes(id));
  recovery.failedSeats = [...others, ...seats].slice(-record.size);
}

/**
 * An etcd token contains the Raft index of its login. A member that has not reached that index lets the request wait
 * instead of rejecting the token, so the client never logs in again. With authentication, the new log therefore begins
 * after the old one.
 */
function firstIndexOf(pass: Pass, file: DataFile): { firstIndex?: number } {
  const firstIndex = nextEpochOf(pass) * EPOCH_INDEXES;
  const isPossible = Number.isSafeInteger(firstIndex + EPOCH_INDEXES);
  return isPossible && (file.authentication || pass.record.authentication) ? { firstIndex } : {};
}

/**
 * Whether the file's revision is still high enough, given the latest evidence. If the file may lack an acknowledged
 * write, the revision is high enough only if it was raised (invariant S7).
 */
function isRaisedEnough(pass: Pass, recovery: Recovery, file: DataFile): boolean {
  if (compareUint64(file.headRevision, knownRevisionOf(pass)) < 0) {
    for (const { log } of recovery.members) {
      if (log !== null) log.damage ??= 'the log lacks revisions that the cluster had reached';
    }
    return false;
  }
  return file.headRevision !== file.revision || lossOfRecovery(pass, recovery).kind === 'complete';
}
