import { zstdDecompressSync } from 'node:zlib';
import { fullDataKey } from '../../src/backup/format/object-keys.ts';
import { openArchive } from '../../src/backup/log/archive.ts';
import { revisionOf, verifyFull } from '../../src/backup/log/full.ts';
import { readLog } from '../../src/backup/log/log-reader.ts';
import type { PublishedArchive } from '../../src/protocol/api/archive-view.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import { listEpochs, listFulls } from '../backup/listings.ts';
import type { MemoryArchiveStore } from './memory-archive-store.ts';
import { eventsOf, UNKNOWN_STORAGE_VERSION } from './model-backend.ts';
import type { EtcdProcess } from './model-etcd.ts';
import type { Entry, RaftNode } from './model-raft.ts';
import { applyToStore, type Change, createKeyStore, type KeyStore } from './model-store.ts';
import { archivedRevision } from './recovery/archived-revision.ts';
import type { ArchiveObserver } from './sim-archive.ts';

/**
 * Black-box checks of the archive. Each object is checked against the stored cluster record when the object is written.
 * At the end of a run, the archive's contents are compared with the cluster's committed revisions.
 */
export interface ArchiveChecks extends ArchiveObserver {
  committed(leader: RaftNode, entry: Entry): void;
  /** Called when an etcd process has started. */
  started(process: EtcdProcess): void;
  /** Called with the archive status that a scheduler has published. */
  published(archive: PublishedArchive | null): void;
  recordStored(record: ClusterRecord): void;
  /** Called when the cluster record is lost or rolled back. The next record may then lack the archive ID. */
  recordGone(): void;
  /** Called when an operator allows a new archive in the place of this one. */
  givenUp(id: string | null): void;
  /** Called when the members have compacted the history before this revision. */
  compacted(revision: bigint): void;
  /** Returns the last revision of a cluster that can be restored: 0 if there is none, `null` without an archive. */
  archivedRevision(clusterId: string, spooled?: readonly number[]): Promise<number | null>;
  /** Called when a restored cluster begins with this data. */
  restored(clusterId: string, data: KeyStore): void;
  /** Returns the problems found in the archive's contents. */
  atEnd(): Promise<readonly string[]>;
}

export interface ArchiveChecksOptions {
  /** Returns `null` if the run has no archive. */
  readonly storage: () => MemoryArchiveStore | null;
  /** Returns the stored record. */
  readonly record: () => ClusterRecord | null;
  readonly onViolation: (text: string) => void;
  /** A copy may be created at any time. */
  readonly isCopy?: boolean;
}

