import { problemsAt } from '../../assessment/assess.ts';
import { safetyLine, warningCodes } from '../../assessment/cluster-status.ts';
import {
  nextStepOf,
  outageHeadline,
  riskLines,
  shownMembersOf,
  unreadLines,
} from '../../assessment/outage-status.ts';
import { highlight, type StatusLine, statusLine } from '../../assessment/phrase.ts';
import { describeJob } from '../../assessment/recovery-status.ts';
import { command, readMessage, sentences } from '../../base/message.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import type { RecoveryOutlook } from '../../protocol/recovery/outlook.ts';
import { wantsDetails } from '../../runtime/log/details.ts';
import type { Paint } from '../common/colours.ts';
import { applyLines, forReader } from '../common/reader.ts';
import { COLUMNS, labelledLines, paragraph, textOf } from '../common/text-layout.ts';

/** One line of a terminal's 24 is left for the prompt. */
const ROWS = 23;

/**
 * The output of `etcd-mesos status` during an outage. It fits one screen, and ends with the next command.
 * @param commandLine completes a command for the scheduler that was asked
 */
export function renderOutage(
  view: PublishedView,
  outlook: RecoveryOutlook,
  paint: Paint,
  commandLine: (command: string) => string,
): string {
  const headline = paragraph(`${view.framework.name}: this scheduler ${outageHeadline(view, outlook)}`);
  const next = nextStepOf(view, outlook);
  const ending = [
    '',
    ...applyLines([readMessage(outlook), next.advice]),
    ...paragraph(next.advice),
    ...shellLines(commandLine(next.command)),
  ];
  const details = labelledLines(
    [...situationLines(view, outlook), safetyLine(view), ...memberLines(outlook), ...moreLines(view)],
    paint,
  );
  const room = Math.max(1, ROWS - headline.length - ending.length);
  const more = forReader(sentences`… and more: see ${command('status --warnings')}`);
  const shown = wantsDetails() || details.length <= room ? details : [...details.slice(0, room - 1), more];
  return textOf([...headline.map((line) => paint(line, 'bold')), ...shown, ...ending]);
}

function situationLines({ mesos }: PublishedView, outlook: RecoveryOutlook): readonly StatusLine[] {
  const { state } = outlook;
  const problem = highlight(`not subscribed: ${mesos.problem ?? 'no master'}`, 'bad');
  return [
    statusLine(
      state,
      highlight(readMessage(outlook), state === 'asking' || state === 'stuck' ? 'bad' : 'warning'),
    ),
    ...(mesos.subscribed ? [] : [statusLine('mesos', problem)]),
    ...unreadLines(outlook),
    ...riskLines(outlook),
  ];
}

/** Members about which the same is known share their lines. */
export function memberLines(outlook: RecoveryOutlook): readonly StatusLine[] {
  const groups = Map.groupBy(shownMembersOf(outlook), ({ fate, evidence }) => `${fate} ${evidence}`);
  return [...groups.values()].flatMap((group) => {
    const names = group.map(({ slot, hostname }) => `${slot} on ${hostname}`).join(', ');
    return group.slice(0, 1).map(({ fate, evidence }) => statusLine(fate, `${names}: ${evidence}`));
  });
}

function moreLines(view: PublishedView): readonly StatusLine[] {
  const { recovery, programOutputs = [] } = view;
  const warnings = warningCodes(view).join(', ');
  return [
    ...(recovery.running?.jobs ?? []).map((job) => statusLine(job.slot, describeJob(job))),
    ...programOutputs.map(({ option, hostname, output }) =>
      statusLine('output', `${option} for ${hostname}: ${output}`),
    ),
    ...problemsAt(view, 'blocked')
      .filter(({ isPartOfOutage }) => !isPartOfOutage)
      .map((problem) => statusLine(problem.slot ?? 'blocked', `${problem.code}: `, readMessage(problem))),
    ...(warnings === ''
      ? []
      : [statusLine('warnings', sentences`${warnings}; see ${command('status --warnings')}`)]),
  ];
}

/** Breaks a long command before its options, so that it can still be pasted into a shell. */
function shellLines(command: string): readonly string[] {
  const lines: string[] = [];
  for (const part of command.split(/ (?=--(?:host-off|master|scheduler|token-file|order-key-file) )/)) {
    const joined = `${lines.at(-1)} ${part}`;
    if (lines.length > 0 && joined.length <= COLUMNS - ' \\'.length) lines[lines.length - 1] = joined;
    else lines.push(lines.length === 0 ? part : `  ${part}`);
  }
  return lines.map((line, at) => (at < lines.length - 1 ? `${line} \\` : line));
}
