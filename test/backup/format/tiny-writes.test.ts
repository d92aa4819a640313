import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { createSegmentEncoder, readSegment } from '../../../src/backup/format/segment.ts';
import { newSegmentHeader, startOfLog } from '../../../src/backup/log/log-segments.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { clock } from '../../wait.ts';
import { sampleArchive } from '../sample-log.ts';

const WRITES = 33_000;
const CHUNK_BYTES = 9973;

test('a block of very many tiny writes is read whole, in items of bounded size', async () => {
  const { archive, epoch } = await sampleArchive(createMemoryArchiveStore(), 'a1', 2);
  const author = { archive, epoch, generation: 1, writer: 'test', clock };
  const place = { sequence: 1, previous: startOfLog(epoch), gap: null, base: 0n, lineage: null };
  const encoder = createSegmentEncoder(newSegmentHeader(author, place));

  const parts = [encoder.begin()];
  const written: string[] = [];
  for (let number = 1; number <= WRITES; number += 1) {
    const revisions = [{ revision: BigInt(number), events: [Buffer.from(`event ${number}`)] }];
    parts.push(encoder.batch({ atMs: 3 * number, leases: [], revisions }));
    written.push(`${number} ${3 * number} event ${number}`);
  }
  parts.push(encoder.end(0));

  const stored = Buffer.concat(parts);
  const chunks = Array.from({ length: Math.ceil(stored.length / CHUNK_BYTES) }, (_, index) =>
    stored.subarray(index * CHUNK_BYTES, (index + 1) * CHUNK_BYTES),
  );
  const items = await Array.fromAsync(readSegment('segment', Readable.from(chunks)));
  const batches = items.flatMap((item) => (item.kind === 'batch' ? [item.batch.revisions] : []));

  expect(items.at(-1)).toMatchObject({ kind: 'end', hash: encoder.hash, sizeBytes: stored.length });
  expect(Math.max(...batches.map(({ length }) => length))).toBe(8192);
  const read = batches
    .flat()
    .map(({ revision, atMs, events }) => `${revision} ${atMs} ${[...events].join()}`);
  expect(read).toEqual(written);
});
