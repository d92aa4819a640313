import { createHash } from 'node:crypto';
import type * as z from 'zod';
import { ArchiveError, isDamage } from '../errors.ts';
import {
  type ArchiveDocument,
  type ArchiveFormat,
  archiveDocumentSchema,
  decodeDocument,
  type EpochDocument,
  encodeDocument,
  epochDocumentSchema,
  type Lineage,
  readDocument,
} from '../format/documents.ts';
import { ARCHIVE_KEY, EPOCHS_PREFIX, epochKey, epochPrefix, epochWithin } from '../format/object-keys.ts';
import { type ArchiveStore, ArchiveStoreError, type ListedObject } from '../store/store-port.ts';
import { damageOf } from '../store/unreadable-parts.ts';
import { identityFromContents } from './identity-from-contents.ts';
import type { LogMemory } from './log-memory.ts';
import { bestFormatFor } from './written-format.ts';

/** An open archive whose ID and owner have been verified. */
export interface Archive {
  readonly store: ArchiveStore;
  readonly id: string;
  readonly owner: string;
  readonly createdAtMs: number;
  /** What `archive.json` states. Older objects may have an earlier format. */
  readonly format: ArchiveFormat;
  /** The reason why `archive.json` had to be reconstructed from other objects, or `null` if the file is intact. */
  readonly damage: string | null;
}

/**
 * The period that starts when a cluster is bootstrapped or restored. Each epoch has its own full backups and log.
 */
export interface Epoch {
  readonly document: EpochDocument;
  /** The hash of `epoch.json`, which seeds the log's hash chain. */
  readonly hash: string;
  /** The reason why `epoch.json` had to be reconstructed from other objects, or `null` if the file is intact. */
  readonly damage: string | null;
  /** See `remembering`. */
  readonly memory?: LogMemory | undefined;
}

/** Returns the metadata needed to rebuild `archive.json` and `epoch.json`. Backups and segments store a copy. */
export function lineageOf({ owner, createdAtMs }: Archive, { document }: Epoch): Lineage {
  const { parent, createdAtMs: epochCreatedAtMs } = document;
  return { owner, archiveCreatedAtMs: createdAtMs, parent, epochCreatedAtMs };
}

/**
 * Creates an archive in an empty store. The call is idempotent for a given ID. Rejects with an {@link ArchiveError}
 * (`other-archive` or `other-owner`) if the store already contains a different archive.
 */
export async function createArchive(
  store: ArchiveStore,
  wanted: {
    readonly archiveId: string;
    readonly owner: string;
    readonly atMs: number;
  },
  signal: AbortSignal,
): Promise<Archive> {
  const { archiveId, owner, atMs } = wanted;
  await putOnce(
    store,
    ARCHIVE_KEY,
    archiveDocument({ archiveId, owner, createdAtMs: atMs, version: bestFormatFor(store) }),
    signal,
  );
  return await openArchive(store, { archiveId, owner }, signal);
}

/** Switches to the best format for its store. What is stored stays as it is. */
export async function upgradeArchive(archive: Archive, signal: AbortSignal): Promise<Archive> {
  const format = bestFormatFor(archive.store);
  if (archive.format >= format) return archive;
  await putIdentity({ ...archive, format }, signal);
  return await reopenArchive(archive, signal);
}

async function putIdentity(archive: Archive, signal: AbortSignal): Promise<void> {
  const document = archiveDocument({ ...archive, archiveId: archive.id, version: archive.format });
  await archive.store.put(ARCHIVE_KEY, encodeDocument(document), { ifAbsent: false, signal });
}

/** Rejects if the store no longer holds this archive. See {@link openArchive}. */
export async function reopenArchive({ store, id, owner }: Archive, signal: AbortSignal): Promise<Archive> {
  return await openArchive(store, { archiveId: id, owner }, signal);
}

/**
 * Writes `archive.json` and each `epoch.json` again if they had to be reconstructed. Where objects may expire, it
 * always does.
 */
export async function renewIdentity(archive: Archive, signal: AbortSignal): Promise<void> {
  const { store } = archive;
  const isDue = ({ damage }: Archive | Epoch): boolean => damage !== null || store.capabilities.mayExpire;
  const found = await reopenArchive(archive, signal);
  if (isDue(found)) await putIdentity(found.format > archive.format ? found : archive, signal);
  for (const epoch of (await scanEpochs(archive, signal)).sound.filter(isDue)) {
    const bytes = encodeDocument(epochDocument(epoch.document));
    if (hashOf(bytes) === epoch.hash)
      await store.put(epochKey(epoch.document.epoch), bytes, { ifAbsent: false, signal });
  }
}

type ArchiveIdentity = Pick<ArchiveDocument, 'archiveId' | 'owner' | 'createdAtMs' | 'version'>;

function archiveDocument({ archiveId, owner, createdAtMs, version }: ArchiveIdentity): ArchiveDocument {
  return { format: 'etcd-mesos archive', version, archiveId, owner, createdAtMs };
}

