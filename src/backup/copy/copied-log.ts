import type { Clock, Ids } from '../../base/ports.ts';
import { ARCHIVER_LIMITS } from '../archiver/archiver-limits.ts';
import { ArchiveError, isDamage } from '../errors.ts';
import type { SegmentHeader } from '../format/documents.ts';
import { segmentKey } from '../format/object-keys.ts';
import type { Archive, Epoch } from '../log/archive.ts';
import { findLogEnd } from '../log/log-end.ts';
import { readLog } from '../log/log-reader.ts';
import { headerOf, sizeOf, startOfLog } from '../log/log-segments.ts';
import { type LogEntry, LogWriter } from '../log/log-writer.ts';
import type { PlacedEntry } from './log-entries.ts';

export const WRITER_PREFIX = 'copy-';

export const isCopied = ({ writer }: SegmentHeader): boolean => writer.startsWith(WRITER_PREFIX);

export interface CopiedLogOptions {
  readonly archive: Archive;
  readonly epoch: Epoch;
  readonly clock: Clock;
  readonly ids: Ids;
  /** Given by a writer that has already taken the log over. It then fences nobody who has come since. */
  readonly author?: Pick<SegmentHeader, 'generation' | 'writer'>;
}

/**
 * An epoch's log in the copy. It takes only entries that it lacks, and finds that out from its own content, so nothing
 * else must survive a crash. It is taken over, and any other copier fenced, only once there is something to write.
 */
export class CopiedLog {
  readonly #options: CopiedLogOptions;
  readonly #signal: AbortSignal;
  #writer: LogWriter | null = null;
  #generation = 0;
  /** The last segment, as this copier has found or left it. */
  #segment: { readonly sequence: number; readonly writer: string | undefined } = {
    sequence: 0,
    writer: undefined,
  };
  /** The proofs and gaps that follow the last revision, as JSON. */
  readonly #tail = new Set<string>();
  lastRevision = 0n;
  /** The revision after which the log has no gaps. */
  base = 0n;

  /** @param signal cancels this call and all later ones */
  static async open(options: CopiedLogOptions, signal: AbortSignal): Promise<CopiedLog> {
    const log = new CopiedLog(options, signal);
    await log.#findEnd();
    return log;
  }

  private constructor(options: CopiedLogOptions, signal: AbortSignal) {
    this.#options = options;
    this.#signal = signal;
  }

  /** Rejects with an {@link ArchiveError} (`fenced`) if somebody else has changed the log, or another disk is mounted. */
  async assertUnchanged(): Promise<void> {
    const { archive, epoch } = this.#options;
    const { sequence, writer } = this.#segment;
    const next = await sizeOf(archive, segmentKey(epoch.document.epoch, sequence + 1), this.#signal);
    if (next === null && (await headerOf(archive, epoch, sequence, this.#signal))?.writer === writer) return;
    throw this.#fenced();
  }

  /** Returns the part of an entry that the log lacks, or `null`. */
  missingOf(entry: PlacedEntry): LogEntry | null {
    const { lastRevision } = this;
    if (entry.kind === 'batch') return entry.revision > lastRevision ? entry : null;
    // Only a `lost` gap speaks against revisions that are stored.
    if (entry.kind === 'proof' || entry.gap.reason === 'lost')
      return entry.revision >= lastRevision && !this.#tail.has(noteOf(entry)) ? entry : null;
    if (entry.revision <= lastRevision) return null;
    const isEmpty = lastRevision === startOfLog(this.#options.epoch).lastRevision;
    const reason = isEmpty && entry.gap.reason === 'damaged' ? 'begin' : entry.gap.reason;
    return { kind: 'gap', gap: { ...entry.gap, reason, from: String(lastRevision + 1n) } };
  }

  /** Returns what it has written. After an error, open the log again. */
  async add(entry: PlacedEntry): Promise<LogEntry | null> {
    try {
      return this.missingOf(entry) === null ? null : await this.#write(entry);
    } catch (error) {
      throw error instanceof ArchiveError && error.code === 'fenced' ? this.#fenced() : error;
    }
  }

  #fenced(): ArchiveError {
    return new ArchiveError(
      'fenced',
      `something else has changed the log in ${this.#options.archive.store.place}`,
      {
        hint: 'Check whether another copier or a scheduler writes there.',
      },
    );
  }

  async #write(entry: PlacedEntry): Promise<LogEntry | null> {
    const writer = this.#writer ?? (await this.#takeOver());
    // The copier that was fenced may have added it meanwhile.
    const missing = this.missingOf(entry);
    if (missing === null) return null;
    await writer.writeEntry(missing);
    const { sequence, lastRevision } = writer.position;
    if (lastRevision > this.lastRevision) this.#tail.clear();
    if (missing.kind !== 'batch') this.#tail.add(noteOf(missing));
    [this.lastRevision, this.base, this.#segment] = [
      lastRevision,
      writer.base,
      { ...this.#segment, sequence },
    ];
    return missing;
  }

  /** Never rejects, because a log is whole without the frame that ends a segment. */
  async close(): Promise<void> {
    await this.#writer?.close().catch(() => undefined);
  }

  async #takeOver(): Promise<LogWriter> {
    const author = this.#options.author ?? {
      generation: this.#generation + 1,
      writer: WRITER_PREFIX + this.#options.ids.uuid(),
    };
    this.#writer = await LogWriter.open({ ...ARCHIVER_LIMITS, ...this.#options, ...author }, this.#signal);
    const { sequence, lastRevision } = this.#writer.position;
    await this.#readTail(lastRevision, this.#writer.base);
    this.#segment = { sequence, writer: author.writer };
    return this.#writer;
  }

  async #findEnd(): Promise<void> {
    const { archive, epoch } = this.#options;
    const { position, header, nextSequence } = await findLogEnd(archive, epoch, this.#signal);
    const last = await headerOf(archive, epoch, nextSequence - 1, this.#signal);
    this.#segment = { sequence: nextSequence - 1, writer: last?.writer };
    this.#generation = header?.generation ?? 0;
    await this.#readTail(position.lastRevision, BigInt(header?.base ?? position.lastRevision));
  }

  async #readTail(lastRevision: bigint, base: bigint): Promise<void> {
    const { archive, epoch } = this.#options;
    [this.lastRevision, this.base] = [lastRevision, base];
    this.#tail.clear();
    try {
      for await (const item of readLog(archive, epoch, { from: lastRevision, signal: this.#signal })) {
        if (item.kind === 'batch') this.#tail.clear();
        else if (item.kind === 'proof') this.#tail.add(noteOf(item));
        else if (item.kind === 'segment' && item.header.gap !== null)
          this.#tail.add(noteOf({ kind: 'gap', gap: item.header.gap }));
      }
    } catch (error) {
      // At worst, a proof or a gap is stored twice.
      if (!isDamage(error) && !(error instanceof ArchiveError && error.code === 'missing')) throw error;
    }
  }
}

function noteOf(entry: LogEntry & { readonly kind: 'proof' | 'gap' }): string {
  return JSON.stringify(entry.kind === 'proof' ? entry.proof : entry.gap);
}
