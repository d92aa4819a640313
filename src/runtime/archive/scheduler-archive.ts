import { rm } from 'node:fs/promises';
import path from 'node:path';
import type { ArchiveAccess, PlaceAccess } from '../../archiving/archive-access.ts';
import { ARCHIVER_LIMITS } from '../../backup/archiver/archiver-limits.ts';
import { WorkFileError } from '../../backup/bolt/fill-work-file.ts';
import { type TestOfFull, testOldBackups } from '../../backup/catalogue/test-results.ts';
import type { Archive } from '../../backup/log/archive.ts';
import { type Full, verifyFull } from '../../backup/log/full.ts';
import { testRestore } from '../../backup/restore/recovery-restore.ts';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import type { RestoreOptions } from '../../backup/restore/restore-options.ts';
import type { WorkDirectory } from '../../backup/restore/work-directory.ts';
import { sealedStore } from '../../backup/store/sealed-store.ts';
import type { ArchiveKey } from '../../backup/store/sealing.ts';
import type { Rest } from '../../backup/upkeep/pace.ts';
import { cautiousClock, retain } from '../../backup/upkeep/retention.ts';
import { verifyNewest } from '../../backup/upkeep/scheduled-verification.ts';
import { describeError } from '../../base/errors.ts';
import { optionName, sentences } from '../../base/message.ts';
import type { Clock } from '../../base/ports.ts';
import { createHistoryClient } from '../../etcd/history-client.ts';
import { createStreamClient } from '../../etcd/stream-client.ts';
import type { WrapSocket } from '../../etcd/wrapped-socket.ts';
import { ARCHIVE_OPTIONS } from '../../protocol/options/archive-options.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { scheduleOf } from '../../protocol/options/schedule.ts';
import { isCopyKeyUnchosen } from '../../protocol/options/unchosen.ts';
import type { PlaceName } from '../../protocol/record/recovery.ts';
import { isPath } from '../../protocol/stores/store-kinds.ts';
import { INDEX_RULES } from '../../undo/summary/edit-marks.ts';
import type { Connector } from '../http/connector.ts';
import { freeBytesAt, sizeText } from '../machine/free-space.ts';
import { notWritable, withWorkDirectory } from '../machine/local-work-directory.ts';
import { makeDirectory } from '../machine/make-directory.ts';
import { StartError } from '../start-error.ts';
import type { ArchiveLocation } from './archive-place.ts';
import { observeFolder } from './backup-disks.ts';
import { overlap } from './copy-archive.ts';
import { openDirectoryArchiveStore } from './directory-archive-store.ts';
import {
  BOOKMARK_DIRECTORY,
  type LocationOptions,
  openerOf,
  placeOf,
  policyOf,
  SPOOL_DIRECTORY,
} from './scheduler-places.ts';
import { createSnapshotFile } from './snapshot-file.ts';

interface UpkeepOptions
  extends LocationOptions,
    Pick<SchedulerOptions, 'stateDir' | 'quotaBytes' | 'declined'> {
  readonly archive: string;
  readonly authMs?: number;
  readonly wrapWatchSocket?: WrapSocket | undefined;
}

type EtcdConnector = Pick<Connector, 'etcd'> & Partial<Pick<Connector, 'http'>>;

/** Subdirectories of the state directory, for the tests of the newest revision, and of new full backups. */
const TEST_DIRECTORIES = {
  archive: ['verification', 'test-restore'],
  copy: ['copy-verification', 'copy-test-restore'],
} as const;
/** For the preview of a restore. */
const PREVIEW_DIRECTORY = 'restore-preview';
/** The copy is tested this long after the archive, so that the two tests do not need the disk at once. */
const TEST_LATER_MS = 30.5 * 60_000;
/** The copy may be in S3 although the archive is not. */
const COPY_SEGMENT_MS_MIN = 1_000;
/** The copier reads the growing segment from its beginning in every round. */
const SHORT_SEGMENTS = { segmentAgeMsMax: 60_000, segmentBytesMax: 16 * 1024 * 1024 };
/** The space that a test restore must leave for the scheduler's state and spool. */
const SPARE_BYTES = 32 * 1024 * 1024;

/** Adds a scheduler's restores and rehearsals to {@link createArchiveAccess}. Returns `null` without an archive. */
export async function archiveAccessOf(
  options: SchedulerOptions,
  clock: Clock,
  connector: EtcdConnector = { etcd: (url) => ({ url }) },
  sandboxKey: (() => ArchiveKey) | null = null,
): Promise<ArchiveAccess | null> {
  const { archive, archiveCopy, rehearseInto } = options;
  if (archive === null) return null;

  const access: ArchiveAccess = {
    ...(await createArchiveAccess({ ...options, archive }, clock, connector, sandboxKey)),
    connectToHistory: (url) => createHistoryClient(connector.etcd(url), clock),
    restoresWithNewCa: options.restoreWithNewCa === 'true',
    takesOverEpoch: options.takeOverEpoch,
  };
  if (rehearseInto === null) return access;

  const own = placeOf(rehearseInto, options);
  if ([archive, archiveCopy].some((real) => real !== null && overlap(own, placeOf(real, options)))) {
    throw new StartError('archive-unusable', `--rehearse-into ${own.archive} is not apart from the backups`, {
      hint: sentences`Choose a directory that is outside ${optionName('--archive')} and ${optionName('--archive-copy')}.`,
    });
  }
  return { ...access, ...(await openerOf(own, 'archive', clock)), copy: undefined, rehearsed: access };
}

