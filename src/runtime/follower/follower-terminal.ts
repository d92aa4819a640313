import { type Reader, renderMessage } from '../../assessment/advice.ts';
import type { Message } from '../../base/message.ts';
import type { Logger } from '../../base/ports.ts';
import { printable } from '../../base/printable-text.ts';
import type { FollowerFacts } from '../../follower/follower-ports.ts';
import { info, type Line } from '../../follower/narration/lines.ts';
import { type LoggedProblem, ProblemNarrator } from '../../follower/narration/problem-narrator.ts';
import { ProgressNarrator, type Setup } from '../../follower/narration/progress-narrator.ts';
import type { FollowerStatus } from '../../protocol/api/follower-status.ts';
import type { FollowOptions } from '../../protocol/options/follower-options.ts';
import { scheduleOf } from '../../protocol/options/schedule.ts';
import { placeOf } from '../archive/scheduler-places.ts';
import { createLogOutput } from '../log/log-output.ts';
import { createLogger, LOG_LEVELS } from '../log/logger.ts';

export interface ObservedFollower {
  /** The port of its API. */
  readonly port: number;
  readonly status: () => FollowerStatus;
  readonly facts: () => FollowerFacts;
}

/** Prints sentences in place of the JSON log. */
export interface FollowerTerminal {
  readonly log: Logger;
  readonly observe: (follower: ObservedFollower) => void;
  /** Call it once the follower has ended, for whatever reason. */
  readonly close: () => void;
}

const LOOK_MS = 250;

/** @param readerAt completes the commands for a follower whose API has this port */
export function openFollowerTerminal(
  options: FollowOptions,
  readerAt: (port: number) => Reader,
  stopped: AbortSignal,
): FollowerTerminal {
  const progress = new ProgressNarrator(describeSetup(options));
  const problems = new ProblemNarrator();
  const output = createLogOutput(1, ({ count }) => `${count} lines were lost\n`);
  let follower: ObservedFollower | null = null;

  const print = (lines: readonly Line[]): void => {
    for (const line of lines) {
      const isWanted = LOG_LEVELS.indexOf(line.level) >= LOG_LEVELS.indexOf(options.logLevel);
      if (isWanted) output.write(renderLine(line, readerAt(follower?.port ?? options.port), new Date()));
    }
  };
  const look = (): void => {
    if (follower === null || stopped.aborted) return;
    const status = follower.status();
    print(progress.tell(status, follower.facts(), problems.tell(status)));
  };
  const timer = setInterval(look, LOOK_MS);

  stopped.addEventListener('abort', () => {
    // The next line replaces the terminal's echo of Ctrl-C.
    output.write('\r');
    print([info('Stopping.')]);
  });

  // The real logger hides secrets, and turns errors into text.
  const write = (json: string): void => {
    const { level, time: _, event, ...fields } = JSON.parse(json) as LoggedProblem & { time: string };
    problems.hear({ level, event, fields }, performance.now());
  };

  return {
    log: createLogger({ level: 'warn', stream: { write } }),
    observe: (started) => {
      follower = started;
      look();
    },
    close: () => {
      clearInterval(timer);
      print(problems.tell(null));
      if (follower !== null && stopped.aborted) print(progress.tellStop(follower.facts()));
    },
  };
}

/** Messages quote etcd and the store, so they may hold anything. */
export function renderLine({ text, command }: Line, reader: Reader, now: Date): string {
  const render = (message: Message): string =>
    printable(renderMessage(message, reader).replaceAll('\n', ' '));
  const sentence = `${now.toTimeString().slice(0, 'hh:mm:ss'.length)} ${render(text)}\n`;

  return command === undefined ? sentence : `${sentence}  ${render(command)}\n`;
}

function describeSetup(options: FollowOptions): Setup {
  const copy = options.archiveCopy === null ? null : placeOf(options.archiveCopy, options, 'archiveCopy');
  return {
    isEncrypted: options.archiveKeyFile !== null,
    copy: copy && { place: copy.archive, isEncrypted: copy.keyFile !== undefined },
    hasTestRestores: scheduleOf(options.archiveVerifySchedule) !== null,
  };
}
