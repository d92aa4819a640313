import { buffer } from 'node:stream/consumers';
import type { Clock } from '../../base/ports.ts';
import type { SegmentHeader } from '../format/documents.ts';
import { logPrefix, segmentKey } from '../format/object-keys.ts';
import { createSegmentEncoder, type SegmentEncoder } from '../format/segment.ts';
import { type Archive, type Epoch, lineageOf } from '../log/archive.ts';
import { findLogEnd } from '../log/log-end.ts';
import { laterOf, newSegmentHeader } from '../log/log-segments.ts';
import { type ArchiveStore, ArchiveStoreError } from '../store/store-port.ts';
import { belongsTo, gapBefore, mayJoin, type Stretch } from './spool-files.ts';

interface AddedSegment {
  readonly header: SegmentHeader;
  readonly stretch: Stretch;
  readonly sizeBytes: number;
}

/**
 * Returns the archive as it would be if the waiting stretches had been stored, or `archive` if they add nothing. Each
 * becomes a segment that is encoded when it is read. So a member can recover from the spool, and nothing
 * needs room or the right to write.
 */
export async function withWaiting(
  { archive, epoch, clock }: { readonly archive: Archive; readonly epoch: Epoch; readonly clock: Clock },
  waiting: readonly Stretch[],
  signal: AbortSignal,
): Promise<Archive> {
  const stretches = waiting
    .filter((stretch) => belongsTo(epoch, stretch))
    .toSorted((one, other) => Number(one.after - other.after));
  if (stretches.length === 0) return archive;
  const end = await findLogEnd(archive, epoch, signal);
  const author = { archive, epoch, clock, generation: end.header?.generation ?? 1, writer: 'spool' };
  const lineage = lineageOf(archive, epoch);
  const added = new Map<string, AddedSegment>();
  let previous = end.position;
  let base = BigInt(end.header?.base ?? previous.lastRevision);
  for (const stretch of stretches) {
    if (!mayJoin(stretch, previous.lastRevision)) continue;
    const gap = gapBefore(stretch, previous.lastRevision);
    if (gap === null && stretch.last <= previous.lastRevision) continue;
    const sequence = end.nextSequence + added.size;
    base = laterOf(base, gap);
    const header = newSegmentHeader(author, { sequence, previous, gap, base, lineage });
    const encoder = createSegmentEncoder(header);
    let sizeBytes = 0;
    for await (const part of encoded(encoder, stretch, signal)) sizeBytes += part.byteLength;
    added.set(segmentKey(header.epoch, sequence), { header, stretch, sizeBytes });
    previous = { sequence, hash: encoder.hash, lastRevision: encoder.lastRevision };
  }
  if (added.size === 0) return archive;
  const { epoch: number } = epoch.document;
  // The store may take writes again at any moment, and its next segments have the same names.
  const isHidden = (key: string): boolean =>
    key.startsWith(logPrefix(number)) && key >= segmentKey(number, end.nextSequence);
  return { ...archive, store: overlaid(archive.store, added, isHidden) };
}

async function* encoded(
  encoder: SegmentEncoder,
  stretch: Stretch,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, undefined> {
  yield encoder.begin();
  for await (const entry of stretch.entries(signal)) {
    if (entry.kind === 'proof') yield encoder.proof(entry.proof);
    if (entry.kind !== 'batch') continue;
    const revisions = entry.batch.revisions.filter(({ revision }) => revision > encoder.lastRevision);
    if (revisions.length > 0) yield encoder.batch({ ...entry.batch, revisions });
  }
  yield encoder.end(encoder.header.createdAtMs);
}

function overlaid(
  store: ArchiveStore,
  added: ReadonlyMap<string, AddedSegment>,
  isHidden: (key: string) => boolean,
): ArchiveStore {
  return {
    ...store,
    head: async (key, signal) => {
      const sizeBytes = added.get(key)?.sizeBytes;
      if (sizeBytes !== undefined) return { key, sizeBytes };
      return isHidden(key) ? null : await store.head(key, signal);
    },
    async *read(key, options) {
      if (!isHidden(key)) return yield* store.read(key, options);
      const [segment, { range, signal }] = [added.get(key), options];
      if (segment === undefined) throw new ArchiveStoreError('not-found', `${key} does not exist`);
      const parts = encoded(createSegmentEncoder(segment.header), segment.stretch, signal);
      if (range === undefined) yield* parts;
      else yield (await buffer(parts)).subarray(range.offset, range.offset + range.length);
    },
    async *list(prefix, options) {
      const own = [...added.keys()]
        .filter((key) => key.startsWith(prefix) && key > (options.after ?? ''))
        .map((key) => ({ key, sizeBytes: added.get(key)?.sizeBytes }));
      for await (const object of store.list(prefix, options)) {
        if (object.key >= (own[0]?.key ?? '')) yield* own.splice(0);
        if (!isHidden(object.key)) yield object;
      }
      yield* own;
    },
  };
}
