import { createHash } from 'node:crypto';
import { orAborted } from '../../base/deadline.ts';
import { hasCode } from '../../base/errors.ts';
import { mapAhead } from '../../base/map-ahead.ts';
import type { Clock } from '../../base/ports.ts';
import type { EtcdStatus, StreamClient } from '../../etcd/port.ts';
import { openBackend } from '../backend/backend.ts';
import { BackendError, hasUnknownFormat } from '../backend/backend-error.ts';
import { BoltError } from '../bolt/bolt-error.ts';
import type { ReadableFile } from '../bolt/file-port.ts';
import { withoutFulls } from '../catalogue/catalogue.ts';
import { enterFull, whileStruckOut } from '../catalogue/stored-catalogue.ts';
import { ArchiveError, isDamage } from '../errors.ts';
import { encodeDocument, type FullDocument, fullDocumentSchema } from '../format/documents.ts';
import { fullDataKey, fullKey, fullName, fullOf, fullsPrefix, thinnedKey } from '../format/object-keys.ts';
import { SnapshotStream, type SnapshotStreamOptions } from '../snapshot/snapshot-stream.ts';
import { isNotFound, type ListedObject, type PutOptions } from '../store/store-port.ts';
import { damageOf } from '../store/unreadable-parts.ts';
import { type Archive, type Epoch, lineageOf, loadDocument, reopenArchive } from './archive.ts';
import { createHashCheck, databaseFile, putData, readData, storedBytesOf } from './full-data.ts';
import { sizeOf } from './log-segments.ts';
import { formatToWrite } from './written-format.ts';

export interface Full {
  readonly name: string;
  readonly document: FullDocument;
  /** The size of its data, if a listing has shown that. */
  readonly listedBytes?: number | undefined;
  /** Present once the log and the backups after it have been pruned. */
  readonly isThinned?: true;
}

/** Returns the backup's revision, or a lower bound if the exact revision is unknown. */
export function revisionOf({ document }: Full): bigint {
  return BigInt(document.revision ?? document.revisionAtLeast);
}

/** Sorts full backups by revision, then by start time. The backups must belong to the same revision history. */
export function byRevision(left: Full, right: Full): number {
  const difference = revisionOf(left) - revisionOf(right);
  if (difference !== 0n) return difference < 0n ? -1 : 1;
  return left.document.startedAtMs - right.document.startedAtMs;
}

export interface FullOptions {
  readonly archive: Archive;
  readonly epoch: Epoch;
  readonly generation: number;
  readonly clock: Clock;
  readonly reason: string;
  /** When the snapshot was taken, if that was earlier. */
  readonly startedAtMs?: number;
  readonly onProgress?: ((sizeBytes: number) => void) | undefined;
  /** Called when the data is stored. If it rejects, the data does not become a backup. */
  readonly admitFull?: ((full: Full, signal: AbortSignal) => Promise<void>) | undefined;
}

export interface MemberSnapshot {
  /** From just before the snapshot. */
  readonly status: EtcdStatus;
  readonly stream: SnapshotStream;
}

/**
 * Takes a full backup of a member. Rejects with {@link ArchiveError} (`other-owner`) if the member belongs to another
 * cluster. See {@link putSnapshot} for other errors.
 */
export async function takeFull(
  options: FullOptions &
    Pick<SnapshotStreamOptions, 'createSnapshotFile' | 'rest'> & { readonly client: StreamClient },
  signal: AbortSignal,
): Promise<Full> {
  const status = await options.client.status(signal);
  const stream = new SnapshotStream({ ...options, status }, signal);

  try {
    return await putSnapshot(options, { status, stream }, signal);
  } finally {
    stream.close();
  }
}

/** Rejects like {@link putFull}, and with an `AbandonedSnapshotError` even while the store still hangs. */
export async function putSnapshot(
  options: FullOptions,
  { status, stream }: MemberSnapshot,
  signal: AbortSignal,
): Promise<Full> {
  const { clusterId, memberId, version: etcdVersion, revision: revisionAtLeast } = status;
  assertCluster(options.epoch, clusterId, memberId);

  const about = { memberId, etcdVersion, revisionAtLeast, reason: options.reason, madeFrom: null };
  const content = { data: stream.parts(), onSent: stream.noteProgress, about };
  const within = AbortSignal.any([signal, stream.abandoned]);
  return await orAborted(stream.abandoned, putFull(options, content, within));
}

