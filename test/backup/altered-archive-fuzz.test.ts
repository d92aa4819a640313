import { isDeepStrictEqual } from 'node:util';
import { describe, expect } from 'vitest';
import { openBackend } from '../../src/backup/backend/backend.ts';
import { hashKv } from '../../src/backup/backend/hash-kv.ts';
import { checkedDatabase } from '../../src/backup/backend/snapshot-file.ts';
import { ArchiveError } from '../../src/backup/errors.ts';
import { type Archive, openArchive } from '../../src/backup/log/archive.ts';
import { takeFull, verifyFull } from '../../src/backup/log/full.ts';
import { findLogEnd } from '../../src/backup/log/log-end.ts';
import { RestoreError } from '../../src/backup/restore/restore-error.ts';
import { planRestore } from '../../src/backup/restore/restore-plan.ts';
import { restoreBySplice } from '../../src/backup/restore/splice-restore.ts';
import { ArchiveStoreError } from '../../src/backup/store/store-port.ts';
import { surveyArchive } from '../../src/backup/upkeep/survey.ts';
import { verifyArchive } from '../../src/backup/upkeep/verify.ts';
import { fuzzTest } from '../fuzz.ts';
import { createMemoryArchiveStore, type MemoryArchiveStore } from '../sim/memory-archive-store.ts';
import type { RandomStream } from '../sim/prng.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';
import { createFakeMember } from './fake-member.ts';
import { listEpochs, listFulls } from './listings.ts';
import { createMemoryWorkDirectory } from './memory-work-directory.ts';
import { contentOf, never, sampleArchive, sampleRevisions, sampleWriter, shown } from './sample-log.ts';

/** Time stands still, so that a seed always alters the same bytes. */
const clock = createVirtualClock();

/** The result of reading a part of an archive. */
interface Reading {
  readonly name: string;
  readonly value: unknown;
}

describe.for([
  ['with append support', true],
  ['without append support', false],
] as const)('an altered archive in a store %s', ([, grows]) => {
  fuzzTest('is read unchanged, read in part, or refused', 20, { refused: 0.25, shorter: 0.01 }, async () => {
    const store = createMemoryArchiveStore({ grows });
    await fill(store);
    const whole = new Map(store.objects);
    const written = await readAll(store);
    const verified = await verifyArchive(await opened(store), { signal: never });
    expect(verified.problems).toEqual([]);
    return async (random, reach) => {
      store.objects.clear();
      for (const [key, bytes] of whole) store.objects.set(key, bytes);
      const what = alter(store, random);
      try {
        reach(await compare(store, written, verified));
      } catch (error) {
        throw new Error(what, { cause: error });
      }
    };
  });
});

/** Writes two full backups and a log with several segments, writers and a gap. Kept small so every byte is hit. */
async function fill(store: MemoryArchiveStore): Promise<void> {
  const place = await sampleArchive(store);
  const member = createFakeMember();
  for (const generation of [1, 2]) {
    // The log starts at the first full backup. The second full backup contains all revisions.
    member.write(generation === 1 ? 4 : 36);
    const log = await sampleWriter(place, generation, { segmentBytesMax: 1_500, clock });
    const from = log.position.lastRevision + 1n;
    for (const start of [from, from + 5n, from + 10n]) {
      await log.write({
        atMs: Number(start),
        leases: [{ id: start, ttlSeconds: 9n }],
        revisions: sampleRevisions(start, start + 4n),
      });
    }
    if (generation === 2) await log.writeGap({ reason: 'compacted', from: '31', to: '35' });
    await log.writeProof({
      revision: String(from),
      hash: 7,
      compactRevision: '1',
      etcdVersion: '3.5.30',
      memberId: 'f',
      atMs: 3,
    });
    await log.close();
    const options = { ...place, generation, client: member.connect('http://m0'), clock, reason: 'test' };
    await takeFull(options, never);
  }
}

const opened = async (store: MemoryArchiveStore) =>
  await openArchive(store, { archiveId: null, owner: 'etcd' }, never);

/** Reads the archive through every API and records each result or rejection. */
async function readAll(store: MemoryArchiveStore): Promise<readonly Reading[]> {
  const readings: Reading[] = [];
  const read = async <T>(name: string, work: () => Promise<T>): Promise<T | null> => {
    try {
      const value = await work();
      readings.push({ name, value });
      return value;
    } catch (error) {
      if (!isRefusal(error)) throw error;
      readings.push({ name, value: REFUSED });
      return null;
    }
  };
  const archive = await read('archive', async () => {
    const { id, owner, createdAtMs, format } = await opened(store);
    return { id, owner, createdAtMs, format };
  });
  if (archive === null) return readings;
  const place = { store, ...archive, damage: null };
  // A reconstructed document is as good as the original.
  const epochs = await read('epochs', async () =>
    (await listEpochs(place, never)).map((epoch) => ({ ...epoch, damage: null })),
  );
  await read('survey', async () => await surveyArchive(place, never));
  for (const revision of RESTORED) {
    await read(`${RESTORED_TO} ${revision}`, async () => await restored(place, revision));
  }
  for (const epoch of epochs ?? []) {
    const at = { archive: place, epoch };
    const name = `epoch ${epoch.document.epoch}`;
    await read(`${name}, end`, async () => {
      const { position, header } = await findLogEnd(place, epoch, never);
      return { position, header };
    });
    await read(`${name}, log`, async () => {
      const { revisions, gaps, leases, kinds } = await contentOf(at);
      return {
        isWhole: !kinds.includes('torn-tail'),
        revisions: shown(revisions),
        gaps,
        leases: leases.map(String),
      };
    });
    const fulls = await read(`${name}, fulls`, async () => await listFulls(place, epoch, never));
    for (const full of fulls ?? []) {
      await read(`${name}, full ${full.name}`, async () => {
        await verifyFull(place, full, never);
        return full;
      });
    }
  }
  return readings;
}

