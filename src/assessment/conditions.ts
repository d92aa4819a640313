import { type Message, readMessage, sentences } from '../base/message.ts';
import { countOf } from '../base/quantities.ts';
import type { PublishedArchive, PublishedCopy } from '../protocol/api/archive-view.ts';
import { describePlace } from '../protocol/api/drill-report.ts';
import { isBeingRemoved, type PublishedPlan, type PublishedView } from '../protocol/api/view.ts';
import { LAG_MS_MAX, lastTestOf, PROOF_MS_MAX, timeOf } from './archive-status.ts';
import { COPY_LAG_MS_MAX } from './copy-status.ts';
import type { NextStep } from './phrase.ts';
import type { Finding, ProblemCode } from './problems.ts';
import { NO_FENCE } from './storage-status.ts';

/* The problems that follow from a status itself, whichever release has published it. A missing proof is one too. */

export interface Condition extends Finding {
  /** Replaces the step of its row. */
  readonly next?: NextStep;
}

const when = (holds: boolean, code: ProblemCode, message: Message): readonly Condition[] =>
  holds ? [{ code, message }] : [];

/** @param isBlind whether what the scheduler knows of the members is out of date */
export function conditionsOf(view: PublishedView, isBlind: boolean): readonly Condition[] {
  const { cluster, mesos, health } = view;
  if (isBeingRemoved(view))
    return [{ code: 'uninstalling', message: 'the members and their data are being removed' }];
  // A first start subscribes only after its checks.
  const lacksMaster = !mesos.subscribed && (cluster !== null || mesos.problem !== null);
  return [
    ...when(lacksMaster, 'mesos-unreachable', `not subscribed: ${mesos.problem ?? 'no master'}`),
    ...(isBlind ? [] : [...quorumConditions(view), ...memberConditions(view)]),
    ...view.plans.filter(needsAttention).flatMap((plan) => planConditions(view, plan)),
    // The lag is measured against the members' revision, so it says nothing while they are out of sight.
    ...archiveConditions(view, !isBlind && health.leader !== null),
    ...drillConditions(view),
  ];
}

const isReported = ({ blocked, warnings }: PublishedView, ...codes: readonly ProblemCode[]): boolean =>
  [...blocked, ...warnings].some(({ code }) => codes.some((one) => one === code));

export function servingVotersOf({ healthyVoters, votersWithoutFiles = 0 }: PublishedView['health']): number {
  return healthyVoters + votersWithoutFiles;
}

/** Whether the cluster has its size and every member serves. Nobody can wait for a member that an operator has paused. */
export function hasAllMembers({ health, members, size, scaling, intent }: PublishedView): boolean {
  const paused = members.filter((member) => member.paused !== null);
  const serving = health.state === 'healthy' ? health.voters : health.healthyVoters + paused.length;

  return serving === size && members.length === size && scaling === null && intent === null;
}

function quorumConditions(view: PublishedView): readonly Condition[] {
  const { state, voters, healthyVoters } = view.health;
  const { outlook } = view.recovery;
  if (outlook !== null) return when(!isReported(view, 'no-quorum'), 'no-quorum', readMessage(outlook));
  if (state === 'forming') return [];
  const message = `${healthyVoters} of ${countOf(voters, 'voter')} healthy`;
  const serving = servingVotersOf(view.health);
  if (state === 'unknown' || state === 'quorum-lost' || serving <= voters - serving)
    return [{ code: 'quorum-unconfirmed', message }];
  // A member that was never there is not missed. Its own code says what it waits for.
  const { size, scaling } = view;
  const isGrowing = scaling !== null && scaling.from > 1 && scaling.from < size;
  if (healthyVoters < Math.max(voters, isGrowing ? scaling.from : size))
    return [{ code: 'voters-missing', message: `${message}, ${size} configured` }];
  return when(size === 1, 'single-member', 'the cluster survives no failure of its only member');
}

export const alarmsOf = ({ members }: PublishedView): readonly string[] => [
  ...new Set(members.flatMap(({ alarms }) => alarms.map(({ alarm }) => alarm))),
];

function memberConditions(view: PublishedView): readonly Condition[] {
  const alarms = isReported(view, 'no-space', 'corrupt', 'cluster-moved', 'uninstall-unarchived')
    ? []
    : alarmsOf(view);
  const unmeasured = view.members.filter(
    ({ healthy, diskFreeBytes }) => healthy && diskFreeBytes === undefined,
  );
  const slots = unmeasured.map(({ slot }) => slot).join(', ');
  return [
    ...when(slots !== '', 'disk-space-unknown', `the free disk space of ${slots} is unknown`),
    ...when(alarms.length > 0, 'etcd-alarm', `etcd refuses writes (alarm ${alarms.join(', ')})`),
    ...view.members.flatMap(({ slot, problem, hasLostFiles }): readonly Condition[] => {
      const code = hasLostFiles === true ? 'member-lost-files' : 'member-unhealthy';
      return problem === null ? [] : [{ code, slot, message: problem }];
    }),
  ];
}

