import { command, type Message, option, readMessage, sentences } from '../base/message.ts';
import { quote } from '../base/shell-quote.ts';
import type { PublishedView } from '../protocol/api/view.ts';
import type { RecoveryOutlook } from '../protocol/recovery/outlook.ts';
import { highlight, type NextStep, type StatusLine, statusLine } from './phrase.ts';
import { kindOf, type ProblemCode } from './problems.ts';
import { describeLoss } from './recovery-status.ts';
import { type Step, stepFor } from './step.ts';

/* Describes an outage for `status`, `recover` and the status page, and decides what the operator should do next. */

type ShownMember = Pick<RecoveryOutlook['members'][number], 'slot' | 'hostname' | 'fate' | 'evidence'>;

/** Names no option or command: an existing cluster ignores `--initial-snapshot`, and an uninstall asks no question. */
const START_AGAIN = 'To start again, empty or from a snapshot file, see docs/recovery.md#if-nothing-is-left.';

/** The members, followed by the voters without a seat. An operator treats those like unreachable hosts. */
export function shownMembersOf({ members, seatless = [] }: RecoveryOutlook): readonly ShownMember[] {
  const unseen = {
    fate: 'unreachable',
    evidence: 'not managed by the scheduler, and may still be running',
  } as const;
  return [...members, ...seatless.map(({ name, address }) => ({ slot: name, hostname: address, ...unseen }))];
}

/** Completes a sentence that begins with `this scheduler`. */
export function outageHeadline({ recovery, size }: PublishedView, outlook: RecoveryOutlook): string {
  const members = shownMembersOf(outlook);
  const responding = members.filter(({ fate }) => fate === 'present' || fate === 'broken');
  const state = recovery.running?.kind === 'restore' ? 'is restoring the cluster' : 'sees no quorum';
  return `${state}, and has ${responding.length} of ${Math.max(size, members.length)} members within reach`;
}

/** What a recovery would lose now. Returns no line if none can start. */
export function riskLines({ state, choices: [best], mayRecover }: RecoveryOutlook): readonly StatusLine[] {
  if (best === undefined || state === 'recovering' || !mayRecover) return [];
  return [statusLine('at risk', `in a recovery now, ${describeLoss(best)}`)];
}

/** Returns no line if the outlook's message says it all. */
export function unreadLines({ unread, message }: RecoveryOutlook): readonly StatusLine[] {
  return unread === undefined || message.includes(unread)
    ? []
    : [statusLine('not read', highlight(unread, 'warning'))];
}

export function deadHostDelayText({ pingTimeoutMs, ifConfirmed }: RecoveryOutlook): Message {
  const time =
    pingTimeoutMs === undefined
      ? '75 seconds by default and 300 on DC/OS'
      : `${pingTimeoutMs / 1000} seconds on this cluster`;
  const delay = `A dead host counts as unreachable once Mesos reports it, which takes ${time}.`;
  if (ifConfirmed === undefined) return delay;
  return sentences`${delay} If you know that the hosts of all silent members are off, you need not wait: see ${command('recover --help')}.`;
}

/** The hosts that must be confirmed as off before a recovery. */
export function unreachableHostsOf(outlook: RecoveryOutlook): readonly string[] {
  const members = shownMembersOf(outlook);
  return [...new Set(members.flatMap(({ fate, hostname }) => (fate === 'unreachable' ? hostname : [])))];
}

export const hostOffOption = (host: string): string => `--host-off ${quote(host)}`;

/** Names first what would bring the members back. Never returns a command that the scheduler would refuse. */
export function nextStepOf(view: PublishedView, outlook: RecoveryOutlook): NextStep {
  const step = stepOf(view, outlook);
  const causes = view.blocked.map(({ code }) => kindOf(code)).filter((kind) => kind.keepsMemberDown);
  const remedies = [...causes, step].flatMap(({ remedy }) => (remedy ? [remedy] : []));
  return stepFor(view, null, [...new Set(remedies)], step);
}

