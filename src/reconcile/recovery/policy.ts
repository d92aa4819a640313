import { formatAge } from '../../base/duration.ts';
import { command, type Message, optionName, sentences } from '../../base/message.ts';
import { untestedOf } from '../../protocol/etcd-versions.ts';
import type { Outage, WriteLoss } from '../../protocol/record/recovery.ts';
import type { Situation } from '../../protocol/recovery/outlook.ts';
import { timesOf } from '../clocks.ts';
import { mayHaveQuorumWithout } from '../cluster/voters.ts';
import { isCorrupt } from '../losses.ts';
import { hasUnstartedDraft } from '../members/drafts.ts';
import { isDisabled } from '../members/failing-launches.ts';
import { contradictionOf, staleness } from '../members/staleness.ts';
import { isSuspected } from '../members/suspects.ts';
import type { RecoverySpec } from '../observation.ts';
import { nameOf, type Pass } from '../pass.ts';
import { isPaused } from '../paused-plans.ts';
import { archiveProblemOf, isArchiveUnread, requestSurvey, unreadBeside } from '../places/survey.ts';
import type { Objection } from '../quorum.ts';
import { tlsObstacle } from '../tls/archived-state.ts';
import { listSlotsNotFound, type MemberFate, seatIdsOf } from './fates.ts';
import { FENCING_MS, fenceHosts, isDueForFencing, killFrozen, killSilent } from './fencing.ts';
import { openRecovery } from './lifecycle.ts';
import {
  hasFailedToElect,
  isBeyondRepair,
  isQuorumLost,
  whichSeatlessMayRun,
  whoMayStillRun,
} from './lost-quorum.ts';
import { stoppedAtMsOf } from './stops.ts';
import { allowedLossMs, findReturnableDisk, keepsRejectingData, rejectsData } from './waiting.ts';
import { bestCaseOf, excessOf } from './write-loss.ts';

export const PAUSED = 'the recovery plan is paused';

/** Starts a recovery if the quorum is lost and no approval is needed. Otherwise, returns the reason for waiting. */
export function considerRecovery(pass: Pass, outage: Outage, fates: readonly MemberFate[]): Situation {
  const waiting = (message: Message): Situation => ({ state: 'waiting', message });
  requestSurvey(pass);
  if (!pass.seen.mesos.subscribed) return waiting('waiting for a Mesos master');
  if (isPaused(pass.record, 'recovery'))
    return waiting(sentences`${PAUSED}; to continue, run ${command('plan resume recovery')}`);
  killFrozen(pass, outage, fates);
  const due = fates.filter((member) => isDueForFencing(pass, outage, member));
  const isStarting = fates.some(
    ({ status }) => status !== null && hasUnstartedDraft(pass, status) && status.phase !== 'failed',
  );
  const best = bestCaseOf(pass, fates);
  const isLossless = best?.loss.kind === 'complete';
  const isWaitInVain = isLossless || findReturnableDisk(pass, fates) === undefined;
  const isLost = (member: MemberFate): boolean =>
    isBeyondRepair(member) || due.includes(member) || (isWaitInVain && keepsRejectingData(member));
  if (isStarting || !isQuorumLost(pass, fates, isLost)) {
    const isComplete = fates.every(({ fate }) => fate === 'present');
    const unknown = isComplete && hasFailedToElect(pass) ? unknownMemberOf(pass, fates) : null;
    return unknown === null
      ? waiting(describeWait(fates, isWaitInVain))
      : { state: 'asking', message: unknown };
  }
  const contradiction = contradictionOf(pass);
  if (contradiction !== null) return { state: 'stuck', message: contradiction };
  const obstacle = tlsObstacle(pass);
  if (obstacle !== null) return obstacle;
  if (pass.spec.recovery.isAutomatic) killSilent(pass, fates);
  const running = whoMayStillRun(
    pass,
    fates.filter((member) => !due.includes(member)),
  );
  if (running !== null) return waiting(running);
  const ended = fates.find(({ fate }) => fate === 'ended');
  if (ended !== undefined && !isLossless) return waiting(`waiting for the disk of ${nameOf(ended.seat)}`);
  const problem = archiveProblemOf(pass);
  if (isArchiveUnread(pass) && problem === null) return waiting('reading the archive');
  if (best === undefined) {
    const archive =
      pass.seen.archive === null ? 'no archive is configured' : 'the archive has no usable full backup';
    const [untested] = fates.flatMap(({ status }) => untestedOf(status?.program ?? null) ?? []);
    const disks =
      untested === undefined
        ? 'no member’s disk can be read'
        : `the members’ data has an unknown format (${untested})`;
    return { state: 'stuck', message: `${disks}, and ${problem ?? unreadBeside(pass) ?? archive}` };
  }
  const objection = problem ?? objectionToActingAlone(pass, fates, best.loss);
  if (objection !== null) return { state: 'asking', message: objection };
  if (due.length > 0) {
    const hasBegun = due.every(({ seat }) => seat.lost !== null);
    if (hasBegun || isTimeLeftToFence(pass, best.loss)) return waiting(fenceHosts(pass, due));
    return {
      state: 'asking',
      message: 'the loss bound would pass --auto-reseed-max-loss during the fencing',
    };
  }
  // The disks have not been read yet, and may not prove what is expected of them.
  const maxLossMs = allowedLossMs(pass, fates);
  openRecovery(pass, fates, { kind: 'quorum-loss', by: null, choice: best.source, maxLossMs });
  return { state: 'recovering', message: 'starting a recovery' };
}

