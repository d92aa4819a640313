import { orAborted, withDeadline } from '../../base/deadline.ts';
import { formatAge } from '../../base/duration.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { runningClock } from '../../base/running-clock.ts';
import type { StreamClient } from '../../etcd/port.ts';
import { readWholeFile } from '../bolt/read-whole-file.ts';
import { ArchiveStoreError } from '../store/store-port.ts';
import { type CreateSnapshotFile, LocalSnapshot } from './local-snapshot.ts';
import { SnapshotCost, type SnapshotCostOptions } from './snapshot-cost.ts';

/*
 * Rule H11: the reader's speed must not decide for how long etcd keeps a snapshot open.
 *
 *     etcd ───────────────────────────────► the reader      while it keeps up
 *       └─► the rest, on the local disk ──► the reader      once it has fallen behind, or etcd suffers
 *
 * Without room on the disk, a slow reader may go on until it stalls, or until etcd suffers badly.
 */

export interface SnapshotStreamOptions extends SnapshotCostOptions {
  readonly client: SnapshotCostOptions['client'] & Pick<StreamClient, 'snapshot'>;
  readonly createSnapshotFile?: CreateSnapshotFile | undefined;
  /** Holds the snapshot back, after each chunk, for as long as that costs etcd little. */
  readonly rest?: (() => Promise<void>) | undefined;
}

/** The snapshot was closed before its end, because its reader was too slow. */
export class AbandonedSnapshotError extends ArchiveStoreError {}

interface Chunk {
  /** For speed, these are gRPC's own buffers. */
  readonly parts: readonly Uint8Array[];
  readonly sizeBytes: number;
}

interface Overflow {
  readonly file: LocalSnapshot;
  /** The chunk that the disk did not take. The rest of the snapshot is then still in etcd. */
  readonly refused: Chunk | null;
}

/** How many bytes to receive before resetting the read timeout. A reset after every gRPC message would be too slow. */
const CHUNK_BYTES = 1024 * 1024;
const CHUNK_MS_MAX = 60_000;
const CHECK_MS = 500;
const CREATE_MS_MAX = 5_000;
/** A reader has fallen behind once it is `BEHIND_MS_MAX` later than one that takes 32 MiB a second. */
const STEADY_BYTES_PER_MS = (32 * 1024 * 1024) / 1_000;
const BEHIND_MS_MAX = 3_000;
/** From this part of the room below the quota on, the snapshot is read as fast as possible. */
const HURRY_SHARE = 0.1;
const CLOSE_SHARE = 0.5;
const STALL_MS_MAX = 30_000;
/** Once etcd is free, a stalled reader holds only the local disk. */
const LOCAL_STALL_MS_MAX = 600_000;

/** One snapshot of a member. It is opened by the first read, and whoever creates it must {@link close} it. */
export class SnapshotStream {
  /** Aborts when the snapshot is given up. Its reason is an {@link AbandonedSnapshotError}. */
  readonly abandoned: AbortSignal;
  readonly #options: SnapshotStreamOptions;
  readonly #clock: Clock;
  readonly #cost: SnapshotCost;
  readonly #abandon = new AbortController();
  readonly #end = new AbortController();
  readonly #ended: AbortSignal;
  /** The reader and the disk share it. It answers in the order of their calls. */
  readonly #chunks: AsyncGenerator<Chunk, void, undefined>;
  #etcd: 'unopened' | 'sending' | 'waiting' | 'free' = 'unopened';
  #disk: 'untried' | 'opening' | 'writing' | 'done' = 'untried';
  #diskProblem: string | null = null;
  #file: LocalSnapshot | null = null;
  #saving: Promise<Overflow> | null = null;
  #receivedBytes = 0;
  /** When the last chunk came, or the disk began to take them. */
  #receivedAtMs = 0;
  #movedAtMs = 0;
  #behindMs = 0;
  /** Set while the reader has a chunk that came straight from etcd. */
  #handedAtMs: number | null = null;