/**
 * Streams a snapshot to the store, verifies etcd's hash, and then writes `full.json`. A crash or an outage of the store may
 * leave the snapshot there. Without `full.json`, that snapshot does not count as a backup.
 *
 * Rejects with {@link ArchiveError} (`corrupt`) if the hash is wrong or the revision is below `revisionAtLeast`.
 */
export async function putFull(
  options: Omit<FullOptions, 'reason'>,
  content: {
    readonly data: AsyncIterable<Uint8Array>;
    readonly onSent?: PutOptions['onSent'];
    readonly about: Pick<
      FullDocument,
      'memberId' | 'etcdVersion' | 'revisionAtLeast' | 'reason' | 'madeFrom'
    >;
  },
  signal: AbortSignal,
): Promise<Full> {
  const { archive, epoch, generation, clock } = options;
  const { store } = archive;
  const number = epoch.document.epoch;
  const startedAtMs = options.startedAtMs ?? clock.wallMs();
  const name = fullName(startedAtMs, generation);
  const key = fullDataKey(number, name);
  const hashes = createHashCheck(key);
  const checked = async function* (): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const part of content.data) {
      hashes.update(part);
      options.onProgress?.(hashes.sizeBytes);
      yield part;
    }
    hashes.assertSealed();
  };
  // A full backup under an empty mount point would pass for the archive, whose identity it carries.
  await reopenArchive(archive, signal);
  const form = await putData(archive, key, checked(), signal, content.onSent);

  // Pruning would keep it for the whole retention, because it cannot tell that there never was a `full.json`.
  const discard = async (error: unknown): Promise<never> => {
    await store.remove(key, signal).catch(() => undefined);
    throw error;
  };
  const stored = { ...form, sizeBytes: hashes.sizeBytes };
  const revisions = await revisionsIn(databaseFile(store, key, stored, signal)).catch(discard);
  const { revisionAtLeast } = content.about;
  if (revisions.revision !== null && BigInt(revisions.revision) < BigInt(revisionAtLeast)) {
    await discard(
      new ArchiveError(
        'corrupt',
        `the snapshot ${key} is stale. It ends at revision ${revisions.revision}, ` +
          `but the member had already reported revision ${revisionAtLeast}`,
      ),
    );
  }
  const document: FullDocument = {
    format: 'etcd-mesos full',
    version: formatToWrite(archive),
    archiveId: archive.id,
    epoch: number,
    clusterId: epoch.document.clusterId,
    generation,
    ...content.about,
    ...stored,
    sha256: hashes.sha256(),
    ...revisions,
    startedAtMs,
    finishedAtMs: clock.wallMs(),
    lineage: lineageOf(archive, epoch),
  };
  await options.admitFull?.({ name, document }, signal).catch(discard);
  await reopenArchive(archive, signal);
  // After any other failure, the document may still arrive.
  await store
    .put(fullKey(number, name), encodeDocument(document), { ifAbsent: true, signal })
    .catch((error: unknown) => (hasCode(error, 'full') ? discard(error) : Promise.reject(error)));

  await enterFull(archive, { name, document }, signal);
  return { name, document };
}

/** Deletes a full backup (idempotent). `full.json` is deleted first so that a partial backup is never listed. */
export async function dropFull(archive: Archive, full: Full, signal: AbortSignal): Promise<void> {
  const { epoch } = full.document;
  const key = fullKey(epoch, full.name);
  const remove = async (): Promise<void> => {
    await archive.store.remove(key, signal);
    await archive.store.remove(fullDataKey(epoch, full.name), signal);
  };

  await whileStruckOut(archive, (catalogue) => withoutFulls(catalogue, new Set([key])), remove, signal);
}

export async function markThinned(
  { store }: Archive,
  epoch: number,
  name: string,
  signal: AbortSignal,
): Promise<void> {
  await store.put(thinnedKey(epoch, name), new Uint8Array(), { ifAbsent: false, signal });
}

