import type { Clock } from '../../base/ports.ts';
import { hasWaitingLine, updateWaitingLine } from '../../runtime/log/waiting-line.ts';
import { say } from './programs.ts';

/* Every wait of `start` says what it waits for: soon, and again when that changes. */

const SILENCE_MS_MAX = 3_000;

/** One command has one waiter, because its waits must know what the others have said. */
export interface Waiter {
  readonly clock: Clock;
  /**
   * For a wait with one cause. It says nothing if the work ends soon, or if a wait within it has been more exact.
   * @param what follows the word “waiting”
   */
  wait<T>(what: string, work: Promise<T>): Promise<T>;
  /** For a loop. Returns a function that takes the causes of each round, and shows them. A pipe gets only the new ones. */
  createReport(): (causes: readonly string[]) => void;
}

export function createWaiter(clock: Clock): Waiter {
  /** The last line, and when its wait began. */
  let last = { message: '', startMs: Number.NEGATIVE_INFINITY };
  const sayWaiting = (message: string, startMs: number): void => {
    last = { message, startMs };

    const line = `waiting: ${message.replace(/^waiting /, '')}`;
    if (hasWaitingLine(process.stderr)) updateWaitingLine(process.stderr, line);
    else say(line);
  };

  return {
    clock,
    async wait(what, work) {
      const startMs = clock.monotonicMs();
      const ended = new AbortController();
      void clock.sleep(SILENCE_MS_MAX, ended.signal).then(() => {
        if (ended.signal.aborted) return;
        if (last.startMs <= startMs && last.message !== what) sayWaiting(what, startMs);
      });

      try {
        return await work;
      } finally {
        ended.abort();
      }
    },
    createReport() {
      let shown = new Set<string>();
      return (causes) => {
        if (hasWaitingLine(process.stderr)) return sayWaiting(causes.join('; '), clock.monotonicMs());

        const present = new Set<string>();
        for (const cause of causes) {
          const kind = withoutCounts(cause);
          if (!shown.has(kind) && !present.has(kind)) sayWaiting(cause, clock.monotonicMs());
          present.add(kind);
        }
        shown = present;
      };
    },
  };
}

/** A time or a count that runs on is no new cause, but another member's name is. */
const withoutCounts = (cause: string): string => cause.replaceAll(/(?<![\w-])\d[\d.a-z]*/g, '');
