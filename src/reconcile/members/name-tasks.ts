import { isTlsNameTaskId, nameTaskIdOf } from '../../protocol/identifiers.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import { isUninstalling } from '../../protocol/record/cluster-record.ts';
import { servesPlain } from '../../protocol/tls/member-tls.ts';
import { consequencesOf } from '../losses.ts';
import {
  block,
  type DraftSeat,
  evidenceOf,
  freshStatus,
  kill,
  type Pass,
  viewOf,
  wakeWithin,
} from '../pass.ts';
import { hidesStatus } from './etcd-authentication.ts';
import { runsWithoutFiles } from './lost-files.ts';
import { type Membership, memberOf } from './membership.ts';

/**
 * Runs a name task next to every voter that serves clients, so that the client DNS records point only to those voters.
 * Starting or stopping a name task never interrupts the member.
 */
export function updateNameTasks(pass: Pass, membership: Membership | null): void {
  const { seats, leaving, oldDisks } = pass.record;
  for (const { seat, reason } of leaving) stopNameTask(pass, seat, reason);
  for (const { seat } of oldDisks) stopNameTask(pass, seat, 'the member belongs to an earlier epoch');
  for (const seat of seats) {
    forgetEnded(pass, seat);
    const stopReason = reasonToStop(pass, membership, seat);
    if (stopReason !== null) stopNameTask(pass, seat, stopReason);
    else if (hasWrongScheme(pass, seat))
      stopNameTask(pass, seat, 'the member’s client URL has another scheme now');
    else if (shouldHaveName(pass, membership, seat)) requestNameTask(pass, seat);
  }
}

export function servesClients(status: MemberStatus): boolean {
  if (hidesStatus(status)) return true;
  return status.phase === 'running' && status.probe !== null && status.probe.leaderId !== null;
}

export function isNameTaskOver(pass: Pass, seat: DraftSeat): boolean {
  return seat.nameTask === null || evidenceOf(pass, seat.nameTask.task)?.kind === 'over';
}

/**
 * A member that stops serving clients keeps its DNS name for at least this long. The delay keeps the name in place
 * during an election or an etcd restart.
 */
const NOT_SERVING_MS = 15_000;
const ELECTIONS = 5;
/** A name task that exits within 30 s of its launch is relaunched after a 30 s delay. */
const QUICK_END_MS = 30_000;
/** Delay between SIGTERM and SIGKILL. It is short because a name task has nothing to clean up. */
const KILL_GRACE_MS = 2_000;

/** Removes a terminated name task from the record. A task reported as lost is kept, as it may still be running. */
function forgetEnded(pass: Pass, seat: DraftSeat): void {
  if (seat.nameTask === null) return;
  const evidence = evidenceOf(pass, seat.nameTask.task);
  const ended = evidence?.kind === 'over' && evidence.end.standing !== 'asserted';
  if (pass.seen.mesos.agentsGone.has(seat.agentId) || (ended && backoffMs(pass, seat) === 0)) {
    seat.nameTask = null;
  }
}

/** Returns the remaining delay before relaunching a name task that failed shortly after launch. */
function backoffMs(pass: Pass, seat: DraftSeat): number {
  const evidence = seat.nameTask === null ? undefined : evidenceOf(pass, seat.nameTask.task);
  if (seat.nameTask === null || evidence?.kind !== 'over' || evidence.end.standing === 'asserted') return 0;
  const livedMs = evidence.end.atMs - seat.nameTask.launchedAtMs;
  const waitedMs = pass.seen.wallMs - evidence.end.atMs;
  const quick = livedMs >= 0 && livedMs < QUICK_END_MS && evidence.end.state !== 'TASK_KILLED';
  // Wall-clock time is good enough here because it only affects the retry delay.
  return quick && waitedMs >= 0 && waitedMs < QUICK_END_MS ? QUICK_END_MS - waitedMs : 0;
}

/** Returns why the member's DNS name must be withdrawn, or `null` if the name can stay. */
function reasonToStop(pass: Pass, membership: Membership | null, seat: DraftSeat): string | null {
  if (isUninstalling(pass.record)) return 'the service is being uninstalled';
  if (seat.lost !== null && consequencesOf(seat)?.mayServe === false && !runsWithoutFiles(pass, seat))
    return seat.lost.message;
  // When scaling down, withdraw the name early so that clients switch to other members before the removal.
  if (seat.lost?.cause === 'surplus') return seat.lost.message;
  if (seat.taskEnd !== null) return `the member's task terminated: ${seat.taskEnd.state}`;
  if (seat.paused !== null) return `the member is paused by ${seat.paused.by}`;
  const view = viewOf(pass, seat);
  if (membership !== null && memberOf(membership, seat)?.isLearner !== false)
    return 'the member is not a voter';
  if (view === undefined) return null;
  if (view.serving?.isBlamed === true) return 'the member fails its linearizable reads while others pass';
  const seconds = (durationMs: number) => `${Math.round(durationMs / 1000)} s`;
  const timeoutMs = Math.max(NOT_SERVING_MS, ELECTIONS * seat.pinned.etcd.electionTimeoutMs);
  if (view.failingMs === 0 && view.notServingMs >= timeoutMs) {
    return `the member has not served clients for ${seconds(view.notServingMs)}`;
  }
  // Clients may still reach a member that the scheduler cannot reach. Keep its DNS name unless its client port is
  // closed.
  const evidence = seat.nameTask === null ? undefined : evidenceOf(pass, seat.nameTask.task);
  const isPortClosed = evidence?.kind === 'alive' && evidence.healthy === false;
  if (isPortClosed && view.failingMs >= timeoutMs) {
    return `the supervisor has not responded for ${seconds(view.failingMs)}, and the client port is closed`;
  }
  return null;
}

/** A seat in a rebuilt record has its stage only once its supervisor has answered. */
function hasWrongScheme(pass: Pass, seat: DraftSeat): boolean {
  if (isNameTaskOver(pass, seat) || isTlsNameTaskId(seat.nameTask?.task ?? '') !== servesPlain(seat))
    return false;
  return pass.record.epoch.phase === 'formed' && freshStatus(pass, seat) !== null;
}

/** Whether the member is a healthy voter that is currently serving clients. */
function shouldHaveName(pass: Pass, membership: Membership | null, seat: DraftSeat): boolean {
  const status = freshStatus(pass, seat);
  if (status === null || !servesClients(status)) return false;
  // etcd authentication hides whether the member is a voter. Rely on the quorum check, which only voters can pass.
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
      'the task that publishes the member’s DNS name terminated shortly after launch',
    );
    wakeWithin(pass, waitMs);
    return;
  }
  const message = `the member is not in DNS yet; waiting for ${seat.hostname} to offer resources for the DNS name task`;
  block(pass, 'waits-for-name', seat.slot, message);
  const task = nameTaskIdOf(seat.slot, pass.seen.freshId, !servesPlain(seat));
  pass.wants.push({ kind: 'name', seat: seat.id, task, reason: 'the member is serving clients' });
}

function stopNameTask(pass: Pass, seat: DraftSeat, reason: string): void {
  if (seat.nameTask === null) return;
  const { task } = seat.nameTask;
  if (evidenceOf(pass, task)?.kind !== 'alive') return;
  kill(pass, { task, agentId: seat.agentId }, reason, KILL_GRACE_MS);
  wakeWithin(pass, 1000);
}