/** Reads the revisions from the snapshot itself, because the status that the member reported may be outdated. */
async function revisionsIn(database: ReadableFile): Promise<Pick<FullDocument, 'revision' | 'authRevision'>> {
  try {
    const { revision, authRevision } = await openBackend(database);
    return { revision: String(revision), authRevision: String(authRevision) };
  } catch (error) {
    if (!hasUnknownFormat(error)) throw error;
    return { revision: null, authRevision: null };
  }
}

/** Completes a backup that was stored by a release which did not know its format, if this release does. */
async function withRevisions(archive: Archive, full: Full, signal: AbortSignal): Promise<Full> {
  const { name, document } = full;
  if (document.revision !== null) return full;
  const key = fullDataKey(document.epoch, name);
  try {
    const revisions = await revisionsIn(databaseFile(archive.store, key, document, signal));
    return { ...full, document: { ...document, ...revisions } };
  } catch (error) {
    // Whoever reads the whole backup reports the damage.
    if (isNotFound(error) || isDamage(error) || error instanceof BoltError || error instanceof BackendError)
      return full;
    throw error;
  }
}

/** The full backups of an epoch, oldest first. */
export interface Fulls {
  readonly sound: readonly Full[];
  /** The backups whose `full.json` is damaged, or that cannot be read. */
  readonly damaged: readonly DamagedFull[];
  /** Whether older backups were left unread. */
  readonly isPartial: boolean;
}
export interface DamagedFull {
  readonly name: string;
  readonly error: ArchiveError;
}

/** How many of the newest full backups are read at first. */
const RECENT_FULLS = 4;

/** @param which `recent` leaves out older backups where each would cost a request */
export async function scanFulls(
  archive: Archive,
  epoch: Epoch,
  signal: AbortSignal,
  which: 'all' | 'recent' = 'all',
): Promise<Fulls> {
  const [{ store }, number] = [archive, epoch.document.epoch];
  const listed = await Array.fromAsync(store.list(fullsPrefix(number), { marksUnreadable: true, signal }));
  const sizes = new Map(listed.map(({ key, sizeBytes }) => [key, sizeBytes]));
  const closed = new Map<string, DamagedFull>();
  for (const { key, unreadable } of listed) {
    const name = key.slice(fullsPrefix(number).length).split('/')[0] ?? '';
    if (unreadable) closed.set(name, { name, error: await damageOf(store, unreadable, signal) });
  }
  const all = listed.filter(({ key }) => fullOf(key) !== null && !closed.has(fullOf(key) ?? ''));
  const wanted = which === 'all' ? all : recentOf(all);
  const read = async (object: ListedObject): Promise<readonly (Full | DamagedFull)[]> => {
    const name = fullOf(object.key) ?? '';
    try {
      const document = await loadDocument(archive, object, fullDocumentSchema, signal);
      assertPlace(object.key, archive, epoch, name, document);
      const listedBytes = sizes.get(fullDataKey(number, name));
      const mark = sizes.has(thinnedKey(number, name)) && { isThinned: true as const };
      return [await withRevisions(archive, { name, document, listedBytes, ...mark }, signal)];
    } catch (error) {
      if (isDamage(error)) return [{ name, error }];
      // Ignore a backup that was deleted after it was listed.
      if (error instanceof ArchiveError && error.code === 'missing') return [];
      return [{ name, error: await damageOf(store, error, signal) }];
    }
  };
  const found = (await Array.fromAsync(mapAhead(wanted, store.capabilities.callsAtOnce, read))).flat();
  const sound = found.filter((one) => 'document' in one);
  const isPartial = wanted.length < all.length;
  if (isPartial && sound.length === 0) return await scanFulls(archive, epoch, signal);
  return { sound, damaged: [...closed.values(), ...found.filter((one) => 'error' in one)], isPartial };
}

/** A name has the time of a scheduler's clock, so a backup counts as old only if the store's clock agrees (rule H2). */
function recentOf(byName: readonly ListedObject[]): readonly ListedObject[] {
  if (byName.some(({ storedAtMs }) => storedAtMs === undefined)) return byName;
  const newest = byName
    .toSorted((one, other) => (one.storedAtMs ?? 0) - (other.storedAtMs ?? 0))
    .slice(-RECENT_FULLS);
  return byName.slice(byName.findIndex((object) => newest.includes(object)));
}