/**
 * Sets up access to the archive without opening it yet. Rejects with a {@link StartError} if the encryption key is
 * unreadable or the archive path is not a directory.
 * @param sandboxKey is given if the spool is in a sandbox, and encrypts it if the archive has no key
 */
export async function createArchiveAccess(
  options: UpkeepOptions,
  clock: Clock,
  connector: EtcdConnector,
  sandboxKey: (() => ArchiveKey) | null = null,
): Promise<ArchiveAccess & Required<Pick<PlaceAccess, 'withScratch'>>> {
  assertApart(options);
  const second = options.archiveCopy === null ? null : placeOf(options.archiveCopy, options, 'archiveCopy');
  const { key, ...first } = await openerOf(placeOf(options.archive, options), 'archive', clock);
  const sharesUrl = second?.archive === first.location;

  return {
    ...first,
    ...upkeepOf('archive', options, clock),
    sharesUrl,
    copy: second === null ? undefined : { ...(await createCopyAccess(second, options, clock)), sharesUrl },
    withScratch: async (sizeBytes, use) =>
      await workWithRoom(path.join(options.stateDir, PREVIEW_DIRECTORY), 'reading a backup', sizeBytes, use),
    givenUp: options.archiveGivenUp,
    isPaced: true,
    createSnapshotFile: (sizeBytes) => createSnapshotFile(options, sizeBytes),
    connect: (url, purpose) => {
      const wrapSocket = purpose === 'watch' ? options.wrapWatchSocket : undefined;
      return createStreamClient({ ...connector.etcd(url), wrapSocket }, clock, connector.http);
    },
    openSpool: async () => {
      const store = await openDirectoryArchiveStore(path.join(options.stateDir, SPOOL_DIRECTORY));
      return {
        store: sealedStore(store, key ?? sandboxKey?.() ?? null),
        bytesMax: options.archiveSpoolBytes,
        bookmarks: await openDirectoryArchiveStore(path.join(options.stateDir, BOOKMARK_DIRECTORY)),
      };
    },
    isSpoolInSandbox: sandboxKey !== null,
    fullSchedule: scheduleOf(options.archiveFullSchedule),
  };
}

async function createCopyAccess(
  place: ArchiveLocation,
  options: UpkeepOptions,
  clock: Clock,
): Promise<PlaceAccess> {
  const isOnOwnDisk = async (): Promise<boolean> =>
    (await observeFolder(place.archive, options.stateDir)).isOwn;

  return {
    ...(await openerOf(place, 'archiveCopy', clock)),
    ...upkeepOf('copy', options, clock),
    isKeyUnchosen: isCopyKeyUnchosen(options),
    isOnOwnDisk: isPath(place.archive) ? isOnOwnDisk : undefined,
    givenUp: options.archiveGivenUp,
  };
}

/** Throws a {@link StartError} if the archive and its copy overlap. */
export function assertApart(options: LocationOptions): void {
  if (options.archive === null || options.archiveCopy === null) return;
  const second = placeOf(options.archiveCopy, options, 'archiveCopy');
  if (!overlap(second, placeOf(options.archive, options))) return;
  throw new StartError('archive-unusable', `--archive-copy ${second.archive} is not apart from --archive`, {
    hint: 'Choose a location that neither is the archive, nor contains it, nor lies within it.',
  });
}

