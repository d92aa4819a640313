import { describeError } from '../../base/errors.ts';
import { ArchiveError } from '../errors.ts';
import type { Gap, SegmentHeader } from '../format/documents.ts';
import { readUnjoined } from '../format/segment.ts';
import type { Epoch } from '../log/archive.ts';
import type { LogEntry } from '../log/log-writer.ts';
import type { WatchMark } from '../log/watch-mark.ts';
import { type ArchiveStore, ArchiveStoreError } from '../store/store-port.ts';
import type { SpoolFile } from './spool.ts';

export type EpochName = Pick<SegmentHeader, 'archiveId' | 'epoch' | 'clusterId'>;

/** Names the writer of the files that are spooled without the lock. */
export const UNLOCKED_WRITER = 'unlocked';

/** A stretch of an epoch's log that waits in a spool file or in memory. */
export interface Stretch extends EpochName {
  /** The gap that the stretch follows. */
  readonly gap: Gap | null;
  /** It has every revision after this one, up to `last`. */
  readonly after: bigint;
  readonly last: bigint;
  /**
   * Set if it was spooled without the lock. Only a log that has passed this revision shares a write with the spool, and so
   * can be seen to have the same history (rule F11).
   */
  readonly joinsAfter?: bigint | undefined;
  /** For a file, the revision before its gap. */
  readonly before?: bigint | undefined;
  /** Yields the same batches and proofs on every call, or throws an {@link ArchiveStoreError}. */
  entries(signal: AbortSignal): AsyncIterable<LogEntry> | Iterable<LogEntry>;
}

export interface FoundFile extends SpoolFile {
  /** What can be read of the file. */
  readonly stretch: Stretch | null;
  /** Why the rest cannot be read. An entry that a crash has cut off is no problem. */
  readonly problem: string | null;
  /** What its last revision shows: the cluster had no later one before that was written. */
  readonly mark: WatchMark | null;
}

export function belongsTo({ document }: Epoch, stretch: Stretch): boolean {
  return isOfEpoch(document, stretch);
}

export function isOfEpoch(name: EpochName, { archiveId, epoch, clusterId }: Stretch): boolean {
  return archiveId === name.archiveId && epoch === name.epoch && clusterId === name.clusterId;
}

/** Returns the newest of the epoch's files that has more than proofs. */
export function findLastStretch(
  files: readonly FoundFile[],
  { archiveId, epoch }: Omit<EpochName, 'clusterId'>,
): Stretch | undefined {
  return files
    .flatMap(({ stretch }) => stretch ?? [])
    .filter((stretch) => stretch.archiveId === archiveId && stretch.epoch === epoch)
    .findLast(({ gap, after, last }) => gap !== null || after < last);
}

/** Whether a log that ends at `end` may take the stretch, unless their writes differ. */
export function mayJoin({ joinsAfter }: Stretch, end: bigint): boolean {
  return joinsAfter === undefined || end > joinsAfter;
}

/** Leaves out a stretch that does not follow on, because etcd may still have the revisions in between. */
export function selectAfter(stretches: readonly Stretch[], epoch: Epoch, logEnd: bigint): readonly Stretch[] {
  const selected: Stretch[] = [];

  for (const stretch of stretches) {
    const end = selected.at(-1)?.last ?? logEnd;
    const followsOn = (stretch.before ?? stretch.after) <= end && end < stretch.last;
    if (belongsTo(epoch, stretch) && followsOn && mayJoin(stretch, end)) selected.push(stretch);
  }
  return selected;
}

/** Reads the spool's files, oldest first, and changes nothing. `others` are the names of all other files. */
export async function readSpoolFiles(
  store: ArchiveStore,
  signal: AbortSignal,
  isWanted: (key: string) => boolean = () => true,
): Promise<{ readonly files: readonly FoundFile[]; readonly others: readonly string[] }> {
  const files: FoundFile[] = [];
  const others: string[] = [];
  for await (const { key } of store.list('', { signal })) {
    if (!/^\d{10}$/.test(key)) others.push(key);
    else if (isWanted(key)) files.push(await readFile(store, key, signal));
  }
  return { files, others };
}

async function readFile(store: ArchiveStore, key: string, signal: AbortSignal): Promise<FoundFile> {
  const file: SpoolFile = { key, atMs: null, sizeBytes: 0 };
  let header: SegmentHeader | null = null;
  let problem: string | null = null;
  let mark: WatchMark | null = null;
  let last = 0n;
  try {
    for await (const item of readUnjoined(key, store.read(key, { signal }))) {
      if (item.kind === 'header') ({ header } = item);
      if (item.kind === 'batch') {
        file.atMs ??= item.batch.atMs;
        const atMs = item.batch.revisions.at(-1)?.earliestMs ?? item.times.at(-1) ?? item.batch.atMs;
        mark = { revision: item.lastRevision, atMs };
      }
      [file.sizeBytes, last] = [item.sizeBytes, item.lastRevision];
    }
  } catch (error) {
    // A running archiver deletes each file that it has stored.
    const isGone = error instanceof ArchiveStoreError && error.code === 'not-found';
    if (!isGone && !(error instanceof ArchiveError)) throw error;
    problem = isGone ? null : describeError(error);
  }
  if (header === null) return { ...file, stretch: null, problem, mark };
  const { archiveId, epoch, clusterId, gap, firstRevision, previous } = header;
  const revisions = {
    before: BigInt(previous.lastRevision),
    after: BigInt(firstRevision) - 1n,
    last,
    joinsAfter: header.writer === UNLOCKED_WRITER ? BigInt(header.base) : undefined,
  };
  const entries = (within: AbortSignal): AsyncIterable<LogEntry> => entriesOf(store, file, last, within);
  return { ...file, problem, mark, stretch: { archiveId, epoch, clusterId, gap, ...revisions, entries } };
}

async function* entriesOf(
  store: ArchiveStore,
  { key, sizeBytes }: SpoolFile,
  last: bigint,
  signal: AbortSignal,
): AsyncGenerator<LogEntry, void, undefined> {
  try {
    for await (const item of readUnjoined(key, store.read(key, { signal }))) {
      if (item.lastRevision > last) break;
      if (item.kind === 'batch' || item.kind === 'proof') yield item;
      if (item.sizeBytes === sizeBytes) return;
    }
    throw new ArchiveError('corrupt', `${key} has changed`);
  } catch (cause) {
    // Any other code would tell a reader that these revisions are lost. They may be in the archive by now.
    throw new ArchiveStoreError('unavailable', `cannot read the spool: ${describeError(cause)}`, { cause });
  }
}

/** Returns the gap that a log which ends at `end` must record before it takes the stretch. */
export function gapBefore({ gap, after }: Stretch, end: bigint): Gap | null {
  if (gap?.reason === 'lost' && BigInt(gap.from) <= end && after >= end) return gap;
  return after > end
    ? { reason: gap?.reason ?? 'compacted', from: String(end + 1n), to: String(after) }
    : null;
}

/** A spool that begins before the log's end may have missed revisions that the log has. `null` if the log has all. */
export function withoutLogged(gap: Gap, end: bigint): Gap | null {
  if (gap.reason !== 'compacted' || BigInt(gap.from) > end) return gap;
  return BigInt(gap.to) > end ? { ...gap, from: String(end + 1n) } : null;
}
