import { performance } from 'node:perf_hooks';

/** A timer beats this often. Whatever a beat takes beyond `BEAT_MS_MAX`, the process could not look at its sockets. */
const BEAT_MS = 40;
const BEAT_MS_MAX = 60;
/** The timer stops a minute after the last reading, because it would be a quarter of an idle follower's work. */
const UNREAD_BEATS_MAX = 60_000 / BEAT_MS;

/** Adds up the time in which this process does not run. */
export class PauseMeter {
  #totalMs = 0;
  #timer: NodeJS.Timeout | undefined;
  #beatAtMs = 0;
  #unreadBeats = 0;

  /** Includes a beat that is overdue, because other timers may fire before it when the process resumes. */
  readonly read = (): number => {
    if (this.#timer === undefined) {
      this.#beatAtMs = performance.now();
      this.#timer = setInterval(() => this.#beat(), BEAT_MS).unref();
    }

    this.#unreadBeats = 0;
    return this.#totalMs + this.#overdueMs;
  };

  get #overdueMs(): number {
    return Math.max(0, performance.now() - this.#beatAtMs - BEAT_MS_MAX);
  }

  #beat(): void {
    this.#totalMs += this.#overdueMs;
    this.#beatAtMs = performance.now();

    this.#unreadBeats += 1;
    if (this.#unreadBeats < UNREAD_BEATS_MAX) return;

    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}