export function createArchiveChecks(options: ArchiveChecksOptions): ArchiveChecks {
  const { record, onViolation } = options;
  /** Cluster ID → the changes that the cluster has committed. */
  const histories = new Map<string, { readonly store: KeyStore; readonly changes: Map<number, Change> }>();
  /** Storage → log directory → the highest generation that has created a segment in that directory. */
  const generations = new WeakMap<MemoryArchiveStore, Map<string, number>>();
  const seen = new WeakMap<MemoryArchiveStore, Set<string>>();
  const founded = new Set<string>();
  /** The keys of objects that no recovery can use, because they were corrupted on disk or have an unknown format. */
  const damaged = new Set<string>();
  const unknown = new Set<string>();
  const backupChecks = createFullChecks(record, onViolation, damaged);
  /** Archive ID → the last revision that a scheduler has reported as archived. */
  const reported = new Map<string, bigint>();
  /** The archive ID, once a stored cluster record has marked the archive as created. */
  let createdId: string | null = null;
  let givenUpId: string | null = null;
  /** The highest revision that an archiver had received while it used its spool. */
  let spooled = 0;

  const checkOwner = (storage: MemoryArchiveStore, key: string): void => {
    const known = record()?.archive ?? null;
    const id = idOf(storage);
    if (known === null) return;
    if (id !== known.id) {
      onViolation(`${key} is written to archive ${id}, but the record refers to ${known.id}`);
    } else if (key === ARCHIVE_KEY && known.made && !options.isCopy) {
      onViolation(`archive ${id} is created although the record says that it exists`);
    }
  };

  /** Once a scheduler has created a segment, schedulers of older generations must not create any more. */
  const checkGeneration = (storage: MemoryArchiveStore, key: string): void => {
    const log = /^epochs\/\d+\/log/.exec(key)?.[0];
    if (log === undefined) return;
    const { generation } = headerOf(storage.objects.get(key) as Buffer);
    const highest = generations.get(storage) ?? new Map<string, number>();
    generations.set(storage, highest);
    const before = highest.get(log) ?? 0;
    if (generation < before) {
      onViolation(`${key} was created by generation ${generation}, after a segment of generation ${before}`);
    }
    highest.set(log, Math.max(before, generation));
  };

  /** Rule E5: only a backup that a recovery can use is called verified, and an unknown format is called unknown. */
  const checkLastFull = ({
    name,
    verifiedAtMs,
    hasUnknownFormat = false,
  }: NonNullable<PublishedArchive['lastFull']>): void => {
    const isIn = (keys: ReadonlySet<string>): boolean =>
      [...keys].some((key) => key.endsWith(`/${name}/data`));
    if (verifiedAtMs !== null && isIn(damaged))
      onViolation(`full backup ${name} is called verified, but no recovery can use it`);
    if (isIn(unknown) && !hasUnknownFormat)
      onViolation(`full backup ${name} has an unknown format, but the status does not say so`);
  };

  return {
    sending: backupChecks.sending,
    read: backupChecks.read,
    damaged: (key) => void damaged.add(key),
    cameBack: (storage) => void seen.set(storage, new Set(storage.objects.keys())),
    written: (storage, key) => {
      const keys = seen.get(storage) ?? new Set<string>();
      seen.set(storage, keys);
      if (keys.has(key)) return;
      keys.add(key);
      if (key.endsWith('/data') && snapshotIn(storage.objects.get(key)).includes(UNKNOWN_STORAGE_VERSION))
        for (const set of [damaged, unknown]) set.add(key);
      checkOwner(storage, key);
      checkGeneration(storage, key);
    },
    committed: ({ data: { clusterId } }, { payload }) => {
      if (!['put', 'delete', 'compact', 'alarm'].includes(payload.kind)) return;
      const { store, changes } = histories.get(clusterId) ?? { store: createKeyStore(), changes: new Map() };
      histories.set(clusterId, { store, changes });
      const { revision } = store;
      applyToStore(store, payload as Parameters<typeof applyToStore>[1]);
      const change = store.changes.at(-1);
      if (store.revision > revision && change !== undefined) changes.set(change.revision, change);
    },
    started: (process) => {
      const {
        mode,
        data: { clusterId },
      } = process;
      if (options.storage() !== null) backupChecks.started(process);
      if (mode !== 'bootstrap' || founded.has(clusterId)) return;
      founded.add(clusterId);
      const storage = options.storage();
      const id = storage === null ? null : idOf(storage);
      if (id !== null) onViolation(`cluster ${clusterId} is founded, but its storage holds archive ${id}`);
    },
    published: (archive) => {
      if (archive === null || archive.id === null) return;
      if (archive.lastFull !== null) checkLastFull(archive.lastFull);
      if (archive.spooledBytes > 0) spooled = Math.max(spooled, Number(archive.seenRevision));
      const revision = BigInt(archive.archivedRevision);
      if (revision > (reported.get(archive.id) ?? 0n)) reported.set(archive.id, revision);
    },
    recordStored: ({ archive }) => {
      if (createdId !== null && createdId !== givenUpId && !(archive?.id === createdId && archive.made)) {
        onViolation(
          `the record refers to archive ${JSON.stringify(archive)}, but previously referred to ${createdId}`,
        );
      }
      if (archive?.made === true) createdId = archive.id;
    },
    recordGone: () => {
      createdId = null;
    },
    givenUp: (id) => {
      givenUpId = id;
    },
    compacted: (revision) => {
      const archived = Math.max(spooled, ...[...reported.values()].map(Number));
      if (options.storage() === null || revision <= archived) return;
      onViolation(`revision ${revision} was compacted, but only ${archived} is archived`);
    },
    archivedRevision: async (clusterId, spooled) => {
      const storage = options.storage();
      return storage === null ? null : await archivedRevision(storage, clusterId, damaged, spooled);
    },
    restored: (clusterId, data) =>
      void histories.set(clusterId, { store: structuredClone(data), changes: new Map() }),
    atEnd: async () => {
      const storage = options.storage();
      if (storage === null) return [];
      const known = record()?.archive ?? null;
      const id = idOf(storage);
      if (known === null || !known.made || id !== known.id) {
        return [`the record refers to archive ${JSON.stringify(known)}, but the storage holds ${id}`];
      }
      return await contentProblems(storage, id, { histories, reported: reported.get(id) ?? 0n, damaged });
    },
  };
}

/**
 * Checks that a rollout upgrades no member to the next etcd minor version until a full backup has been taken and
 * verified during that rollout.
 */
function createFullChecks(
  record: ArchiveChecksOptions['record'],
  onViolation: (text: string) => void,
  damaged: ReadonlySet<string>,
): Pick<ArchiveChecks, 'sending' | 'read' | 'started'> {
  /** Key of a full backup's data → the rollout that was in progress when the upload started. */
  const rolloutByKey = new Map<string, string>();
  /** Rollouts for which a full backup was taken and verified. */
  const covered = new Set<string>();
  /** Cluster ID → the highest minor version with which one of its members was started. */
  const minors = new Map<string, number>();
  return {
    sending: (key) => {
      const { rollout = null } = record() ?? {};
      if (key.endsWith('/data') && rollout !== null) rolloutByKey.set(key, rollout.id);
    },
    read: (key) => {
      const rollout = rolloutByKey.get(key);
      if (rollout !== undefined && !damaged.has(key)) covered.add(rollout);
    },
    started: ({ version, commandLine, data: { clusterId } }) => {
      const minor = Number(version.split('.')[1]);
      const highest = minors.get(clusterId) ?? minor;
      minors.set(clusterId, Math.max(minor, highest));
      const { rollout = null } = record() ?? {};
      if (minor <= highest || rollout === null || covered.has(rollout.id)) return;
      onViolation(
        `${commandLine.name} is started with etcd ${version} before a full backup for rollout ${rollout.id} was verified`,
      );
    },
  };
}

