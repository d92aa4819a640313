import { LogQueue } from '../../src/backup/archiver/log-queue.ts';
import type { LeaseGrant } from '../../src/backup/format/batch.ts';
import { type ArchiveFormat, encodeDocument } from '../../src/backup/format/documents.ts';
import type { RevisionEvents } from '../../src/backup/format/events.ts';
import { ARCHIVE_KEY } from '../../src/backup/format/object-keys.ts';
import { type Archive, beginEpoch, type Epoch, openArchive } from '../../src/backup/log/archive.ts';
import { readLog } from '../../src/backup/log/log-reader.ts';
import { LogWriter } from '../../src/backup/log/log-writer.ts';
import type { ArchiveStore } from '../../src/backup/store/store-port.ts';
import type { Clock, Ids } from '../../src/base/ports.ts';
import { encodeFields } from '../../src/etcd/protobuf.ts';
import { createChance } from '../sim/prng.ts';
import { clock as systemClock } from '../wait.ts';

export const never = new AbortController().signal;

/** Its time of day stands still, so that a fixture has the same bytes in every run. Its timers are real. */
export const fixedClock: Clock = { ...systemClock, wallMs: () => Date.UTC(2026, 0, 1) };

/** The same sequence of IDs in every run. */
export const fixedIds: Ids = createChance(1).ids('fixtures');

/** Generates one to three deterministic events for a revision: puts (some with a lease) or deletes. */
export function sampleRevision(revision: bigint): RevisionEvents {
  const count = Number(revision % 3n) + 1;
  return { revision, events: Array.from({ length: count }, (_, at) => sampleEvent(revision, at)) };
}

function sampleEvent(revision: bigint, at: number): Uint8Array {
  const key = Buffer.from(`key-${(revision * 7n) % 50n}-${at}`);
  if (revision % 5n === 0n) {
    const keyValue = encodeFields([
      [1, key],
      [3, revision],
    ]);
    return encodeFields([
      [1, 1n],
      [2, keyValue],
    ]);
  }
  const keyValue = encodeFields([
    [1, key],
    [2, revision - 1n],
    [3, revision],
    [4, 2n],
    [5, Buffer.alloc(Number(revision % 90n), Number(revision % 256n))],
    [6, revision % 4n === 0n ? revision : 0n],
  ]);
  return encodeFields([[2, keyValue]]);
}

export function sampleRevisions(from: bigint, to: bigint): RevisionEvents[] {
  const revisions: RevisionEvents[] = [];
  for (let revision = from; revision <= to; revision += 1n) revisions.push(sampleRevision(revision));
  return revisions;
}

export const TESTED_FORMAT: ArchiveFormat = process.env['ETCD_MESOS_TEST_ARCHIVE_FORMAT'] === '1' ? 1 : 2;

/** An empty archive as an earlier release may have made it. Only the suite `format-1` fills one in format 1. */
export async function createArchiveIn(
  format: ArchiveFormat,
  store: ArchiveStore,
  archiveId = 'a1',
  owner = 'etcd',
): Promise<Archive> {
  const document = { format: 'etcd-mesos archive', version: format, archiveId, owner, createdAtMs: 1 };
  if ((await store.head(ARCHIVE_KEY, never)) === null)
    await store.put(ARCHIVE_KEY, encodeDocument(document), { ifAbsent: true, signal: never });

  return await openArchive(store, { archiveId, owner }, never);
}

/** An archive with one epoch and an empty log. */
export async function sampleArchive(
  store: ArchiveStore,
  archiveId = 'a1',
  format = TESTED_FORMAT,
): Promise<{ archive: Archive; epoch: Epoch }> {
  const archive = await createArchiveIn(format, store, archiveId);
  const epoch = await beginEpoch(archive, { epoch: 1, clusterId: 'abc', parent: null, atMs: 2 }, never);
  return { archive, epoch };
}

export async function sampleWriter(
  { archive, epoch }: { archive: Archive; epoch: Epoch },
  generation: number,
  { writer = `w${generation}`, segmentBytesMax = 5_000, segmentAgeMsMax = 1e9, clock = fixedClock } = {},
) {
  const limits = { segmentBytesMax, segmentAgeMsMax };
  return await LogWriter.open({ archive, epoch, generation, writer, clock, ...limits }, never);
}

/** Creates a queue that has no spool. */
export const sampleQueue = ({ batchBytesMax = 1e9 } = {}): LogQueue =>
  new LogQueue({ bytesMax: 1e9, batchBytesMax, clock: fixedClock, spooling: null });

/** Reads the entire log. */
export async function contentOf({ archive, epoch }: { archive: Archive; epoch: Epoch }, from?: bigint) {
  const revisions: RevisionEvents[] = [];
  const kinds: string[] = [];
  const leases: LeaseGrant[] = [];
  const gaps: { from: string; to: string; reason: string }[] = [];
  const options = from === undefined ? { signal: never } : { from, signal: never };
  for await (const item of readLog(archive, epoch, options)) {
    kinds.push(item.kind);
    if (item.kind === 'batch') {
      revisions.push(...item.batch.revisions);
      leases.push(...item.batch.leases);
    }
    if (item.kind === 'segment' && item.header.gap !== null) gaps.push(item.header.gap);
  }
  return { revisions, kinds, gaps, leases };
}

/** Formats revisions as text to make test failures readable. */
export function shown(revisions: readonly RevisionEvents[]): string[] {
  return revisions.map(
    ({ revision, events }) =>
      `${revision}: ${[...events].map((event) => Buffer.from(event).toString('hex')).join(' ')}`,
  );
}