/** Finds out, without reading the data of a full backup, whether it is missing or cut short. */
export async function lossOfData(
  archive: Archive,
  { name, document, listedBytes }: Full,
  signal: AbortSignal,
): Promise<ArchiveError | null> {
  const key = fullDataKey(document.epoch, name);
  const expectedBytes = storedBytesOf(document);
  const sizeBytes = listedBytes === expectedBytes ? listedBytes : await sizeOf(archive, key, signal);
  if (sizeBytes === expectedBytes) return null;
  if (sizeBytes !== null)
    return new ArchiveError('corrupt', `${key} has ${sizeBytes} bytes, expected ${expectedBytes}`);
  // Pruning deletes `full.json` first.
  const wasPruned = (await sizeOf(archive, fullKey(document.epoch, name), signal)) === null;
  return wasPruned ? null : new ArchiveError('missing', `${key} is missing`);
}

function assertPlace(
  key: string,
  archive: Archive,
  epoch: Epoch,
  name: string,
  document: FullDocument,
): void {
  const { archiveId, clusterId, startedAtMs, generation } = document;
  const isOurs = archiveId === archive.id && clusterId === epoch.document.clusterId;
  const isHere = document.epoch === epoch.document.epoch && fullName(startedAtMs, generation) === name;
  if (isOurs && isHere) return;
  throw new ArchiveError(
    'corrupt',
    `${key} does not belong at this path, because it describes full backup ${fullName(startedAtMs, generation)} ` +
      `(epoch ${document.epoch}, cluster ${clusterId}, archive ${archiveId})`,
  );
}

/** Reads the entire backup and verifies its hashes. Rejects with {@link ArchiveError} (`corrupt` or `missing`). */
export async function verifyFull(archive: Archive, full: Full, signal: AbortSignal): Promise<void> {
  for await (const _ of readFull(archive, full, signal));
}

/**
 * Proves that a backup is still as it was stored. That is much quicker than {@link verifyFull}, because nothing is
 * decompressed. Rejects like that function.
 */
export async function verifyStoredBytes(
  archive: Archive,
  full: Full,
  onProgress: (doneBytes: number, totalBytes: number) => void,
  signal: AbortSignal,
): Promise<void> {
  const key = await assertStored(archive, full, signal);
  const { sizeBytes, sha256 } = full.document.compressed ?? full.document;

  const hash = createHash('sha256');
  let doneBytes = 0;
  for await (const part of archive.store.read(key, { signal })) {
    hash.update(part);
    doneBytes += part.byteLength;
    onProgress(doneBytes, sizeBytes);
  }
  if (hash.digest('hex') !== sha256)
    throw new ArchiveError('corrupt', `${key} has changed since it was stored`);
}

/** Rejects unless the backup's data exists and has its size. Returns its key. */
async function assertStored(archive: Archive, full: Full, signal: AbortSignal): Promise<string> {
  const key = fullDataKey(full.document.epoch, full.name);
  const stored = await archive.store.head(key, signal);
  if (stored === null) throw new ArchiveError('missing', `${key} no longer exists in ${archive.store.place}`);
  const expectedBytes = storedBytesOf(full.document);
  if (stored.sizeBytes !== expectedBytes)
    throw new ArchiveError('corrupt', `${key} has ${stored.sizeBytes} bytes, expected ${expectedBytes}`);
  return key;
}

/** Streams a full backup. The hashes are verified at the end, so do not trust the data until the stream finishes. */
export async function* readFull(
  archive: Archive,
  full: Full,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, undefined> {
  const { sha256 } = full.document;
  const key = await assertStored(archive, full, signal);
  const hashes = createHashCheck(key);
  for await (const part of readData(archive.store, key, full.document, signal)) {
    hashes.update(part);
    yield part;
  }
  hashes.assertSealed();
  if (hashes.sha256() !== sha256) throw new ArchiveError('corrupt', `${key} has changed since it was stored`);
}

function assertCluster(epoch: Epoch, clusterId: string, memberId: string): void {
  const wanted = epoch.document.clusterId;
  if (clusterId === wanted) return;
  throw new ArchiveError('other-owner', `member ${memberId} belongs to cluster ${clusterId}, not ${wanted}`);
}
