import { mapAhead } from '../../base/map-ahead.ts';
import { isDamage } from '../errors.ts';
import {
  type LogBounds,
  PACK_SEGMENTS,
  type Pack,
  packKey,
  packRangeOf,
  segmentKey,
} from '../format/object-keys.ts';
import { decodeIndex, encodePack, indexBytesOf, PACK_BYTES_MAX, segmentIn } from '../format/pack.ts';
import { readSegment } from '../format/segment.ts';
import type { Archive, Epoch } from '../log/archive.ts';
import { loosePage, packFrom } from '../log/log-listing.ts';
import { firstReadable } from '../log/log-search.ts';
import { headerOf } from '../log/log-segments.ts';
import { NEWEST_SEGMENTS_LOOSE, remembering } from '../log/segment-bytes.ts';
import { ContentReader } from '../store/content-reader.ts';
import { ArchiveStoreError, isNotFound, partsOf, readWhole, removeObjects } from '../store/store-port.ts';

/** A larger segment is worth a request of its own, and stays loose. */
const SEGMENT_BYTES_MAX = 4 * 1024 * 1024;
/** Takeovers leave a few loose segments in a row. Up to this many are not worth reading their pack at each start. */
const LEFT_MAX = 8;
const READS_AT_ONCE = 8;

/**
 * Moves an epoch's loose segments into packs, oldest first. It keeps no state that must survive a crash, and needs no
 * fence: it never deletes a pack, and two packers store the same bytes under the same key. Calls must not overlap.
 */
export class Packer {
  readonly #archive: Archive;
  readonly #epoch: Epoch;
  /** Nothing is left to do before this segment. */
  #next = 1;
  /** The last segment that the last step has seen. */
  reached = 0;

  constructor(archive: Archive, epoch: Epoch) {
    this.#archive = archive;
    this.#epoch = epoch;
  }

