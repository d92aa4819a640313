import * as z from 'zod';
import { hasCode } from '../../base/errors.ts';
import { ArchiveError, isDamage } from '../errors.ts';
import { encodeDocument } from '../format/documents.ts';
import { CATALOGUE_PREFIX, catalogueKey, catalogueNumberOf } from '../format/object-keys.ts';
import { type Archive, reopenArchive } from '../log/archive.ts';
import { readSideDocument, type SideDocument } from '../log/side-document.ts';
import { ArchiveStoreError } from '../store/store-port.ts';
import { damageOf, isUnread } from '../store/unreadable-parts.ts';
import {
  type Catalogue,
  catalogueSchema,
  EMPTY_CATALOGUE,
  entryOf,
  keyOfEntry,
  type NamedFull,
  withFulls,
} from './catalogue.ts';
import { type WithEarlier, withEarlierDocuments } from './earlier-documents.ts';

/*
 * A service, its predecessor and commands may change a catalogue at the same time. So each change creates the file with
 * the next number, which only one of two writers can. Only the newest file is read.
 */

const FORMAT = 'etcd-mesos catalogue';
const TRIES_MAX = 10;
/** A reader that has just listed the file before the newest still finds it. */
const FILES_KEPT = 2;

const documentSchema = z.strictObject({
  format: z.literal(FORMAT),
  version: z.literal(1),
  archiveId: z.string(),
  catalogue: catalogueSchema,
});
type Document = z.infer<typeof documentSchema>;

export interface StoredCatalogue extends WithEarlier {
  /** The number of its file, or 0 if there is none. */
  readonly number: number;
  /** Why the file is of no use. The catalogue is then empty. */
  readonly damage: ArchiveError | null;
}

/** Rejects only if the store fails. */
export async function readCatalogue(archive: Archive, signal: AbortSignal): Promise<StoredCatalogue> {
  const { number, document, damage = null } = await readNewest(archive, signal);
  const own = document?.catalogue ?? { ...EMPTY_CATALOGUE, tests: damage?.message ?? null };

  return { ...(await withEarlierDocuments(archive, own, signal)), number, damage };
}

async function readNewest(
  archive: Archive,
  signal: AbortSignal,
): Promise<SideDocument<Document> & { readonly number: number }> {
  for (let tries = 1; tries <= TRIES_MAX; tries += 1) {
    let number: number;
    try {
      number = Math.max(0, ...(await listNumbers(archive, signal)));
    } catch (error) {
      return { number: 0, damage: isDamage(error) ? error : await damageOf(archive.store, error, signal) };
    }
    if (number === 0) return { number };

    const key = catalogueKey(number);
    const { document, damage } = await readSideDocument(archive, key, documentSchema, signal);
    if (damage !== undefined) return { number, damage };
    if (document?.archiveId === archive.id) return { number, document };
    if (document !== undefined)
      return { number, damage: new ArchiveError('corrupt', `${key} belongs to another archive`) };
  }
  throw keepsChanging(archive);
}

async function listNumbers({ store }: Archive, signal: AbortSignal): Promise<readonly number[]> {
  const numbers = await Array.fromAsync(store.list(CATALOGUE_PREFIX, { signal }), ({ key }) =>
    catalogueNumberOf(key),
  );
  return numbers.filter((number) => number > 0);
}

const keepsChanging = ({ store }: Archive): ArchiveStoreError =>
  new ArchiveStoreError('unavailable', `the catalogue in ${store.place} keeps changing`);

/**
 * Stores `next` in place of `stored`, and returns the new file's number. Returns `null` if another writer may have been
 * faster. A catalogue that cannot be read is never replaced, because it may be the only evidence of a loss (rule E7).
 */
export async function replaceCatalogue(
  archive: Archive,
  stored: StoredCatalogue,
  next: Catalogue,
  signal: AbortSignal,
): Promise<number | null> {
  if (stored.damage !== null && isUnread(stored.damage)) throw stored.damage;

  const { store, id: archiveId } = archive;
  const number = stored.number + 1;
  const document: Document = { format: FORMAT, version: 1, archiveId, catalogue: next };
  const bytes = encodeDocument(documentSchema.parse(document));

  // The directory may have been emptied, or replaced by a different mount.
  await reopenArchive(archive, signal);
  try {
    await store.put(catalogueKey(number), bytes, { ifAbsent: true, signal });
  } catch (error) {
    if (hasCode(error, 'exists')) return null;
    throw error;
  }

  // A writer that has slept can create a deleted number again.
  const numbers = await listNumbers(archive, signal);
  if (numbers.some((other) => other > number)) return null;

  const replaced = numbers.filter((other) => other <= number - FILES_KEPT).map(catalogueKey);
  try {
    for (const key of [...stored.earlierKeys, ...replaced]) await store.remove(key, signal);
  } catch (error) {
    // The change is stored, and the next one tries again.
    unlessRefused(error);
  }
  return number;
}

/** Applies `change` to the newest catalogue, again if another writer was faster. So it must be safe to repeat. */
export async function changeCatalogue(
  archive: Archive,
  change: (catalogue: Catalogue) => Catalogue,
  signal: AbortSignal,
): Promise<void> {
  for (let tries = 1; tries <= TRIES_MAX; tries += 1) {
    const stored = await readCatalogue(archive, signal);
    if ((await replaceCatalogue(archive, stored, change(stored.catalogue), signal)) !== null) return;
  }
  throw keepsChanging(archive);
}

/** No backup and no pruning fails for the sake of the catalogue. */
export function unlessRefused(error: unknown): void {
  if (!(error instanceof ArchiveStoreError || error instanceof ArchiveError)) throw error;
}

/** Enters a full backup that has just been stored. If that fails, the next listing enters it. */
export async function enterFull(archive: Archive, full: NamedFull, signal: AbortSignal): Promise<void> {
  const entry = entryOf(full);
  const enter = (catalogue: Catalogue): Catalogue => ({
    ...withFulls(catalogue, [entry]),
    // Copying a lost backup again must not hide that the location loses backups.
    losses: catalogue.losses.map((loss) =>
      loss.object === keyOfEntry(entry) ? { ...loss, lasts: true } : loss,
    ),
  });

  await changeCatalogue(archive, enter, signal).catch(unlessRefused);
}

/**
 * Strikes out what `remove` deletes, before and after. A listing in between may enter it again, and a full disk takes the
 * change only once there is room.
 */
export async function whileStruckOut<T>(
  archive: Archive,
  strike: (catalogue: Catalogue) => Catalogue,
  remove: () => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  await changeCatalogue(archive, strike, signal).catch(unlessRefused);
  const result = await remove();
  await changeCatalogue(archive, strike, signal).catch(unlessRefused);
  return result;
}
