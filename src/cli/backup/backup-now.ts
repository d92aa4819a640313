import { type Command, InvalidArgumentError } from 'commander';
import { archiveDetails, archiveSummary } from '../../assessment/archive-status.ts';
import { problemsAt } from '../../assessment/assess.ts';
import { againstWhat } from '../../assessment/evidence.ts';
import { formatAge } from '../../base/duration.ts';
import { hasCode } from '../../base/errors.ts';
import { command, type Message, readMessage, sentences } from '../../base/message.ts';
import { printable, printableAll } from '../../base/printable-text.ts';
import { formatBytes } from '../../base/quantities.ts';
import { type BackupAnswer, backupAnswerSchema } from '../../protocol/api/answers.ts';
import { archiveViewSchema } from '../../protocol/api/archive-view.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import { type Paint, paintFor } from '../common/colours.ts';
import { printLine } from '../common/output.ts';
import { forReader } from '../common/reader.ts';
import { addQueryOptions, connect, mentionFollower, type QueryFlags } from '../common/scheduler-flags.ts';
import { addVerboseOption } from '../common/verbose-option.ts';
import { addOperationOptions, type OperationFlags } from '../operations/operation.ts';
import { acrossRestart } from '../operations/scheduler-restart.ts';
import { archiveLines } from '../status/archive-lines.ts';
import { paintPhrase } from '../status/paint-phrase.ts';
import { awaitStart } from './await-start.ts';
import { findArchiver } from './find-archiver.ts';
import { showFollowerStatus } from './follower-status.ts';
import { LINE_MS_MIN } from './progress.ts';

/** Registers `backup now` and `backup status`, the two backup commands that need a running scheduler or follower. */
export function registerSchedulerCommands(command: Command): void {
  const now = command
    .command('now')
    .description('Take a full backup now, and verify it')
    .option('--reason <text>', 'A comment that is stored with the backup', parseReason);
  mentionFollower(addOperationOptions(now, { waits: true }))
    .addHelpText(
      'after',
      '\nExit code: 0 if the backup was taken and verified, 1 if not. It waits for a\nservice that has just started.',
    )
    .action(takeNow);
  mentionFollower(addVerboseOption(addQueryOptions(command.command('status'))))
    .description('Show the archive’s state, lag and warnings')
    .addHelpText(
      'after',
      '\nExit code: 1 if there are warnings other than open-by-default, no archive is\nconfigured, or a follower is not healthy, otherwise 0. In a follower’s first\nminute, it waits until that is ready.',
    )
    .action(showStatus);
}

async function takeNow(
  flags: OperationFlags & { readonly reason?: string },
  running: Command,
): Promise<void> {
  const { reason } = flags;
  const client = await connect({ ...flags, scheduler: await findArchiver(running) });
  const clock = createSystemClock();
  await awaitStart(() => client.read('/v1/backup', archiveViewSchema), clock);

  let text = await client.post('/v1/backup', reason === undefined ? {} : { reason });
  let answer = parseAnswer(text);
  const startMs = clock.monotonicMs();
  let shownMs = startMs;
  const showsProgress = flags.json !== true && process.stderr.isTTY;
  while (answer.outcome === 'under-way' && flags.wait === true) {
    const age = formatAge(clock.monotonicMs() - startMs);
    const line = `${answer.message}: ${age}${answer.progress === undefined ? '' : `; ${answer.progress}`}`;
    if (showsProgress) process.stderr.write(`\r\u001b[K${line}`);
    else if (flags.json !== true && clock.monotonicMs() - shownMs >= LINE_MS_MIN) {
      process.stderr.write(`${line}\n`);
      shownMs = clock.monotonicMs();
    }
    const path = `/v1/backup/requests/${encodeURIComponent(answer.id)}`;
    text = await acrossRestart(() => client.text(path));
    answer = parseAnswer(text);
  }
  if (showsProgress) process.stderr.write('\r\u001b[K');
  if (flags.json === true) process.stdout.write(text);
  else printLine(describe(answer));
}

function parseReason(text: string): string {
  if (text !== '' && text.length <= 200) return text;
  throw new InvalidArgumentError(`It must be 1 to 200 characters long, not ${text.length}.`);
}

const parseAnswer = (text: string): BackupAnswer => backupAnswerSchema.parse(JSON.parse(text));

function describe(answer: BackupAnswer): Message {
  if (answer.outcome === 'under-way') return sentences`${answer.message}; see ${command('backup status')}`;

  const { name, revision, sizeBytes, onlyIn } = answer;
  const taken = `full backup ${name} was taken and verified: revision ${revision}, ${formatBytes(sizeBytes)} (${againstWhat(0)})`;
  if (onlyIn === undefined) return taken;

  return `${taken}. It is only in the second backup location, ${printable(onlyIn)}, because the first takes no writes`;
}

async function showStatus(flags: QueryFlags, running: Command): Promise<void> {
  const client = await connect({ ...flags, scheduler: await findArchiver(running) });
  const view = await client.view().catch((error: unknown) => {
    if (hasCode(error, 'is-follower')) return null;
    throw error;
  });
  if (view === null) return await showFollowerStatus(client, flags);

  const text =
    flags.json === true
      ? await client.text('/v1/backup')
      : renderArchive(view, paintFor(process.stdout, process.env));
  process.stdout.write(text);
  process.exitCode = problemsAt(view, 'warnings', 'archive').length > 0 ? 1 : 0;
}

/** The output of `etcd-mesos backup status`. */
export function renderArchive(published: PublishedView, paint: Paint): string {
  const view = printableAll(published);
  const { archive, atMs } = view;
  const warnings = problemsAt(view, 'warnings', 'archive');
  const lines = [
    `archive  ${paintPhrase(archiveSummary(archive), paint)}`,
    ...(archive === null ? [] : archiveLines(archiveDetails(archive, atMs), paint)),
    ...warnings.map((problem) => sentences`${paint(problem.code, 'yellow')}: ${readMessage(problem)}`),
    ...(warnings.length === 0 ? [] : [sentences`To see what to do: ${command('status --warnings')}`]),
  ];
  return lines.map((line) => `${forReader(line)}\n`).join('');
}
