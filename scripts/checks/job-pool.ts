import type { Suite } from '../../test/suites.ts';

export interface Job {
  readonly exclusive: Suite['exclusive'];
  run(): Promise<void>;
}

/**
 * Begins the jobs in their order, up to `size` at once, and waits until all that it has begun have ended. A job that waits
 * for the ports is overtaken. One that waits for the machine is not, or it would wait for all others.
 * @param mayBegin is asked before each job
 * @returns the jobs that were not begun
 */
export async function runJobs<T extends Job>(
  jobs: readonly T[],
  size: number,
  mayBegin: () => boolean,
): Promise<readonly T[]> {
  const waiting = [...jobs];
  const running = new Map<T, Promise<unknown>>();

  for (;;) {
    const next = running.size < size && mayBegin() ? nextJob(waiting, [...running.keys()]) : undefined;
    if (next !== undefined) {
      waiting.splice(waiting.indexOf(next), 1);
      const ended = next.run().finally(() => running.delete(next));
      running.set(next, ended);
    } else if (running.size > 0) await Promise.race(running.values());
    else return waiting;
  }
}

function nextJob<T extends Job>(waiting: readonly T[], running: readonly T[]): T | undefined {
  const taken = running.map(({ exclusive }) => exclusive);
  if (taken.includes('machine')) return undefined;

  const next = waiting.find(({ exclusive }) => exclusive !== 'ports' || !taken.includes('ports'));
  return next?.exclusive === 'machine' && running.length > 0 ? undefined : next;
}
