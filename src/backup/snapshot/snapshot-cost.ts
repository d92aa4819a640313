import { withDeadline } from '../../base/deadline.ts';
import type { Clock } from '../../base/ports.ts';
import type { EtcdStatus, StreamClient } from '../../etcd/port.ts';
import { ETCD_QUOTA_DEFAULT_BYTES } from '../../etcd/quota.ts';

type Space = Pick<EtcdStatus, 'dbSizeBytes' | 'dbSizeInUseBytes' | 'errors'>;

export interface SnapshotCostOptions {
  readonly client: Pick<StreamClient, 'quotaBytes'> & { status(signal: AbortSignal): Promise<Space> };
  /** The member's status from just before the snapshot. */
  readonly status: Space;
  readonly clock: Clock;
}

const PROBE_MS = 2_000;
const ANSWER_MS_MAX = 2_000;

/** Measures what an open snapshot does to its member: etcd reuses no page, and a defragmentation waits for it. */
export class SnapshotCost {
  /** The part of the room below the quota that has been used up since the snapshot began. */
  share = 0;
  readonly #options: SnapshotCostOptions;
  #quotaBytes: number | null | undefined;
  #blockedSinceMs: number | null = null;

  constructor(options: SnapshotCostOptions) {
    this.#options = options;
  }

  /** For how long the member has not answered, as while a defragmentation waits. `null` if it answers. */
  get blockedMs(): number | null {
    return this.#blockedSinceMs === null ? null : this.#options.clock.monotonicMs() - this.#blockedSinceMs;
  }

  /** Probes until `signal` aborts. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { client, clock } = this.#options;

    for (;;) {
      await clock.sleep(PROBE_MS, signal);
      if (signal.aborted) return;

      const askedAtMs = clock.monotonicMs();
      const status = await this.#ask((within) => client.status(within), signal);
      this.#blockedSinceMs = status === undefined ? (this.#blockedSinceMs ?? askedAtMs) : null;
      if (status === undefined) continue;

      if (this.#quotaBytes === undefined) {
        this.#quotaBytes = await this.#ask(
          async (within) => (await client.quotaBytes?.(within)) ?? null,
          signal,
        );
      }
      this.share = this.#shareAt(status);
    }
  }

  /** Pages that wait for a reader count as in use. The file's size would hide them while there are free ones. */
  #shareAt({ dbSizeInUseBytes, errors }: Space): number {
    const firstBytes = this.#options.status.dbSizeInUseBytes;
    const roomBytes = (this.#quotaBytes ?? ETCD_QUOTA_DEFAULT_BYTES) - firstBytes;

    // An etcd that is full has nothing left to lose, and is in the greatest need of a backup.
    const isFull = roomBytes <= 0 || errors.some((error) => error.includes('NOSPACE'));
    return isFull ? 0 : (dbSizeInUseBytes - firstBytes) / roomBytes;
  }

  async #ask<T>(read: (within: AbortSignal) => Promise<T>, signal: AbortSignal): Promise<T | undefined> {
    return await withDeadline(this.#options.clock, ANSWER_MS_MAX, signal, read).catch(() => undefined);
  }
}
