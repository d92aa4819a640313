import path from 'node:path';
import { readSpoolFiles } from '../../backup/archiver/spool-files.ts';
import type { Position } from '../../backup/restore/epoch-ends.ts';
import { boundedStore, type CallLimit, limited } from '../../backup/store/bounded-store.ts';
import { sealedStore } from '../../backup/store/sealed-store.ts';
import { type ArchiveStore, isNotFound } from '../../backup/store/store-port.ts';
import { CodedError, describeError } from '../../base/errors.ts';
import { readArchiveKey } from '../archive/archive-place.ts';
import { openDirectoryArchiveStore } from '../archive/directory-archive-store.ts';
import { SPOOL_DIRECTORY } from '../archive/scheduler-places.ts';

export interface SpoolPlace {
  readonly stateDir: string;
  readonly keyFile: string | undefined;
}

export interface SpoolLook extends Pick<SpoolPlace, 'stateDir'> {
  readonly directory: string;
  /** The last revision that the spool has for the archive, or `null` if it has none. */
  readonly end: Position | null;
  /** Why there may be more than `end` (rule E7). */
  readonly problem: string | null;
}

/** Reads a spool without changing it, also while its owner runs. With `null` for `archiveId`, any archive counts. */
export async function lookAtSpool(
  { stateDir, keyFile }: SpoolPlace,
  archiveId: string | null,
  patience: Omit<CallLimit, 'place'>,
  signal: AbortSignal,
): Promise<SpoolLook> {
  const directory = path.join(stateDir, SPOOL_DIRECTORY);
  const empty: SpoolLook = { stateDir, directory, end: null, problem: null };

  try {
    const open = (): Promise<ArchiveStore> => openDirectoryArchiveStore(directory, { readOnly: true });
    const opened = await limited({ ...patience, place: directory }, signal, open);
    const plain = boundedStore(opened, patience.clock, patience.callMsMax);

    const names = await Array.fromAsync(plain.list('', { signal }), ({ key }) => key);
    if (names.length === 0) return empty;

    const store = sealedStore(plain, await readArchiveKey('--key-file', keyFile));
    return { ...empty, ...(await findEnd(store, names, archiveId, signal)) };
  } catch (error) {
    signal.throwIfAborted();
    if (!(error instanceof CodedError)) throw error;
    return isNotFound(error) ? empty : { ...empty, problem: describeError(error) };
  }
}

/** A spool can have a gigabyte, so this reads from its newest file, and only as far as it must. */
async function findEnd(
  store: ArchiveStore,
  names: readonly string[],
  archiveId: string | null,
  signal: AbortSignal,
): Promise<Pick<SpoolLook, 'end' | 'problem'>> {
  let problem: string | null = null;

  for (const name of names.toReversed()) {
    const { files } = await readSpoolFiles(store, signal, (key) => key === name);
    const stretch = files[0]?.stretch ?? null;
    if (stretch !== null && archiveId !== null && stretch.archiveId !== archiveId) continue;

    problem ??= files[0]?.problem ?? null;
    if (stretch !== null && stretch.last > stretch.after) {
      return { end: { epoch: stretch.epoch, revision: stretch.last }, problem };
    }
  }
  return { end: null, problem };
}
