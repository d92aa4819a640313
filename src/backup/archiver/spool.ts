import { describeError } from '../../base/errors.ts';
import type { Logger } from '../../base/ports.ts';
import { ArchiveError } from '../errors.ts';
import { batchSizeBytes } from '../format/batch.ts';
import { createSegmentEncoder, readUnjoined, type SegmentEncoder } from '../format/segment.ts';
import type { SegmentItem } from '../format/segment-items.ts';
import { type HeaderAuthor, laterOf, newSegmentHeader } from '../log/log-segments.ts';
import type { LogEntry } from '../log/log-writer.ts';
import { type ArchiveStore, ArchiveStoreError, type GrowingObject } from '../store/store-port.ts';

export interface SpoolStorage {
  /** A dedicated local store that supports appending. The store is encrypted if the archive is encrypted. */
  readonly store: ArchiveStore;
  readonly bytesMax: number;
  /** Keeps the `Bookmark`. It is a store apart, because the spool is empty while the archive is up to date. */
  readonly bookmarks?: ArchiveStore | undefined;
}

export interface SpoolOptions extends HeaderAuthor {
  /** Given by a writer without the lock, for the first of its files. See `Stretch.joinsAfter`. */
  readonly unlocked?: { readonly joinsAfter: bigint; readonly isRaisedByGap: boolean };
  readonly storage: SpoolStorage;
  readonly logger: Logger;
}

export interface SpoolFile {
  readonly key: string;
  /** When the file's first batch was received, or `null` if the file contains no batch yet. */
  atMs: number | null;
  /** The file size, excluding any partially written entry. */
  sizeBytes: number;
}

/** The size before compression at which a spool file is rotated. Each file is deleted as soon as it has been read. */
const FILE_BYTES_MAX = 16 * 1024 * 1024;
/** Extra bytes for file overhead. They count towards an entry's size when checking whether the spool has room. */
const FILE_ROOM_BYTES = 4096;

interface OpenFile {
  readonly file: SpoolFile;
  readonly encoder: SegmentEncoder;
  readonly object: GrowingObject;
}

/**
 * An on-disk queue for entries that cannot be written to the archive store yet. Spool files use the log segment format,
 * so every byte is verified on read. Use `openSpool` to create an instance.
 */
export class Spool {
  /** The sizes of the files that are not in the queue, by name. Whoever deletes such a file takes it off this list. */
  readonly kept = new Map<string, number>();
  readonly #options: SpoolOptions;
  /** The spool files, oldest first. */
  readonly #files: SpoolFile[];
  #lastRevision: bigint | null;
  #nextNumber: number;
  #joinsAfter: bigint | undefined;
  #writing: OpenFile | null = null;
  /** The reader for the oldest file. */
  #reading: AsyncGenerator<SegmentItem, void, undefined> | null = null;
  #readBytes = 0;
  #head: LogEntry | null = null;

  /** Resumes from the files left by a previous archiver. `lastRevision` is the newest revision in the queued ones. */
  constructor(
    options: SpoolOptions,
    { queued, kept }: Readonly<Record<'queued' | 'kept', readonly SpoolFile[]>>,
    lastRevision: bigint | null,
  ) {
    this.#options = options;
    this.#files = [...queued];
    this.#lastRevision = lastRevision;
    this.#joinsAfter = options.unlocked?.joinsAfter;
    this.#nextNumber = Math.max(Number(queued.at(-1)?.key ?? 0), Number(kept.at(-1)?.key ?? 0)) + 1;
    for (const { key, sizeBytes } of kept) this.kept.set(key, sizeBytes);
  }

  get sizeBytes(): number {
    return this.#files.reduce((sum, file) => sum + file.sizeBytes, 0);
  }

