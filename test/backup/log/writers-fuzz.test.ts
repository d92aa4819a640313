import { describe, expect } from 'vitest';
import { ArchiveError } from '../../../src/backup/errors.ts';
import { findLogEnd } from '../../../src/backup/log/log-end.ts';
import { timeOf } from '../../../src/backup/log/log-runs.ts';
import type { LogWriter } from '../../../src/backup/log/log-writer.ts';
import { ArchiveStoreError } from '../../../src/backup/store/store-port.ts';
import { fuzzTest } from '../../fuzz.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import type { RandomStream } from '../../sim/prng.ts';
import { failingStore } from '../failing-store.ts';
import { contentOf, never, sampleArchive, sampleRevisions, sampleWriter, shown } from '../sample-log.ts';

describe.for([
  ['with append support', true],
  ['without append support', false],
] as const)('a log in a store %s', ([, grows]) => {
  fuzzTest(
    'loses or alters nothing that was acknowledged, despite random failures and pauses',
    3,
    { acknowledged: 5, failed: 1, fenced: 1 },
    () => async (random, reach) => await randomWriters(random, reach, grows),
  );
});

/** Runs writers of increasing generations against a flaky store. The older writers keep trying to write. */
async function randomWriters(
  random: RandomStream,
  reach: (name: string) => void,
  grows: boolean,
): Promise<void> {
  const tolerated = (error: unknown): null => {
    if (error instanceof ArchiveStoreError) reach('failed');
    else if (error instanceof ArchiveError && error.code === 'fenced') reach('fenced');
    else throw error;
    return null;
  };
  const roll = (below: number): number => Math.floor(random.next() * below);
  const memory = createMemoryArchiveStore({ grows });
  await sampleArchive(memory);
  let failing = 0;
  const store = failingStore(memory, () => random.next() < failing);
  const place = await sampleArchive(store);
  const writers: LogWriter[] = [];
  let durable = 0n;
  let generation = 0;
  for (let step = 0; step < 60; step += 1) {
    failing = roll(3) === 0 ? 0.3 : 0;
    if (writers.length === 0 || roll(8) === 0) {
      generation += 1;
      const opened = await sampleWriter(place, generation, { segmentBytesMax: 600 + roll(20_000) }).catch(
        tolerated,
      );
      if (opened !== null) {
        expect(opened.position.lastRevision).toBeGreaterThanOrEqual(durable);
        writers.push(opened);
      }
    } else {
      const at = roll(3) === 0 ? roll(writers.length) : writers.length - 1;
      const log = writers[at];
      if (log === undefined) continue;
      const from = log.position.lastRevision + 1n;
      const to = from + BigInt(roll(6));
      const batch = {
        atMs: Number(from),
        leases: [{ id: to, ttlSeconds: 9n }],
        revisions: sampleRevisions(from, to),
      };
      if ((await log.write(batch).catch(tolerated)) === null) continue;
      reach('acknowledged');
      if (to > durable) durable = to;
    }
  }
  failing = 0;
  const { revisions } = await contentOf(place);
  expect(BigInt(revisions.length)).toBeGreaterThanOrEqual(durable);
  expect(shown(revisions)).toEqual(shown(sampleRevisions(1n, BigInt(revisions.length))));
  const end = await findLogEnd(place.archive, place.epoch, never);
  expect(end.position.lastRevision).toBe(BigInt(revisions.length));
  for (const { revision } of revisions) {
    const time = await timeOf(place.archive, place.epoch, { revision, end: end.position, signal: never });
    const atMs = time?.atMs ?? null;
    expect(atMs, `the time of revision ${revision}`).toBeLessThanOrEqual(Number(revision));
  }
}
