import { WorkFileError } from '../../backup/bolt/fill-work-file.ts';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import type { RestoreProgress } from '../../backup/restore/restore-options.ts';
import { boundedStream } from '../../backup/store/bounded-store.ts';
import { describeError } from '../../base/errors.ts';
import { OptionsError } from '../../protocol/options/option-sources.ts';
import { loadSnapshot, type Snapshot } from '../../undo/history/snapshot.ts';
import { findSnapshotIn } from '../archive/foreign-backups.ts';
import { findSnapshotFile, STALL_MS, shownLocation } from '../archive/snapshot-location.ts';
import { createHttpTransport } from '../http/http-transport.ts';
import { createSystemClock } from '../machine/clock.ts';
import { interruptible } from '../restore/interruptible.ts';
import { withPrivateFiles } from './private-files.ts';

export interface SnapshotRequest {
  /** The value of `--snapshot`. */
  readonly location: string;
  readonly moment: string;
  readonly workDir: string | undefined;
}

/** Opens a snapshot file for one command. Rejects with an {@link OptionsError} if the file cannot be used. */
export async function withSnapshot<T>(
  { location, moment, workDir }: SnapshotRequest,
  onProgress: (progress: RestoreProgress) => void,
  use: (snapshot: Snapshot) => Promise<T>,
): Promise<T> {
  return await interruptible((signal) =>
    withPrivateFiles(workDir, async (work) => {
      const options = { place: shownLocation(location), moment, work, onProgress, signal };
      const snapshot = await loadSnapshot(readFile(location, signal), options).catch(
        async (error: unknown) => {
          signal.throwIfAborted();
          // These are about the moment or the work directory.
          if (error instanceof RestoreError || error instanceof WorkFileError) throw error;
          throw await unusable(location, error);
        },
      );
      return await use(snapshot);
    }),
  );
}

async function* readFile(location: string, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  const transport = createHttpTransport();
  try {
    const file = await findSnapshotFile(location, transport);
    if (file === null) throw new Error('it is neither a regular file nor an http(s) URL');

    const limit = { place: shownLocation(location), clock: createSystemClock(), callMsMax: STALL_MS };
    yield* boundedStream(limit, signal, file);
  } finally {
    await transport.close();
  }
}

async function unusable(location: string, error: unknown): Promise<OptionsError> {
  const message = `--snapshot ${shownLocation(location)} cannot be used: ${describeError(error)}`;
  const within = await findSnapshotIn(location);
  const hint =
    within === null
      ? 'Specify a file from `etcdctl snapshot save` or a copy of member/snap/db (plain, gzip, zstd or zip). For an archive, use --archive.'
      : `Specify the snapshot in it, such as ${within}.`;
  return new OptionsError([{ code: 'bad-value', where: '--snapshot', message, hint }]);
}
