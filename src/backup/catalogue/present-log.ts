import { hasCode } from '../../base/errors.ts';
import { laterOf } from '../backend/revision-key.ts';
import { isDamage } from '../errors.ts';
import {
  type LogBounds,
  logPrefix,
  type Pack,
  packOf,
  segmentKey,
  sequenceOf,
} from '../format/object-keys.ts';
import { decodeIndex, indexBytesOf } from '../format/pack.ts';
import type { Archive, Epoch } from '../log/archive.ts';
import { packsFrom, segmentFrom } from '../log/log-listing.ts';
import { segmentOf } from '../log/log-search.ts';
import { headerOf, segmentItems, sizeOf } from '../log/log-segments.ts';
import { remembering } from '../log/segment-bytes.ts';
import { isNotFound, type ListedObject, readRange } from '../store/store-port.ts';
import { whyUnread } from '../store/unreadable-parts.ts';
import type { FoundLoss } from './losses.ts';

/** A loose segment or a pack. */
interface LogObject extends LogBounds, ListedObject {
  /** Set if only a reading can show that it is whole. */
  readonly isDoubtful: boolean;
}

/**
 * Checks the log after one full backup. Its cost depends on that stretch alone.
 *
 * Only the next segment's header says where a segment must end. So an object is read once, and again if its size changes.
 * A bucket bills each read, but shows when an object was stored: one that is older than its successor was not rewritten.
 */
export class PresentLog {
  readonly epoch: Epoch;
  readonly afterRevision: bigint;
  #first: number | undefined;
  readonly #known = new Map<string, { readonly sizeBytes: number | null; readonly loss: FoundLoss | null }>();

  constructor(epoch: Epoch, afterRevision: bigint) {
    this.epoch = epoch;
    this.afterRevision = afterRevision;
  }

  /**
   * Returns the objects that are cut short.
   * @param last the segment in which the log ends. It may still grow, so the caller checks it
   */
  async findTruncated(archive: Archive, last: number, signal: AbortSignal): Promise<readonly FoundLoss[]> {
    this.#first ??= await this.#findFirst(archive, last, signal);
    return await this.#truncatedAmong(
      archive,
      await listObjects(archive, this.epoch, this.#first, signal),
      last,
      signal,
    );
  }

