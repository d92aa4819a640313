import { putSign } from '../backup/log/sign-of-life.ts';
import { putUninstallEnd } from '../backup/log/uninstall-end.ts';
import { withDeadline } from '../base/deadline.ts';
import { describeError } from '../base/errors.ts';
import type { Message } from '../base/message.ts';
import { PLACE_WORDS } from '../reconcile/places/sight.ts';
import type { ClusterFacts } from './host.ts';
import type { KeptPlace } from './shared.ts';
import { SteadyLog } from './steady-log.ts';
import type { OwnEpochs } from './takeover.ts';

/** A place gets a sign of life this often, and is checked for a takeover. */
export const SIGN_MS = 20_000;
const TICK_MS = 5_000;
const ROUND_MS_MAX = 60_000;
const LAST_SIGN_MS_MAX = 5_000;
/** A watch that began without a sign needs two that differ, and may miss some. */
const SIGNS_ON_RETURN = 4;

/** Shows in one place that this cluster lives, and notices if another has taken the place all the same (rule H8). */
export class LifeKeeper {
  /** Describes the other cluster's epoch, and what to do. */
  takeover: Message | null = null;
  readonly #kept: KeptPlace;
  #looked: { readonly epoch: number; readonly opened: OwnEpochs } | null = null;
  #hasSaidEnded = false;
  readonly #log = new SteadyLog();
  /** Whether the sign leaves its usual key. */
  #moves = false;
  /** How many signs follow at every tick, because the sign has just returned to its usual key. */
  #hurried = 0;

  constructor(kept: KeptPlace) {
    this.#kept = kept;
  }

  /** Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { passes, alwaysSigns, clock } = this.#kept.shared;
    const revision = (): string => this.#kept.progress().archivedRevision;
    let shown = { revision: revision(), atMs: Number.NEGATIVE_INFINITY };
    let lookedAtMs = Number.NEGATIVE_INFINITY;
    while (!signal.aborted) {
      await clock.sleep(TICK_MS, signal);
      const cluster = passes.newest;
      const nowMs = clock.monotonicMs();
      if (cluster?.sign == null) continue;
      // In a bucket, each write is billed, and a new segment is as good a sign.
      const hasMoved =
        !alwaysSigns &&
        revision() !== shown.revision &&
        this.#looked?.opened.store.capabilities.isBilled === true;
      const owesEnd = cluster.sign === 'ended' && !this.#hasSaidEnded;
      this.#chooseKey(cluster, nowMs);
      const isDue = owesEnd || this.#hurried > 0 || (!hasMoved && nowMs - shown.atMs >= SIGN_MS);
      if (hasMoved || isDue) shown = { revision: revision(), atMs: nowMs };
      // A scheduler ends within moments of an uninstall, and the restore after it must not wait.
      if (signal.aborted) {
        if (owesEnd) await this.#round(cluster, true, LAST_SIGN_MS_MAX, new AbortController().signal);
      } else if (isDue || nowMs - lookedAtMs >= SIGN_MS) {
        lookedAtMs = nowMs;
        await this.#round(cluster, isDue, ROUND_MS_MAX, signal);
      }
    }
  }

  /** A standby of release 0.10 cannot follow a sign that has moved, and watches the first location's log instead. */
  #chooseKey({ sign }: ClusterFacts, nowMs: number): void {
    const { place, shared } = this.#kept;
    const hasStandbys = shared.alwaysSigns === true && place.name === 'archive';
    const needsUsualKey = hasStandbys && !this.#log.isSteady(this.#kept.progress().archivedRevision, nowMs);
    const keepsVersions = this.#looked?.opened.store.capabilities.keepsVersions === true;

    this.#hurried = this.#moves && needsUsualKey ? SIGNS_ON_RETURN : Math.max(0, this.#hurried - 1);
    this.#moves = keepsVersions && sign !== 'ended' && !needsUsualKey;
  }

  async #round(cluster: ClusterFacts, signs: boolean, limitMs: number, signal: AbortSignal): Promise<void> {
    const [{ place }, { clock, log, report }] = [this.#kept, this.#kept.shared];
    const { epoch, uninstallEnd = null } = cluster;
    const hasEnded = cluster.sign === 'ended';
    try {
      await withDeadline(clock, limitMs, signal, async (within) => {
        // A listing costs a dozen reads. Once it has shown no rival, a rival must begin with the next epoch.
        const known = this.#looked?.epoch === epoch && this.takeover === null ? this.#looked.opened : null;
        if (known === null || (await known.hasNextEpoch(within))) {
          const [before, found] = [this.takeover, await place.takeover(within)];
          this.takeover = found?.text ?? null;
          if (before === null && found !== null) {
            report(`${PLACE_WORDS[place.name]} has been taken over`, String(found.text));
            this.#kept.reopen();
          }
        }
        if (this.takeover !== null || (known !== null && !signs)) return;
        // The directory may have been emptied, or replaced by a different mount.
        const opened = await place.open(within);
        this.#looked = opened && { epoch, opened };
        if (opened === null) return;
        if (hasEnded && !this.#hasSaidEnded) await putUninstallEnd(opened, uninstallEnd, within);
        await putSign(opened, { epoch, atMs: clock.wallMs(), hasEnded }, within, { mayMove: this.#moves });
        this.#hasSaidEnded = hasEnded;
      });
    } catch (error) {
      log.debug('cannot leave a sign of life', { place: place.access.location, error: describeError(error) });
    }
  }
}
