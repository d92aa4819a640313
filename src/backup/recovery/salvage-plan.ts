import { decodeFields } from '../../etcd/protobuf.ts';
import type { LogReading } from '../../protocol/recovery/jobs.ts';
import { BUCKETS, type EtcdBackend, META, openBackend } from '../backend/backend.ts';
import { BackendError } from '../backend/backend-error.ts';
import { BoltError } from '../bolt/bolt-error.ts';
import { ENTRY, fileNumber, WalError } from '../wal/format.ts';
import { type OpenFiles, readEntryData, readWal, type Wal, type WalEntry } from '../wal/reader.ts';
import { SalvageError } from './salvage-error.ts';

export const DATABASE_NAME = 'db';

/** The WAL directory and the `snap` directory of a stopped member. */
export interface MemberFiles {
  readonly wal: OpenFiles;
  readonly snap: OpenFiles;
}

export interface DiskLog {
  readonly reading: LogReading;
  readonly commitIndex: bigint;
  /** The IDs that the log contains, or `null` if they cannot be read. */
  readonly clusterId: string | null;
  readonly memberId: string | null;
}

export interface SalvagePlan {
  /** The file in the `snap` directory that the salvage starts from. */
  readonly databaseName: string;
  readonly backend: EtcdBackend;
  /** The entries that the database lacks and that can change keys, leases, users or alarms. */
  readonly entries: readonly WalEntry[];
  /** The last log index that the result covers. */
  readonly index: number;
  /** The last log index that the member knew to be committed. */
  readonly committedIndex: number;
  /** Why the log may have had further entries, or `null`. */
  readonly logDamage: string | null;
}

/**
 * The `InternalRaftRequest` field numbers of requests that leave the stored data unchanged: v2 requests (2), reads (3),
 * logins and auth queries (1012 to 1202), and changes to the old cluster's version or members (1300 to 1302).
 */
const IRRELEVANT_REQUESTS = [2, 3, 1012, 1013, 1102, 1106, 1107, 1202, 1300, 1301, 1302];

/** Finds the end of a member's log, checking the same segments that a salvage would use. */
export async function describeLog(files: MemberFiles, signal: AbortSignal): Promise<DiskLog> {
  const applied = await appliedPositionOf(files);
  const { log, owner, damage } = await readUnappliedLog(files, applied, signal);
  const logged = log.last ?? { term: 0, index: 0 };
  // The database may already have applied the entries that a damaged log has lost.
  const isAhead = damage !== null && applied !== null && applied.index > logged.index;
  const { term, index } = isAhead ? { term: applied.term ?? logged.term, index: applied.index } : logged;
  return {
    reading: { last: index === 0 ? null : { term: String(term), index: String(index) }, damage },
    commitIndex: BigInt(log.commitIndex),
    clusterId: owner?.clusterId.toString(16) ?? null,
    memberId: owner?.memberId.toString(16) ?? null,
  };
}

/** Decides which entries to apply to which database. If the log is damaged, only the part before the damage is used. */
export async function planSalvage(
  files: MemberFiles,
  upToIndex: number,
  signal: AbortSignal,
): Promise<SalvagePlan> {
  const position = await appliedPositionOf(files);
  const wal = await readUnappliedLog(files, position, signal);
  const { last, commitIndex, replacedAtIndex } = wal.log;
  const lastIndex = last?.index ?? 0;
  const appliedBefore = position?.index ?? 0;
  if (lastIndex === 0 && (wal.damage === null || appliedBefore === 0)) {
    throw new SalvageError('damaged', wal.damage ?? 'the member never received any data');
  }
  // A database received from the leader has this file name until the member installs it.
  const received = `${fileNumber(replacedAtIndex)}.snap.db`;
  const isPending = files.snap.has(received) && appliedBefore < replacedAtIndex;
  const databaseName = isPending ? received : DATABASE_NAME;
  const backend = await openDatabase(files, databaseName);
  const applied = Number(backend.consistentIndex);
  const index = (await isSuperseded(wal, backend))
    ? applied
    : Math.max(applied, Math.min(lastIndex, upToIndex));
  const missing = wal.entries.filter((entry) => entry.index > applied && entry.index <= index);
  if (missing.length !== index - applied) {
    throw new SalvageError(
      'damaged',
      `the database ends at entry ${applied}, but the log no longer has entry ${applied + 1}`,
    );
  }
  const entries: WalEntry[] = [];
  for (const entry of missing) {
    signal.throwIfAborted();
    if (await changesData(entry)) entries.push(entry);
  }
  const committedIndex = Math.max(applied, commitIndex);
  return { databaseName, backend, entries, index, committedIndex, logDamage: wal.damage };
}

/** Whether the content of a database or a log caused the error. */
export const isDamagedContent = (error: unknown): error is Error =>
  error instanceof BoltError || error instanceof BackendError || error instanceof WalError;

/** The last log entry that a database has applied. */
interface AppliedPosition {
  readonly term: number | null;
  readonly index: number;
}

async function readUnappliedLog(
  files: MemberFiles,
  applied: AppliedPosition | null,
  signal: AbortSignal,
): Promise<Wal> {
  return await readWal(files.wal, applied?.index ?? Number.POSITIVE_INFINITY, signal);
}

/** Returns `null` if the database is unusable. The log then still shows how much the member had stored. */
async function appliedPositionOf(files: MemberFiles): Promise<AppliedPosition | null> {
  try {
    const backend = await openDatabase(files, DATABASE_NAME);
    return { term: await appliedTermOf(backend), index: Number(backend.consistentIndex) };
  } catch (error) {
    if (error instanceof SalvageError || isDamagedContent(error)) return null;
    throw error;
  }
}

/** Returns `null` for etcd 3.4, which does not store the term. */
async function appliedTermOf({ database }: EtcdBackend): Promise<number | null> {
  const term = await (await database.root.bucket(BUCKETS.meta))?.get(META.term);
  return term?.length === 8 ? Number(term.readBigUInt64BE()) : null;
}

async function openDatabase(files: MemberFiles, name: string): Promise<EtcdBackend> {
  const file = files.snap.get(name);
  if (file === undefined) throw new SalvageError('damaged', "the member's database is missing");
  return await openBackend(file);
}

/**
 * Whether the database's last applied entry has a later term than the log's entry at the same index. This can happen
 * because etcd may apply entries before logging them. It means that etcd was about to overwrite the rest of the log.
 */
async function isSuperseded({ log }: Wal, backend: EtcdBackend): Promise<boolean> {
  const appliedTerm = await appliedTermOf(backend);
  const applied = Number(backend.consistentIndex);
  const loggedTerm = log.termAt(applied);
  if (applied <= log.commitIndex || loggedTerm === null || appliedTerm === null) return false;
  return appliedTerm > loggedTerm;
}

async function changesData(entry: WalEntry): Promise<boolean> {
  if (entry.type !== ENTRY.normal || entry.sizeBytes === 0) return false;
  const fields = decodeFields(await readEntryData(entry));
  return !IRRELEVANT_REQUESTS.some((field) => fields.has(field));
}