async function putOnce(
  store: ArchiveStore,
  key: string,
  document: object,
  signal: AbortSignal,
): Promise<void> {
  try {
    await store.put(key, encodeDocument(document), { ifAbsent: true, signal });
  } catch (error) {
    if (!(error instanceof ArchiveStoreError && error.code === 'exists')) throw error;
  }
}

/**
 * Opens the archive in a store. If `archive.json` is lost or damaged, it is reconstructed from other objects.
 * Rejects with an {@link ArchiveError} that has one of these codes:
 * - `missing` if there is no archive
 * - `other-archive` or `other-owner` if the archive does not match `expected`
 * - `encrypted` if the store must be wrapped in a `sealedStore`
 * @param expected the expected ID and owner. Fields that are `null` are not checked.
 */
export async function openArchive(
  store: ArchiveStore,
  expected: { readonly archiveId: string | null; readonly owner: string | null },
  signal: AbortSignal,
): Promise<Archive> {
  const { identity, damage } = await identityOf(store, signal);
  if (identity === null) {
    throw new ArchiveError('missing', `${store.place} holds no archive`, {
      hint:
        expected.archiveId === null
          ? 'Specify the same location as in the --archive option of the scheduler or follower.'
          : `Archive ${expected.archiveId} is missing. Find out why before writing anything to this location.`,
    });
  }
  const { archiveId, owner, createdAtMs, version: format } = identity;
  if (expected.owner !== null && owner !== expected.owner) {
    throw new ArchiveError(
      'other-owner',
      `${store.place} holds the archive of ${owner}, not of ${expected.owner}`,
      { hint: 'Use a separate archive for each cluster.' },
    );
  }
  if (expected.archiveId !== null && archiveId !== expected.archiveId) {
    throw new ArchiveError(
      'other-archive',
      `${store.place} holds archive ${archiveId}, not ${expected.archiveId}`,
      {
        hint: 'Check the archive location. If the location is correct, the original archive has been replaced.',
      },
    );
  }
  return { store, id: archiveId, owner, createdAtMs, format, damage };
}

/** Reads the archive's identity. The returned `identity` is `null` if the store contains no archive. */
async function identityOf(
  store: ArchiveStore,
  signal: AbortSignal,
): Promise<{ readonly identity: ArchiveIdentity | null; readonly damage: string | null }> {
  const read = await readOrDamage(store, ARCHIVE_KEY, archiveDocumentSchema, signal);
  if (read.document !== null) return { identity: read.document, damage: null };
  for (const epoch of (await Array.fromAsync(epochNumbers(store, signal))).toReversed()) {
    const found = await identityFromContents(store, epoch, signal);
    if (found === null) continue;
    const { archiveId, lineage, version } = found;
    const { owner, archiveCreatedAtMs: createdAtMs } = lineage;
    return { identity: { archiveId, owner, createdAtMs, version }, damage: read.damage };
  }
  if (read.error !== null) throw read.error;
  return { identity: null, damage: null };
}

type ReadOrDamage<T> =
  | { readonly document: T; readonly bytes: Buffer; readonly damage: null; readonly error: null }
  | { readonly document: null; readonly damage: string; readonly error: ArchiveError | null };

/** Reads and validates a document. If it is missing or corrupt, the result's `damage` field describes the problem. */
async function readOrDamage<T>(
  store: ArchiveStore,
  key: string,
  schema: z.ZodType<T>,
  signal: AbortSignal,
  assertValid: (document: T) => void = () => undefined,
): Promise<ReadOrDamage<T>> {
  try {
    const bytes = await readDocument(store, key, signal);
    if (bytes === null) return { document: null, damage: `${key} is missing`, error: null };
    const document = decodeDocument(schema, key, bytes);
    assertValid(document);
    return { document, bytes, damage: null, error: null };
  } catch (error) {
    if (!isDamage(error)) throw error;
    return { document: null, damage: error.message, error };
  }
}

export type NewEpoch = Pick<EpochDocument, 'epoch' | 'clusterId' | 'parent'> & { readonly atMs: number };

/**
 * Creates an epoch, or opens it if it exists. Rejects with {@link ArchiveError} (`other-owner`) if the epoch belongs to
 * another cluster, because two clusters must never write to the same log.
 */