  get packedUpTo(): number {
    return Math.max(0, packRangeOf(this.#next).first - 1);
  }

  /** There is no work until the log has reached this segment. */
  get dueAt(): number {
    return packRangeOf(this.#next).last + NEWEST_SEGMENTS_LOOSE;
  }

  /**
   * Makes or finishes one pack, and returns whether there may be more to do. Rejects with an `ArchiveError`
   * (`corrupt`) if the store does not keep a new pack intact. Nothing is deleted then.
   */
  async step(signal: AbortSignal): Promise<boolean> {
    const [archive, epoch] = [this.#archive, this.#epoch];
    const count = PACK_SEGMENTS + NEWEST_SEGMENTS_LOOSE;
    const loose = await loosePage(archive, epoch, { first: this.#next, count }, signal);
    this.reached = loose.at(-1) ?? this.reached;
    const first = loose.find((sequence, at) => loose[at + LEFT_MAX] === sequence + LEFT_MAX);
    this.#next = first ?? loose.at(-LEFT_MAX) ?? this.#next;
    if (first === undefined || this.reached < this.dueAt) return loose.length === count;
    const found = await packFrom(archive, epoch, first, signal);
    const pack = found !== null && found.first <= first ? found : await this.#make(first, found, signal);
    if (pack === null) return true;
    const segments = await this.#readBack(pack, signal).catch(async (error: unknown) => {
      if (!isDamage(error)) throw error;
      return await this.#repair(pack, signal);
    });
    const dispensable = await this.#withoutFences(pack, segments, signal);
    const keys = loose.filter((sequence) => dispensable.has(sequence)).map(this.#keyOf);
    for await (const _ of removeObjects(archive.store, keys, signal));
    this.#next = pack.last + 1;
    return true;
  }

  readonly #keyOf = (sequence: number): string => segmentKey(this.#epoch.document.epoch, sequence);

  /** Returns the new pack once a listing shows it, as it would to a reader, or `null` if none was made. */
  async #make(first: number, following: Pack | null, signal: AbortSignal): Promise<Pack | null> {
    const listed = (): Promise<Pack | null> => packFrom(this.#archive, this.#epoch, first, signal);
    const last = Math.min(packRangeOf(first).last, (following?.first ?? Number.POSITIVE_INFINITY) - 1);
    const segments = await this.#readLoose({ first, last }, signal);
    // If another packer was quicker, a writer that slept may have put something else in the place of a segment.
    if ((await listed())?.key !== following?.key) return null;
    if (segments.length === 0) {
      const readable = await firstReadable(this.#archive, this.#epoch, { first: first + 1, last }, signal);
      this.#next = readable?.sequence ?? last + 1;
      return null;
    }
    const { store } = this.#archive;
    const key = packKey(this.#epoch.document.epoch, { first, last: first + segments.length - 1 });
    await store.put(key, encodePack(key, segments), { ifAbsent: true, signal }).catch((error: unknown) => {
      if (!(error instanceof ArchiveStoreError && error.code === 'exists')) throw error;
    });
    const pack = await listed();
    if (pack !== null && pack.first <= first) return pack;
    throw new ArchiveStoreError('unavailable', `${store.place} does not list ${key}, which it has stored`);
  }

  /** Stores a damaged pack again if all its segments are still loose. Returns what the pack is then known to hold. */
  async #repair(pack: Pack, signal: AbortSignal): Promise<readonly Buffer[]> {
    const segments = await this.#readLoose(pack, signal);
    if (pack.first + segments.length <= pack.last) return [];
    await this.#archive.store.put(pack.key, encodePack(pack.key, segments), { ifAbsent: false, signal });
    return await this.#readBack(pack, signal);
  }

  /** Reads and checks as many segments as fit into a pack. Stops before one that is missing, damaged or large. */
  async #readLoose({ first, last }: LogBounds, signal: AbortSignal): Promise<readonly Buffer[]> {
    const read = async (key: string): Promise<Buffer | null> => {
      const content = new ContentReader(this.#archive.store.read(key, { signal }));
      try {
        const bytes = Buffer.from(await content.read(SEGMENT_BYTES_MAX));
        const items = await Array.fromAsync(readSegment(key, partsOf(bytes)));
        const isWhole = bytes.byteLength < SEGMENT_BYTES_MAX && items.at(-1)?.kind === 'end';
        return isWhole ? bytes : null;
      } catch (error) {
        if (isDamage(error) || isNotFound(error)) return null;
        throw error;
      } finally {
        await content.close();
      }
    };
    const keys = Array.from({ length: last - first + 1 }, (_, at) => this.#keyOf(first + at));
    const segments: Buffer[] = [];
    let sizeBytes = 0;
    for await (const bytes of mapAhead(keys, READS_AT_ONCE, read)) {
      sizeBytes += bytes?.byteLength ?? 0;
      if (bytes === null || sizeBytes > PACK_BYTES_MAX) break;
      segments.push(bytes);
    }
    return segments;
  }

  async #readBack(pack: Pack, signal: AbortSignal): Promise<readonly Buffer[]> {
    const bytesMax = indexBytesOf(pack) + PACK_BYTES_MAX;
    const bytes = await readWhole(this.#archive.store, pack.key, { bytesMax, signal });
    return decodeIndex(pack, bytes).map((entry) => segmentIn(pack, entry, bytes));
  }

  /**
   * Returns the segments whose numbers no writer will try again. A replaced writer tries the takeover's number, or that
   * of its own last segment if the answer was lost. Only an object in that place stops it.
   */
  async #withoutFences(
    pack: Pack,
    segments: readonly Buffer[],
    signal: AbortSignal,
  ): Promise<ReadonlySet<number>> {
    const epoch = remembering(this.#epoch);
    const writers = [(await headerOf(this.#archive, epoch, pack.first - 1, signal))?.writer];
    for (const bytes of segments) {
      const { value } = await readSegment(pack.key, partsOf(bytes)).next();
      writers.push(value?.kind === 'header' ? value.header.writer : undefined);
    }
    writers.push((await headerOf(this.#archive, epoch, pack.last + 1, signal))?.writer);
    const isWithin = (at: number): boolean => new Set(writers.slice(at, at + 3)).size === 1;
    return new Set(segments.flatMap((_, at) => (isWithin(at) ? pack.first + at : [])));
  }
}
