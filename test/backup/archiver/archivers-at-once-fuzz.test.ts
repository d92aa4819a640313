import { describe, expect } from 'vitest';
import { ArchiveError } from '../../../src/backup/errors.ts';
import type { Batch } from '../../../src/backup/format/batch.ts';
import { readEvent } from '../../../src/backup/format/events.ts';
import { ArchiveStoreError } from '../../../src/backup/store/store-port.ts';
import { encodeFields } from '../../../src/etcd/protobuf.ts';
import { fuzzTest } from '../../fuzz.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import type { RandomStream } from '../../sim/prng.ts';
import { interleave } from '../interleave.ts';
import { contentOf, sampleArchive, sampleWriter } from '../sample-log.ts';

const STEPS = 300;
const AT_ONCE_MAX = 4;

describe.for([
  ['with append support', true],
  ['without append support', false],
] as const)('concurrent archivers with a store %s', ([, grows]) => {
  fuzzTest(
    'write one log, with everything that was acknowledged',
    12,
    { durable: 10, fenced: 0.5, read: 0.5 },
    () => async (random, reach) => await randomRun(random, reach, grows),
  );
});

/** Runs archivers of different generations that share a store. Each may pause, fail or crash at any point. */
async function randomRun(random: RandomStream, reach: (name: string) => void, grows: boolean): Promise<void> {
  const memory = createMemoryArchiveStore({ grows });
  const place = await sampleArchive(memory);
  const run = interleave(memory, random);
  /** Maps each revision to the writer that acknowledged it. */
  const writerOf = new Map<bigint, string>();
  const living = new Set<string>();
  const faults: unknown[] = [];
  let [started, generation] = [0, 0];

  const seenBy = (actor: string) => ({ ...place, archive: { ...place.archive, store: run.storeOf(actor) } });
  const archive = async (actor: string, mine: number): Promise<void> => {
    const options = { writer: actor, segmentBytesMax: random.pick([700, 2000, 1e6]) };
    const log = await sampleWriter(seenBy(actor), mine, options);
    for (;;) {
      const from = log.position.lastRevision + 1n;
      const to = from + BigInt(random.integer(0, 3));
      await persist(async () => await log.write(batchBy(actor, from, to)));
      for (let revision = from; revision <= to; revision += 1n) {
        const other = writerOf.get(revision);
        if (other !== undefined) throw new Error(`${actor} acknowledged ${revision}, as ${other} had before`);
        writerOf.set(revision, actor);
        reach('durable');
      }
      if (random.chance(0.05)) await persist(async () => await log.close());
    }
  };
  const look = async (actor: string): Promise<void> => {
    const acknowledged = [...writerOf];
    await assertAcknowledged(seenBy(actor), acknowledged);
    reach('read');
  };
  const begin = (actor: string, work: Promise<void>): void => {
    living.add(actor);
    work
      .catch((error: unknown) => {
        if (error instanceof ArchiveError && error.code === 'fenced') reach('fenced');
        else if (!(error instanceof ArchiveStoreError)) faults.push(error);
      })
      .finally(() => living.delete(actor));
  };

  for (let step = 0; step < STEPS; step += 1) {
    if (living.size < AT_ONCE_MAX && random.chance(0.05)) {
      started += 1;
      const actor = `actor-${started}`;
      if (random.chance(0.3)) begin(actor, look(actor));
      else {
        // Usually start the next generation. Sometimes simulate a stale scheduler or a duplicate archiver instead.
        if (random.chance(0.8)) generation += 1;
        begin(actor, archive(actor, Math.max(1, generation - (random.chance(0.2) ? 1 : 0))));
      }
    }
    if (random.chance(0.01) && living.size > 0) {
      const victim = random.pick([...living]);
      run.kill(victim);
      living.delete(victim);
    }
    run.failing = step % 100 < 30 ? 0.03 : 0;
    await run.step();
    if (faults.length > 0) throw faults[0];
  }
  await assertAcknowledged(place, [...writerOf]);
}

/** Retries as an archiver does. */
async function persist(work: () => Promise<void>): Promise<void> {
  for (;;) {
    try {
      await work();
      return;
    } catch (error) {
      if (!(error instanceof ArchiveStoreError)) throw error;
    }
  }
}

/** Asserts that the log has no gaps and contains every acknowledged revision. */
async function assertAcknowledged(
  place: Parameters<typeof contentOf>[0],
  acknowledged: readonly (readonly [bigint, string])[],
): Promise<void> {
  const { revisions } = await contentOf(place);
  const byRevision = new Map(
    revisions.map(({ revision, events }) => [
      revision,
      [...events].map((event) => String(readEvent(event).value)).join(),
    ]),
  );
  expect([...byRevision.keys()]).toEqual(revisions.map((_, index) => BigInt(index) + 1n));
  const found = acknowledged.map(([revision]) => [revision, byRevision.get(revision)]);
  expect(found).toEqual(acknowledged);
}

/** Creates revisions that are tagged with their writer's name. */
function batchBy(actor: string, from: bigint, to: bigint): Batch {
  const revisions = [];
  for (let revision = from; revision <= to; revision += 1n) {
    const record = encodeFields([
      [1, 'key'],
      [2, revision],
      [3, revision],
      [4, 1n],
      [5, actor],
    ]);
    revisions.push({ revision, events: [encodeFields([[2, record]])] });
  }
  return { atMs: Number(from), leases: [], revisions };
}
