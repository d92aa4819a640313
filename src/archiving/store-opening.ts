import type { openCopyAlone } from '../backup/copy/open-copy.ts';
import { ArchiveError } from '../backup/errors.ts';
import { type Archive, loadEpoch, openArchive } from '../backup/log/archive.ts';
import { findLogEnd } from '../backup/log/log-end.ts';
import type { ArchiveStore } from '../backup/store/store-port.ts';
import { option, readHint, sentences } from '../base/message.ts';
import type { Place } from './places.ts';

/* The steps of opening a place that both hosts take. */

interface KnownArchive {
  readonly id: string;
  readonly place: string;
  /** `null` accepts any. */
  readonly owner: string | null;
}

/** Opens an archive that has been created. Rejects if it is missing, because a new one would hide the loss. */
export async function openKnown(
  store: ArchiveStore,
  location: string,
  known: KnownArchive,
  signal: AbortSignal,
): Promise<Archive> {
  try {
    return await openArchive(store, { archiveId: known.id, owner: known.owner }, signal);
  } catch (error) {
    if (!(error instanceof ArchiveError) || !NOT_FOUND.has(error.code)) throw error;
    const isMoved = error.code === 'missing' && location !== known.place;
    const refusal = isMoved ? movedError(location, known) : error;
    const remedy = sentences`If the archive was deleted or is permanently lost, start a new one with ${option('--archive-given-up', known.id)}.`;
    throw new ArchiveError(refusal.code, refusal.message, {
      hint: sentences`${readHint(refusal) ?? ''} ${remedy}`,
    });
  }
}
const NOT_FOUND: ReadonlySet<ArchiveError['code']> = new Set(['missing', 'other-archive']);

function movedError(location: string, known: KnownArchive): ArchiveError {
  return new ArchiveError(
    'missing',
    `${location} holds no archive; this cluster's archive is in ${known.place}`,
    {
      hint: sentences`Use ${option('--archive', known.place)} again, or move the entire archive (ID ${known.id}) to ${location}.`,
    },
  );
}

export async function targetIn(
  place: Place,
  signal: AbortSignal,
): Promise<Parameters<typeof openCopyAlone>[1]> {
  return {
    store: await place.access.open(signal),
    keyHint: sentences`Set ${option('--archive-copy-key-file')} to the key of the second backup location, or choose an empty location.`,
  };
}

/** Returns the generation that last wrote to the epoch's log, or 0 if the log is empty. */
export async function writtenBy(archive: Archive, number: number, signal: AbortSignal): Promise<number> {
  const epoch = await loadEpoch(archive, number, signal);
  if (epoch === null) return 0;
  return (await findLogEnd(archive, epoch, signal)).header?.generation ?? 0;
}
