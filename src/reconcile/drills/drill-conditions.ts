import { command, type Message, option, sentences } from '../../base/message.ts';
import type { LiveDrillName } from '../../protocol/live-drill.ts';
import { objectionToMove } from '../cluster/maintenance.ts';
import { WAIT_HINT } from '../command-answers.ts';
import { authenticationObstacle, whyMembersUnknown } from '../members/etcd-authentication.ts';
import { isServing, type Membership, memberOf } from '../members/membership.ts';
import { type DraftSeat, freshStatus, type Pass } from '../pass.ts';
import { isPaused } from '../paused-plans.ts';
import type { Objection } from '../quorum.ts';

/* What must hold before a drill may break the running cluster. These conditions are stricter than S9. */

export interface Refusal {
  readonly why: Message;
  readonly hint: Message;
}

const VOTERS_MIN = 3;
/** The share of the quota above which a drill could cause a NOSPACE alarm. */
const FULL = 0.95;
const ON_A_COPY = 'or run the drill on a drill cluster, without --live';

/** Returns why a drill may not begin, or `null` if it may. */
export function refusalOfDrill(
  pass: Pass,
  membership: Membership | null,
  name: LiveDrillName,
): Refusal | null {
  const { spec, record, seen } = pass;
  if (spec.allowsDrills !== true) {
    const why = 'the scheduler does not allow drills on the running cluster';
    return { why, hint: sentences`Set ${option('--allow-drills')} for every scheduler, ${ON_A_COPY}.` };
  }
  if (record.drill !== undefined) {
    const why = `the drill ${record.drill.name} of ${record.drill.by} has not finished`;
    return { why, hint: sentences`Wait for it to finish, or run ${command('drill abort')}.` };
  }
  const unfit = unfitness(pass, membership);
  if (unfit !== null) return unfit;
  if (seen.archive !== null && seen.archive.verifiedFull === null) {
    const why = 'no backup has been verified since this scheduler became active';
    return { why, hint: sentences`Run ${command('backup now')}, which takes a backup and verifies it.` };
  }
  return record.seats.map((seat) => inability(name, seat)).find((found) => found !== null) ?? null;
}

/** Returns why the cluster is in no state to lose a member, or `null` if it is healthy and at rest. */
export function unfitness(pass: Pass, membership: Membership | null): Refusal | null {
  const { size } = pass.record;
  if (size < VOTERS_MIN) {
    const why = `the cluster needs at least ${VOTERS_MIN} voters, but has ${size}`;
    return { why, hint: sentences`Add members with ${command('scale', String(VOTERS_MIN))}, ${ON_A_COPY}.` };
  }
  if (isPaused(pass.record, 'recovery')) {
    return { why: 'the recovery plan is paused', hint: sentences`Run ${command('plan resume recovery')}.` };
  }
  const why =
    membership === null
      ? whyMembersUnknown(pass)
      : (authenticationObstacle(pass) ?? objectionToMove(pass, membership) ?? unrest(pass, membership));
  return why === null ? null : { why, hint: WAIT_HINT };
}

function unrest({ record, seen }: Pass, membership: Membership): Objection {
  if (!seen.mesos.subscribed) return 'the scheduler is not subscribed to a Mesos master';
  if (record.scaling !== null) return 'the cluster is being resized';
  if (record.rollout !== null) return 'an update is in progress';
  if (record.tls?.change != null) return 'a change of the TLS settings is in progress';
  const [alarm] = membership.witnesses.flatMap(({ probe }) => probe.alarms);
  if (alarm !== undefined) return `etcd has raised the alarm ${alarm.alarm}`;
  if (record.space !== null) return 'maintenance of the database is in progress';
  const full = membership.witnesses.find(
    ({ probe, seat }) => probe.dbSizeBytes > FULL * seat.pinned.etcd.quotaBytes,
  );
  if (full !== undefined)
    return `the database of ${full.seat.slot} is too close to its quota for the drill’s writes`;
  const idle = record.seats.find((seat) => !isServing(membership, seat));
  if (idle !== undefined) return `${idle.slot} is not a healthy voter`;
  // Without its agent, a member that is killed could not be launched again.
  const unseen = record.seats.find(({ task }) => seen.mesos.tasks.get(task)?.kind !== 'alive');
  return unseen === undefined ? null : `Mesos does not report the task of ${unseen.slot} as running`;
}

/** Returns why this drill may not break this member, or `null` if it may. */
export function refusalOfVictim(
  pass: Pass,
  membership: Membership | null,
  name: LiveDrillName,
  seat: DraftSeat,
): Refusal | null {
  const hint = 'Run the drill again.';
  if (membership === null || (freshStatus(pass, seat)?.etcd?.pid ?? 0) === 0) {
    return { why: `the supervisor of ${seat.slot} does not report a running etcd`, hint };
  }
  const isLeader = memberOf(membership, seat)?.id === membership.leaderId;
  if (name === 'kill-leader' && !isLeader) return { why: `${seat.slot} is not the leader`, hint };
  if (name === 'kill-follower' && isLeader) return { why: `${seat.slot} is the leader`, hint };
  return inability(name, seat);
}

function inability(name: LiveDrillName, seat: DraftSeat): Refusal | null {
  if (name === 'kill-supervisor' && seat.storage === 'sandbox') {
    const why = `${seat.slot} keeps its data in the task sandbox, and would lose it`;
    return { why, hint: `Run the drill replace-member, ${ON_A_COPY}.` };
  }
  return null;
}
