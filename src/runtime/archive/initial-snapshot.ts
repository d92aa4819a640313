import { ArchiveError } from '../../backup/errors.ts';
import { assertInitialArchive } from '../../backup/follow/ended-history.ts';
import { openArchive } from '../../backup/log/archive.ts';
import { checkSize } from '../../backup/recovery/suitability.ts';
import { UnusableSourceError } from '../../backup/recovery/unusable-source.ts';
import { planRestore } from '../../backup/restore/restore-plan.ts';
import {
  type CheckedSnapshot,
  checkSnapshotFile,
  readSnapshotFile,
} from '../../backup/restore/snapshot-check.ts';
import { boundedStore, boundedStream } from '../../backup/store/bounded-store.ts';
import { sealedStore } from '../../backup/store/sealed-store.ts';
import type { ArchiveStore } from '../../backup/store/store-port.ts';
import { passingOver } from '../../backup/store/unreadable-parts.ts';
import { describeError } from '../../base/errors.ts';
import { readHint } from '../../base/message.ts';
import type { Clock, HttpTransport } from '../../base/ports.ts';
import type { InitialSnapshot, RecoverySource } from '../../framework/recovery/recovery-ports.ts';
import { OptionsError } from '../../protocol/options/option-sources.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { isPath } from '../../protocol/stores/store-kinds.ts';
import { openArchiveStore, readArchiveKey } from './archive-place.ts';
import { findSnapshotIn } from './foreign-backups.ts';
import { placeOf } from './scheduler-places.ts';
import { findSnapshotFile, type ReadFile, STALL_MS, shownLocation } from './snapshot-location.ts';

const KEY_OPTION = '--initial-snapshot-key-file';
const KEY_CODES: ReadonlySet<ArchiveError['code']> = new Set(['encrypted', 'not-encrypted', 'wrong-key']);

/** Does not read the snapshot yet, because `--initial-snapshot` may stay set long after the snapshot is deleted. */
export function initialSnapshotOf(
  options: SchedulerOptions,
  { transport, clock }: { readonly transport: HttpTransport; readonly clock: Clock },
): InitialSnapshot | null {
  const { initialSnapshot: location, initialSnapshotKeyFile: keyFile } = options;
  if (location === null) return null;
  const place = shownLocation(location);
  const limit = { place, clock, callMsMax: STALL_MS };
  let checked: CheckedSnapshot | null = null;

  const openStore = async (signal: AbortSignal): Promise<ArchiveStore> => {
    const plain = await openArchiveStore(placeOf(location, options), { readOnly: true }, signal);
    const store = sealedStore(plain, await readArchiveKey(KEY_OPTION, keyFile));
    return passingOver(boundedStore(store, clock, STALL_MS));
  };
  const checkFile = async (file: ReadFile, signal: AbortSignal): Promise<CheckedSnapshot> => {
    checked = await checkSnapshotFile(boundedStream(limit, signal, file), options.quotaBytes);
    return checked;
  };
  const open = async (signal: AbortSignal): Promise<RecoverySource> => {
    const file = await findSnapshotFile(location, transport);
    if (file === null) return { kind: 'archive', store: await openStore(signal) };
    const expected = checked ?? (await checkFile(file, signal));
    return {
      kind: 'file',
      sizeBytes: expected.sizeBytes,
      read: (reading) => readSnapshotFile(boundedStream(limit, reading, file), expected),
    };
  };
  const check = async (signal: AbortSignal): Promise<void> => {
    const file = await findSnapshotFile(location, transport);
    if (file !== null) return void (await checkFile(file, signal));
    const archive = await openArchive(await openStore(signal), { archiveId: null, owner: null }, signal);
    await assertInitialArchive(archive, signal);
    const { fulls } = await planRestore(archive, { kind: 'head' }, { nowMs: clock.wallMs(), signal });
    checkSize(fulls[0]?.document.sizeBytes ?? 0, options.quotaBytes);
  };
  return {
    place,
    open,
    check: async (signal) =>
      await check(signal).catch(async (error: unknown) => {
        signal.throwIfAborted();
        const isNoArchive = error instanceof ArchiveError && error.code === 'missing' && isPath(location);
        throw unusable(place, error, isNoArchive ? await findSnapshotIn(location) : null);
      }),
  };
}

/** @param snapshot a file in the directory that was given */
function unusable(place: string, error: unknown, snapshot: string | null): OptionsError {
  const message = `--initial-snapshot ${place} cannot be used: ${describeError(error)}`;
  let ownHint = error instanceof UnusableSourceError ? readHint(error) : undefined;
  if (snapshot !== null) ownHint = `Specify the snapshot in it, such as ${snapshot}.`;
  const hint =
    error instanceof ArchiveError && KEY_CODES.has(error.code)
      ? `Set ${KEY_OPTION} to that archive’s key file. If the archive is not encrypted, remove the option.`
      : 'Specify a file from `etcdctl snapshot save` or a copy of member/snap/db (plain, gzip, zstd or zip), or an archive with a full backup.';
  return new OptionsError([
    { code: 'bad-value', where: '--initial-snapshot', message, hint: ownHint ?? hint },
  ]);
}