  constructor(options: SnapshotStreamOptions, signal: AbortSignal) {
    this.abandoned = this.#abandon.signal;
    this.#options = options;
    this.#clock = runningClock(options.clock);
    this.#cost = new SnapshotCost({ ...options, clock: this.#clock });
    this.#ended = AbortSignal.any([signal, this.abandoned, this.#end.signal]);
    this.#chunks = this.#readChunks();
  }

  /** Yields the snapshot: once, or as often as wanted if it is {@link saved}. Throws an `EtcdError`, or the reason of {@link abandoned}. */
  async *parts(): AsyncGenerator<Uint8Array, void, undefined> {
    for (let hasReadDisk = false; ; ) {
      this.abandoned.throwIfAborted();
      if (this.#saving !== null && !hasReadDisk) {
        hasReadDisk = true;
        yield* this.#readOverflow(await this.#saving);
      }

      const { done, value: chunk } = await this.#chunks.next();
      if (done === true) break;

      this.#handedAtMs = this.#clock.monotonicMs();
      yield* chunk.parts;
      this.#behindMs = Math.max(0, this.#lateMs - chunk.sizeBytes / STEADY_BYTES_PER_MS);
      this.#handedAtMs = null;
    }
  }

  /** Tells that the reader is not stalled, although it takes nothing new. */
  readonly noteProgress = (): void => {
    this.#movedAtMs = this.#clock.monotonicMs();
  };

