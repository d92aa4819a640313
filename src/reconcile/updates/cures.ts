import type { MemberStatus } from '../../protocol/member-status.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { waitsForRoom } from '../in-service.ts';
import { cannotStart, forgiveLaunches } from '../members/failing-launches.ts';
import { isMemoryKill } from '../members/memory-kills.ts';
import { servesClients } from '../members/name-tasks.ts';
import {
  block,
  type DraftSeat,
  evidenceOf,
  freshStatus,
  kill,
  type Pass,
  seatById,
  viewOf,
  wakeWithin,
} from '../pass.ts';
import { isPaused } from '../paused-plans.ts';
import { isSameOptions, type Run } from '../versions/artifacts.ts';
import { optionsOn } from '../versions/seat-options.ts';
import { objectionToNewQuota } from './update-objections.ts';
import { differenceOf, forcedStep } from './update-target.ts';

/*
 * A member that is known to be down gets the configured CPUs, memory and etcd options in place (rule H7). It serves
 * nobody, so this needs no quorum, and does not wait for other work. It keeps its seat and its version.
 */

type Cure = NonNullable<ClusterRecord['cures']>[string];

/** Only a relaunch shows whether the agent has room by now. A task is not killed for that more often than this. */
const ROOM_RETRY_MS = 60_000;
/** Longer than an election or a restart takes. */
const THRASHING_MS = 15_000;

/** Notes the members that need a cure, and ends the tasks whose etcd keeps crashing. */
export function cureMembers(pass: Pass): void {
  const cures = pass.record.seats.flatMap((seat) => {
    const cure = nextCure(pass, seat);
    if (cure === undefined) return [];
    if (missingRunOf(pass, seat, hasHarmed) !== null) pursue(pass, seat, cure);
    return [[seat.id, cure] as const];
  });
  if (cures.length === 0) delete pass.record.cures;
  else pass.record.cures = Object.fromEntries(cures);
}

/** Returns what the seat's next task gets as a cure, or `null` if its last task needed none. */
export function curedRunOf(pass: Pass, seat: DraftSeat): Run | null {
  const { cures, rollout, disruption } = pass.record;
  if (cures?.[seat.id]?.task === seat.task) return missingRunOf(pass, seat, hasHarmed);
  // A task that has merely ended gets only what an update would bring it later.
  const isUpdating = disruption?.kind === 'update' && disruption.seat === seat.id;
  const mayBeEarly = seat.taskEnd?.standing === 'ended' && rollout?.canary === 'none' && !isUpdating;
  if (!mayBeEarly || objectionToNewQuota(pass, pass.spec) !== null) return null;
  return missingRunOf(pass, seat, isUnproven);
}

function nextCure(pass: Pass, seat: DraftSeat): Cure | undefined {
  const noted = pass.record.cures?.[seat.id];
  const run = missingRunOf(pass, seat, hasHarmed);
  // Until the member works, its note says that it has failed without the change too.
  if (run === null)
    return noted === undefined || works(pass, seat) ? undefined : { ...noted, lacksRoom: false };
  const { cpus, memMb } = run.resources;
  const { task } = seat;
  const isSame = noted?.cpus === cpus && noted.memMb === memMb;
  if (isSame && isSameOptions(run.pinned.etcd, seat.pinned.etcd)) {
    const lacksRoom = noted.lacksRoom || noted.task !== task;
    return { ...noted, lacksRoom, task: isKnownDown(pass, seat) ? task : noted.task };
  }
  if (noted?.task !== task && !isKnownDown(pass, seat)) return undefined;
  forgiveLaunches(seat);
  return { task, cpus, memMb, lacksRoom: false };
}

function pursue(pass: Pass, seat: DraftSeat, { cpus, memMb, lacksRoom }: Cure): void {
  const { task, slot, hostname, resources } = seat;
  const status = freshStatus(pass, seat);
  if (lacksRoom && (status === null || !servesClients(status))) {
    const message =
      `${hostname} has no room for ${cpus} CPUs and ${memMb} MiB of memory, so the member still has ` +
      `${resources.cpus} and ${resources.memMb} MiB. Free resources on that agent, or ask for less`;
    block(pass, 'cure-lacks-room', slot, message);
  }
  if (seat.taskEnd !== null || evidenceOf(pass, task)?.kind !== 'alive' || !isKnownDown(pass, seat)) return;
  wakeWithin(pass, 1000);
  if (lacksRoom && Math.abs(pass.seen.wallMs - seat.launchedAtMs) < ROOM_RETRY_MS) return;
  kill(pass, seat, 'the member keeps failing, and its resources or etcd options have been changed');
}

function isKnownDown(pass: Pass, seat: DraftSeat): boolean {
  if (cannotStart(pass, seat) || isMemoryKill(seat.taskEnd)) return true;
  const status = seat.taskEnd === null ? freshStatus(pass, seat) : null;
  if (status?.phase === 'running') return isThrashing(pass, seat, status);
  // A recovery runs etcd on a copy of the data, within the same limits.
  const job =
    pass.record.recovery !== null && status?.phase === 'stopped' ? status.recovery?.job?.state : null;
  return job === 'failed' || job === 'unusable';
}

