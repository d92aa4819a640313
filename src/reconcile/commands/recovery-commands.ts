import { command as cliCommand, option, sentences } from '../../base/message.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Outage, Recovery, SourceChoice } from '../../protocol/record/recovery.ts';
import type { ArchivePoint } from '../../protocol/recovery/jobs.ts';
import type { RecoveryChoice } from '../../protocol/recovery/outlook.ts';
import { seatlessVotersOf } from '../cluster/voters.ts';
import {
  type AppliedCommand,
  already,
  answerCommand,
  type CommandAnswer,
  type CommandContext,
  done,
  refused,
  WAIT_HINT,
} from '../command-answers.ts';
import type { Membership } from '../members/membership.ts';
import { contradictionOf } from '../members/staleness.ts';
import { nameOf, type Pass } from '../pass.ts';
import { isPaused } from '../paused-plans.ts';
import { archiveProblemOf, isArchiveUnread } from '../places/survey.ts';
import { fatesOf, isReportedAlive } from '../recovery/fates.ts';
import { cancelRecovery, openRecovery, startNextAttempt } from '../recovery/lifecycle.ts';
import { mayBeApproved, whichSeatlessMayRun } from '../recovery/lost-quorum.ts';
import { hasConfirmedQuorum, newOutage, vouchFor } from '../recovery/outage.ts';
import { PAUSED } from '../recovery/policy.ts';
import { placeToRead } from '../recovery/read-place.ts';
import { describePoint } from '../recovery/report-text.ts';
import { noteApproval } from '../recovery/stops.ts';
import { acceptsConnections, fatesForConfirmation } from '../recovery/witness.ts';
import { choicesOf } from '../recovery/write-loss.ts';
import { tlsObstacle } from '../tls/archived-state.ts';

interface Approval {
  readonly by: string;
  /** The names of unreachable hosts that the operator declares to be switched off, or addresses of voters without a seat. */
  readonly hostsOff: readonly string[];
  /** Whether to accept data with etcd authentication disabled, even if the old cluster required authentication. */
  readonly mayDropAuthentication: boolean;
}

/** Approves a recovery from a lost quorum. */
export interface RecoverCommand extends Approval {
  readonly kind: 'recover';
  /** The ID of the outage that the operator was shown, or `null` for the current outage. */
  readonly outage: string | null;
  /** `null` selects the best choice. */
  readonly source: SourceChoice | null;
}

/** Restores the cluster to a point that is known to be in the archive. */
export interface RestoreCommand extends Approval {
  readonly kind: 'restore';
  readonly point: ArchivePoint;
  /** The epoch that the operator wants to replace. This keeps a repeated request from restoring twice. */
  readonly replaces: number;
}

export type RecoveryCommand = RecoverCommand | RestoreCommand;

export function applyRecoveryCommand(
  record: ClusterRecord,
  command: RecoveryCommand,
  context: CommandContext,
): AppliedCommand {
  return answerCommand(record, context, (pass, membership) => {
    if (record.epoch.phase !== 'formed') return refused('the cluster has not formed yet', WAIT_HINT);
    if (isPaused(record, 'recovery'))
      return refused(PAUSED, sentences`Run ${cliCommand('plan resume recovery')} first.`);
    const contradiction = contradictionOf(pass);
    if (contradiction !== null) return refused(contradiction);
    if (command.kind === 'recover') delete pass.record.tls?.archivedAtMs;
    const obstacle = tlsObstacle(pass);
    if (obstacle !== null) return refused(obstacle.message);
    return command.kind === 'restore' ? restore(pass, command) : approveRecovery(pass, membership, command);
  });
}

function approveRecovery(pass: Pass, membership: Membership | null, command: RecoverCommand): CommandAnswer {
  const { outage, recovery } = pass.record;
  if (recovery?.kind === 'restore') return refused('a restore is in progress', WAIT_HINT);
  if (outage === null || hasConfirmedQuorum(pass, membership))
    return refused('the cluster has not lost its quorum');
  if (command.outage !== null && command.outage !== outage.id) {
    return refused(
      'the state of the cluster has changed since the choices were shown',
      sentences`Run ${cliCommand('recover')} again.`,
    );
  }
  const refusal = vouchForHosts(pass, outage, command);
  if (refusal !== null) return refusal;
  const fates = fatesOf(pass);
  if (!mayBeApproved(pass, fates)) {
    return refused(
      'members are still running that could form a quorum, or that the scheduler cannot stop',
      sentences`Run ${cliCommand('status')} to see what they are waiting for.`,
    );
  }
  if (command.source !== 'disks' && isArchiveUnread(pass)) {
    const hint = 'Try again, or recover without the archive by passing --source disks.';
    return refused(archiveProblemOf(pass) ?? 'the archive has not been read yet', hint);
  }
  noteApproval(pass, outage, fates);
  const choices = choicesOf(pass, fates);
  const best = command.source === null || command.source === 'all' ? choices[0] : undefined;
  const choice = choices.find(({ source }) => source === command.source) ?? best;
  if (choice === undefined) {
    const hint = `Available sources: ${choices.map(({ source }) => source).join(', ') || 'none'}.`;
    return refused(`there is no data to recover from the source "${command.source ?? 'all'}"`, hint);
  }
  const { by, mayDropAuthentication } = command;
  const approval = {
    by,
    mayDropAuthentication,
    choice: choice.source,
    maxLossMs: acceptedLossMs(pass, choice),
  };
  if (recovery !== null) switchSource(pass, recovery, choice);
  // A new recovery has no survey of its own yet.
  const read = recovery?.builder == null ? placeToRead(pass) : undefined;
  const approved =
    recovery === null
      ? openRecovery(pass, fates, { kind: 'quorum-loss', ...approval })
      : Object.assign(recovery, approval);
  if (read !== undefined) approved.read = read;
  return { ...done(`recovering from ${choice.keeps}`), recovery: approved.id };
}

