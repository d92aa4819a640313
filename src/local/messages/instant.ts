/** The current time, passed with each input because the master and agent state machines have no clock. */
export interface Instant {
  /** Monotonic time, used for timers. */
  readonly monotonicMs: number;
  /** Milliseconds since the Unix epoch, used for timestamps. */
  readonly wallMs: number;
}
