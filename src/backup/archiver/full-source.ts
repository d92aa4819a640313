import { backoffMs } from '../../base/backoff.ts';
import { hasCode } from '../../base/errors.ts';
import type { StreamClient } from '../../etcd/port.ts';
import { ArchiveError } from '../errors.ts';
import { type Full, type FullOptions, type MemberSnapshot, putSnapshot, takeFull } from '../log/full.ts';
import type { CreateSnapshotFile } from '../snapshot/local-snapshot.ts';
import { AbandonedSnapshotError } from '../snapshot/snapshot-stream.ts';
import { ArchiveStoreError } from '../store/store-port.ts';
import type { Rest } from '../upkeep/pace.ts';
import { SnapshotHoldoff, type SnapshotHoldoffOptions } from './snapshot-holdoff.ts';

export interface FullSourceOptions extends SnapshotHoldoffOptions, Pick<FullOptions, 'admitFull'> {
  /** Returns the URL of the member to back up, or `null` if no member is known. */
  readonly member: (signal: AbortSignal) => Promise<string | null>;
  readonly connect: (url: string) => StreamClient;
  readonly createSnapshotFile?: CreateSnapshotFile | undefined;
}

/** A snapshot that its owner saves to the local disk, and will close. */
export interface OfferedSnapshot extends MemberSnapshot {
  readonly startedAtMs: number;
}

interface NewFull {
  readonly reason: string;
  readonly rest: Rest | undefined;
  readonly onProgress: (doneBytes: number, memberUrl: string) => void;
}

/** The first pause after a failure. It doubles, and is longer if the store has wasted what etcd had sent. */
const RETRY_FIRST_MS = { usual: 100, wasted: 30_000 };
const RETRY_MAX_MS = 5 * 60_000;
const WASTED_BYTES_MIN = 4 * 1024 * 1024;

/** Gets the data of each full backup into the store, and keeps a store that fails from costing etcd much (rule H11). */
export class FullSource {
  readonly #options: FullSourceOptions;
  readonly #holdoff: SnapshotHoldoff;
  #offer: { readonly snapshot: OfferedSnapshot; readonly release: () => void } | null = null;
  /** How many snapshots the store has wasted since the last backup. */
  #wasted = 0;

  constructor(options: FullSourceOptions) {
    this.#options = options;
    this.#holdoff = new SnapshotHoldoff(options);
  }

  get hasOffer(): boolean {
    return this.#offer !== null;
  }

  get isHeldOff(): boolean {
    return this.#holdoff.pauseMs !== null;
  }

  /** The pause after this many failures in a row. */
  pauseMs(failures: number): number {
    const usualMs = backoffMs(failures, RETRY_FIRST_MS.usual, RETRY_MAX_MS);
    if (this.hasOffer) return usualMs;

    return (
      this.#holdoff.pauseMs ?? Math.max(usualMs, backoffMs(this.#wasted, RETRY_FIRST_MS.wasted, RETRY_MAX_MS))
    );
  }

  /** Resolves once the snapshot is stored, or of no further use. */
  offer(snapshot: OfferedSnapshot): Promise<void> {
    this.#release();
    return new Promise((release) => {
      this.#offer = { snapshot, release };
    });
  }

  /** The offer outlasts a store that fails, because it costs etcd nothing, and etcd may be gone by the next try. */
  async storeOffer(reason: string, signal: AbortSignal): Promise<Full> {
    const snapshot = this.#offer?.snapshot;
    if (snapshot === undefined) throw new ArchiveError('missing', 'no snapshot is on the local disk');

    try {
      const { startedAtMs } = snapshot;
      return this.#noteStored(await putSnapshot({ ...this.#options, reason, startedAtMs }, snapshot, signal));
    } catch (error) {
      const isAbandoned = error instanceof AbandonedSnapshotError;
      const mayPass = error instanceof ArchiveStoreError && !isAbandoned && !hasCode(error, 'exists');
      if (!mayPass || !(await snapshot.stream.saved().catch(() => null))) this.#release();

      throw isAbandoned ? this.#holdoff.begin(error) : error;
    }
  }

  async takeNew({ reason, rest, onProgress }: NewFull, signal: AbortSignal): Promise<Full> {
    const { member, connect } = this.#options;
    if (this.isHeldOff) await this.#holdoff.lift(signal);

    const url = await member(signal);
    if (url === null) throw new ArchiveError('missing', 'no member is available to take a snapshot from');

    let readBytes = 0;
    const noteRead = (doneBytes: number): void => {
      readBytes = doneBytes;
      onProgress(doneBytes, url);
    };

    const client = connect(url);
    try {
      return this.#noteStored(
        await takeFull({ ...this.#options, client, reason, onProgress: noteRead, rest }, signal),
      );
    } catch (error) {
      if (error instanceof ArchiveStoreError && readBytes >= WASTED_BYTES_MIN) this.#wasted += 1;
      throw error instanceof AbandonedSnapshotError ? this.#holdoff.begin(error) : error;
    } finally {
      client.close();
    }
  }

  #noteStored(full: Full): Full {
    this.#wasted = 0;
    this.#release();
    return full;
  }

  #release(): void {
    this.#offer?.release();
    this.#offer = null;
  }
}
