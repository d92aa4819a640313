import { assert } from '../../base/assert.ts';
import { decodeFields, uint64Of } from '../../etcd/protobuf.ts';
import { crc32c } from '../backend/crc32c.ts';
import type { ReadableFile } from '../bolt/file-port.ts';
import type { FieldCursor } from './field-cursor.ts';
import {
  ENTRY,
  type RaftPosition,
  RECORD,
  type Segment,
  segmentsOf,
  type WalOwner,
  walDamage,
} from './format.ts';
import { type RecordVisitor, readFrames } from './frames.ts';
import { RaftLog } from './raft-log.ts';

/** The open files of a directory, keyed by name. The code that opened the files must close them. */
export type OpenFiles = ReadonlyMap<string, ReadableFile>;

/** A log entry. Its data stays on disk until {@link readEntryData} is called. */
export interface WalEntry extends RaftPosition {
  readonly type: number;
  readonly file: ReadableFile;
  readonly offset: number;
  readonly sizeBytes: number;
  readonly crc: number;
}

/** The state of a log after its last intact record. */
export interface Wal {
  readonly owner: WalOwner | null;
  readonly log: Pick<Readonly<RaftLog>, 'last' | 'commitIndex' | 'replacedAtIndex' | 'termAt'>;
  /**
   * The consecutive entries after `afterIndex`. After a snapshot or a WAL purge, the list may start at a later index.
   */
  readonly entries: readonly WalEntry[];
  /** The reason why records may be missing, or `null`. An interrupted final write does not count as damage. */
  readonly damage: string | null;
}

interface Scan {
  readonly afterIndex: number;
  readonly log: RaftLog;
  readonly entries: WalEntry[];
  owner: WalOwner | null;
}

/** Reads a write-ahead log, skipping the segments that end before `afterIndex`. Damage is reported in the result. */
export async function readWal(files: OpenFiles, afterIndex: number, signal: AbortSignal): Promise<Wal> {
  const segments = segmentsOf([...files.keys()]);
  const needed = segments.findLastIndex((segment) => segment.firstIndex <= afterIndex);
  for (let first = Math.max(0, needed); ; first -= 1) {
    const log = new RaftLog(segments[first]?.firstIndex ?? 0);
    const scan: Scan = { afterIndex, log, entries: [], owner: null };
    const damage = await scanSegments(files, segments.slice(first), scan, signal);
    // These segments have no entries, so the last term is unknown. Start again from one segment earlier.
    if (log.last === null && first > 0) continue;
    const entries = scan.entries.filter(
      ({ index, term }) => index > log.replacedAtIndex && log.termAt(index) === term,
    );
    return { owner: scan.owner, log, entries, damage };
  }
}

/** Rejects with a `WalError` if the data has changed since the log was read. */
export async function readEntryData(entry: WalEntry): Promise<Buffer> {
  const data = Buffer.alloc(entry.sizeBytes);
  await entry.file.readAt(data, entry.offset);
  if (crc32c(data) !== entry.crc) throw walDamage(`log entry ${entry.index} changed while it was being read`);
  return data;
}

/** Returns a description of the damage that ended the scan, or `null`. */
async function scanSegments(
  files: OpenFiles,
  segments: readonly Segment[],
  scan: Scan,
  signal: AbortSignal,
): Promise<string | null> {
  const [first] = segments;
  if (first === undefined) return 'the write-ahead log is missing';
  let crc: number | null = null;
  for (const [position, { name, sequence }] of segments.entries()) {
    const file = files.get(name);
    assert(file !== undefined, 'a listed segment must be open');
    if (sequence !== first.sequence + position) return `the log segment before ${name} is missing`;
    let hasMetadata = false;
    const visit: RecordVisitor = (type, data, chunkOffset) => {
      if (hasMetadata === (type === RECORD.metadata)) throw walDamage('a record has the wrong type');
      if (type === RECORD.entry) addEntry(scan, data, file, chunkOffset);
      else if (type === RECORD.hardState) addHardState(scan, data);
      else if (type === RECORD.snapshot) addSnapshot(scan, data);
      else if (type === RECORD.metadata) addMetadata(scan, data);
      else throw walDamage(`a record has the unknown type ${type}`);
      hasMetadata = true;
    };
    const end = await readFrames(file, crc, visit, signal);
    if (end.problem !== null && !(end.isTorn && position === segments.length - 1)) {
      return `${name} is damaged at byte ${end.offset}: ${end.problem}`;
    }
    // etcd syncs the metadata before it gives a segment its final name, so even a crash cannot lose the metadata.
    if (!hasMetadata) return `${name} has no metadata`;
    crc = end.crc;
  }
  const lastIndex = scan.log.last?.index ?? 0;
  return scan.log.commitIndex > lastIndex
    ? `the log ends at entry ${lastIndex}, but entry ${scan.log.commitIndex} was committed`
    : null;
}

function addEntry(scan: Scan, data: FieldCursor, file: ReadableFile, chunkOffset: number): void {
  // etcd 3.7 omits the type of a normal entry.
  const type = data.optionalInteger(1);
  const term = data.integer(2);
  const index = data.integer(3);
  data.enterLast(4);
  const sizeBytes = data.end - data.offset;
  if (type !== ENTRY.normal && sizeBytes === 0) throw walDamage('a membership change is empty');
  scan.log.addEntry({ term, index });
  while ((scan.entries.at(-1)?.index ?? -1) >= index) scan.entries.pop();
  if (index <= scan.afterIndex) return;
  const crc = crc32c(data.bytes.subarray(data.offset, data.end));
  scan.entries.push({ type, term, index, file, offset: chunkOffset + data.offset, sizeBytes, crc });
}

function addHardState(scan: Scan, data: FieldCursor): void {
  if (data.integer(1) === 0) throw walDamage('a HardState record has no term');
  // Skip the vote.
  data.integer(2);
  const commitIndex = data.integer(3);
  data.expectEnd();
  scan.log.commit(commitIndex);
}

function addSnapshot(scan: Scan, data: FieldCursor): void {
  const index = data.integer(1);
  const term = data.integer(2);
  data.enterLast(3);
  scan.log.addSnapshot({ term, index });
}

function addMetadata(scan: Scan, data: FieldCursor): void {
  const message = data.bytes.subarray(data.offset, data.end);
  // The cursor would round the 64-bit IDs, so use it only to check the layout. `decodeFields` reads the IDs.
  data.integer(1);
  data.integer(2);
  data.expectEnd();
  const fields = decodeFields(message);
  const owner = { memberId: uint64Of(fields, 1), clusterId: uint64Of(fields, 2) };
  scan.owner ??= owner;
  if (owner.memberId !== scan.owner.memberId || owner.clusterId !== scan.owner.clusterId) {
    throw walDamage('the segment belongs to another member');
  }
}
