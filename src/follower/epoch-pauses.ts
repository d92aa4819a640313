import { backoffMs } from '../base/backoff.ts';

const PAUSE_FIRST_MS = 1_000;
const PAUSE_MAX_MS = 300_000;

/** Each new epoch costs etcd a snapshot. If they follow each other within the longest pause, the pauses double. */
export class EpochPauses {
  /** How many sessions in a row have soon ended because etcd had another history. */
  #shortSessions = 0;

  /** Returns how long to wait after a writer's session. */
  noteSession(durationMs: number, hasDiverged: boolean): number {
    const wasShort = hasDiverged && durationMs < PAUSE_MAX_MS;
    this.#shortSessions = wasShort ? this.#shortSessions + 1 : 0;

    return backoffMs(this.#shortSessions - 1, PAUSE_FIRST_MS, PAUSE_MAX_MS);
  }
}
