import { assert } from '../../src/base/assert.ts';
import type { SimPlaces } from './sim-places.ts';
import type { SimSchedulers } from './sim-schedulers.ts';
import type { WorldBasics } from './world-basics.ts';
import type { WorldChecks } from './world-checks.ts';
import type { ClientControls } from './world-clients.ts';
import type { ProblemControls } from './world-problems.ts';
import type { WorldRecord } from './world-record.ts';
import type { SchedulerChecks } from './world-scheduler-checks.ts';

/** The passing of time. */
export interface StepControls {
  readonly steps: number;
  /** Advances time and checks the invariants after every step. Throws at the first violation. */
  run(durationMs: number): Promise<void>;
  /** Advances time until the condition holds. On timeout, throws an error that lists the remaining problems. */
  runUntil(what: string, condition: () => boolean, limitMs: number): Promise<void>;
  /** Stops everything. */
  end(): void;
  /** Whether the run has ended. */
  readonly ended: boolean;
}

export interface WorldStepsNeeds {
  readonly checks: WorldChecks;
  readonly schedulerChecks: SchedulerChecks;
  readonly record: WorldRecord;
  readonly places: SimPlaces;
  readonly schedulers: SimSchedulers;
  readonly problems: ProblemControls['problems'];
  readonly stopWriter: ClientControls['stopWriter'];
}

/** The poll interval of {@link StepControls.runUntil}. Its conditions are too expensive to check after every step. */
const POLL_MS = 250;
/** The maximum number of steps without time advancing. Exceeding this limit indicates an infinite loop. */
const STEPS_AT_ONCE_MAX = 20_000;
/** The step limit at which a run is considered endless. The longest normal run needs only a fraction of this. */
const STEPS_MAX = 400_000;

export function createWorldSteps(
  { clock }: WorldBasics,
  { checks, schedulerChecks, record, places, schedulers, problems, stopWriter }: WorldStepsNeeds,
): StepControls {
  let steps = 0;
  let lastMs = 0;
  let stepsAtOnce = 0;
  let ended = false;

  const step = async (): Promise<void> => {
    await clock.step();
    steps += 1;
    const nowMs = clock.monotonicMs();
    stepsAtOnce = nowMs === lastMs ? stepsAtOnce + 1 : 0;
    lastMs = nowMs;
    assert(stepsAtOnce < STEPS_AT_ONCE_MAX, 'the run loops without any time passing');
    assert(steps < STEPS_MAX, `the run has not ended after ${STEPS_MAX} steps`);
    checks.invariants.step();
    const stored = record.step();
    await places.step();
    await checks.lastWrites.step();
    await checks.epochs.step(stored);
    schedulerChecks.step(nowMs);
    checks.throwIfViolated();
  };

  return {
    get steps() {
      return steps;
    },
    run: async (durationMs) => {
      const untilMs = clock.monotonicMs() + durationMs;
      while (clock.monotonicMs() < untilMs) await step();
    },
    runUntil: async (what, condition, limitMs) => {
      const untilMs = clock.monotonicMs() + limitMs;
      let nextPollMs = 0;
      for (;;) {
        const nowMs = clock.monotonicMs();
        if (nowMs >= nextPollMs) {
          if (condition()) return;
          nextPollMs = nowMs + POLL_MS;
        }
        if (nowMs >= untilMs) {
          throw new Error(`not within ${Math.round(limitMs / 1000)} s: ${what}: ${problems().join('; ')}`);
        }
        await step();
      }
    },
    end: () => {
      ended = true;
      stopWriter();
      schedulers.end();
    },
    get ended() {
      return ended;
    },
  };
}
