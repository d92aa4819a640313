import { command, sentences } from '../base/message.ts';
import type { Clock } from '../base/ports.ts';
import type { ClusterRecord } from '../protocol/record/cluster-record.ts';
import type { CommandAnswer, CommandContext } from '../reconcile/command-answers.ts';
import { applyCommand, type OperatorCommand } from '../reconcile/commands.ts';
import { SchedulerError } from './scheduler-error.ts';

/** Queues operator commands for the next pass. A command completes once the updated cluster record is stored. */
export interface CommandQueue {
  /** Resolves once the updated cluster record is stored. Rejects with `command-not-stored` otherwise. */
  submit(command: OperatorCommand): Promise<CommandAnswer>;
  /**
   * Applies the queued commands to the cluster record. After storing the new record, call `stored()` on the result. If
   * the record was not stored, call `lost()` to put the commands back in the queue.
   */
  take(record: ClusterRecord, context: CommandContext): TakenCommands;
  /** Rejects all queued and future commands. Only the first call has an effect. */
  close(why: string): void;
}
export interface TakenCommands {
  readonly record: ClusterRecord;
  readonly commands: readonly OperatorCommand[];
  stored(): void;
  lost(): void;
  refused(why: string): void;
}

const QUEUE_LENGTH_MAX = 32;
/** How long a command may wait. API clients wait slightly longer, so that they receive the scheduler's error. */
const TIMEOUT_MS = 6_000;

interface Waiting {
  readonly command: OperatorCommand;
  readonly answered: (answer: CommandAnswer) => void;
  readonly refused: (error: SchedulerError) => void;
}

export function createCommandQueue(options: {
  readonly clock: Clock;
  readonly onCommand: () => void;
  /** Returns a human-readable reason why commands are delayed, or `null` if no reason is known. */
  readonly obstacle: () => string | null;
}): CommandQueue {
  let waiting: readonly Waiting[] = [];
  /** The reason why the queue was closed, or `null` if the queue is open. */
  let closed: string | null = null;

  return {
    async submit(command) {
      if (closed !== null || waiting.length >= QUEUE_LENGTH_MAX) {
        throw notStored(closed ?? 'too many commands are already queued');
      }
      const over = new AbortController();
      const answer = new Promise<CommandAnswer>((answered, refused) => {
        waiting = [...waiting, { command, answered, refused }];
      });
      options.onCommand();
      try {
        return await Promise.race([answer, tooLate(options, over.signal)]);
      } finally {
        over.abort();
      }
    },
    take(record, context) {
      const taken = waiting;
      waiting = [];
      const answers: (() => void)[] = [];
      let next = record;
      for (const { command, answered } of taken) {
        const applied = applyCommand(next, command, context);
        next = applied.record;
        answers.push(() => answered(applied.answer));
      }
      return {
        record: next,
        commands: taken.map(({ command }) => command),
        stored: () => {
          for (const answer of answers) answer();
        },
        lost: () => {
          waiting = [...taken, ...waiting];
        },
        refused: (why) => {
          for (const { refused } of taken) refused(notStored(why));
        },
      };
    },
    close(why) {
      closed ??= why;
      for (const { refused } of waiting) refused(notStored(why));
      waiting = [];
    },
  };
}

async function tooLate(
  { clock, obstacle }: { readonly clock: Clock; readonly obstacle: () => string | null },
  signal: AbortSignal,
): Promise<never> {
  await clock.sleep(TIMEOUT_MS, signal);
  const why = obstacle();
  const late = `it was not stored within ${TIMEOUT_MS / 1000} s, but may still take effect`;
  throw notStored(why === null ? late : `${late}. Cause of the delay: ${why}`);
}

function notStored(why: string): SchedulerError {
  return new SchedulerError('command-not-stored', `the command did not complete: ${why}`, {
    hint: sentences`Check ${command('status')}, then try again. It is safe to repeat a command.`,
  });
}
