import { type Command, Option } from 'commander';
import { progressLines } from '../../assessment/cluster-status.ts';
import { withoutTones } from '../../assessment/phrase.ts';
import {
  command,
  joinMessages,
  type Message,
  type MessageFields,
  readMessage,
  sentences,
} from '../../base/message.ts';
import { printable } from '../../base/printable-text.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import type { SchedulerClient } from '../../runtime/http/scheduler-client.ts';
import { details } from '../../runtime/log/details.ts';
import { eraseWaitingLine, hasWaitingLine, updateWaitingLine } from '../../runtime/log/waiting-line.ts';
import { printLine } from '../common/output.ts';
import { forReader } from '../common/reader.ts';
import { addConnectionOptions, connect, type QueryFlags } from '../common/scheduler-flags.ts';
import { createObstacleWatch } from './obstacles.ts';
import { progressView, viewBefore } from './scheduler-restart.ts';

/** The flags of a command that modifies the cluster. */
export interface OperationFlags extends QueryFlags {
  readonly wait?: boolean;
}

/** The conventional exit code of a program that was interrupted by Ctrl-C. */
export const INTERRUPTED = 130;
const POLL_MS = 500;

/** Adds the options of {@link OperationFlags}. @param options.waits whether `--wait` is the default */
export function addOperationOptions(command: Command, options: { readonly waits: boolean }): Command {
  return addConnectionOptions(
    addWaitOptions(command, options).option('--json', 'Print only the API response, as JSON'),
  );
}

/** Adds `--wait` and `--no-wait`. Only the non-default flag appears in the help. */
export function addWaitOptions(command: Command, { waits }: { readonly waits: boolean }): Command {
  const wait = new Option('--wait', 'Wait for the operation to finish, and show progress').hideHelp(waits);
  return command
    .addOption(waits ? wait.default(true) : wait)
    .addOption(new Option('--no-wait', 'Return as soon as the request is accepted').hideHelp(!waits));
}

/** The result of an operation, or `null` while the operation is in progress. */
export type Result = {
  readonly isDone: boolean;
  readonly text: Message;
  /** Lines that follow the text of a success. */
  readonly advice?: readonly Message[];
} | null;

interface ApiResponse extends MessageFields {
  /** The text to print with `--json`. Defaults to the raw response body. */
  readonly json?: string;
}

/** Describes a request to the scheduler and how to detect that the operation has finished. */
export interface Operation<R extends ApiResponse> {
  readonly path: string;
  readonly body: unknown;
  readonly parse: (text: string) => R;
  /** Returns the condition that `--wait` waits for, or `null` if there is nothing to wait for. */
  readonly follow: (before: PublishedView, response: R) => Followed | null;
}

interface Followed {
  /** The slots whose activity log lines are printed, or `null` for all slots. */
  readonly slots: readonly string[] | null;
  /** Leaves out the activity log lines of single members. The reasons why a member is blocked are still printed. */
  readonly isAboutCluster?: true;
  /** Makes the activity log a detail, and waiting one line on a terminal. For a command that has `--verbose`. */
  readonly isBrief?: true;
  readonly resultIn: (view: PublishedView) => Result;
}

/** Sends a request to the scheduler and prints the response. With `--wait`, also prints progress until done. */
export async function operate<R extends ApiResponse>(
  flags: OperationFlags,
  operation: Operation<R>,
  connected?: SchedulerClient,
): Promise<void> {
  const client = connected ?? (await connect(flags));
  const before = flags.wait === true ? await viewBefore(client, flags) : null;
  const text = await client.post(operation.path, operation.body);
  const response = operation.parse(text);
  const isQuiet = flags.json === true;
  if (isQuiet) process.stdout.write(response.json ?? text);
  else printLine(readMessage(response));
  const followed = before === null ? null : operation.follow(before, response);
  if (before !== null && followed !== null) {
    await waitFor(client, { ...followed, before, isQuiet });
  }
}

/** Prints the progress of an operation until it has a result, and sets the exit code. */
export async function waitFor(
  client: SchedulerClient,
  options: Followed & {
    /** The state of the cluster before the request was sent. */
    readonly before: PublishedView;
    /** If true, only failures are printed. */
    readonly isQuiet: boolean;
  },
): Promise<void> {
  const { createSystemClock } = await import('../../runtime/machine/clock.ts');
  const clock = createSystemClock();
  const { isQuiet, isBrief = false, resultIn } = options;
  const showProgress =
    isBrief && hasWaitingLine(process.stdout) ? showWait : createLogPrinter(options.before, options);
  process.once('SIGINT', () => {
    process.stderr.write(
      forReader(
        sentences`\nThe operation continues in the background. Run ${command('status')} to follow it.\n`,
      ),
    );
    process.exit(INTERRUPTED);
  });
  // Stop polling if stdout is closed. The scheduler continues the operation regardless.
  while (process.stdout.errored === null) {
    const view = await progressView(client);
    if (!isQuiet) showProgress(view);

    const result = resultIn(view);
    if (result !== null) {
      eraseWaitingLine();
      if (!result.isDone) process.stderr.write(`${printable(forReader(result.text))}\n`);
      else if (!isQuiet) for (const line of [result.text, ...(result.advice ?? [])]) printLine(line);
      process.exitCode = result.isDone ? 0 : 1;
      return;
    }
    await clock.sleep(POLL_MS);
  }
}

function showWait(view: PublishedView): void {
  const causes = [
    ...progressLines(view)
      .slice(-1)
      .map(({ label, phrase }) => sentences`${prefixOf(label)}${withoutTones(phrase)}`),
    ...view.blocked.map(({ slot, ...obstacle }) => sentences`${prefixOf(slot)}${readMessage(obstacle)}`),
  ];
  const cause = causes.length === 0 ? 'for healthy members' : joinMessages(causes, '; ');
  updateWaitingLine(process.stdout, printable(forReader(sentences`waiting: ${cause}`)));
}

/** Returns a function that prints what is new in the activity log, and each obstacle that lasts. */
function createLogPrinter(
  before: PublishedView,
  { slots, isAboutCluster, isBrief }: Followed,
): (view: PublishedView) => void {
  let previous = before;
  const newObstacles = createObstacleWatch();
  const isFollowed = (slot: string | null): boolean =>
    slots === null || (slot !== null && slots.includes(slot));

  return (view) => {
    // Sequence numbers in the activity log restart when a new scheduler takes over.
    const since = view.framework.generation === previous.framework.generation ? newestActivity(previous) : -1;
    const news = view.story.filter(
      ({ sequence, slot }) => sequence > since && (isAboutCluster ? slot === null : isFollowed(slot)),
    );
    previous = view;

    for (const { slot, text, reason } of isBrief ? details(news) : news)
      printLine(`${prefixOf(slot)}${text} (${reason})`);
    for (const { slot, ...obstacle } of newObstacles(view)) {
      if (slot === null || isFollowed(slot))
        printLine(sentences`${prefixOf(slot)}waiting: ${readMessage(obstacle)}`);
    }
  };
}

/** Returns the sequence number of the newest activity log line. */
export function newestActivity(view: PublishedView): number {
  return view.story.at(-1)?.sequence ?? -1;
}

function prefixOf(slot: string | null): string {
  return slot === null ? '' : `${slot}: `;
}