  /** Says whether the log still leads to `revision`, with two listings. If it may not, a survey finds out more. */
  async leadsTo(archive: Archive, revision: bigint, signal: AbortSignal): Promise<boolean> {
    if (this.#first === undefined) return revision <= this.afterRevision;
    const objects = await listObjects(archive, this.epoch, this.#first, signal);

    let last = this.#first - 1;
    for (const object of objects) {
      if (object.first > last + 1) return false;
      last = Math.max(last, object.last);
    }
    if ((await this.#truncatedAmong(archive, objects, last, signal)).length > 0) return false;

    let end = this.afterRevision;
    try {
      for await (const { lastRevision } of segmentItems(archive, this.epoch, last, signal))
        end = laterOf(end, lastRevision);
    } catch (error) {
      if (!isDamage(error) && !hasCode(error, 'missing')) throw error;
    }
    return end >= revision;
  }

  async #truncatedAmong(
    archive: Archive,
    objects: readonly LogObject[],
    last: number,
    signal: AbortSignal,
  ): Promise<readonly FoundLoss[]> {
    const truncated: FoundLoss[] = [];
    for (const object of objects) {
      const loss = object.last < last ? await this.#lossOf(archive, object, signal) : null;
      if (loss !== null) truncated.push(loss);
    }

    const keys = new Set(objects.map(({ key }) => key));
    for (const key of this.#known.keys()) if (!keys.has(key)) this.#known.delete(key);
    return truncated;
  }

  async #findFirst(archive: Archive, last: number, signal: AbortSignal): Promise<number> {
    const first = Math.min(last, (await segmentFrom(archive, this.epoch, 1, signal)) ?? last);
    return await segmentOf(
      archive,
      remembering(this.epoch),
      { first, last },
      this.afterRevision + 1n,
      signal,
    );
  }

  async #lossOf(archive: Archive, object: LogObject, signal: AbortSignal): Promise<FoundLoss | null> {
    const sizeBytes = object.sizeBytes ?? (await sizeOf(archive, object.key, signal));
    const known = this.#known.get(object.key);
    if (known?.sizeBytes === sizeBytes) return known.loss;

    const isRead = object.isDoubtful || known !== undefined;
    const pack = packOf(object.key);
    const isCut =
      isRead &&
      (await (pack === null
        ? this.#isSegmentCut(archive, object.last, signal)
        : isPackCut(archive, pack, signal)));
    const loss = isCut ? this.#truncation(object.key) : null;
    if (whyUnread(archive.store, object.key) !== undefined) return null;

    this.#known.set(object.key, { sizeBytes, loss });
    return loss;
  }

  async #isSegmentCut(archive: Archive, sequence: number, signal: AbortSignal): Promise<boolean> {
    const { epoch, afterRevision } = this;
    const end = (await headerOf(archive, epoch, sequence + 1, signal))?.previous;
    // A takeover's empty segment may be skipped. A segment that ends with the full backup is not needed.
    if (end?.sequence !== sequence || BigInt(end.lastRevision) <= afterRevision) return false;

    try {
      const stops = new Set([BigInt(end.lastRevision)]);
      for await (const { hash } of segmentItems(archive, epoch, sequence, signal, { stops }))
        if (hash === end.hash) return false;
    } catch (error) {
      if (hasCode(error, 'missing')) return false;
      if (!isDamage(error)) throw error;
    }
    return true;
  }

  #truncation(key: string): FoundLoss {
    const problem = `${key} is cut short or damaged`;
    const { epoch } = this.epoch.document;
    return { object: key, problem, epoch, revision: String(this.afterRevision), lasts: true };
  }
}

/** A pack's index says where it must end. */
async function isPackCut(archive: Archive, pack: Pack, signal: AbortSignal): Promise<boolean> {
  const { store } = archive;
  try {
    const index = await readRange(store, pack.key, { offset: 0, length: indexBytesOf(pack) }, signal);
    const { offset = 0, length = 1 } = decodeIndex(pack, index).at(-1) ?? {};

    await readRange(store, pack.key, { offset: offset + length - 1, length: 1 }, signal);
    return false;
  } catch (error) {
    if (!isNotFound(error) && !isDamage(error)) throw error;
    return (await sizeOf(archive, pack.key, signal)) !== null;
  }
}

/** Lists the packs last, because a segment is deleted only after its pack is there. A pack wins over a loose segment. */
async function listObjects(
  archive: Archive,
  epoch: Epoch,
  firstSegment: number,
  signal: AbortSignal,
): Promise<readonly LogObject[]> {
  const number = epoch.document.epoch;
  const after = segmentKey(number, firstSegment - 1);
  const listed = await Array.fromAsync(archive.store.list(logPrefix(number), { after, signal }));
  const packs = await Array.fromAsync(packsFrom(archive, epoch, firstSegment, signal));

  const loose = listed.flatMap((object, at): readonly LogObject[] => {
    const sequence = sequenceOf(object.key);
    if (sequence === null || object.key !== segmentKey(number, sequence)) return [];
    if (packs.some(({ first, last }) => first <= sequence && sequence <= last)) return [];

    const isInOrder = (object.storedAtMs ?? Number.NaN) <= (listed[at + 1]?.storedAtMs ?? Number.NaN);
    return [{ ...object, first: sequence, last: sequence, isDoubtful: !isInOrder }];
  });

  const objects = [...loose, ...packs.map((pack) => ({ ...pack, isDoubtful: true }))];
  return objects.sort((one, other) => one.first - other.first);
}
