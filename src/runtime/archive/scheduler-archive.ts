import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import path from 'node:path';
import type { Archive } from '../../backup/log/archive.ts';
import type { Full } from '../../backup/log/full.ts';
import { testRestore } from '../../backup/restore/recovery-restore.ts';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import type { WorkDirectory } from '../../backup/restore/work-directory.ts';
import { sealedStore } from '../../backup/store/sealed-store.ts';
import type { ArchiveKey } from '../../backup/store/sealing.ts';
import { type ArchiveStore, ArchiveStoreError } from '../../backup/store/store-port.ts';
import { cautiousClock, retain } from '../../backup/upkeep/retention.ts';
import { verifyNewest } from '../../backup/upkeep/scheduled-verification.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { createStreamClient } from '../../etcd/stream-client.ts';
import type { ArchiveAccess, CopyAccess } from '../../framework/archiving/archive-access.ts';
import { ARCHIVE_OPTIONS } from '../../protocol/options/archive-options.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { scheduleOf } from '../../protocol/options/schedule.ts';
import type { Connector } from '../http/connector.ts';
import { freeBytesAt, sizeText } from '../machine/free-space.ts';
import { notWritable, withWorkDirectory } from '../machine/local-work-directory.ts';
import { assertDirectory, makeDirectory } from '../machine/make-directory.ts';
import { StartError } from '../start-error.ts';
import { type ArchiveLocation, isInS3, openArchiveStore, readArchiveKey } from './archive-place.ts';
import { openDirectoryArchiveStore } from './directory-archive-store.ts';
import { copyAccessOf } from './scheduler-copy.ts';

/** Subdirectories of the state directory. */
const SPOOL_DIRECTORY = 'spool';
const VERIFICATION_DIRECTORY = 'verification';
const COPY_TEST_DIRECTORY = 'copy-verification';
const TEST_RESTORE_DIRECTORY = 'test-restore';
/** The copier reads the growing segment from its beginning in every round. */
const SHORT_SEGMENTS = { segmentAgeMsMax: 60_000, segmentBytesMax: 16 * 1024 * 1024 };
/** The space that a test restore must leave for the scheduler's state and spool. */
const SPARE_BYTES = 32 * 1024 * 1024;

/**
 * Sets up access to the configured archive without opening it yet. Returns `null` if no archive is configured. Rejects
 * with a {@link StartError} if the encryption key is unreadable or the archive path is not a directory.
 * @param sandboxKey is given if the spool is in a sandbox, and encrypts it if the archive has no key
 */
export async function archiveAccessOf(
  options: SchedulerOptions,
  clock: Clock,
  connector: Pick<Connector, 'etcd'> & Partial<Pick<Connector, 'http'>> = { etcd: (url) => ({ url }) },
  sandboxKey: (() => ArchiveKey) | null = null,
): Promise<ArchiveAccess | null> {
  if (options.archive === null) return null;
  const place = placeOf(options.archive, options);
  await assertNoFile(options.archive);
  const { archiveKeyFile } = options;
  const key = archiveKeyFile === null ? null : await readArchiveKey('--archive-key-file', archiveKeyFile);
  let opened: ArchiveStore | null = null;
  const open = async (readOnly: boolean, signal: AbortSignal): Promise<ArchiveStore> => {
    const store = await openArchiveStore(place, { readOnly }, signal);
    return key === null ? store : sealedStore(store, key);
  };
  const ageClock = cautiousClock(clock);
  const verifyIn =
    (directory: string): CopyAccess['verification']['run'] =>
    async (archive, signal) =>
      await workIn(
        path.join(options.stateDir, directory),
        async (work) => await verifyNewest(archive, { work, nowMs: clock.wallMs(), signal }),
      );
  const { archiveCopy } = options;
  const verify = verifyIn(COPY_TEST_DIRECTORY);
  return {
    copy:
      archiveCopy === null
        ? undefined
        : await copyAccessOf({ ...options, archiveCopy }, { place, key }, { clock, verify }),
    place: place.archive,
    givenUp: options.archiveGivenUp,
    format: ([1, 2] as const).find((format) => format === options.archiveFormat),
    open: async (signal, { mayBeReadOnly } = { mayBeReadOnly: false }) => {
      try {
        opened ??= await open(false, signal);
        return opened;
      } catch (error) {
        if (!mayBeReadOnly || !(error instanceof ArchiveStoreError)) throw error;
        const refuse = (): Promise<never> => Promise.reject(error);
        return { ...(await open(true, signal).catch(refuse)), put: refuse, remove: refuse, growing: null };
      }
    },
    connect: (url) => createStreamClient(connector.etcd(url), clock, connector.http),
    openSpool: async () => {
      const store = await openDirectoryArchiveStore(path.join(options.stateDir, SPOOL_DIRECTORY));
      const spoolKey = key ?? sandboxKey?.();
      return {
        store: spoolKey === undefined ? store : sealedStore(store, spoolKey),
        bytesMax: options.archiveSpoolBytes,
      };
    },
    isSpoolInSandbox: sandboxKey !== null,
    limits: {
      segmentMs: options.archiveSegmentIntervalMs,
      proofMs: options.archiveProofIntervalMs,
      logBytesPerFull: logBytesPerFullOf(options),
      ...(archiveCopy !== null && SHORT_SEGMENTS),
    },
    fullSchedule: scheduleOf(options.archiveFullSchedule),
    retain: async (archive, confirmedMs, signal) => {
      const policy = { keepFulls: options.archiveKeepFulls, keepMs: options.archiveKeepMs };
      await retain(archive, policy, { clock: ageClock, confirmedMs, signal });
    },
    verification: {
      schedule: scheduleOf(options.archiveVerifySchedule),
      run: verifyIn(VERIFICATION_DIRECTORY),
    },
    testRestore: async (archive, full, signal) =>
      await testRestoreIn(path.join(options.stateDir, TEST_RESTORE_DIRECTORY), archive, full, signal),
  };
}

