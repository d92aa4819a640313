import { nameTaskIdOf } from '../../protocol/identifiers.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import { isUninstalling } from '../../protocol/record/cluster-record.ts';
import { consequencesOf } from '../losses.ts';
import { block, type DraftSeat, evidenceOf, freshStatus, type Pass, viewOf, wakeWithin } from '../pass.ts';
import { hidesStatus } from './etcd-authentication.ts';
import { type Membership, memberOf } from './membership.ts';

/**
 * Runs a name task beside every voter that serves clients, so that DNS names these for the client port, and no others.
 * A name task never affects its member.
 */
export function updateNameTasks(pass: Pass, membership: Membership | null): void {
  const { seats, leaving } = pass.record;
  for (const { seat, reason } of leaving) stopNameTask(pass, seat, reason);
  for (const seat of seats) {
    forgetEnded(pass, seat);
    const over = reasonToStop(pass, membership, seat);
    if (over !== null) stopNameTask(pass, seat, over);
    else if (shouldHaveName(pass, membership, seat)) requestNameTask(pass, seat);
  }
}

/** Whether the status of a supervisor means that its etcd serves clients, as far as that is known. */
export function servesClients(status: MemberStatus): boolean {
  if (hidesStatus(status)) return true;
  return status.phase === 'running' && status.probe !== null && status.probe.leaderId !== null;
}

/** No part of the seat's name task can still run on its agent. */
export function isNameTaskOver(pass: Pass, seat: DraftSeat): boolean {
  return seat.nameTask === null || evidenceOf(pass, seat.nameTask.task)?.kind === 'over';
}

/**
 * A name outlives an election and a restart of etcd. It is withdrawn if its member reports for this long, without
 * interruption, that it does not serve; longer where elections take longer.
 */
const NOT_SERVING_MS = 15_000;
const ELECTIONS = 5;
/** A name task that ended sooner after its launch is not launched again before this time has passed. */
const QUICK_END_MS = 30_000;
/** Between SIGTERM and SIGKILL. A name task has nothing to clean up. */
const KILL_GRACE_MS = 2_000;

/** A reported end is final. A name task that is only asserted to be gone stays in the record until it is replaced. */
function forgetEnded(pass: Pass, seat: DraftSeat): void {
  if (seat.nameTask === null) return;
  const evidence = evidenceOf(pass, seat.nameTask.task);
  const ended = evidence?.kind === 'over' && evidence.end.standing !== 'asserted';
  if (pass.seen.mesos.agentsGone.has(seat.agentId) || (ended && backoffMs(pass, seat) === 0)) {
    seat.nameTask = null;
  }
}

/** Milliseconds until a name task that ended by itself soon after its launch is launched again. */
function backoffMs(pass: Pass, seat: DraftSeat): number {
  const evidence = seat.nameTask === null ? undefined : evidenceOf(pass, seat.nameTask.task);
  if (seat.nameTask === null || evidence?.kind !== 'over' || evidence.end.standing === 'asserted') return 0;
  const livedMs = evidence.end.atMs - seat.nameTask.launchedAtMs;
  const waitedMs = pass.seen.wallMs - evidence.end.atMs;
  const quick = livedMs >= 0 && livedMs < QUICK_END_MS && evidence.end.state !== 'TASK_KILLED';
  // Wall time only spaces the launches.
  return quick && waitedMs >= 0 && waitedMs < QUICK_END_MS ? QUICK_END_MS - waitedMs : 0;
}

/** Why the seat must have no name; `null`: it may keep the one it has. */
function reasonToStop(pass: Pass, membership: Membership | null, seat: DraftSeat): string | null {
  if (isUninstalling(pass.record)) return 'the service is being uninstalled';
  if (seat.lost !== null && consequencesOf(seat)?.mayServe === false) return seat.lost.message;
  if (seat.taskEnd !== null) return `the task of its member is over: ${seat.taskEnd.state}`;
  if (seat.paused !== null) return `its member is paused by ${seat.paused.by}`;
  const view = viewOf(pass, seat);
  if (membership !== null && memberOf(membership, seat)?.isLearner !== false)
    return 'its member does not vote';
  if (view === undefined) return null;
  const seconds = (durationMs: number) => `${Math.round(durationMs / 1000)} s`;
  const patienceMs = Math.max(NOT_SERVING_MS, ELECTIONS * seat.pinned.etcd.electionTimeoutMs);
  if (view.failingMs === 0 && view.notServingMs >= patienceMs) {
    return `its member has not served for ${seconds(view.notServingMs)}`;
  }
  // A supervisor that we cannot reach may still serve others. Its agent checks the port itself.
  const evidence = seat.nameTask === null ? undefined : evidenceOf(pass, seat.nameTask.task);
  const shut = evidence?.kind === 'alive' && evidence.healthy === false;
  if (shut && view.failingMs >= patienceMs) {
    return `its supervisor has not answered for ${seconds(view.failingMs)}, and its client port is closed`;
  }
  return null;
}

/** Its member is a voter that serves now, as a quorum and its own status say. */
function shouldHaveName(pass: Pass, membership: Membership | null, seat: DraftSeat): boolean {
  const status = freshStatus(pass, seat);
  if (status === null || !servesClients(status)) return false;
  // A learner cannot confirm a quorum, and neither can a member that is cut off from it.
  if (hidesStatus(status)) return pass.record.epoch.phase === 'formed' && status.needsUser?.quorum === true;
  const member = membership === null ? undefined : memberOf(membership, seat);
  return member?.isLearner === false && membership?.set.healthy.has(member.id) === true;
}

function requestNameTask(pass: Pass, seat: DraftSeat): void {
  if (!isNameTaskOver(pass, seat)) return;
  const waitMs = backoffMs(pass, seat);
  if (waitMs > 0) {
    block(
      pass,
      'name-backs-off',
      seat.slot,
      'its name task, by which DNS tells of it, ended soon after launch',
    );
    wakeWithin(pass, waitMs);
    return;
  }
  const message = `DNS does not tell clients of it: waits for ${seat.hostname} to offer its name task's share`;
  block(pass, 'waits-for-name', seat.slot, message);
  const task = nameTaskIdOf(seat.slot, pass.seen.freshId);
  pass.wants.push({ kind: 'name', seat: seat.id, task, reason: 'its member serves' });
}

function stopNameTask(pass: Pass, seat: DraftSeat, reason: string): void {
  if (seat.nameTask === null) return;
  const { task } = seat.nameTask;
  if (evidenceOf(pass, task)?.kind !== 'alive') return;
  pass.actions.push({ kind: 'kill', task, agentId: seat.agentId, graceMs: KILL_GRACE_MS, reason });
  wakeWithin(pass, 1000);
}
