/** The current time. The master and agent state machines have no clock, so the time is passed with each input. */
export interface Instant {
  /** Monotonic time, used for timers. */
  readonly monotonicMs: number;
  /** Milliseconds since the Unix epoch, used for timestamps. */
  readonly wallMs: number;
}
