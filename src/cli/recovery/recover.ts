import { type Command, Option } from 'commander';
import { assess } from '../../assessment/assess.ts';
import { standInText } from '../../assessment/copy-status.ts';
import {
  deadHostDelayText,
  describeNotFound,
  nextStepOf,
  unreachableHostsOf,
  unreadLines,
} from '../../assessment/outage-status.ts';
import { type StatusLine, statusLine } from '../../assessment/phrase.ts';
import { kindOf } from '../../assessment/problems.ts';
import { describeLoss, verdictOf } from '../../assessment/recovery-status.ts';
import { command, readMessage, sentences } from '../../base/message.ts';
import { printable } from '../../base/printable-text.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { SOURCE_CHOICES, type SourceChoice } from '../../protocol/record/recovery.ts';
import type { RecoveryChoice, RecoveryOutlook } from '../../protocol/recovery/outlook.ts';
import type { SchedulerClient } from '../../runtime/http/scheduler-client.ts';
import { wantsDetails } from '../../runtime/log/details.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import { type Paint, paintFor } from '../common/colours.ts';
import { confirm } from '../common/confirm.ts';
import { forReader } from '../common/reader.ts';
import { connect } from '../common/scheduler-flags.ts';
import { labelledLines, paragraph, textOf } from '../common/text-layout.ts';
import { addVerboseOption } from '../common/verbose-option.ts';
import { memberLines } from '../status/outage-screen.ts';
import {
  type ApprovalFlags,
  addApprovalOptions,
  approve,
  assertHostsOff,
  previewStream,
  printConsequences,
} from './approval.ts';
import { RecoveryCommandError } from './recovery-error.ts';

interface Flags extends ApprovalFlags {
  readonly source?: SourceChoice;
}

const RECOVER_PATH = '/v1/recover';

const HELP = `
Shows the state of each member and what the best source keeps, then asks.
Nothing changes unless you answer yes. --verbose compares all sources.

--host-off does not wait for Mesos if you name the host of every member that
does not answer, and a surviving member has had no leader for ten election
timeouts (at least 10 seconds). Otherwise, wait until status calls the members
unreachable.

Exit code: 0 if the cluster is serving again, 1 if you decline, if there is
nothing to recover, or if the recovery fails.`;

const AUTHENTICATION =
  'etcd authentication was enabled, but the archive may be older than that. In that case, the recovery needs ' +
  '--allow-no-authentication, which opens the cluster to everyone.';
const GROWING = 'That bound may grow until you confirm.';
const NO_WITNESS =
  '--host-off does not count while no member is within reach, because the scheduler itself may be cut off';

export function register(command: Command): void {
  command.addOption(
    new Option('--source <source>', 'The data to recover from; default: the best choice').choices(
      SOURCE_CHOICES,
    ),
  );
  addApprovalOptions(addVerboseOption(command))
    .option('--json', 'Print only the report, as JSON')
    .addHelpText('after', HELP)
    .action(recover);
}

async function recover(flags: Flags): Promise<void> {
  const client = await connect(flags);
  const stream = previewStream(flags);
  await awaitWitness(client, stream, flags);
  const seen = await (flags.source === 'disks' ? viewWithVerdict : viewWithArchive)(client, stream);
  const view = withConfirmation(seen, flags);
  const outlook = outlookIn(view);
  stream.write(renderOutlook(view.framework.name, outlook, flags.source, paintFor(stream, process.env)));
  stream.write(renderNextStep(view, outlook));
  if (!outlook.mayRecover) {
    assertNoneListens(outlook, flags);
    assertNoneLeftOut(outlook, flags);
    // Any other next step is something to do, such as resuming a member, and waiting would not replace it.
    const canOnlyLook = nextStepOf(view, outlook).command.startsWith('status --direct');
    throw new RecoveryCommandError(
      'nothing-to-recover',
      sentences`no recovery can start yet: ${lacksWitness(outlook, flags) ? NO_WITNESS : readMessage(outlook)}`,
      {
        hint:
          outlook.state === 'waiting' && canOnlyLook
            ? sentences`Try again later. ${deadHostDelayText(outlook)}`
            : 'Nothing was changed.',
      },
    );
  }
  const choice = choose(outlook, flags.source);
  const { source, loss } = choice;
  if (flags.source === undefined && source === 'disks' && view.archive !== null && !outlook.archiveRead) {
    throw new RecoveryCommandError('no-source', 'the archive cannot be read, and may hold later writes', {
      hint: 'Mount or repair it, and try again. To recover without the archive, add --source disks.',
    });
  }
  await client.assertAllowed(RECOVER_PATH);
  assertHostsOff(view, flags);
  const hasBound = loss.kind === 'possible' && loss.boundMs !== null;
  const growing = hasBound && unreachableHostsOf(outlook).length > 0 ? ` ${GROWING}` : '';
  const standIn = source === 'disks' ? null : standInText(view.archive?.copy);
  printConsequences(flags, [
    ...(standIn === null ? [] : [`Note that ${printable(standIn)}`]),
    `The remaining members will be stopped, and a new cluster will start from the source "${source}": ${describeLoss(choice)}.${growing}`,
    ...(outlook.notFound === undefined ? [] : [describeNotFound(outlook.notFound)]),
    ...(outlook.authentication && source === 'archive' ? [AUTHENTICATION] : []),
  ]);
  if (!(await confirm('Recover now?', flags))) return;
  const later = withConfirmation(await viewWithVerdict(client, stream), flags);
  assertUnchanged(choice, outlookIn(later), later.atMs - view.atMs);
  await approve(client, flags, { path: RECOVER_PATH, body: { outage: outlook.outage, source } });
}