function stepOf(view: PublishedView, outlook: RecoveryOutlook): Step & { readonly remedy?: Message } {
  const found = (wanted: ProblemCode): { readonly message: string } | undefined =>
    [...view.blocked, ...view.warnings].find(({ code }) => code === wanted);
  // More memory is no cure if it does not fit, or if the members cannot talk to each other.
  const isInVain = found('cure-lacks-room') !== undefined || found('certificate-expired') !== undefined;
  const starved = isInVain ? undefined : found('out-of-memory');
  if (starved !== undefined && outlook.members.every(({ fate }) => fate !== 'unreachable'))
    return {
      remedy: sentences`Memory is short: ${starved.message}. Raise ${option('--mem')}, which needs no quorum.`,
      advice: 'Then:',
      command: 'status',
    };
  if (outlook.state === 'recovering') {
    const progress =
      outlook.needsAgent === true
        ? 'The recovery waits for an agent with room for a member. If none is up, add an agent or bring a host back.'
        : 'A recovery is running.';
    return { advice: `${progress} To follow it:`, command: 'plan show recovery' };
  }
  if (view.plans.some(({ name, paused }) => name === 'recovery' && paused !== undefined))
    return { advice: 'Nothing is recovered until you resume the plan:', command: 'plan resume recovery' };
  const paused = view.members.find((member) => member.paused !== null);
  if (paused !== undefined && outlook.state === 'waiting')
    return { advice: 'The quorum may need a paused member:', command: `member resume ${paused.slot}` };
  const isShutOut = found('certificate-expired') !== undefined && found('ca-cannot-sign') !== undefined;
  if (isShutOut || (outlook.needsNewAuthority === true && outlook.state === 'stuck'))
    return {
      advice:
        'If you have a copy of the CA’s key, put it back. Otherwise replace the CA. Clients without a proxy will need new certificates:',
      command: 'tls rotate-ca --force',
    };
  // A recovery would start the same data with the same ports and options.
  const isCurable = (found('move-ports-closed') ?? found('move-etcd-fails')) !== undefined;
  if (isCurable && outlook.members.every(({ fate }) => fate === 'present'))
    return { advice: 'Then:', command: 'status' };
  const hasSource = outlook.choices.length > 0 || outlook.isReadingArchive;
  if (!outlook.mayRecover || !hasSource) {
    const advice = sentences`${whyNoRecovery(outlook)} To ask the members directly, best from another network:`;
    return { advice, command: 'status --direct', argument: 'master' };
  }
  const first = view.mesos.subscribed ? '' : 'Bring a Mesos master back first. ';
  const isArchiveBroken = view.archive !== null && !outlook.archiveRead && !outlook.isReadingArchive;
  const source = isArchiveBroken ? ['--source disks'] : [];
  const consent = outlook.dropsAuthentication === true ? ['--allow-no-authentication'] : [];
  const hosts = unreachableHostsOf(outlook);
  const repair = isArchiveBroken ? 'If you can, repair the archive first, and ask status again. ' : '';
  const warning = outlook.notFound === undefined ? '' : `${describeNotFound(outlook.notFound)} `;
  return {
    advice: sentences`${first}${repair}${warning}${conditionOf(outlook)} It shows a preview and asks:`,
    command: ['recover', ...source, ...consent, ...hosts.map(hostOffOption)].join(' '),
  };
}

/** No `--host-off` can name their hosts. */
export function describeNotFound(slots: readonly string[]): string {
  return (
    `The scheduler does not know where ${slots.join(' and ')} ran. Before you recover, make sure that etcd no longer ` +
    'runs on any agent that Mesos has lost. Otherwise two clusters may accept writes.'
  );
}

/** Says what must be true before the operator runs `recover`. */
function conditionOf(outlook: RecoveryOutlook): Message {
  const { members, seatless } = outlook;
  const unreachable = members.filter(({ fate }) => fate === 'unreachable');
  if (seatless !== undefined)
    return (
      'Voters that the scheduler does not manage may be serving clients. If the quorum comes back, nothing is lost. ' +
      'Otherwise stop each such etcd, and never start it again. ' +
      (unreachable.length === 0 ? 'Then run this.' : conditionOfHosts(unreachable))
    );
  return unreachable.length === 0 ? conditionOfData(outlook) : conditionOfHosts(unreachable);
}

function conditionOfData({ state, choices, members }: RecoveryOutlook): string {
  if (state === 'stuck' && choices.every(({ retry }) => retry === true))
    return `No source is usable. ${START_AGAIN} Run this only after you have repaired or brought back a disk or the archive.`;

  const damaged = members.filter(({ isDamaged }) => isDamaged === true);
  if (damaged.length > 0 && 2 * damaged.length >= members.length)
    return 'No restart repairs damaged data, so the quorum will not come back. To recover now, run this.';

  return 'If a majority comes back with its disks, nothing is lost. Otherwise run this.';
}

function conditionOfHosts(unreachable: RecoveryOutlook['members']): string {
  const oldAddresses = unreachable.flatMap(({ oldAddress }) => oldAddress ?? []);
  if (oldAddresses.length === 0)
    return (
      'Unreachable members may be serving clients behind a broken network. If their hosts come back, nothing is ' +
      'lost. Otherwise make sure that they are off, and run this. Their agents can still return later.'
    );
  const others =
    oldAddresses.length < unreachable.length ? ' and that the other unreachable hosts are off' : '';
  return (
    'Hosts are back with their disks, at new addresses. Leave them on. Make sure that no member still runs at ' +
    `${oldAddresses.join(', ')}${others}, and run this.`
  );
}

function whyNoRecovery(outlook: RecoveryOutlook): Message {
  const { mayRecover, members } = outlook;
  if (mayRecover)
    return `There is nothing to recover from until a member’s host or the archive is back. ${START_AGAIN}`;
  const orphans = members.flatMap(({ isOrphan, hostname }) => (isOrphan === true ? hostname : []));
  if (orphans.length > 0) {
    return (
      `etcd runs on ${orphans.join(', ')} without a supervisor that responds, and may be serving clients. ` +
      'If the supervisor cannot come back, no recovery can start until you stop that etcd.'
    );
  }
  if (members.every(({ fate }) => fate !== 'silent')) return 'No recovery can start yet.';
  return sentences`No recovery can start yet. ${deadHostDelayText(outlook)}`;
}

export function fateLines(outlook: RecoveryOutlook): readonly StatusLine[] {
  return shownMembersOf(outlook).map(({ slot, hostname, fate, evidence }) =>
    statusLine(slot, highlight(fate, fate === 'present' ? 'good' : 'bad'), ` on ${hostname}: ${evidence}`),
  );
}

export function outageLines(view: PublishedView): readonly StatusLine[] {
  const { outlook } = view.recovery;
  if (outlook === null || outlook.state === 'recovering') return [];
  const next = nextStepOf(view, outlook);
  return [
    statusLine(null, highlight(readMessage(outlook), outlook.state === 'waiting' ? 'warning' : 'bad')),
    ...unreadLines(outlook),
    ...fateLines(outlook),
    statusLine(null, next.advice),
    statusLine(null, command(next.command)),
  ];
}