/** Starts the recovery's build again if the operator has chosen another source, or wants to retry a source. */
function switchSource(pass: Pass, recovery: Recovery, { source, retry }: RecoveryChoice): void {
  if (recovery.step === 'read-logs' || (recovery.choice === source && retry === undefined)) return;
  delete recovery.reached;
  if (source === 'archive') recovery.rejected = recovery.rejected.filter((one) => one.source !== source);
  else if (source === 'disks' || retry === true) recovery.rejected = [];
  startNextAttempt(pass, recovery);
}

/** Returns the loss that the operator approved, plus a margin. A larger actual loss needs another approval. */
function acceptedLossMs({ spec }: Pass, { loss }: RecoveryChoice): number | null {
  const shownMs = loss.kind === 'possible' ? loss.boundMs : 0;
  return shownMs === null ? null : shownMs + Math.max(1, spec.recovery.maxLossMs);
}

function restore(pass: Pass, command: RestoreCommand): CommandAnswer {
  const { record } = pass;
  const { by, point, mayDropAuthentication, replaces } = command;
  const { recovery } = record;
  const message = `restoring the cluster to ${describePoint(point)}`;
  if (replaces !== record.epoch.number) {
    return refused(
      `the request is for epoch ${replaces}, but the cluster is in epoch ${record.epoch.number}`,
      sentences`Run ${cliCommand('recovery list')} to see what has happened.`,
    );
  }
  if (pass.seen.archive === null)
    return refused('the scheduler has no archive', sentences`Set ${option('--archive')}.`);
  if (recovery?.kind === 'restore') {
    const isSame =
      recovery.point?.epoch === point.epoch &&
      recovery.point.target === point.target &&
      recovery.point.full === point.full;
    return isSame
      ? { ...already(message), recovery: recovery.id }
      : refused('another restore is in progress', WAIT_HINT);
  }
  const silent = record.outage === null ? fatesOf(pass).find(({ fate }) => fate === 'silent') : undefined;
  if (silent !== undefined)
    return refused(`${nameOf(silent.seat)} is not responding, so it cannot be stopped`, WAIT_HINT);
  if (recovery !== null) cancelRecovery(pass, recovery, `${by} requested a restore instead`);
  record.outage ??= newOutage(pass);
  const refusal = vouchForHosts(pass, record.outage, command);
  if (refusal !== null) return refusal;
  const { id } = openRecovery(pass, fatesOf(pass), {
    kind: 'restore',
    by,
    choice: 'archive',
    point,
    mayDropAuthentication,
  });
  return { ...done(message), recovery: id };
}

/**
 * Records the hosts that the operator declares to be off. Refuses unless they include every unreachable member's host.
 */
function vouchForHosts(pass: Pass, outage: Outage, { hostsOff, by }: Approval): CommandAnswer | null {
  const fates = fatesForConfirmation(pass, fatesOf(pass), hostsOff);
  const seatless = seatlessVotersOf(pass);
  for (const { id } of seatless.filter(({ address }) => hostsOff.includes(address)))
    outage.stopped = { [id]: { kind: 'ended', atMs: pass.seen.wallMs }, ...outage.stopped };
  const addresses = seatless.map(({ address }) => address);
  for (const host of hostsOff.filter((one) => !addresses.includes(one))) {
    const members = fates.filter(({ seat }) => seat.hostname === host);
    if (members.length === 0) {
      const hosts = [...new Set(fates.map(({ seat }) => seat.hostname)), ...addresses].join(', ');
      const hint = hosts === '' ? 'No member is known, so name no host.' : `The members are on: ${hosts}.`;
      return refused(`no member is on host ${JSON.stringify(host)}`, hint);
    }
    const off = members.filter(
      ({ seat, status, fate }) => status === null && (fate !== 'silent' || !isReportedAlive(pass, seat)),
    );
    if (off.length === 0 && members.some((member) => acceptsConnections(pass, member)))
      return refused(`the member’s ports on ${host} still accept connections`, 'Switch that host off first.');
    if (off.length === 0) {
      return refused(
        `the member on ${host} is still reported as running`,
        sentences`If the host has just failed, run ${cliCommand('status')} to see when it can be confirmed.`,
      );
    }
    for (const { seat } of off) vouchFor(pass, outage, seat, by);
  }
  const unreachable = fatesOf(pass)
    .filter(({ fate }) => fate === 'unreachable')
    .map(({ seat }) => seat);
  if (unreachable.length > 0) {
    return refused(
      `${unreachable.map(nameOf).join(' and ')} may still be running`,
      'Make sure that these hosts are switched off. Then pass each host to --host-off.',
    );
  }
  const running = whichSeatlessMayRun(pass);
  if (running === null) return null;
  return refused(
    running,
    'Stop each such etcd, and never start it again. Then pass each address to --host-off.',
  );
}
