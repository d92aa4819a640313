import { describe, expect, it } from 'vitest';
import type { Clock } from '../../src/base/ports.ts';
import { createSystemClock } from '../../src/runtime/machine/clock.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';

interface Subject {
  readonly clock: Clock;
  /** Lets at least this much time pass. */
  readonly pass: (durationMs: number) => Promise<void>;
}

const SUBJECTS: Readonly<Record<string, () => Subject>> = {
  system: () => {
    const clock = createSystemClock();
    return { clock, pass: (durationMs) => new Promise((done) => setTimeout(done, durationMs + 20)) };
  },
  virtual: () => {
    const clock = createVirtualClock();
    return { clock, pass: (durationMs) => clock.advance(durationMs) };
  },
};

describe.each(Object.entries(SUBJECTS))('a %s clock', (_name, create) => {
  it('resolves a sleep only after its duration has elapsed', async () => {
    const { clock, pass } = create();
    const startMs = clock.monotonicMs();
    const slept = clock.sleep(40).then(() => clock.monotonicMs());
    await pass(60);
    // Node.js timers have millisecond resolution and may fire up to one millisecond early.
    expect((await slept) - startMs).toBeGreaterThanOrEqual(39);
  });

  it('resolves sleeps in deadline order, breaking ties by start order', async () => {
    const { clock, pass } = create();
    const woken: string[] = [];
    const sleep = async (name: string, durationMs: number): Promise<void> => {
      await clock.sleep(durationMs);
      woken.push(name);
    };
    // The deadlines are far apart, because a busy machine may pause this process between two calls.
    await Promise.all([
      sleep('late', 600),
      sleep('now', 0),
      sleep('early', 10),
      sleep('early too', 10),
      pass(600),
    ]);
    expect(woken).toEqual(['now', 'early', 'early too', 'late']);
  });

  it('wakes at once when the signal aborts, and does not reject', async () => {
    const { clock, pass } = create();
    const controller = new AbortController();
    const slept = clock.sleep(2 ** 31 - 1, controller.signal);
    await pass(0);
    controller.abort();
    await slept;
    await clock.sleep(2 ** 31 - 1, controller.signal);
  });

  it('never lets monotonic time go back', async () => {
    const { clock, pass } = create();
    let beforeMs = clock.monotonicMs();
    for (let turn = 0; turn < 3; turn += 1) {
      await pass(1);
      expect(clock.monotonicMs()).toBeGreaterThanOrEqual(beforeMs);
      beforeMs = clock.monotonicMs();
    }
  });

  it('returns wall time in milliseconds since 1970, advancing at the same rate as monotonic time', async () => {
    const { clock, pass } = create();
    // Each reading of the wall time lies between two monotonic ones, so a pause of this process does no harm.
    const read = () => [clock.monotonicMs(), clock.wallMs(), clock.monotonicMs()] as const;
    const [earliestMs, startMs, latestMs] = read();
    expect(startMs).toBeGreaterThan(Date.UTC(2020, 0, 1));
    await pass(50);
    const [fromMs, endMs, toMs] = read();
    expect(endMs - startMs).toBeGreaterThan(fromMs - latestMs - 40);
    expect(endMs - startMs).toBeLessThan(toMs - earliestMs + 40);
  });

  it('rejects a duration that is too long for a timer, or negative', () => {
    const { clock } = create();
    for (const durationMs of [-1, 2 ** 31, Number.NaN]) {
      expect(() => clock.sleep(durationMs)).toThrow('invalid sleep duration');
    }
  });
});

describe('a virtual clock', () => {
  it('runs all microtasks queued by a timer before the next timer fires', async () => {
    const clock = createVirtualClock();
    const seen: string[] = [];
    void clock.sleep(10).then(async () => {
      seen.push('first');
      for (let turn = 0; turn < 50; turn += 1) await Promise.resolve();
      seen.push('everything that it causes');
    });
    void clock.sleep(11).then(() => seen.push('second'));
    await clock.advance(11);
    expect(seen).toEqual(['first', 'everything that it causes', 'second']);
  });

  it('removes the timer of an aborted sleep', async () => {
    const clock = createVirtualClock();
    const controller = new AbortController();
    void clock.sleep(10, controller.signal);
    void clock.sleep(20);
    controller.abort();
    expect(clock.pending).toBe(1);
    await clock.runUntilIdle();
    expect(clock.monotonicMs()).toBe(20);
  });

  it('does not change timers when the wall clock jumps', async () => {
    const clock = createVirtualClock({ startMs: 1_000_000 });
    let woken = false;
    void clock.sleep(10).then(() => {
      woken = true;
    });
    clock.jumpWall(-500_000);
    expect(clock.wallMs()).toBe(500_000);
    await clock.advance(9);
    expect(woken).toBe(false);
    await clock.advance(1);
    expect(woken).toBe(true);
  });

  it('reports which condition was not met', async () => {
    const clock = createVirtualClock();
    void clock.sleep(10);
    await expect(clock.runUntil(() => clock.pending === 7, 100)).rejects.toThrow('clock.pending === 7');
  });
});