const POLL_MS = 500;
const VERDICT_POLLS_MAX = 60;
const ARCHIVE_POLLS_MAX = 240;
const WITNESS_POLLS_MAX = 120;

/** A scheduler that has just started, or was held up by its host, needs a moment to look at the members again. */
async function viewWithVerdict(client: SchedulerClient, stream: NodeJS.WriteStream): Promise<PublishedView> {
  const clock = createSystemClock();
  for (let polls = 0; ; polls += 1) {
    const view = await client.view();
    const isUndecided = view.recovery.outlook === null && assess(view).health.state === 'unknown';
    if (!isUndecided || polls === VERDICT_POLLS_MAX) return view;

    if (polls === 0) stream.write('waiting for the scheduler to look at the members\n');
    await clock.sleep(POLL_MS);
  }
}

/** An operator can be quicker than the survivor, which must first have had the time to find a leader. */
async function awaitWitness(
  client: SchedulerClient,
  stream: NodeJS.WriteStream,
  flags: Flags,
): Promise<void> {
  const clock = createSystemClock();
  for (let polls = 0; flags.hostOff !== undefined && polls < WITNESS_POLLS_MAX; polls += 1) {
    const { outlook } = (await viewWithVerdict(client, stream)).recovery;
    if ((confirmationIn(outlook, flags)?.leftMs ?? 0) === 0) return;

    if (polls === 0) stream.write('waiting to see whether the surviving members find a leader\n');
    await clock.sleep(POLL_MS);
  }
}

function confirmationIn(
  outlook: RecoveryOutlook | null,
  { hostOff = [] }: Flags,
): RecoveryOutlook['ifConfirmed'] {
  return outlook?.ifConfirmed?.hosts.every((host) => hostOff.includes(host))
    ? outlook.ifConfirmed
    : undefined;
}

function assertNoneListens({ members }: RecoveryOutlook, { hostOff = [] }: Flags): void {
  const hosts = hostOff.filter((host) => members.some((one) => one.hostname === host && one.isListening));
  if (hosts.length === 0) return;

  const message = `--host-off does not count for ${printable(hosts.join(', '))}, where the member’s ports still accept connections`;
  throw new RecoveryCommandError('host-may-run', message, {
    hint: 'A host that is frozen or cut off can resume. Switch it off, then repeat the command.',
  });
}

function lacksWitness({ members }: RecoveryOutlook, { hostOff = [] }: Flags): boolean {
  const namesSilent = members.some(({ hostname, fate }) => fate === 'silent' && hostOff.includes(hostname));
  return namesSilent && members.every(({ fate }) => fate !== 'present' && fate !== 'broken');
}

/** No command is offered for copying, because nothing but the operator's own knowledge says that these hosts are off. */
function assertNoneLeftOut({ ifConfirmed }: RecoveryOutlook, { hostOff }: Flags): void {
  if (ifConfirmed === undefined || hostOff === undefined) return;

  const hosts = ifConfirmed.hosts.filter((host) => !hostOff.includes(host));
  if (hosts.length === 0) return;

  const message = `etcd may still be running on ${printable(hosts.join(', '))}, which --host-off does not name`;
  throw new RecoveryCommandError('host-may-run', message, {
    hint: 'Make sure that the host of every silent member is switched off, then name each with --host-off.',
  });
}

/** The preview must not count on the disks of silent members that the operator is about to confirm as off. */
function withConfirmation(view: PublishedView, flags: Flags): PublishedView {
  const { outlook } = view.recovery;
  const confirmation = confirmationIn(outlook, flags);
  if (outlook === null || confirmation?.leftMs !== 0) return view;

  const { hosts, choices } = confirmation;
  const evidence = 'neither etcd nor its supervisor responds, but the member may still be running';
  const members = outlook.members.map((member) =>
    (member.fate === 'silent' || member.fate === 'ended') && hosts.includes(member.hostname)
      ? { ...member, fate: 'unreachable' as const, evidence }
      : member,
  );
  return {
    ...view,
    recovery: { ...view.recovery, outlook: { ...outlook, mayRecover: true, members, choices } },
  };
}

