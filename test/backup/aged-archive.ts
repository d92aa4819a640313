import type { Batch } from '../../src/backup/format/batch.ts';
import { PACK_SEGMENTS, packKey, segmentKey } from '../../src/backup/format/object-keys.ts';
import { encodePack } from '../../src/backup/format/pack.ts';
import { createSegmentEncoder } from '../../src/backup/format/segment.ts';
import { type Archive, type Epoch, lineageOf } from '../../src/backup/log/archive.ts';
import { putFull } from '../../src/backup/log/full.ts';
import { newSegmentHeader } from '../../src/backup/log/log-segments.ts';
import { type ArchiveStore, partsOf } from '../../src/backup/store/store-port.ts';
import { Packer } from '../../src/backup/upkeep/packer.ts';
import { eventsOf } from './backend/history-model.ts';
import { CountingBucket } from './counting-bucket.ts';
import { puts, snapshotOf } from './recovery/model-archive.ts';
import { fixedClock, never, sampleArchive, sampleWriter } from './sample-log.ts';

export const DAY_SEGMENTS = 86_400;

export interface Place {
  readonly archive: Archive;
  readonly epoch: Epoch;
}
export interface AgedArchive extends Place {
  readonly bucket: CountingBucket;
  /** The last revision. Each revision was written in the second that has its number. */
  readonly head: number;
  /** The names of the full backups, oldest first. */
  readonly fulls: readonly string[];
}
export interface Age {
  /** Seconds of log that are made on demand. They can be searched and pruned, but are not chained by their hashes. */
  readonly old: number;
  /** Seconds of log that the product's writer and packer store after those. */
  readonly written: number;
  /** Seconds between the newest full backup and the end. */
  readonly tail: number;
  readonly fullEvery: number;
  readonly isPacked: boolean;
  readonly wrap?: (store: ArchiveStore) => ArchiveStore;
}

export const secondOf = (revision: number): Batch => ({
  atMs: 1000 * revision,
  leases: [],
  revisions: eventsOf(puts(revision, revision)),
});

export async function packAll({ archive, epoch }: Place): Promise<void> {
  const packer = new Packer(archive, epoch);
  while (await packer.step(never));
}

export async function fullAt(place: Place, revision: number, atMs = 1000 * revision): Promise<string> {
  const compacted = { scheduled: BigInt(revision), finished: BigInt(revision) };
  const data = partsOf(await snapshotOf(puts(revision, revision), compacted));
  const about = {
    memberId: 'f',
    etcdVersion: '3.6.18',
    revisionAtLeast: '1',
    reason: 'test',
    madeFrom: null,
  };
  const author = { ...place, generation: 1, clock: { ...fixedClock, wallMs: () => atMs } };
  return (await putFull(author, { data, about }, never)).name;
}

/** An archive in a bucket, with one segment a second. */
export async function agedArchive({
  written,
  tail,
  fullEvery,
  isPacked,
  wrap,
  ...age
}: Age): Promise<AgedArchive> {
  const bucket = new CountingBucket();
  const place = await sampleArchive(wrap?.(bucket.store) ?? bucket.store, 'a1', isPacked ? 3 : 2);
  const old = Math.max(0, Math.round(age.old / PACK_SEGMENTS) * PACK_SEGMENTS - 1);
  if (old > 0) addOldLog(bucket, place, old, isPacked);
  const [head, fulls] = [old + written, [] as string[]];
  const writer = await sampleWriter(place, 1);
  const packer = new Packer(place.archive, place.epoch);
  for (let revision = old + 1; revision <= head; revision += 1) {
    await writer.write(secondOf(revision));
    while (isPacked && writer.position.sequence >= packer.dueAt && (await packer.step(never)));
  }
  for (let revision = ((head - tail - 2) % fullEvery) + 2; revision <= head - tail; revision += fullEvery)
    fulls.push(await fullAt(place, revision));
  return { ...place, bucket, head, fulls };
}

function addOldLog(bucket: CountingBucket, place: Place, count: number, isPacked: boolean): void {
  const common = { gap: null, base: 0n, lineage: lineageOf(place.archive, place.epoch) };
  const author = { ...place, generation: 1, writer: 'w1', clock: fixedClock };
  const segment = (sequence: number): Buffer => {
    const previous = { sequence: sequence - 1, hash: place.epoch.hash, lastRevision: BigInt(sequence - 1) };
    const encoder = createSegmentEncoder(newSegmentHeader(author, { ...common, sequence, previous }));
    return Buffer.concat([encoder.begin(), encoder.batch(secondOf(sequence)), encoder.end(0)]);
  };
  const boundsOf = (index: number) => ({
    first: index * PACK_SEGMENTS || 1,
    last: (index + 1) * PACK_SEGMENTS - 1,
  });
  const made = new Map<number, Buffer>();
  const pack = (index: number): Buffer => {
    const { first, last } = boundsOf(index);
    const bytes =
      made.get(index) ??
      encodePack(
        packKey(1, { first, last }),
        Array.from({ length: last - first + 1 }, (_, at) => segment(first + at)),
      );
    made.set(index, bytes);
    return bytes;
  };
  bucket.series.push(
    isPacked
      ? {
          first: 0,
          last: Math.floor(count / PACK_SEGMENTS),
          keyOf: (index) => packKey(1, boundsOf(index)),
          make: pack,
        }
      : { first: 1, last: count, keyOf: (sequence) => segmentKey(1, sequence), make: segment },
  );
}