  /** The wall-clock arrival time of the oldest revision, or `null` if no revision is spooled. */
  get oldestAtMs(): number | null {
    if (this.#head?.kind === 'batch') return this.#head.batch.atMs;
    return this.#files.find(({ atMs }) => atMs !== null)?.atMs ?? null;
  }

  /** The newest revision in the spool, or `null` if the spool is empty. */
  get lastRevision(): bigint | null {
    return this.#lastRevision;
  }

  /**
   * Appends an entry, or returns `false` if the spool is full. On an `ArchiveStoreError`, the entry is not added.
   * @param before the last revision before the entry
   */
  async add(entry: LogEntry, before: bigint): Promise<boolean> {
    const entryBytes = entry.kind === 'batch' ? batchSizeBytes(entry.batch) : 0;
    const usedBytes = [...this.kept.values()].reduce((sum, bytes) => sum + bytes, this.sizeBytes);
    if (usedBytes + entryBytes + FILE_ROOM_BYTES > this.#options.storage.bytesMax) return false;
    // A gap requires a new file because gaps are recorded in the file header.
    const isFull = (this.#writing?.encoder.weightBytes ?? 0) >= FILE_BYTES_MAX;
    if (isFull || entry.kind === 'gap') await this.#closeFile();
    const { file, encoder } =
      this.#writing === null
        ? await this.#beginFile(entry, before)
        : await this.#append(this.#writing, entry);
    if (entry.kind === 'batch') file.atMs ??= entry.batch.atMs;
    this.#lastRevision = encoder.lastRevision;
    return true;
  }

  /**
   * Returns the oldest entry without removing it, or `null` if the spool is empty. Rejects if the files are unreadable,
   * in which case the caller must clear the spool.
   */
  async peek(signal: AbortSignal): Promise<LogEntry | null> {
    for (let [file] = this.#files; this.#head === null && file !== undefined; [file] = this.#files) {
      this.#head = entryOf(await this.#nextItem(file, signal));
    }
    return this.#head;
  }

  /** Removes the entry that {@link peek} last returned. */
  drop(): void {
    this.#head = null;
  }

  /** Empties the queue, but keeps its files. They may be readable later, and be the last copy by then. */
  async clear(): Promise<void> {
    await this.close();
    [this.#head, this.#lastRevision] = [null, null];
    for (const { key, sizeBytes } of this.#files.splice(0)) this.kept.set(key, sizeBytes);
  }

  /** Closes the spool without deleting its files. The spool must not be used afterwards. */
  async close(): Promise<void> {
    await this.#closeFile();
    await this.#reading?.return().catch(() => undefined);
    [this.#reading, this.#readBytes] = [null, 0];
  }

  async #beginFile(entry: LogEntry, before: bigint): Promise<OpenFile> {
    const { epoch, storage, unlocked } = this.#options;
    const { growing } = storage.store;
    if (growing === null)
      throw new ArchiveStoreError(
        'unsuitable',
        'the spool requires storage that supports appending to files',
      );
    const gap = entry.kind === 'gap' ? entry.gap : null;
    if (unlocked?.isRaisedByGap) this.#joinsAfter = laterOf(this.#joinsAfter ?? 0n, gap);

    const sequence = this.#nextNumber;
    this.#nextNumber += 1;
    const header = newSegmentHeader(this.#options, {
      sequence,
      previous: { sequence: sequence - 1, hash: epoch.hash, lastRevision: before },
      gap,
      base: this.#joinsAfter ?? before,
      lineage: null,
    });
    const encoder = createSegmentEncoder(header);
    const bytes = Buffer.concat([encoder.begin(), encode(encoder, entry)]);
    const key = String(sequence).padStart(10, '0');
    try {
      const object = await growing.create(key, bytes, NEVER);
      this.#writing = { encoder, object, file: { key, atMs: null, sizeBytes: bytes.byteLength } };
      this.#files.push(this.#writing.file);
      return this.#writing;
    } catch (error) {
      if (!(error instanceof ArchiveStoreError && error.code === 'exists')) await this.#remove(key);
      throw error;
    }
  }

  async #append(open: OpenFile, entry: LogEntry): Promise<OpenFile> {
    const bytes = encode(open.encoder, entry);
    try {
      await open.object.append(bytes);
    } catch (error) {
      // The failed write may have left a partial entry. Close the file, so that the next entry goes to a new file.
      // Readers never see the partial entry, because they stop at `sizeBytes`.
      await this.#closeFile();
      throw error;
    }
    open.file.sizeBytes += bytes.byteLength;
    return open;
  }

  async #closeFile(): Promise<void> {
    const open = this.#writing;
    this.#writing = null;
    // This frees the compressor. A spool file needs no end frame.
    open?.encoder.end(0);
    await open?.object.close().catch(() => undefined);
  }

  /** Reads the next item from the oldest file. At the end of the file, deletes the file and returns `null`. */
  async #nextItem(file: SpoolFile, signal: AbortSignal): Promise<SegmentItem | null> {
    const { store } = this.#options.storage;
    // Stop appending to the file before reading it.
    if (this.#writing?.file === file) await this.#closeFile();
    const range = { offset: 0, length: file.sizeBytes };
    this.#reading ??= readUnjoined(file.key, store.read(file.key, { range, signal }));
    const { done, value } = await this.#reading.next();
    if (done !== true) {
      this.#readBytes = value.sizeBytes;
      return value;
    }
    if (this.#readBytes !== file.sizeBytes) {
      throw new ArchiveError('corrupt', `${file.key} in ${store.place} has changed since it was written`);
    }
    [this.#reading, this.#readBytes] = [null, 0];
    this.#files.shift();
    if (this.#files.length === 0) this.#lastRevision = null;
    await this.#remove(file.key);
    return null;
  }

  async #remove(key: string): Promise<void> {
    const { storage, logger } = this.#options;
    await storage.store.remove(key, NEVER).catch((error: unknown) => {
      logger.debug('failed to remove a spool file', { problem: describeError(error) });
    });
  }
}

/** A signal that never aborts. Spool writes use it because they are fast and must complete even during shutdown. */
const NEVER = new AbortController().signal;

function encode(encoder: SegmentEncoder, entry: LogEntry): Buffer {
  if (entry.kind === 'batch') return encoder.batch(entry.batch);
  // Encode nothing for a gap, because gaps are stored in the file header.
  return entry.kind === 'proof' ? encoder.proof(entry.proof) : Buffer.alloc(0);
}

function entryOf(item: SegmentItem | null): LogEntry | null {
  if (item?.kind === 'batch' || item?.kind === 'proof') return item;
  const gap = item?.kind === 'header' ? item.header.gap : null;
  return gap === null ? null : { kind: 'gap', gap };
}