export async function beginEpoch(archive: Archive, birth: NewEpoch, signal: AbortSignal): Promise<Epoch> {
  const { store, id: archiveId, owner, createdAtMs, format: version } = archive;
  const { epoch, clusterId, parent, atMs } = birth;
  if (archive.damage !== null) {
    await putOnce(store, ARCHIVE_KEY, archiveDocument({ archiveId, owner, createdAtMs, version }), signal);
  }
  // Recreate a lost `epoch.json` byte for byte, because the log's hash chain starts from that file's hash.
  const before = await loadEpoch(archive, epoch, signal);
  const identity = { archiveId, epoch, clusterId, parent, createdAtMs: atMs };
  await putOnce(store, epochKey(epoch), before?.document ?? epochDocument(identity), signal);
  const found = await loadEpoch(archive, epoch, signal);
  if (found === null)
    throw new ArchiveError('missing', `${epochKey(epoch)} disappeared after it was written`);
  if (found.document.clusterId !== clusterId) {
    throw new ArchiveError(
      'other-owner',
      `epoch ${epoch} in ${archive.store.place} belongs to cluster ${found.document.clusterId}, not ${clusterId}`,
      {
        hint: 'Use a separate archive, or restore the new cluster from this archive.',
      },
    );
  }
  return found;
}

type EpochIdentity = Pick<EpochDocument, 'archiveId' | 'epoch' | 'clusterId' | 'parent' | 'createdAtMs'>;

/** Builds the content of `epoch.json`. The schema sets the property order, so the encoded bytes are reproducible. */
function epochDocument(identity: EpochIdentity): EpochDocument {
  return epochDocumentSchema.parse({ format: 'etcd-mesos epoch', version: 1, ...identity });
}

/** Returns `null` if the epoch does not exist. Reconstructs a lost or damaged `epoch.json` from other objects. */
export async function loadEpoch(archive: Archive, epoch: number, signal: AbortSignal): Promise<Epoch | null> {
  const key = epochKey(epoch);
  const read = await readOrDamage(archive.store, key, epochDocumentSchema, signal, (document) =>
    assertPlace(key, archive, epoch, document),
  );
  if (read.document !== null) return { document: read.document, hash: hashOf(read.bytes), damage: null };
  const found = await identityFromContents(archive.store, epoch, signal);
  if (found !== null && found.archiveId === archive.id) {
    const { archiveId, clusterId, lineage } = found;
    const { parent, epochCreatedAtMs: createdAtMs } = lineage;
    const document = epochDocument({ archiveId, epoch, clusterId, parent, createdAtMs });
    return { document, hash: hashOf(encodeDocument(document)), damage: read.damage };
  }
  if (read.error !== null) throw read.error;
  return null;
}

function assertPlace(key: string, archive: Archive, epoch: number, document: EpochDocument): void {
  if (document.archiveId === archive.id && document.epoch === epoch) return;
  throw new ArchiveError(
    'corrupt',
    `${key} is stored at the wrong path, because it belongs to archive ${document.archiveId}, epoch ${document.epoch}`,
  );
}

const hashOf = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');

/** The epochs of an archive, oldest first. */
export interface Epochs {
  readonly sound: readonly Epoch[];
  /** The epochs whose `epoch.json` is damaged. The remaining epochs are still usable. */
  readonly damaged: readonly { readonly number: number; readonly error: ArchiveError }[];
}

export async function scanEpochs(archive: Archive, signal: AbortSignal): Promise<Epochs> {
  const sound: Epoch[] = [];
  const damaged: { number: number; error: ArchiveError }[] = [];
  for await (const number of epochNumbers(archive.store, signal)) {
    try {
      const epoch = await loadEpoch(archive, number, signal);
      if (epoch !== null) sound.push(epoch);
    } catch (error) {
      damaged.push({ number, error: isDamage(error) ? error : await damageOf(archive.store, error, signal) });
    }
  }
  return { sound, damaged };
}

/** Yields the number of each epoch in the store, in ascending order. */
export async function* epochNumbers(
  store: ArchiveStore,
  signal: AbortSignal,
): AsyncGenerator<number, void, undefined> {
  // Jump from one epoch to the next without listing all objects, because an epoch can have a million segments.
  for (let after = EPOCHS_PREFIX; ; ) {
    const number = await nextEpoch(store, after, signal);
    if (number === null) return;
    yield number;
    after = `${epochPrefix(number)}~`;
  }
}

async function nextEpoch(store: ArchiveStore, after: string, signal: AbortSignal): Promise<number | null> {
  const options = { after, expected: 1, marksUnreadable: true, signal };
  for await (const { key, unreadable } of store.list(EPOCHS_PREFIX, options)) {
    const number = epochWithin(key);
    // An unreadable folder is listed also if `after` lies within it.
    if (number !== null && key > after) return number;
    if (key === EPOCHS_PREFIX && unreadable !== undefined) throw unreadable;
  }
  return null;
}

/** Reads a required document. Rejects with an {@link ArchiveError} if the document is missing. */
export async function loadDocument<T>(
  archive: Archive,
  { key, version }: ListedObject,
  schema: z.ZodType<T>,
  signal: AbortSignal,
): Promise<T> {
  const bytes = await readDocument(archive.store, key, signal, version);
  if (bytes === null) throw new ArchiveError('missing', `${key} no longer exists in ${archive.store.place}`);
  return decodeDocument(schema, key, bytes);
}
