import type { Clock } from '../base/ports.ts';
import { MesosError } from './errors.ts';
import type { Session } from './session.ts';

/** How long to wait for the SUBSCRIBED event after the response headers have arrived. */
export const FIRST_EVENT_MS = 15_000;
/** The idle timeout, in heartbeat intervals. The resulting duration is clamped to the bounds below. */
const SILENCE_INTERVALS = 2.5;
const SILENCE_MS_MIN = 2000;
const SILENCE_MS_MAX = 120_000;
/** Mesos's default heartbeat interval, used if the master does not announce its own. */
const HEARTBEAT_MS_DEFAULT = 15_000;
/** The delay between the end of the idle timeout and a second check for data from the master. */
const SECOND_CHECK_MS = 250;

/** Returns the idle timeout for a master with this heartbeat interval. */
export function silenceMsFor(intervalSeconds: number | undefined): number {
  const intervalMs = (intervalSeconds ?? 0) > 0 ? Number(intervalSeconds) * 1000 : HEARTBEAT_MS_DEFAULT;
  return Math.min(Math.max(intervalMs * SILENCE_INTERVALS, SILENCE_MS_MIN), SILENCE_MS_MAX);
}

/** Closes the connection to the Mesos master if no event or heartbeat arrives before a timeout. */
export class SilenceWatch {
  readonly #master: string;
  readonly #clock: Clock;
  readonly #session: Session;
  #heardMs: number;
  #ended = new AbortController();

  /** Starts the timeout for the SUBSCRIBED event. */
  constructor(master: string, clock: Clock, session: Session) {
    this.#master = master;
    this.#clock = clock;
    this.#session = session;
    this.#heardMs = clock.monotonicMs();
    void this.#watch(FIRST_EVENT_MS, 'timeout', this.#ended.signal);
  }

  /** Resets the timeout. Call this whenever data arrives from the master. */
  heard(): void {
    this.#heardMs = this.#clock.monotonicMs();
  }

  /** Switches to a timeout based on the master's heartbeat interval. */
  subscribed(intervalSeconds: number | undefined): void {
    this.end();
    this.heard();
    this.#ended = new AbortController();
    void this.#watch(silenceMsFor(intervalSeconds), 'heartbeat-missed', this.#ended.signal);
  }

  end(): void {
    this.#ended.abort();
  }

  /**
   * Checks twice before dropping the session. When a suspended process resumes, timers fire before pending data is
   * read, so the first check can report a false timeout.
   */
  async #watch(limitMs: number, code: 'timeout' | 'heartbeat-missed', ended: AbortSignal): Promise<void> {
    for (let isSecondCheck = false; ; ) {
      const leftMs = this.#heardMs + limitMs - this.#clock.monotonicMs();
      if (leftMs <= 0 && isSecondCheck) break;
      isSecondCheck = leftMs <= 0;
      await this.#clock.sleep(isSecondCheck ? SECOND_CHECK_MS : leftMs, ended);
      if (ended.aborted) return;
    }
    const silentMs = Math.round(this.#clock.monotonicMs() - this.#heardMs);
    this.#session.drop(new MesosError(code, `${this.#master} has sent nothing for ${silentMs} ms`));
  }
}