const REFUSED = Symbol('refused');
const RESTORED_TO = 'restored to';
/** One revision from the first full backup, one from the log, and one that only the second full backup has. */
const RESTORED = [5n, 29n, 41n];

/** A hash of the restored data. */
async function restored(archive: Archive, revision: bigint): Promise<unknown> {
  const plan = await planRestore(
    archive,
    { kind: 'revision', revision },
    { nowMs: clock.wallMs(), signal: never },
  );
  const work = createMemoryWorkDirectory();
  // The hashes recorded in this archive are fake.
  const { file } = await restoreBySplice({ archive, plan, work, acceptsMismatch: true, signal: never });
  return await hashKv(await openBackend(await checkedDatabase(file)));
}

function isRefusal(error: unknown): boolean {
  const isRefused = error instanceof ArchiveError || error instanceof RestoreError;
  if (isRefused && error.message !== '') return true;
  return error instanceof ArchiveStoreError && error.code === 'not-found';
}

/** Throws if any read returned data that was never written. */
async function compare(
  store: MemoryArchiveStore,
  written: readonly Reading[],
  verified: Awaited<ReturnType<typeof verifyArchive>>,
): Promise<'same' | 'shorter' | 'refused'> {
  const readings = await readAll(store);
  let outcome: 'same' | 'shorter' | 'refused' = readings.length < written.length ? 'shorter' : 'same';
  for (const { name, value } of readings) {
    if (value === REFUSED) {
      // The full backup that the restore needs may have been deleted.
      if (!name.startsWith(RESTORED_TO)) outcome = 'refused';
      else if (outcome === 'same') outcome = 'shorter';
      continue;
    }
    const original = written.find((reading) => reading.name === name)?.value;
    if (isDeepStrictEqual(value, original)) continue;
    expectBeginning(name, value, original);
    if (outcome === 'same') outcome = 'shorter';
  }
  if (readings.some(({ name, value }) => name === 'archive' && value === REFUSED)) return outcome;
  const { problems, epochs } = await verifyArchive(await opened(store), { signal: never });
  // Deleting a full backup or the last segment leaves no trace, so verification cannot always detect it.
  if (outcome === 'refused') expect(problems).not.toEqual([]);
  if (problems.length === 0 && outcome === 'same') expect(epochs).toEqual(verified.epochs);
  return outcome;
}

/** The log may be truncated and a full backup may be missing, but the remaining data must be unchanged. */
function expectBeginning(name: string, value: unknown, original: unknown): void {
  if (name.endsWith(', log')) {
    const [found, whole] = [value as LogReading, original as LogReading];
    expect(found.revisions).toEqual(whole.revisions.slice(0, found.revisions.length));
    expect(found.leases).toEqual(whole.leases.slice(0, found.leases.length));
    expect(found.gaps).toEqual(whole.gaps.slice(0, found.gaps.length));
  } else if (name.endsWith(', end')) {
    const [found, whole] = [value as EndReading, original as EndReading];
    expect(found.position.lastRevision).toBeLessThanOrEqual(whole.position.lastRevision);
  } else if (name.endsWith(', fulls') || name === 'epochs') {
    expect(original).toEqual(expect.arrayContaining([...(value as readonly unknown[])]));
  } else {
    expect(name).toBe('survey');
  }
}
interface LogReading {
  readonly revisions: readonly string[];
  readonly leases: readonly string[];
  readonly gaps: readonly unknown[];
}
interface EndReading {
  readonly position: { readonly lastRevision: bigint };
}

/** Applies one random corruption and returns a description of it. */
function alter({ objects }: MemoryArchiveStore, random: RandomStream): string {
  const segments = [...objects.keys()].filter((each) => each.includes('/log/')).toSorted();
  // Favour the last segment, because damage there can look like a log that simply ends earlier.
  const key = random.pick(random.chance(0.15) ? segments.slice(-1) : [...objects.keys()]);
  const bytes = Buffer.from(objects.get(key) ?? '');
  const at = random.integer(0, bytes.byteLength - 1);
  const other = random.integer(0, bytes.byteLength - 1);
  const otherKey = random.pick([...objects.keys()]);
  switch (random.integer(0, 8)) {
    case 0:
    case 1:
    case 2:
      bytes[at] = (bytes[at] ?? 0) ^ (1 << random.integer(0, 7));
      objects.set(key, bytes);
      return `a bit of byte ${at} of ${key}`;
    case 3:
      [bytes[at], bytes[other]] = [bytes[other] ?? 0, bytes[at] ?? 0];
      objects.set(key, bytes);
      return `bytes ${at} and ${other} of ${key} exchanged`;
    case 4:
      objects.set(key, bytes.subarray(0, at));
      return `${key} cut at ${at}`;
    case 5:
      objects.set(key, bytes.fill(random.integer(0, 255), at));
      return `${key} overwritten from ${at}`;
    case 6:
      objects.set(
        key,
        Buffer.concat([bytes.subarray(0, at), Buffer.of(random.integer(0, 255)), bytes.subarray(at)]),
      );
      return `an extra byte at ${at} of ${key}`;
    case 7: {
      const exchanged = objects.get(otherKey) ?? bytes;
      objects.set(otherKey, bytes);
      objects.set(key, exchanged);
      return `${key} and ${otherKey} exchanged`;
    }
    default:
      objects.delete(key);
      return `${key} gone`;
  }
}
