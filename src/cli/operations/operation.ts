import { type Command, Option } from 'commander';
import type { PublishedView } from '../../protocol/api/view.ts';
import type { SchedulerClient } from '../../runtime/http/scheduler-client.ts';
import { printLine } from '../common/output.ts';
import { connect, type QueryFlags, schedulerOption, tokenFileOption } from '../common/scheduler-flags.ts';
import { createObstacleWatch } from './obstacles.ts';

/** The flags of a command that changes something. */
export interface OperationFlags extends QueryFlags {
  readonly wait?: boolean;
}

/** The exit code that shells report for a program that was ended by Ctrl-C. */
export const INTERRUPTED = 130;
const POLL_MS = 500;

/** Adds the options of {@link OperationFlags}. @param options.waits whether `--wait` is the default */
export function addOperationOptions(command: Command, options: { readonly waits: boolean }): Command {
  return addWaitOptions(command, options)
    .option('--json', 'Print only the response of the API, as JSON')
    .addOption(schedulerOption())
    .addOption(tokenFileOption());
}

/** Adds `--wait` and `--no-wait`. The help only shows the one that is not the default. */
export function addWaitOptions(command: Command, { waits }: { readonly waits: boolean }): Command {
  const wait = new Option('--wait', 'Wait until it is done, and show the progress').hideHelp(waits);
  return command
    .addOption(waits ? wait.default(true) : wait)
    .addOption(new Option('--no-wait', 'Return when the scheduler has accepted it').hideHelp(!waits));
}

/** The result of an operation; `null` while it is in progress. */
export type Result = { readonly isDone: boolean; readonly text: string } | null;

/** The scheduler's response. */
interface ApiResponse {
  readonly message: string;
  /** For `--json`. Default: the response as it was received. */
  readonly json?: string;
}

/** A request to the scheduler, and how to see when it is done. */
export interface Operation<R extends ApiResponse> {
  readonly path: string;
  readonly body: unknown;
  readonly parse: (text: string) => R;
  /** What to wait for; `null` if nothing is in progress. */
  readonly follow: (before: PublishedView, response: R) => Followed | null;
}

interface Followed {
  /** Whose activity to print; `null`: everything. */
  readonly slots: readonly string[] | null;
  readonly resultIn: (view: PublishedView) => Result;
}

/**
 * Sends a request to the scheduler and prints its response. With `--wait` also prints the progress until it is done.
 */
export async function operate<R extends ApiResponse>(
  flags: OperationFlags,
  operation: Operation<R>,
): Promise<void> {
  const client = await connect(flags);
  const before = flags.wait === true ? await client.view() : null;
  const text = await client.post(operation.path, operation.body);
  const response = operation.parse(text);
  const isQuiet = flags.json === true;
  if (isQuiet) process.stdout.write(response.json ?? text);
  else printLine(response.message);
  const followed = before === null ? null : operation.follow(before, response);
  if (before !== null && followed !== null) {
    await waitFor(client, { ...followed, since: newestActivity(before), isQuiet });
  }
}

async function waitFor(
  client: SchedulerClient,
  options: Followed & {
    /** The newest line of the activity log before the request. */
    readonly since: number;
    /** Prints nothing but a failure. */
    readonly isQuiet: boolean;
  },
): Promise<void> {
  const { createSystemClock } = await import('../../runtime/machine/clock.ts');
  const clock = createSystemClock();
  const { slots, isQuiet, resultIn } = options;
  let { since } = options;
  const newObstacles = createObstacleWatch();
  const isFollowed = (slot: string | null): boolean =>
    slots === null || (slot !== null && slots.includes(slot));
  process.once('SIGINT', () => {
    process.stderr.write('\nThe scheduler continues the operation; etcd-mesos status shows the progress.\n');
    process.exit(INTERRUPTED);
  });
  // If the reader has closed the pipe, nobody needs the rest. The scheduler continues the operation.
  while (process.stdout.errored === null) {
    const view = await client.view();
    const newLines = view.story.filter((line) => line.sequence > since);
    since = newLines.at(-1)?.sequence ?? since;
    for (const { slot, text, reason } of isQuiet ? [] : newLines) {
      if (isFollowed(slot)) printLine(`${slot ?? '-'}: ${text} (${reason})`);
    }
    for (const { slot, message } of isQuiet ? [] : newObstacles(view)) {
      if (slot === null || isFollowed(slot)) printLine(`${slot ?? '-'}: waiting: ${message}`);
    }
    const result = resultIn(view);
    if (result !== null) {
      if (!result.isDone) process.stderr.write(`${result.text}\n`);
      else if (!isQuiet) printLine(result.text);
      process.exitCode = result.isDone ? 0 : 1;
      return;
    }
    await clock.sleep(POLL_MS);
  }
}

/** The number of the newest line in a view's activity log. */
export function newestActivity(view: PublishedView): number {
  return view.story.at(-1)?.sequence ?? -1;
}
