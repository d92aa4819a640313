import { say } from './programs.ts';

/* Every wait of `start` says what it waits for: soon, and again when that changes. */

const SILENCE_MS_MAX = 3_000;

/** The last line, and when its wait began. */
let last = { message: '', startMs: Number.NEGATIVE_INFINITY };

function sayWaiting(message: string, startMs: number): void {
  last = { message, startMs };
  say(`waiting: ${message}`);
}

/**
 * For a wait with one cause. It says nothing if the work ends soon, or if a wait within it has been more exact.
 * @param what follows the word “waiting”
 */
export async function whileWaiting<T>(what: string, work: Promise<T>): Promise<T> {
  const startMs = performance.now();
  const timer = setTimeout(() => {
    if (last.startMs <= startMs && last.message !== what) sayWaiting(what, startMs);
  }, SILENCE_MS_MAX);
  try {
    return await work;
  } finally {
    clearTimeout(timer);
  }
}

/** For a loop. Returns a function that takes the causes of each round, and prints those that the round before lacked. */
export function createWaitReport(): (causes: readonly string[]) => void {
  let shown = new Set<string>();
  return (causes) => {
    const present = new Set<string>();
    for (const cause of causes) {
      const kind = withoutCounts(cause);
      if (!shown.has(kind) && !present.has(kind)) sayWaiting(cause, performance.now());
      present.add(kind);
    }
    shown = present;
  };
}

/** A time or a count that runs on is no new cause, but another member's name is. */
const withoutCounts = (cause: string): string => cause.replaceAll(/(?<![\w-])\d[\d.a-z]*/g, '');
