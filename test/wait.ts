import { describeError } from '../src/base/errors.ts';
import { claimPortRange, isPortFree, type PortRange } from '../src/local/cluster/port-range.ts';
import { createSystemClock } from '../src/runtime/machine/clock.ts';
import { createSystemRandom } from '../src/runtime/machine/random.ts';

export const clock = createSystemClock();

/** {@link until} pauses this many times as long as its check took, so that expensive checks run less often. */
const PAUSE_FACTOR = 20;
const PAUSE_MS_MIN = 20;
const PAUSE_MS_MAX = 250;

/**
 * Polls `check` until it returns a value other than `null`, `undefined` or `false`, and returns that value. If `check`
 * throws, polling continues, and the timeout message includes the last error.
 * @param what a description of the condition, for the timeout message.
 */
export async function until<T>(
  what: string,
  limitMs: number,
  check: () => T | null | undefined | false | Promise<T | null | undefined | false>,
): Promise<T> {
  const endMs = clock.monotonicMs() + limitMs;
  let reason = '';
  while (clock.monotonicMs() < endMs) {
    const startedMs = clock.monotonicMs();
    try {
      const value = await check();
      if (value !== null && value !== undefined && value !== false) return value;
      reason = '';
    } catch (error) {
      if (error instanceof GiveUp) throw error;
      reason = `: ${describeError(error)}`;
    }
    const pauseMs = (clock.monotonicMs() - startedMs) * PAUSE_FACTOR;
    await clock.sleep(Math.min(Math.max(pauseMs, PAUSE_MS_MIN), PAUSE_MS_MAX));
  }
  throw new Error(`timed out after ${limitMs / 1000} s waiting for "${what}"${reason}`);
}

/** Begins the line that a test prints when it repeats a set-up that has timed out. */
export const SET_UP_REPEATED = 'set-up repeated: ';

/** A `check` throws this error to stop the polling when its condition can no longer be met. */
export class GiveUp extends Error {}

/** Starts `run` and returns a stop function, which aborts `run`, waits for it, and rethrows any error. */
export function runUntilStopped(run: (signal: AbortSignal) => Promise<void>): () => Promise<void> {
  const ended = new AbortController();
  const running = run(ended.signal);
  // Avoid an unhandled rejection. The stop function rethrows the error.
  running.catch(() => undefined);
  return async () => {
    ended.abort();
    await running;
  };
}

/** The number of ports that each test file reserves and cycles through. */
const RESERVED_PORTS = 100;
let reserved: PortRange | null = null;
let usedCount = 0;

/**
 * Returns free loopback ports, cycling through a reserved range so that a port is not reused soon. The ports stay free
 * until they are used, because no other process reserves this range and it is outside the kernel's ephemeral range.
 */
export async function freePorts(count: number): Promise<number[]> {
  reserved ??= await claimPortRange(RESERVED_PORTS, createSystemRandom());
  const ports: number[] = [];
  for (let tries = 0; ports.length < count; tries += 1) {
    if (tries === RESERVED_PORTS)
      throw new Error(`fewer than ${count} of the reserved ports starting at ${reserved.begin} are free`);
    const port = reserved.begin + (usedCount % RESERVED_PORTS);
    usedCount += 1;
    if (await isPortFree(port)) ports.push(port);
  }
  return ports;
}
