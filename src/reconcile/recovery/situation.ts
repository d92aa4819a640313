import { command, type Message, messageFields, sentences } from '../../base/message.ts';
import type { RecoveryOutlook, Situation } from '../../protocol/recovery/outlook.ts';
import { seatlessAtLarge } from '../cluster/voters.ts';
import { contradictionOf } from '../members/staleness.ts';
import { isLaunching } from '../members/timeouts.ts';
import { block, type DraftSeat, evidenceOf, type Pass } from '../pass.ts';
import { describeUnread } from '../places/sight.ts';
import { archiveEndOf, archiveProblemOf, isArchiveUnread, placesOf } from '../places/survey.ts';
import { lacksAuthority, needsNewAuthority } from '../tls/archived-state.ts';
import { listSlotsNotFound, type MemberFate } from './fates.ts';
import { mayBeApproved } from './lost-quorum.ts';
import { candidatesOf } from './new-seats.ts';
import { rejectsData } from './waiting.ts';
import { acceptsConnections, testimonyOf } from './witness.ts';
import { choicesOf, knownRevisionOf } from './write-loss.ts';

/** `next` means that the recovery has moved to another step or attempt. */
export type StepResult = Situation | { readonly state: 'cancelled'; readonly message: Message } | 'next';

export const recovering = (message: Message): Situation => ({ state: 'recovering', message });
export const cancelled = (message: Message): StepResult => ({ state: 'cancelled', message });

/** The recovery waits for a launch as it does for a silent member, but the operator must not take the host for dead. */
const LAUNCHING = {
  fate: 'ended',
  evidence: 'its new task has not responded yet, and may still be starting (see --launch-timeout)',
} as const;

/** A new scheduler has never heard from any member, but Mesos may have seen the member's client port open. */
function mayBeStarting(pass: Pass, seat: DraftSeat): boolean {
  const reported = evidenceOf(pass, seat.task);
  return isLaunching(pass, seat) && !(reported?.kind === 'alive' && reported.healthy === true);
}

/** Whether the recovered data would open the cluster to everyone, although no operator has allowed that. */
export function dropsAuthentication({ record: { authentication, recovery } }: Pass): boolean {
  return authentication && recovery?.file?.authentication === false && !recovery.mayDropAuthentication;
}

function needsAgent(pass: Pass): boolean {
  const { recovery, seats } = pass.record;
  const hasTask = seats.some(({ lost, taskEnd }) => lost === null && taskEnd === null);
  return recovery !== null && !hasTask && candidatesOf(pass).length === 0;
}

function mayRecover(pass: Pass, fates: readonly MemberFate[]): boolean {
  return contradictionOf(pass) === null && !lacksAuthority(pass) && mayBeApproved(pass, fates);
}

function describeConfirmation(
  pass: Pass,
  fates: readonly MemberFate[],
): Pick<RecoveryOutlook, 'ifConfirmed'> {
  const testimony = testimonyOf(pass, fates);
  if (testimony === null || !mayRecover(pass, testimony.fates)) return {};

  const { hosts, leftMs } = testimony;
  return { ifConfirmed: { hosts: [...hosts], leftMs, choices: choicesOf(pass, testimony.fates) } };
}

/** Shows the situation to operators. */
export function publishSituation(
  pass: Pass,
  fates: readonly MemberFate[],
  { state, message }: Situation,
): void {
  const { outage, authentication } = pass.record;
  if (state === 'asking') {
    block(
      pass,
      'recovery-needs-approval',
      null,
      sentences`${message}. To see the choices, run ${command('recover')}`,
    );
  } else if (state === 'stuck') block(pass, 'recovery-impossible', null, message);
  else if (state === 'recovering') block(pass, 'recovering', null, message);
  else if (outage?.quorum === 'impossible' || outage?.quorum === 'serving')
    block(pass, 'recovery-waits', null, message);
  if (outage === null) return;
  const { addresses } = pass.seen.recovery;
  const seatless = [...seatlessAtLarge(pass)];
  const notFound = seatless.length > 0 ? [] : [...listSlotsNotFound(pass, fates)];
  const unread = describeUnread(placesOf(pass));
  const damaged = fates.filter(rejectsData).map(({ seat }) => seat);
  const listening = fates.filter((member) => acceptsConnections(pass, member)).map(({ seat }) => seat);
  pass.outlook = {
    outage: outage.id,
    state,
    ...messageFields(message),
    knownRevision: knownRevisionOf(pass),
    authentication,
    ...(dropsAuthentication(pass) ? { dropsAuthentication: true } : {}),
    ...(needsNewAuthority(pass) ? { needsNewAuthority: true } : {}),
    ...(needsAgent(pass) ? { needsAgent: true } : {}),
    archiveRead: archiveEndOf(pass) !== null,
    isReadingArchive: isArchiveUnread(pass) && archiveProblemOf(pass) === null,
    ...(unread === null ? {} : { unread }),
    mayRecover: mayRecover(pass, fates),
    pingTimeoutMs: pass.seen.mesos.pingTimeoutMs,
    members: fates.map(({ seat, status, fate, evidence, isElsewhere }) => ({
      slot: seat.slot,
      hostname: seat.hostname,
      agentId: seat.agentId,
      ...(damaged.includes(seat) ? { isDamaged: true } : {}),
      ...(listening.includes(seat) ? { isListening: true } : {}),
      ...(isElsewhere ? { oldAddress: seat.host } : {}),
      ...(fate === 'silent' && mayBeStarting(pass, seat) ? LAUNCHING : { fate, evidence }),
      ...(status === null && fate !== 'silent' && addresses.get(seat.id) === 'answers'
        ? { isOrphan: true }
        : {}),
    })),
    ...(seatless.length > 0 ? { seatless } : {}),
    ...(notFound.length > 0 ? { notFound } : {}),
    choices: choicesOf(pass, fates),
    ...describeConfirmation(pass, fates),
  };
}
