import {
  type LogBounds,
  logPrefix,
  type Pack,
  packKey,
  packOf,
  packRangeOf,
  packsPrefix,
  segmentKey,
  sequenceOf,
} from '../format/object-keys.ts';
import { PAGE_KEYS_MAX } from '../store/store-port.ts';
import type { Archive, Epoch } from './archive.ts';

/*
 * Says which segments exist, without reading them. A segment moves from a loose object into a pack, and never back. So
 * a segment is missing only if the packs lack it in a listing that is later than that of the loose objects.
 */

/** Returns the first `count` loose segments from `first` on. */
export async function loosePage(
  { store }: Archive,
  { document: { epoch } }: Pick<Epoch, 'document'>,
  { first, count }: { readonly first: number; readonly count: number },
  signal: AbortSignal,
): Promise<readonly number[]> {
  const found: number[] = [];
  const after = segmentKey(epoch, first - 1);
  for await (const { key } of store.list(logPrefix(epoch), { after, expected: count, signal })) {
    const sequence = sequenceOf(key);
    if (sequence !== null && key === segmentKey(epoch, sequence) && found.push(sequence) === count) break;
  }
  return found;
}

/** Yields the loose segments from `first` on. Lists several pages at once until it has reached `last`. */
export async function* looseFrom(
  archive: Archive,
  epoch: Epoch,
  { first, last }: LogBounds,
  signal: AbortSignal,
): AsyncGenerator<number, void, undefined> {
  const count = PAGE_KEYS_MAX;
  for (let [next, length] = [first, 1]; ; ) {
    const start = next;
    const pages = Array.from({ length }, (_, at) =>
      loosePage(archive, epoch, { first: start + at * count, count }, signal),
    );
    for (const page of await Promise.all(pages)) {
      yield* page.filter((sequence) => sequence >= next);
      if (page.length < count) return;
      next = Math.max(next, (page.at(-1) ?? 0) + 1);
    }
    const wanted = next === start + length * count ? Math.floor((last - next) / count) : 1;
    length = Math.max(1, Math.min(wanted, archive.store.capabilities.callsAtOnce));
  }
}

/** Yields the packs that hold `first` or a later segment. */
export async function* packsFrom(
  { store }: Archive,
  { document: { epoch } }: Pick<Epoch, 'document'>,
  first: number,
  signal: AbortSignal,
): AsyncGenerator<Pack, void, undefined> {
  const after = packKey(epoch, { first: packRangeOf(first).first, last: 0 });
  for await (const { key } of store.list(packsPrefix(epoch), { after, expected: 16, signal })) {
    const pack = packOf(key);
    if (pack !== null && pack.last >= first) yield pack;
  }
}

/** Returns the pack that holds `first`, otherwise the next one, or `null`. */
export async function packFrom(
  archive: Archive,
  epoch: Pick<Epoch, 'document'>,
  first: number,
  signal: AbortSignal,
): Promise<Pack | null> {
  for await (const pack of packsFrom(archive, epoch, first, signal)) return pack;
  return null;
}

/** Returns `first` if that segment exists, otherwise the next one that does, or `null`. */
export async function segmentFrom(
  archive: Archive,
  epoch: Pick<Epoch, 'document'>,
  first: number,
  signal: AbortSignal,
): Promise<number | null> {
  const [loose = null] = await loosePage(archive, epoch, { first, count: 1 }, signal);
  const pack = loose === first ? null : await packFrom(archive, epoch, first, signal);
  return pack === null ? loose : Math.max(first, Math.min(pack.first, loose ?? pack.first));
}

/** Yields the runs of missing segments that begin within `bounds`, and that a segment follows. */
export async function* missingWithin(
  archive: Archive,
  epoch: Epoch,
  bounds: LogBounds,
  signal: AbortSignal,
): AsyncGenerator<LogBounds, void, undefined> {
  const loose = looseFrom(archive, epoch, bounds, signal);
  let packs: AsyncGenerator<Pack, void, undefined> | null = null;
  let nextLoose = 0;
  try {
    for (let next = bounds.first; next <= bounds.last; ) {
      while (nextLoose < next) nextLoose = (await loose.next()).value ?? Number.POSITIVE_INFINITY;
      if (nextLoose === next) {
        next += 1;
        continue;
      }
      let pack = (await packs?.next())?.value;
      if (pack === undefined || pack.first > next) {
        await packs?.return();
        packs = packsFrom(archive, epoch, next, signal);
        pack = (await packs.next()).value;
      }
      const following = Math.min(nextLoose, pack?.first ?? nextLoose);
      if (following === Number.POSITIVE_INFINITY) return;
      if (following > next) yield { first: next, last: following - 1 };
      next = pack?.first === following ? Math.max(next, pack.last + 1) : following;
    }
  } finally {
    await packs?.return();
  }
}