/** Just below the limit at which a member was killed, etcd runs but serves nobody. All have the same data to hold. */
function isThrashing(pass: Pass, seat: DraftSeat, { probe, busy, isPausing }: MemberStatus): boolean {
  const { memMb } = seat.resources;
  const isAtLimit = Object.values(pass.record.memoryKills ?? {}).some((one) => one.memMb >= memMb);
  const downMs = Math.max(viewOf(pass, seat)?.notServingMs ?? 0, probe?.readTriedMs ?? probe?.readAgeMs ?? 0);
  const isDown = downMs >= THRASHING_MS && busy === null && isPausing !== true;
  return isAtLimit && isDown && pass.spec.resources.memMb > memMb;
}

/** Says whether the change is in doubt, given the other members that have it. */
type Suspicion = (pass: Pass, holders: readonly DraftSeat[]) => boolean;

/** A member that served with what it has is given the change only while all that have it work. */
const isUnproven: Suspicion = (pass, holders) => holders.some((holder) => !works(pass, holder));

/** A member that fails anyway is spared the change only if that has brought another down, and works for none. */
const hasHarmed: Suspicion = (pass, holders) =>
  holders.some((holder) => isFailing(pass, holder) && pass.record.cures?.[holder.id] === undefined) &&
  !holders.some((holder) => works(pass, holder));

/** Also true while an etcd that keeps crashing runs for a moment. */
function isFailing(pass: Pass, seat: DraftSeat): boolean {
  const isStarved = (pass.record.memoryKills?.[seat.id]?.memMb ?? 0) >= seat.resources.memMb;
  return seat.quickEnds > 0 || isStarved || (freshStatus(pass, seat)?.problem ?? null) !== null;
}

function works(pass: Pass, seat: DraftSeat): boolean {
  const status = seat.taskEnd === null ? freshStatus(pass, seat) : null;
  return status?.phase === 'running' && status.etcd?.servesPeers === true && !isFailing(pass, seat);
}

/** Returns the other members that have, or are about to get, the options or the smaller resources that the seat lacks. */
function holdersOf(pass: Pass, seat: DraftSeat): readonly DraftSeat[] {
  const { record, spec, wants } = pass;
  const hasOptions = ({ pinned, resources }: Run): boolean =>
    isSameOptions(pinned.etcd, curedOptionsOf(pass, { ...seat, pinned, resources }));
  const isSmall = ({ resources: { cpus, memMb } }: Run): boolean =>
    cpus <= spec.resources.cpus && memMb <= spec.resources.memMb;
  return record.seats.filter((other) => {
    const next = wants.find((want) => want.kind === 'relaunch' && want.seat === other.id);
    const run =
      next?.kind === 'relaunch' ? { pinned: next.run, resources: next.resources ?? other.resources } : other;
    const has = (holds: (run: Run) => boolean): boolean =>
      !holds(seat) && (holds(run) || record.cures?.[other.id]?.task === other.task);
    const isMember = other.lost === null || waitsForRoom(record, other);
    return other !== seat && isMember && (has(hasOptions) || has(isSmall));
  });
}

/** Returns `null` if the member lacks nothing that a cure may bring. */
function missingRunOf(pass: Pass, seat: DraftSeat, isSuspect: Suspicion): Run | null {
  const { record, spec } = pass;
  // A new task would not have the data in the old one's sandbox.
  if (seat.storage === 'sandbox' || seat.data?.started !== true) return null;
  if (isPaused(record, 'update') || forcedStep(record, seat.slot) !== undefined) return null;
  const onlyGrows = isInDoubt(pass) || isSuspect(pass, holdersOf(pass, seat));
  const amountOf = (name: 'cpus' | 'memMb'): number =>
    Math.max(spec.resources[name], onlyGrows ? seat.resources[name] : 0);
  const resources = { ...seat.resources, cpus: amountOf('cpus'), memMb: amountOf('memMb') };
  const pinned = onlyGrows ? seat.pinned : { ...seat.pinned, etcd: curedOptionsOf(pass, seat) };
  const { options, share } = differenceOf(seat, { ...pinned, resources });
  return options || share ? { pinned, resources } : null;
}

/** A smaller quota cures nothing, and may stop all writes. Only a rollout brings it, after a look at the data (rule H13). */
function curedOptionsOf({ spec }: Pass, seat: DraftSeat): Run['pinned']['etcd'] {
  const options = optionsOn(seat, spec);
  return { ...options, quotaBytes: Math.max(options.quotaBytes, seat.pinned.etcd.quotaBytes) };
}

/**
 * Whether the configuration itself may do harm: a member has not come back since an update gave it these options, or
 * nobody has confirmed them for an adopted cluster.
 */
function isInDoubt(pass: Pass): boolean {
  const { rollout, disruption, epoch } = pass.record;
  if (rollout === null) return epoch.source.kind === 'adopted';
  if (rollout.failed !== null) return true;
  const tried =
    disruption?.kind === 'update' && disruption.begun ? seatById(pass, disruption.seat) : undefined;
  if (tried === undefined || evidenceOf(pass, tried.task)?.kind === 'unreachable') return false;
  return tried.task === disruption?.task || isSameOptions(tried.pinned.etcd, optionsOn(tried, pass.spec));
}