function upkeepOf(
  name: PlaceName,
  options: UpkeepOptions,
  clock: Clock,
): Pick<PlaceAccess, 'limits' | 'policy' | 'indexRules' | 'retain' | 'verification' | 'testRestore'> {
  const { archiveCopy, stateDir } = options;
  const isCopy = name === 'copy';
  const policy = policyOf(options, isCopy ? 'archiveCopy' : 'archive');
  const ageClock = cautiousClock(clock);
  const [schedule, laterMs] = [scheduleOf(options.archiveVerifySchedule), isCopy ? TEST_LATER_MS : 0];
  const [newest, fulls] = TEST_DIRECTORIES[name];
  // A follower's state directory may share its disk with etcd, which must not find it full.
  const assertRoom = (sizeBytes: number): Promise<void> =>
    assertRoomIn(path.join(stateDir, newest), 'a test restore', sizeBytes);

  return {
    limits: {
      segmentMs: Math.max(options.archiveSegmentIntervalMs, isCopy ? COPY_SEGMENT_MS_MIN : 0),
      proofMs: options.archiveProofIntervalMs,
      authMs: options.authMs ?? ARCHIVER_LIMITS.authMs,
      logBytesPerFull: logBytesPerFullOf(options),
      ...(archiveCopy !== null && SHORT_SEGMENTS),
    },
    policy,
    // Readers prefer the first location.
    indexRules: isCopy ? null : INDEX_RULES,
    retain: async (archive, confirmedMs, signal) =>
      void (await retain(archive, policy, { clock: ageClock, confirmedMs, signal })),
    verification: {
      schedule: schedule && { ...schedule, nextMs: (ms) => schedule.nextMs(ms - laterMs) + laterMs },
      run: async (archive, signal, rest) =>
        await workIn(
          path.join(stateDir, newest),
          async (work) => await verifyNewest(archive, { work, assertRoom, nowMs: clock.wallMs(), signal }),
          rest,
        ),
      runOld: async (archive, signal, rest) =>
        await testOldBackups(archive, oldTestIn(path.join(stateDir, newest), signal, rest), signal),
    },
    testRestore: async (archive, full, signal, onProgress) =>
      await testRestoreIn(path.join(stateDir, fulls), archive, full, { signal, onProgress }),
  };
}

/** Removes the spool and verification files from the state directory. This is idempotent. */
export async function removeArchivingFiles({ stateDir }: Pick<SchedulerOptions, 'stateDir'>): Promise<void> {
  for (const name of [
    SPOOL_DIRECTORY,
    BOOKMARK_DIRECTORY,
    PREVIEW_DIRECTORY,
    ...Object.values(TEST_DIRECTORIES).flat(),
  ]) {
    await rm(path.join(stateDir, name), { recursive: true, force: true });
  }
}

/**
 * Lets `use` keep temporary files in `directory`, which is emptied first. They hold the cluster's data, so they have no
 * names: a Mesos agent cannot serve them, and a crash leaves none behind.
 */
async function workIn<T>(
  directory: string,
  use: (work: WorkDirectory) => Promise<T>,
  rest?: Rest,
): Promise<T> {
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
    rest,
  );
}

/** Like {@link workIn}, but rejects with a {@link RestoreError} unless the disk can spare `sizeBytes`. */
async function workWithRoom<T>(
  directory: string,
  purpose: string,
  sizeBytes: number,
  use: (work: WorkDirectory) => Promise<T>,
): Promise<T> {
  return await workIn(directory, async (work) => {
    await assertRoomIn(directory, purpose, sizeBytes);
    return await use(work);
  });
}

async function assertRoomIn(directory: string, purpose: string, sizeBytes: number): Promise<void> {
  const freeBytes = await freeBytesAt(directory);
  const neededBytes = sizeBytes + SPARE_BYTES;
  if (freeBytes >= neededBytes) return;

  const message = `${purpose} needs ${sizeText(neededBytes)} in --state-dir, but only ${sizeText(freeBytes)} are free`;
  throw new RestoreError('no-room', message);
}

/** Like {@link testRestore}, but a scheduler's disk that is unusable or too small is a result too. */
async function testRestoreIn(
  directory: string,
  archive: Archive,
  full: Full,
  control: Pick<RestoreOptions, 'signal' | 'onProgress'>,
): Promise<string | null> {
  try {
    const test = async (work: WorkDirectory): Promise<string | null> =>
      await testRestore(archive, full, { work, ...control });
    return await workWithRoom(directory, 'a test restore', full.document.sizeBytes, test);
  } catch (error) {
    if (!(error instanceof RestoreError || error instanceof WorkFileError)) throw error;
    return describeError(error);
  }
}

/** An old backup may be larger than the disk, which is sized for today's data. Then only its checksums are compared. */
function oldTestIn(directory: string, signal: AbortSignal, rest: Rest | undefined): TestOfFull {
  return async (archive, full) => {
    const test = async (work: WorkDirectory): Promise<string | null> => {
      const hasRoom = (await freeBytesAt(directory)) >= full.document.sizeBytes + SPARE_BYTES;
      if (hasRoom) return await testRestore(archive, full, { work, signal });
      await verifyFull(archive, full, signal);
      return null;
    };
    return await workIn(directory, test, rest);
  };
}

/**
 * Returns how many bytes of log trigger a full backup. The default is capped at half the quota, because a recovery must
 * fit the last full backup and all later log segments on a member's volume.
 */
function logBytesPerFullOf({ archiveFullAfterBytes: bytes, quotaBytes }: UpkeepOptions): number {
  // Compare with the default value, because the DC/OS package sets this option even if the user did not.
  const isDefault = bytes === ARCHIVE_OPTIONS.archiveFullAfterBytes.initial;
  return isDefault ? Math.min(bytes, Math.floor(quotaBytes / 2)) : bytes;
}
