import { isKeyError } from '../../backup/errors.ts';
import { type Archive, openArchive } from '../../backup/log/archive.ts';
import { sealedStore } from '../../backup/store/sealed-store.ts';
import { type ArchiveKey, archiveKeyOf } from '../../backup/store/sealing.ts';
import { type ArchiveStore, ArchiveStoreError } from '../../backup/store/store-port.ts';
import { passingOver } from '../../backup/store/unreadable-parts.ts';
import { type Synthesis, type SynthesisOptions, synthesizeFull } from '../../backup/upkeep/synthesis.ts';
import { type Verification, type VerifyOptions, verifyArchive } from '../../backup/upkeep/verify.ts';
import { describeError, hintOf } from '../../base/errors.ts';
import { s3EndpointOf } from '../../protocol/options/archive-options.ts';
import { readCaFile } from '../http/ca-file.ts';
import { createSystemClock } from '../machine/clock.ts';
import { withWorkDirectory } from '../machine/local-work-directory.ts';
import { readSecret } from '../machine/secret-file.ts';
import { StartError } from '../start-error.ts';
import { openDirectoryArchiveStore } from './directory-archive-store.ts';
import { readCredentialsFile } from './s3-credentials-file.ts';

/** The location of an archive, as specified on the command line. */
export interface ArchiveLocation {
  /** A directory, or `s3://bucket/prefix`. */
  readonly archive: string;
  /** The endpoint URL, including the scheme. Defaults to Amazon S3. */
  readonly s3Endpoint?: string | undefined;
  /** Defaults to the region that the AWS CLI would use. */
  readonly s3Region?: string | undefined;
  readonly s3PathStyle?: true | undefined;
  /** A PEM file with the CA certificates to trust for the S3 endpoint. */
  readonly s3CaFile?: string | undefined;
  /** An AWS credentials file. Defaults to the credentials that the AWS CLI would use. */
  readonly s3CredentialsFile?: string | undefined;
  /** The file that contains the archive's encryption key. */
  readonly keyFile?: string | undefined;
  /** How the options of this place begin, for hints. Default: `--`. */
  readonly optionPrefix?: string | undefined;
}

/**
 * Opens an archive read-only, and passes over its unreadable parts. Rejects with an `ArchiveError`, `ArchiveStoreError`
 * or `StartError`.
 */
export async function openArchiveToRead(place: ArchiveLocation, signal: AbortSignal): Promise<Archive> {
  return await openArchiveToChange(place, { readOnly: true, viewOf: passingOver }, signal);
}

/** Opens an archive in which an unreadable part is an error. Allows writing unless `readOnly` is set. */
export async function openArchiveToChange(
  place: ArchiveLocation,
  { readOnly, viewOf }: { readonly readOnly: boolean; readonly viewOf?: typeof passingOver },
  signal: AbortSignal,
): Promise<Archive> {
  const key = place.keyFile === undefined ? null : await readArchiveKey('--key-file', place.keyFile);
  const store = await openArchiveStore(place, { readOnly, ownerModels: [place.archive] }, signal);
  const decrypted = key === null ? store : sealedStore(store, key);
  return await openArchive(viewOf?.(decrypted) ?? decrypted, { archiveId: null, owner: null }, signal).catch(
    (error: unknown) => {
      if (key !== null && error instanceof Error && isKeyError(error))
        error.message += ` (check ${place.keyFile})`;
      throw error;
    },
  );
}

export function isInS3(archive: string): boolean {
  return /^s3:/i.test(archive);
}

/** Reads an archive's encryption key. Rejects with a {@link StartError} (`secret-unreadable`) on failure. */
export async function readArchiveKey(option: string, file: string): Promise<ArchiveKey> {
  const key = archiveKeyOf(await readSecret(option, file));
  if (key !== null) return key;
  throw new StartError('secret-unreadable', `${file} (${option}) does not contain a key`, {
    hint: 'The file must contain 64 hex digits. To create a key, use `openssl rand -hex 32`.',
  });
}

/**
 * Opens the directory or bucket, without the encryption layer. Rejects with an {@link ArchiveStoreError}.
 * @param options.readOnly if true, nothing is created or written
 */
export async function openArchiveStore(
  place: Omit<ArchiveLocation, 'keyFile'>,
  options: { readonly readOnly: boolean; readonly ownerModels?: readonly string[] },
  signal: AbortSignal,
): Promise<ArchiveStore> {
  const [, bucket, prefix = ''] = /^s3:\/\/([^/]+)\/?(.*)$/.exec(place.archive) ?? [];
  if (bucket === undefined) {
    if (!/^\w+:\/\//.test(place.archive)) {
      return await openDirectoryArchiveStore(place.archive, options);
    }
    throw new ArchiveStoreError('unsuitable', `${place.archive} is not a valid archive location`, {
      hint: 'Use a directory, or s3://bucket/prefix.',
    });
  }
  const { openS3ArchiveStore } = await import('./s3-archive-store.ts');
  const {
    s3Endpoint: given = null,
    s3Region: region = null,
    s3CaFile = null,
    s3CredentialsFile: file,
  } = place;
  const endpoint = given === null ? null : s3EndpointOf(given);
  if (given !== null && endpoint === null) {
    throw new ArchiveStoreError('unsuitable', `${given} is not an S3 endpoint`, {
      hint: 'Use a URL without a path, such as https://s3.example.com:9000.',
    });
  }
  const caCertificates = s3CaFile === null ? null : await certificatesIn(s3CaFile);
  const credentials = file === undefined ? null : async () => await readCredentialsFile(file);
  await credentials?.();
  const s3 = {
    bucket,
    prefix: prefix.replace(/\/+$/, ''),
    endpoint,
    region,
    caCertificates,
    credentials,
  };
  return await openS3ArchiveStore({ ...s3, pathStyle: place.s3PathStyle === true }, signal, options).catch(
    (cause: unknown) => {
      if (!(cause instanceof ArchiveStoreError) || cause.hint === undefined) throw cause;
      const hint = cause.hint.replaceAll('--s3-', `${place.optionPrefix ?? '--'}s3-`);
      throw new ArchiveStoreError(cause.code, cause.message, { cause: cause.cause, hint });
    },
  );
}

async function certificatesIn(file: string): Promise<string> {
  try {
    return await readCaFile('CA for S3', file);
  } catch (cause) {
    throw new ArchiveStoreError('unsuitable', describeError(cause), { cause, hint: hintOf(cause, '') });
  }
}

/** How long a scheduler may take to finish a frame of which a verification has seen the beginning. */
const WRITE_MS_MAX = 2_000;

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

/** Builds a new full backup by applying the log to the latest full backup. Temporary files go in `options.within`. */
export async function synthesizeWithin(
  archive: Archive,
  options: Pick<SynthesisOptions, 'epoch' | 'onProgress' | 'signal'> & { readonly within: string | null },
): Promise<Synthesis> {
  return await withWorkDirectory(
    options.within,
    async (work) => await synthesizeFull({ ...options, archive, work, clock: createSystemClock() }),
  );
}

export { readReports } from '../../backup/log/recovery-reports.ts';
export {
  describeDamagedEpoch,
  planRemovals,
  type RemovalPlan,
  removePlanned,
} from '../../backup/upkeep/retention.ts';
export type { ArchiveSurvey, FullSurvey, Problem } from '../../backup/upkeep/survey.ts';
export { findFull, surveyArchive } from '../../backup/upkeep/survey.ts';
export type { Synthesis } from '../../backup/upkeep/synthesis.ts';
export type { Finding, Verification } from '../../backup/upkeep/verify.ts';