function describeWait(fates: readonly MemberFate[], isWaitInVain: boolean): Message {
  const disabled = fates.filter(
    ({ fate, status }) => fate === 'present' && status !== null && isDisabled(status),
  );
  const failing = disabled.find((member) => !rejectsData(member)) ?? disabled[0];
  if (failing !== undefined && isWaitInVain && rejectsData(failing) && !keepsRejectingData(failing))
    return `etcd rejects its data on ${nameOf(failing.seat)}; it is given up after a minute of that`;
  if (failing !== undefined) {
    return sentences`etcd keeps failing on ${nameOf(failing.seat)}; fix the cause before ${optionName('--volume-timeout')} expires, or run ${command('recover')}`;
  }
  const awaited = fates.filter((member) => member.fate !== 'present' && !isBeyondRepair(member));
  if (awaited.length === 0) return 'waiting for the members to elect a leader';
  return `the quorum may still return; waiting for ${awaited.map(({ seat }) => nameOf(seat)).join(' and ')}`;
}

/** Unless the cluster is known to have stopped, the bound grows until the hosts are off (invariant E2). */
function isTimeLeftToFence(pass: Pass, loss: WriteLoss): boolean {
  if (loss.kind !== 'possible' || loss.boundMs === null || stoppedAtMsOf(pass) !== null) return true;
  return excessOf({ ...loss, boundMs: loss.boundMs + FENCING_MS }, pass.spec.recovery.maxLossMs) === null;
}

/** The bound also includes the few seconds until an outage is noticed. */
const FENCING_MARGIN_MS = FENCING_MS + 10_000;

/** Returns why these options never recover from dead hosts without an operator, or `null` if they can. */
export function whyNeverAutomatic(spec: RecoverySpec): string | null {
  const { isAutomatic, maxLossMs, reseedTimeoutMs, hasFenceCommand, hasPowerCheck } = spec;
  if (!isAutomatic) return '--auto-reseed is false';
  if (maxLossMs === 0) return '--auto-reseed-max-loss is 0';
  if (hasPowerCheck || (hasFenceCommand && maxLossMs >= reseedTimeoutMs + FENCING_MARGIN_MS)) return null;
  if (!hasFenceCommand) return 'there is no --power-check-command';
  return `--fence-command needs --power-check-command, or an --auto-reseed-max-loss at least ${formatAge(FENCING_MARGIN_MS)} above --reseed-timeout`;
}

/** Returns why an operator must approve the recovery, or `null` if the scheduler may act alone. */
function objectionToActingAlone(pass: Pass, fates: readonly MemberFate[], loss: WriteLoss): Objection {
  const { isAutomatic, maxLossMs } = pass.spec.recovery;
  if (!isAutomatic) return 'automatic recovery is disabled (--auto-reseed=false)';
  if (pass.record.fencedBy !== undefined)
    return 'this cluster has moved, and a recovery would let it take writes again';
  const suspect = fates.find(
    ({ seat, hasDisk }) => hasDisk && !isCorrupt(seat) && isSuspected(pass, null, seat),
  );
  if (suspect !== undefined) return `the data of ${nameOf(suspect.seat)} is in doubt`;
  const objection = unknownMemberOf(pass, fates) ?? brakeOf(pass, fates) ?? excessOf(loss, maxLossMs);
  if (objection !== null || loss.kind === 'complete') return objection;

  const away = findReturnableDisk(pass, fates);
  if (away === undefined) return null;
  return `the disk of ${nameOf(away.seat)} may still exist, and may hold writes that a recovery would lose`;
}

/** Describes a member that may exist but is missing from the cluster record. Returns `null` if there is none. */
export function unknownMemberOf(pass: Pass, fates: readonly MemberFate[]): Objection {
  const seatless = whichSeatlessMayRun(pass);
  if (seatless !== null) return seatless;
  const [stray] = pass.seen.mesos.strays;
  if (stray !== undefined)
    return `reservation ${stray.seat} is not in the cluster record and may hold newer data`;
  const task = staleness(pass).unreachable[0]?.task;
  if (task !== undefined) return `task ${task} is not in the cluster record and may still be running`;
  const slots = listSlotsNotFound(pass, fates);
  if (slots.length === 0) return null;
  return `${slots.join(' and ')} could not be found when the cluster was adopted, and may still be running`;
}

/** Enforces `--auto-reseed-interval`. One extra recovery is allowed if the last recovered cluster never had a quorum. */
function brakeOf(pass: Pass, fates: readonly MemberFate[]): Objection {
  const { record, spec, seen } = pass;
  const { intervalMs } = spec.recovery;
  const { commonMs } = timesOf(seen);
  const recent = record.automaticAtMs.filter(
    (atMs) => intervalMs > 0 && Math.min(seen.wallMs, commonMs) - atMs < intervalMs,
  );
  if (recent.length < (hasNeverServed(pass, fates) ? 2 : 1)) return null;
  return `the cluster was already recovered automatically in the last ${formatAge(intervalMs)} (--auto-reseed-interval)`;
}

/** The scheduler may have missed a quorum. Only supervisors that have run since the epoch began can rule that out. */
function hasNeverServed(pass: Pass, fates: readonly MemberFate[]): boolean {
  const { recoveries, epoch } = pass.record;
  if (recoveries.findLast(({ result }) => result !== null)?.state !== 'starting') return false;
  const witnesses = fates.filter(
    ({ seat, status }) =>
      status !== null && seat.launchedAtMs <= epoch.openedAtMs && !pass.seen.upToDateAgesMs.has(seat.id),
  );
  return !mayHaveQuorumWithout(pass, seatIdsOf(witnesses));
}
