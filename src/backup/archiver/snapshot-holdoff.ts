import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { fullDataKey, fullName } from '../format/object-keys.ts';
import type { Archive, Epoch } from '../log/archive.ts';
import { ArchiveStoreError } from '../store/store-port.ts';

export interface SnapshotHoldoffOptions {
  readonly archive: Archive;
  readonly epoch: Epoch;
  readonly generation: number;
  readonly clock: Clock;
}

const HOLDOFF_MS = 600_000;
const PROBE_MS = 30_000;
const PROBE_MS_MAX = 30_000;

/** After a snapshot was given up, the next one waits for ten minutes, and until the store accepts writes (rule H11). */
export class SnapshotHoldoff {
  readonly #options: SnapshotHoldoffOptions;
  #held: { readonly untilMs: number; readonly error: ArchiveStoreError } | null = null;

  constructor(options: SnapshotHoldoffOptions) {
    this.#options = options;
  }

  /** When {@link lift} is worth its next try, or `null` if snapshots are not held off. */
  get pauseMs(): number | null {
    if (this.#held === null) return null;

    const leftMs = this.#held.untilMs - this.#options.clock.monotonicMs();
    return leftMs > 0 ? leftMs : PROBE_MS;
  }

  /** Returns the error that says what has happened, and what comes next. */
  begin(cause: ArchiveStoreError): ArchiveStoreError {
    const { archive, clock } = this.#options;
    const until = new Date(clock.wallMs() + HOLDOFF_MS).toISOString();
    const error = new ArchiveStoreError(
      'unavailable',
      `${describeError(cause)}. To spare etcd, the next one waits until ${until}, and until ${archive.store.place} accepts writes`,
    );

    this.#held = { untilMs: clock.monotonicMs() + HOLDOFF_MS, error };
    return error;
  }

  /** Rejects with the error of {@link begin} while snapshots must still wait. */
  async lift(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    if (this.#held === null) return;

    const { untilMs, error } = this.#held;
    if (clock.monotonicMs() < untilMs) throw error;

    await withDeadline(clock, PROBE_MS_MAX, signal, (within) => this.#probe(within)).catch(() => {
      throw error;
    });
    this.#held = null;
  }

  /** Data without a `full.json` is no backup, and pruning deletes it if this does not. */
  async #probe(signal: AbortSignal): Promise<void> {
    const { archive, epoch, generation, clock } = this.#options;
    const key = fullDataKey(epoch.document.epoch, fullName(clock.wallMs() - 1, generation));

    await archive.store.put(key, Uint8Array.of(0), { ifAbsent: true, signal });
    await archive.store.remove(key, signal).catch(() => undefined);
  }
}
