import { createHash, randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { boundedStream } from '../../../src/backup/store/bounded-store.ts';
import { framed, unframed } from '../../../src/backup/store/gateway-wire.ts';
import { sealedStore } from '../../../src/backup/store/sealed-store.ts';
import { type ArchiveStore, partsOf } from '../../../src/backup/store/store-port.ts';
import { storeFinalFull } from '../../../src/framework/archiving/final-full.ts';
import { record } from '../../framework/fixtures.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { createVirtualClock, type VirtualClock } from '../../sim/virtual-clock.ts';
import { puts, snapshotOf } from '../recovery/model-archive.ts';
import { sampleKey } from '../sample-key.ts';
import { never, sampleArchive } from '../sample-log.ts';

/** Passes the content on in slices, each after ten seconds. */
async function* trickle(
  content: AsyncIterable<Uint8Array>,
  sliceBytes: number,
  clock: VirtualClock,
): AsyncGenerator<Uint8Array, void, undefined> {
  for await (const part of content) {
    for (let at = 0; at < part.byteLength; at += sliceBytes) {
      await clock.advance(10_000);
      yield part.subarray(at, at + sliceBytes);
    }
  }
}

const SIZE_BYTES = 1_500_000;

test.for([{}, { range: { offset: 0, length: SIZE_BYTES } }])(
  'an encrypted object reaches a member although each frame takes longer than the time limit: %j',
  async (part) => {
    const [clock, inner, bytes] = [createVirtualClock(), createMemoryArchiveStore(), randomBytes(SIZE_BYTES)];
    const slow: ArchiveStore = {
      ...inner,
      read: (key, options) => trickle(inner.read(key, options), 100_000, clock),
    };
    const store = sealedStore(slow, sampleKey);
    await store.put('a', bytes, { ifAbsent: true, signal: never });
    const received = boundedStream({ place: 'here', clock, callMsMax: 60_000 }, never, (signal) =>
      unframed(framed(store.read('a', { ...part, signal }))),
    );
    expect(Buffer.concat(await Array.fromAsync(received)).equals(bytes)).toBe(true);
  },
);

test('the backup before a restore may take any time, but is given up after a silence', async () => {
  const [clock, bytes] = [createVirtualClock(), await snapshotOf(puts(2, 7))];
  const { archive, epoch } = await sampleArchive(createMemoryArchiveStore());
  const own = record();
  const { epoch: number, clusterId } = epoch.document;
  const place = { archive, clock, record: { ...own, epoch: { ...own.epoch, number, clusterId } } };
  const file = {
    sha256: createHash('sha256').update(bytes).digest('hex'),
    sizeBytes: bytes.length,
    revision: '7',
  };
  const store = (read: () => AsyncIterable<Uint8Array>): Promise<void> =>
    storeFinalFull(place, { file, memberId: 'f', etcdVersion: '3.6.17', read }, never);
  const silent = async function* (): AsyncGenerator<Uint8Array, void, undefined> {
    await clock.advance(120_000);
    yield bytes.subarray(0, 1);
  };
  await expect(store(silent)).rejects.toThrow('made no progress');
  await store(() => trickle(partsOf(bytes), Math.ceil(bytes.length / 30), clock));
});