  /**
   * Begins to put the whole snapshot on the local disk, from where {@link parts} then takes it. Call it before any other
   * read. If it rejects, the snapshot has not been opened.
   */
  async startSaving(): Promise<void> {
    await this.#tryDisk();
    if (this.#saving === null) throw this.#diskError();
  }

  /** Waits for the end of {@link startSaving}. The file lasts until {@link close}. */
  async saved(): Promise<LocalSnapshot> {
    const overflow = this.#saving && (await orAborted(this.abandoned, this.#saving));
    if (overflow?.refused !== null) throw this.#diskError();
    return overflow.file;
  }

  /** Never rejects, and does not wait for a disk that hangs. */
  close(): void {
    this.#end.abort();
    void this.#file?.remove();
    this.#file = null;
  }

  async *#readChunks(): AsyncGenerator<Chunk, void, undefined> {
    const { client, clock } = this.#options;
    const freed = new AbortController();
    const whileOpen = AbortSignal.any([this.#ended, freed.signal]);
    const messages = client.snapshot(whileOpen)[Symbol.asyncIterator]();
    void this.#cost.run(whileOpen);
    void this.#keepChecking();

    try {
      for (let isLast = false; !isLast; ) {
        this.#etcd = 'sending';
        const chunk = await withDeadline(clock, CHUNK_MS_MAX, this.#ended, () => nextChunk(messages));

        isLast = chunk.sizeBytes < CHUNK_BYTES;
        this.#etcd = isLast ? 'free' : 'waiting';
        if (isLast) freed.abort();
        this.#receivedBytes += chunk.sizeBytes;
        this.#receivedAtMs = this.#clock.monotonicMs();
        this.noteProgress();

        yield chunk;
        if (!isLast && !this.#isUrgent) await this.#options.rest?.();
      }
    } finally {
      this.#etcd = 'free';
      freed.abort();
    }
  }

  async *#readOverflow({ file, refused }: Overflow): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const part of readWholeFile(file)) {
      this.noteProgress();
      yield part;
      this.abandoned.throwIfAborted();
      if (refused === null) await this.#options.rest?.();
    }
    yield* refused?.parts ?? [];
  }

  async #keepChecking(): Promise<void> {
    for (;;) {
      await this.#clock.sleep(CHECK_MS, this.#ended);
      if (this.#ended.aborted) return;

      const wantsDisk = this.#lateMs > BEHIND_MS_MAX || this.#isUrgent;
      if (this.#disk === 'untried' && this.#etcd !== 'free' && wantsDisk) void this.#tryDisk();

      const harm = this.#findHarm();
      if (harm === null) continue;

      const disk =
        this.#diskProblem === null ? '' : `, and the local disk could not take it (${this.#diskProblem})`;
      this.#abandon.abort(
        new AbandonedSnapshotError('unavailable', `the snapshot was given up, because ${harm}${disk}`),
      );
    }
  }

  /** Returns why the snapshot must be given up, or `null`. */
  #findHarm(): string | null {
    const nowMs = this.#clock.monotonicMs();
    const stalledMs = this.#etcd === 'sending' ? 0 : nowMs - this.#movedAtMs;
    const stallMsMax = this.#etcd === 'free' ? LOCAL_STALL_MS_MAX : STALL_MS_MAX;
    if (stalledMs >= stallMsMax) return `nothing of it could be sent for ${formatAge(stallMsMax)}`;

    const isDiskHelping = this.#disk === 'writing' && nowMs - this.#receivedAtMs < BEHIND_MS_MAX;
    const isDiskComing = this.#disk === 'untried' || this.#disk === 'opening';
    if (this.#etcd === 'free' || isDiskComing || isDiskHelping) return null;

    if (this.#cost.share >= CLOSE_SHARE) return 'it had cost etcd half the room below its quota';
    const isBlocked = (this.#cost.blockedMs ?? 0) >= STALL_MS_MAX;
    return isBlocked ? 'the member was blocked, perhaps by a defragmentation that waited for it' : null;
  }

  get #isUrgent(): boolean {
    return this.#cost.share >= HURRY_SHARE || this.#cost.blockedMs !== null;
  }

  get #lateMs(): number {
    const nowMs = this.#clock.monotonicMs();
    return this.#behindMs + nowMs - (this.#handedAtMs ?? nowMs);
  }

  async #tryDisk(): Promise<void> {
    const { createSnapshotFile, status } = this.#options;
    this.#disk = createSnapshotFile === undefined ? 'done' : 'opening';
    if (createSnapshotFile === undefined) return;

    const creating = createSnapshotFile(Math.max(0, status.dbSizeBytes - this.#receivedBytes));
    try {
      const file = await withDeadline(this.#clock, CREATE_MS_MAX, this.#ended, () => creating);
      this.#startWriting(new LocalSnapshot(file));
    } catch (error) {
      this.#disk = 'done';
      this.#diskProblem = describeError(error);
      creating.then((late) => late.remove()).catch(() => undefined);
    }
  }

  #diskError(): ArchiveStoreError {
    return new ArchiveStoreError('full', `the local disk cannot take the snapshot: ${this.#diskProblem}`);
  }

  #startWriting(file: LocalSnapshot): void {
    this.#file = file;
    this.#disk = 'writing';
    this.#receivedAtMs = this.#clock.monotonicMs();
    this.#saving = this.#writeRest(file).finally(() => {
      this.#disk = 'done';
    });

    // The reader gets the error, unless it has stopped reading.
    this.#saving.catch(() => undefined);
  }

  async #writeRest(file: LocalSnapshot): Promise<Overflow> {
    for (;;) {
      const { done, value: chunk } = await this.#chunks.next();
      if (done === true) return { file, refused: null };

      try {
        await file.append(Buffer.concat(chunk.parts));
      } catch (error) {
        this.#diskProblem = describeError(error);
        return { file, refused: chunk };
      }
    }
  }
}

/** Only the last chunk is smaller than `CHUNK_BYTES`. */
async function nextChunk(messages: AsyncIterator<Uint8Array>): Promise<Chunk> {
  const parts: Uint8Array[] = [];
  let sizeBytes = 0;

  while (sizeBytes < CHUNK_BYTES) {
    const { done, value } = await messages.next();
    if (done === true) break;

    parts.push(value);
    sizeBytes += value.byteLength;
  }
  return { parts, sizeBytes };
}
