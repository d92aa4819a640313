import { isKeyError } from '../../backup/errors.ts';
import { type Archive, openArchive } from '../../backup/log/archive.ts';
import { sealedStore } from '../../backup/store/sealed-store.ts';
import { type ArchiveKey, archiveKeyOf } from '../../backup/store/sealing.ts';
import { type ArchiveStore, ArchiveStoreError } from '../../backup/store/store-port.ts';
import { passingOver } from '../../backup/store/unreadable-parts.ts';
import { type Verification, type VerifyOptions, verifyArchive } from '../../backup/upkeep/verify.ts';
import type { PlaceValues } from '../../protocol/stores/place-options.ts';
import { type Scheme, schemeOf } from '../../protocol/stores/store-kinds.ts';
import { createSystemClock } from '../machine/clock.ts';
import { withWorkDirectory } from '../machine/local-work-directory.ts';
import { readSecretText } from '../machine/secret-file.ts';
import { StartError } from '../start-error.ts';
import { openDirectoryArchiveStore } from './directory-archive-store.ts';

/** Where a place is, and how it is reached. */
export interface ArchiveLocation extends PlaceValues {
  /** A directory, or the URL of a kind of store. */
  readonly archive: string;
  /** How the options of this place begin, for hints. Default: `--`. */
  readonly optionPrefix?: string | undefined;
}

/** With `readOnly` it writes nothing. Otherwise it first proves that a restore could rely on the server. */
export type OpenStore = (
  location: ArchiveLocation,
  options: { readonly readOnly: boolean; readonly ownerModels?: readonly string[] },
  signal: AbortSignal,
) => Promise<ArchiveStore>;

/** Each is loaded when it is needed, because a client library can take longer to load than a command takes to run. */
const OPENERS: Readonly<Record<Scheme, () => Promise<OpenStore>>> = {
  s3: async () => (await import('./s3-archive-store.ts')).openS3,
};

/**
 * Opens an archive read-only, and passes over its unreadable parts. Rejects with an `ArchiveError`, `ArchiveStoreError`
 * or `StartError`.
 */
export async function openArchiveToRead(location: ArchiveLocation, signal: AbortSignal): Promise<Archive> {
  return await openArchiveToChange(location, { readOnly: true, viewOf: passingOver }, signal);
}

/** Opens an archive in which an unreadable part is an error. Allows writing unless `readOnly` is set. */
export async function openArchiveToChange(
  location: ArchiveLocation,
  { readOnly, viewOf }: { readonly readOnly: boolean; readonly viewOf?: typeof passingOver },
  signal: AbortSignal,
): Promise<Archive> {
  const key = await readArchiveKey('--key-file', location.keyFile);
  const store = await openArchiveStore(location, { readOnly, ownerModels: [location.archive] }, signal);
  const decrypted = sealedStore(store, key);
  return await openArchive(viewOf?.(decrypted) ?? decrypted, { archiveId: null, owner: null }, signal).catch(
    (error: unknown) => {
      if (key !== null && error instanceof Error && isKeyError(error))
        error.message += ` (check ${location.keyFile})`;
      throw error;
    },
  );
}

const KEY_IS_ABSENT =
  'Put your copy of the archive’s key there, because a new key cannot open existing backups. If you have no copy, or the archive has no key, see docs/backup.md#encrypt-an-archive';

/** Returns `null` if no file is named. Rejects with a {@link StartError} (`secret-unreadable`). */
export async function readArchiveKey(option: string, file: string | null = null): Promise<ArchiveKey | null> {
  if (file === null) return null;

  const text = await readSecretText(option, file, KEY_IS_ABSENT);
  const key = archiveKeyOf(text.trim());
  if (key !== null) return key;

  const problem = text.includes('-----BEGIN ')
    ? 'is a PEM file for TLS, not the key of an archive'
    : 'does not contain a key';
  throw new StartError('secret-unreadable', `${file} (${option}) ${problem}`, {
    hint: 'The file must contain 64 hex digits. To create a key, use `openssl rand -hex 32`.',
  });
}

/** Opens the store without the encryption layer. Rejects with an {@link ArchiveStoreError}. */
export const openArchiveStore: OpenStore = async (location, options, signal) => {
  const { archive } = location;
  const scheme = schemeOf(archive);
  if (scheme === null) {
    if (!/^\w+:\/\//.test(archive)) return await openDirectoryArchiveStore(archive, options);
    throw new ArchiveStoreError('unsuitable', `${archive} is not a valid archive location`, {
      hint: 'Use a directory, or s3://bucket/prefix.',
    });
  }
  const open = await OPENERS[scheme]();
  return await open(location, options, signal);
};

/** How long a scheduler may take to finish a frame of which a verification has seen the beginning. */
export const WRITE_MS_MAX = 2_000;

/**
 * Verifies the archive by reading all of it. If `restores` is set, also runs test restores. Temporary files are created
 * in the directory `options.within` and are removed afterwards.
 */
export async function verifyWithin(
  archive: Archive,
  options: Omit<VerifyOptions, 'work'> & { readonly within: string | null; readonly restores: boolean },
): Promise<Verification> {
  const awaitWriter = async (): Promise<void> =>
    await createSystemClock().sleep(WRITE_MS_MAX, options.signal);
  if (!options.restores) return await verifyArchive(archive, { ...options, awaitWriter });
  return await withWorkDirectory(
    options.within,
    async (work) => await verifyArchive(archive, { ...options, awaitWriter, work }),
  );
}