/**
 * Returns the reasons why the archive has not reached a steady state, according to the active scheduler. A failed
 * on-demand full backup is ignored, because the operator received the error and the backup is not retried.
 */
export function archiverProblems(archive: PublishedArchive | null): readonly string[] {
  if (archive === null) return [];
  const { state, problem, fullWanted } = archive;
  const problems: string[] = [];
  if (state !== 'following') problems.push(`the archive is ${state}: ${problem}`);
  if (fullWanted !== null) problems.push(`the archive needs a full backup: ${fullWanted}`);
  const { copy } = archive;
  if (copy && (copy.state !== 'following' || copy.isFed || copy.copiedRevision === '0'))
    problems.push(`the copy is ${copy.state} at revision ${copy.copiedRevision}: ${copy.problem}`);
  return problems;
}

/** Reads the archive the same way as a restore, and returns the problems found. */
async function contentProblems(
  storage: MemoryArchiveStore,
  id: string,
  {
    histories,
    reported,
    damaged,
  }: {
    readonly histories: ReadonlyMap<string, { readonly changes: ReadonlyMap<number, Change> }>;
    readonly reported: bigint;
    readonly damaged: ReadonlySet<string>;
  },
): Promise<readonly string[]> {
  const { signal } = new AbortController();
  const archive = await openArchive(storage, { archiveId: id, owner: null }, signal);
  const epoch = (await listEpochs(archive, signal)).at(-1);
  if (epoch === undefined) return ['the archive has no epoch'];
  const { changes } = histories.get(epoch.document.clusterId) ?? { changes: new Map<number, Change>() };
  const problems: string[] = [];
  let last: bigint | null = null;
  /** A restore needs a full backup of this revision or a later one. */
  let base = 0n;
  for await (const item of readLog(archive, epoch, { signal })) {
    if (item.kind === 'segment') {
      last ??= BigInt(item.header.previous.lastRevision);
      if (item.header.gap !== null) last = base = BigInt(item.header.gap.to);
    }
    if (item.kind !== 'batch') continue;
    for (const { revision, events } of item.batch.revisions) {
      if (revision !== (last ?? 0n) + 1n)
        problems.push(`revision ${revision} of the log follows revision ${last}`);
      last = revision;
      const change = changes.get(Number(revision));
      const isSame =
        change !== undefined &&
        Buffer.concat([...eventsOf(change).events]).equals(Buffer.concat([...events]));
      if (!isSame)
        problems.push(`revision ${revision} of the log differs from what the cluster has committed`);
    }
  }
  if ((last ?? 0n) < reported)
    problems.push(`revision ${reported} was reported as archived, but the log ends at ${last}`);
  const backups = await listFulls(archive, epoch, signal);
  const usable = backups.filter((full) => revisionOf(full) >= base);
  if (usable.length === 0) problems.push(`no full backup has revision ${base}, at which the log starts`);
  // Skip corrupted full backups. Only an upgrade, a verification or a restore would have detected the corruption.
  const undamaged = usable.filter(({ name }) => !damaged.has(fullDataKey(epoch.document.epoch, name)));
  for (const full of undamaged.slice(-1)) await verifyFull(archive, full, signal);
  return problems;
}

const ARCHIVE_KEY = 'archive.json';

/** Returns the ID of the archive in this storage, or `null` if there is no archive. */
function idOf({ objects }: MemoryArchiveStore): string | null {
  return /"archiveId":\s*"([^"]+)"/.exec(String(objects.get(ARCHIVE_KEY) ?? ''))?.[1] ?? null;
}

const MAGIC_BYTES = 16;
const FRAME_HEAD_BYTES = 40;

/** Parses a segment header in the format described in docs/contributing/archive.md. */
function headerOf(segment: Buffer): { readonly generation: number } {
  const frame = segment.subarray(MAGIC_BYTES);
  const stored = frame.subarray(FRAME_HEAD_BYTES, FRAME_HEAD_BYTES + frame.readUInt32LE(0));
  const payload = frame.readUInt8(5) === 0 ? stored : zstdDecompressSync(stored);
  return JSON.parse(payload.toString()) as { readonly generation: number };
}

/** The model's snapshots fit into one zstd frame. What cannot be decompressed is plain, or was damaged on purpose. */
export function snapshotIn(data: Buffer = Buffer.alloc(0)): Buffer {
  try {
    return zstdDecompressSync(data);
  } catch {
    return data;
  }
}
