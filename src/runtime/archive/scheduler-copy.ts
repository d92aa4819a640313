import path from 'node:path';
import { boundedStore } from '../../backup/store/bounded-store.ts';
import { sealedStore } from '../../backup/store/sealed-store.ts';
import type { ArchiveKey } from '../../backup/store/sealing.ts';
import { createTurns, serialStore } from '../../backup/store/serial-store.ts';
import type { ArchiveStore } from '../../backup/store/store-port.ts';
import { cautiousClock, retain } from '../../backup/upkeep/retention.ts';
import type { Clock } from '../../base/ports.ts';
import type { CopyAccess } from '../../framework/archiving/archive-access.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { scheduleOf } from '../../protocol/options/schedule.ts';
import { StartError } from '../start-error.ts';
import { type ArchiveLocation, isInS3, openArchiveStore, readArchiveKey } from './archive-place.ts';
import { overlap } from './copy-archive.ts';

const CALL_MS_MAX = 30_000;
/** The copy is tested this long after the archive, so that the two tests do not need the disk at once. */
const TEST_LATER_MS = 30.5 * 60_000;

/**
 * Sets up access to `--archive-copy` without touching it. Rejects with a {@link StartError} if it overlaps the archive, or
 * its key is unreadable.
 */
export async function copyAccessOf(
  options: SchedulerOptions & { readonly archiveCopy: string },
  first: { readonly place: ArchiveLocation; readonly key: ArchiveKey | null },
  { clock, verify }: { readonly clock: Clock; readonly verify: CopyAccess['verification']['run'] },
): Promise<CopyAccess> {
  const { archiveCopy, archiveCopyKeyFile: keyFile } = options;
  const place: ArchiveLocation = {
    archive: isInS3(archiveCopy) ? archiveCopy : path.resolve(archiveCopy),
    s3Endpoint: options.archiveCopyS3Endpoint ?? undefined,
    s3Region: options.archiveCopyS3Region ?? undefined,
    s3PathStyle: options.archiveCopyS3PathStyle === 'true' || undefined,
    s3CaFile: options.archiveCopyS3CaFile ?? undefined,
    s3CredentialsFile: options.archiveCopyS3CredentialsFile ?? undefined,
  };
  if (overlap(place, first.place)) {
    throw new StartError('archive-unusable', `--archive-copy ${place.archive} is not apart from --archive`, {
      hint: 'Choose a place that neither is the archive, nor contains it, nor lies within it.',
    });
  }
  const key = keyFile === null ? first.key : await readArchiveKey('--archive-copy-key-file', keyFile);
  const [copy, original] = [openerOf(place, key, clock), openerOf(first.place, first.key, clock)];
  const policy = {
    keepFulls: options.archiveKeepFulls,
    keepMs: options.archiveCopyKeepMs ?? options.archiveKeepMs,
  };
  const ageClock = cautiousClock(clock);
  const schedule = scheduleOf(options.archiveVerifySchedule);
  return {
    place: place.archive,
    open: (signal) => copy(false, signal),
    openToRead: (signal) => copy(true, signal),
    openFirst: (signal) => original(true, signal),
    retain: async (archive, confirmedMs, signal) =>
      void (await retain(archive, policy, { clock: ageClock, confirmedMs, signal })),
    verification: {
      schedule: schedule && {
        ...schedule,
        nextMs: (ms) => schedule.nextMs(ms - TEST_LATER_MS) + TEST_LATER_MS,
      },
      run: verify,
    },
  };
}

function openerOf(
  place: ArchiveLocation,
  key: ArchiveKey | null,
  clock: Clock,
): (readOnly: boolean, signal: AbortSignal) => Promise<ArchiveStore> {
  const inTurn = createTurns({ place: place.archive, clock, callMsMax: CALL_MS_MAX });
  const buckets = new Map<boolean, ArchiveStore>();
  const open = async (readOnly: boolean, signal: AbortSignal): Promise<ArchiveStore> => {
    // A directory is prepared again each time, because it may have been emptied.
    if (!isInS3(place.archive))
      return serialStore(await inTurn(() => openArchiveStore(place, { readOnly }, signal)), inTurn);
    const bucket = buckets.get(readOnly) ?? (await openArchiveStore(place, { readOnly }, signal));
    buckets.set(readOnly, bucket);
    return boundedStore(bucket, clock, CALL_MS_MAX);
  };
  return async (readOnly, signal) => {
    const store = await open(readOnly, signal);
    return key === null ? store : sealedStore(store, key);
  };
}