/** Removes the spool and verification files from the state directory. This is idempotent. */
export async function removeArchivingFiles({ stateDir }: Pick<SchedulerOptions, 'stateDir'>): Promise<void> {
  for (const name of [SPOOL_DIRECTORY, VERIFICATION_DIRECTORY, COPY_TEST_DIRECTORY, TEST_RESTORE_DIRECTORY]) {
    await rm(path.join(stateDir, name), { recursive: true, force: true });
  }
}

/**
 * Lets `use` keep temporary files in `directory`, which is emptied first. They hold the cluster's data, so they have no
 * names: a Mesos agent cannot serve them, and a crash leaves none behind.
 */
async function workIn<T>(directory: string, use: (work: WorkDirectory) => Promise<T>): Promise<T> {
  try {
    await rm(directory, { recursive: true, force: true });
    await makeDirectory(directory);
  } catch (cause) {
    throw notWritable(directory, cause);
  }
  return await withWorkDirectory(
    directory,
    async (work) =>
      await use({
        ...work,
        newFile: async (purpose) => {
          const file = await work.newFile(purpose);
          await rm(file.path);
          return file;
        },
      }),
  );
}

/** Like {@link testRestore}, but a scheduler's disk that is unusable or too small is a result too. */
async function testRestoreIn(
  directory: string,
  archive: Archive,
  full: Full,
  signal: AbortSignal,
): Promise<string | null> {
  try {
    return await workIn(directory, async (work) => {
      const [freeBytes, neededBytes] = [await freeBytesAt(directory), full.document.sizeBytes + SPARE_BYTES];
      if (freeBytes >= neededBytes) return await testRestore(archive, full, { work, signal });
      return `a test restore needs ${sizeText(neededBytes)} in --state-dir, but only ${sizeText(freeBytes)} are free`;
    });
  } catch (error) {
    if (!(error instanceof RestoreError)) throw error;
    return describeError(error);
  }
}

/** Rejects if the path is not a directory. A path that does not exist is accepted, since it may be mounted later. */
async function assertNoFile(archive: string): Promise<void> {
  if (isInS3(archive) || !existsSync(archive)) return;
  try {
    await assertDirectory(archive);
  } catch (cause) {
    throw new StartError('archive-unusable', `--archive cannot be used: ${describeError(cause)}`, {
      cause,
      hint: 'Use a separate directory, or s3://bucket/prefix.',
    });
  }
}

export function placeOf(archive: string, options: SchedulerOptions): ArchiveLocation {
  if (!isInS3(archive)) return { archive: path.resolve(archive) };
  const { archiveS3Endpoint: endpoint, archiveS3Region: region, archiveS3CaFile: caFile } = options;
  return {
    archive,
    ...(region === null ? {} : { s3Region: region }),
    ...(endpoint === null ? {} : { s3Endpoint: endpoint }),
    ...(options.archiveS3PathStyle === 'true' ? { s3PathStyle: true } : {}),
    ...(caFile === null ? {} : { s3CaFile: caFile }),
  };
}

/**
 * Returns how many bytes of log trigger a full backup. The default is capped at half the quota, because a recovery must
 * fit the last full backup and all later log segments on a member's volume.
 */
function logBytesPerFullOf({ archiveFullAfterBytes: bytes, quotaBytes }: SchedulerOptions): number {
  // Compare with the default value, because the DC/OS package sets this option even if the user did not.
  const isDefault = bytes === ARCHIVE_OPTIONS.archiveFullAfterBytes.initial;
  return isDefault ? Math.min(bytes, Math.floor(quotaBytes / 2)) : bytes;
}