/** Whether a plan is paused, has failed or may need confirmation. Only these plans are listed in the status. */
export function needsAttention({ name, status, paused }: PublishedPlan): boolean {
  return paused !== undefined || (name === 'update' && status !== 'COMPLETE') || status === 'ERROR';
}

export function readPlanErrors({ errors, errorParts }: PublishedPlan): readonly Message[] {
  return errors.map((message, index) => readMessage({ message, parts: errorParts?.[index] }));
}

export function describePlan(plan: PublishedPlan): Message {
  const { status, phases, paused } = plan;
  const steps = phases.flatMap((phase) => phase.steps);
  const done = steps.filter((step) => step.status === 'COMPLETE').length;
  const open = steps.find((step) => step.status !== 'COMPLETE');
  const reason =
    readPlanErrors(plan)[0] ??
    (paused === undefined
      ? open && readMessage(open)
      : `paused by ${paused.by} since ${new Date(paused.atMs).toISOString()}`);
  const count = steps.length === 0 ? '' : `, ${done} of ${steps.length} steps complete`;
  return sentences`${status}${count}${reason === undefined ? '' : sentences`: ${reason}`}`;
}

function planConditions(view: PublishedView, plan: PublishedPlan): readonly Condition[] {
  const { name, status, paused } = plan;
  const message = sentences`the plan ${name} is ${describePlan(plan)}`;
  if (name === 'recovery' && paused !== undefined)
    return when(!isReported(view, 'recovery-paused'), 'recovery-paused', message);
  const code = status === 'ERROR' || paused !== undefined ? 'plan-stopped' : 'update-pending';
  return [{ code, message, next: { advice: 'To see the steps:', command: `plan show ${name}` } }];
}

function archiveConditions(view: PublishedView, isMeasured: boolean): readonly Condition[] {
  const { archive, atMs } = view;
  if (archive === null) return when(!isReported(view, 'no-archive'), 'no-archive', 'there are no backups');
  return placeConditions(archive, atMs, isMeasured);
}

/** @param isMeasured whether the cluster's revision is known, without which the lag says nothing */
export function placeConditions(
  archive: PublishedArchive,
  atMs: number,
  isMeasured: boolean,
): readonly Condition[] {
  const { copy } = archive;
  const isCurrent = (place: PublishedArchive | PublishedCopy, lagMsMax: number): boolean =>
    isMeasured &&
    place.state === 'following' &&
    place.lagMs < lagMsMax &&
    place.lastSurvey?.reachesPresent === true;
  const isProven = (place: PublishedCopy): boolean =>
    isCurrent(place, COPY_LAG_MS_MAX) &&
    place.copiedRevision !== '0' &&
    lastTestOf(place, atMs).standing === 'good';
  const test = lastTestOf(archive, atMs);
  return [
    ...[archive, ...(copy ? [copy] : [])].flatMap(storageConditions),
    ...when(
      !isCurrent(archive, LAG_MS_MAX) || archive.lastFull === null,
      'archive-unproven',
      'the archive is not known to hold the present state',
    ),
    ...when(
      copy !== undefined && !isProven(copy),
      'archive-copy-unproven',
      'the second backup location is not known to restore the present state',
    ),
    ...when(
      archive.id !== null && test.standing !== 'good',
      'restore-unproven',
      `last test restore: ${test.text}`,
    ),
  ];
}

function storageConditions({
  place,
  state,
  problem,
  storage,
}: PublishedArchive | PublishedCopy): readonly Condition[] {
  const failure = (state === 'following' ? problem : null) ?? storage?.problem;
  return [
    ...when(failure !== undefined, 'archive-upkeep-fails', `${place}: ${failure}`),
    ...when(storage?.canFence === false, 'archive-unfenced', `${place}: ${NO_FENCE}`),
  ];
}

function drillConditions({ drills, atMs }: PublishedView): readonly Condition[] {
  const proof = drills?.lastProof;
  if (proof === undefined) return [{ code: 'drill-unproven', message: 'the history of drills is not known' }];
  const message = `no drill has passed on this cluster, or on a drill cluster from its archive${proof === null ? '' : ', for 30 days'}`;
  return when(proof === null || atMs - proof.startedAtMs >= PROOF_MS_MAX, 'drill-unproven', message);
}

/** A failed drill counts until the same drill passes in the same place. */
export function failedDrillsOf({ drills }: PublishedView): readonly Condition[] {
  return (drills?.latest ?? [])
    .filter(({ outcome }) => outcome === 'failed')
    .map(({ id, name, place, startedAtMs }) => ({
      code: 'drill-failed',
      message: `the drill ${name} failed ${describePlace(place)} at ${timeOf(startedAtMs)}`,
      ...(id !== undefined && { next: { advice: 'To see what went wrong:', command: `drill show ${id}` } }),
    }));
}