/** Waits until the scheduler has read the archive, or has failed to. Until then, the choices are incomplete. */
async function viewWithArchive(client: SchedulerClient, stream: NodeJS.WriteStream): Promise<PublishedView> {
  const clock = createSystemClock();
  for (let polls = 0; polls < ARCHIVE_POLLS_MAX; polls += 1) {
    const view = await viewWithVerdict(client, stream);
    if (!outlookIn(view).isReadingArchive) return view;
    if (polls === 0) stream.write('reading the archive\n');
    await clock.sleep(POLL_MS);
  }
  throw new RecoveryCommandError('no-source', 'the archive is still being read', {
    hint: 'Try again in a moment. To recover without the archive, add --source disks.',
  });
}

/** The choices in a view may be this much older than the view. */
const CHOICE_AGE_MS_MAX = 5_000;

/**
 * Throws if the recovery choice that was shown has become worse while the prompt was open. For example, another disk
 * may have failed. The loss bound may grow only by the time that has passed.
 */
function assertUnchanged(shown: RecoveryChoice, outlook: RecoveryOutlook, passedMs: number): void {
  const { choices } = outlook;
  const boundOf = ({ loss }: RecoveryChoice): number =>
    loss.kind === 'possible' ? (loss.boundMs ?? Infinity) : -Infinity;
  const limitMs = boundOf(shown) + Math.max(0, passedMs) + CHOICE_AGE_MS_MAX;
  if (choices.some((choice) => choice.keeps === shown.keeps && boundOf(choice) <= limitMs)) return;
  throw new RecoveryCommandError('no-source', 'the choices have changed since they were shown', {
    hint: sentences`Nothing was changed. Run ${command('recover')} again.`,
  });
}

function outlookIn({ recovery, framework, health }: PublishedView): RecoveryOutlook {
  if (recovery.running?.kind === 'restore') {
    throw new RecoveryCommandError('nothing-to-recover', 'the members are stopped for a restore', {
      hint: sentences`Run ${command('status')} to follow it.`,
    });
  }
  if (recovery.outlook !== null) return recovery.outlook;
  const message = `the scheduler has not detected a lost quorum: ${framework.name} is ${health.state}`;
  throw new RecoveryCommandError('nothing-to-recover', message, {
    hint: sentences`See ${command('status')}.\nTo go back to an earlier state, use ${command('restore --into-cluster')}.`,
  });
}

function choose({ choices, unread }: RecoveryOutlook, wanted: SourceChoice | undefined): RecoveryChoice {
  const choice = choices.find(({ source }) => wanted === undefined || source === wanted);
  if (choice !== undefined) return choice;
  if (choices.length === 0) {
    const why = unread === undefined ? '' : `: ${printable(unread)}`;
    throw new RecoveryCommandError('no-source', `there is nothing to recover from at the moment${why}`, {
      hint: 'Bring back a member’s host or the archive. Otherwise see docs/recovery.md#if-nothing-is-left.',
    });
  }
  throw new RecoveryCommandError('no-source', `--source ${wanted} is not available`, {
    hint: `Use ${choices.map(({ source }) => source).join(' or ')}.`,
  });
}

function renderOutlook(
  name: string,
  outlook: RecoveryOutlook,
  wanted: SourceChoice | undefined,
  paint: Paint,
): string {
  const lines = [
    statusLine(outlook.state, readMessage(outlook)),
    ...unreadLines(outlook),
    ...memberLines(outlook),
    ...choiceLines(outlook, wanted),
  ];
  return textOf([
    ...paragraph(
      `This scheduler sees no quorum in ${name}. Its last known revision is ${outlook.knownRevision}.`,
    ),
    ...labelledLines(lines, paint),
  ]);
}

/** The question states the loss of the chosen source. Whoever passes over the best one sees the loss of that too. */
function choiceLines({ choices }: RecoveryOutlook, wanted: SourceChoice | undefined): readonly StatusLine[] {
  return choices.flatMap((choice, rank) => {
    const isBest = rank === 0;
    const isChosen = wanted === undefined ? isBest : choice.source === wanted;
    const keeps = statusLine(isBest ? 'best source' : 'source', `"${choice.source}" keeps ${choice.keeps}`);
    const loss = statusLine(null, verdictOf(choice.loss), `: ${describeLoss(choice)}`);

    if (wantsDetails() || (isBest && !isChosen)) return [keeps, loss];
    return isChosen ? [keeps] : [];
  });
}

/** The advice of `status`, which may know a way that loses less than a recovery. */
function renderNextStep(view: PublishedView, outlook: RecoveryOutlook): string {
  const next = nextStepOf(view, outlook);
  const hasRemedy = view.blocked.some(({ code }) => kindOf(code).keepsMemberDown);
  if (next.command.startsWith('recover') && !hasRemedy) return '';

  return textOf(['', ...paragraph(next.advice), `  ${forReader(command(next.command))}`]);
}
