import { hasCode } from '../../base/errors.ts';
import { isDamage } from '../errors.ts';
import { type LogBounds, logPrefix, segmentKey, sequenceOf } from '../format/object-keys.ts';
import type { Archive, Epoch } from '../log/archive.ts';
import { packsFrom, segmentFrom } from '../log/log-listing.ts';
import { segmentOf } from '../log/log-search.ts';
import { headerOf, segmentItems, sizeOf } from '../log/log-segments.ts';
import { remembering } from '../log/segment-bytes.ts';
import type { ListedObject } from '../store/store-port.ts';
import { whyUnread } from '../store/unreadable-parts.ts';
import type { FoundLoss } from './losses.ts';

/** A loose segment or a pack. */
interface LogObject extends LogBounds, ListedObject {
  /** Set if only a reading can show that it is whole. */
  readonly isDoubtful: boolean;
}

export interface PresentLogCheck {
  /** Whether every segment is listed. A survey says what a missing one costs. */
  readonly isListed: boolean;
  readonly truncated: readonly FoundLoss[];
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

  /** @param last the segment in which the log ends. It may still grow, so the caller checks it */
  async check(archive: Archive, last: number, signal: AbortSignal): Promise<PresentLogCheck> {
    this.#first ??= await this.#findFirst(archive, last, signal);
    const objects = await listObjects(archive, this.epoch, { first: this.#first, last }, signal);

    const truncated: FoundLoss[] = [];
    let next = this.#first;
    for (const object of objects) {
      if (object.first <= next) next = Math.max(next, object.last + 1);

      const loss = object.last < last ? await this.#lossOf(archive, object, signal) : null;
      if (loss !== null) truncated.push(loss);
    }

    const keys = new Set(objects.map(({ key }) => key));
    for (const key of this.#known.keys()) if (!keys.has(key)) this.#known.delete(key);
    return { isListed: next > last, truncated };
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
    const loss = isRead ? await this.#readEnd(archive, object, signal) : null;
    if (whyUnread(archive.store, object.key) !== undefined) return null;

    this.#known.set(object.key, { sizeBytes, loss });
    return loss;
  }

  async #readEnd(archive: Archive, { key, last }: LogObject, signal: AbortSignal): Promise<FoundLoss | null> {
    const { epoch, afterRevision } = this;
    const end = (await headerOf(archive, epoch, last + 1, signal))?.previous;
    // A takeover's empty segment may be skipped. A segment that ends with the full backup is not needed.
    if (end?.sequence !== last || BigInt(end.lastRevision) <= afterRevision) return null;

    try {
      const stops = new Set([BigInt(end.lastRevision)]);
      for await (const { hash } of segmentItems(archive, epoch, last, signal, { stops }))
        if (hash === end.hash) return null;
    } catch (error) {
      if (hasCode(error, 'missing')) return null;
      if (!isDamage(error)) throw error;
    }

    const problem = `${key} is cut short or damaged before its end at revision ${end.lastRevision}`;
    return { object: key, problem, epoch: epoch.document.epoch, revision: end.lastRevision, lasts: true };
  }
}

/** Lists the packs last, because a segment is deleted only after its pack is there. A pack wins over a loose segment. */
async function listObjects(
  archive: Archive,
  epoch: Epoch,
  bounds: LogBounds,
  signal: AbortSignal,
): Promise<readonly LogObject[]> {
  const number = epoch.document.epoch;
  const after = segmentKey(number, bounds.first - 1);
  const listed = await Array.fromAsync(archive.store.list(logPrefix(number), { after, signal }));
  const packs = await Array.fromAsync(packsFrom(archive, epoch, bounds.first, signal));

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
