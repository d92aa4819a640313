import { backoffMs } from '../base/backoff.ts';
import { DAY_MS, HOUR_MS } from '../base/duration.ts';
import { describeError } from '../base/errors.ts';
import { PLACE_WORDS } from '../reconcile/places/sight.ts';
import type { PlaceWatch } from './archive-window.ts';
import type { KeptPlace } from './shared.ts';

const PAUSE_FIRST_MS = 60_000;
const PAUSE_MS_MAX = 6 * HOUR_MS;

/**
 * Takes a full backup if a survey has found that the place cannot restore the present state. Whatever removed the parts
 * may do so again, and each snapshot costs etcd something. So the pause doubles, until a day has needed none.
 */
export class Mender {
  readonly #kept: KeptPlace;
  readonly #watch: PlaceWatch;
  #tries = 0;
  #isTaking = false;
  #endedAtMs = Number.NEGATIVE_INFINITY;

  constructor(kept: KeptPlace, watch: PlaceWatch) {
    this.#kept = kept;
    this.#watch = watch;
  }

  /** Starts a full backup if one is due. */
  tick(): void {
    if (this.#isTaking || !this.#isNeeded) return;

    const sinceMs = this.#kept.shared.clock.monotonicMs() - this.#endedAtMs;
    if (sinceMs < backoffMs(this.#tries, PAUSE_FIRST_MS, PAUSE_MS_MAX)) return;

    this.#tries = sinceMs >= DAY_MS ? 1 : this.#tries + 1;
    void this.#take();
  }

  get #isNeeded(): boolean {
    if (this.#watch.published()?.reachesPresent !== false) return false;

    // After a gap or a failed test, the archiver is already at it.
    const { state, fullWanted = null } = this.#kept.progress();
    return state === 'following' && fullWanted === null && !this.#kept.shared.passes.calm.aborted;
  }

  async #take(): Promise<void> {
    const { fulls, clock, log, report } = this.#kept.shared;
    const reason = `parts of ${PLACE_WORDS[this.#kept.place.name]} were missing`;

    this.#isTaking = true;
    report('taking a full backup', reason);
    try {
      await fulls.now(reason);
    } catch (error) {
      log.warn('failed to take a required full backup', { reason, error: describeError(error) });
    } finally {
      this.#isTaking = false;
      this.#endedAtMs = clock.monotonicMs();
    }
  }
}
