import type { Clock } from './ports.ts';

/**
 * Returns a clock that stands still while this process is stopped or gets no processor, because that time counts against
 * nobody (rule E8). Use it for how long others have kept us waiting. Never use it for the age of a fact, a lease or a
 * loss bound, which grow during a pause too.
 */
export function runningClock(clock: Clock): Clock {
  const { pausedMs } = clock;
  if (pausedMs === undefined) return clock;
  const monotonicMs = (): number => clock.monotonicMs() - pausedMs();
  const sleep: Clock['sleep'] = async (durationMs, signal) => {
    const endMs = monotonicMs() + durationMs;
    await clock.sleep(durationMs, signal);
    for (let leftMs = endMs - monotonicMs(); leftMs >= 1 && !signal?.aborted; leftMs = endMs - monotonicMs())
      await clock.sleep(leftMs, signal);
  };
  return { wallMs: () => clock.wallMs(), monotonicMs, sleep };
}
