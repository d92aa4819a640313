import { CodedError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import type { Bookmark } from '../archiver/bookmark.ts';
import { readCatalogue } from '../catalogue/stored-catalogue.ts';
import type { Archive } from '../log/archive.ts';
import { comparePositions, describePosition, type Position, readEpochEnds } from '../restore/epoch-ends.ts';
import { boundedStore } from '../store/bounded-store.ts';
import { SILENCE_MS } from './locations.ts';
import type { Source } from './open-backups.ts';

/*
 * A log that has lost its newest segments looks whole, and so does an older copy of a location. Only the catalogue and the
 * service's bookmark say how far it went (rule F9).
 */

type Read = Pick<Source, 'archive' | 'spool' | 'ends'>;

/** Returns the newest revision that is known to have been archived, if no open location or spool has it. */
export async function findLostEnd(
  { chosen, all, clock }: { readonly chosen: Read; readonly all: readonly Read[]; readonly clock: Clock },
  bookmarks: readonly Bookmark[],
  signal: AbortSignal,
): Promise<Position | null> {
  const archives = all.filter(({ spool }) => spool === null).map(({ archive }) => archive);
  const catalogued = await readEach(archives, readCataloguedEnds, clock, signal);
  const bookmarked = bookmarks
    .filter(({ archiveId }) => archiveId === chosen.archive.id)
    .map(({ epoch, revision, archived = revision }) => ({ epoch, revision: BigInt(archived) }));

  const recorded = [...catalogued, ...bookmarked].sort(comparePositions).at(-1);
  if (recorded === undefined) return null;

  const reaches = (end: Position): boolean => comparePositions(end, recorded) >= 0;
  if (all.some(({ ends }) => ends.some(reaches))) return null;

  // The writer may have gone on since the locations were opened.
  const ends = await readEach(archives, readEpochEnds, clock, signal);
  return ends.some(reaches) ? null : recorded;
}

export function describeLostEnd(end: Position | null): readonly string[] {
  if (end === null) return [];
  return [
    `the newest writes are missing: ${describePosition(end)} was archived, but no location that was read has it`,
  ];
}

async function readCataloguedEnds(archive: Archive, signal: AbortSignal): Promise<readonly Position[]> {
  const { logs } = (await readCatalogue(archive, signal)).catalogue;
  return logs.map(({ epoch, lastRevision }) => ({ epoch, revision: BigInt(lastRevision) }));
}

/** No command needs these answers, so a location that fails or hangs gives none. */
async function readEach(
  archives: readonly Archive[],
  read: (archive: Archive, signal: AbortSignal) => Promise<readonly Position[]>,
  clock: Clock,
  signal: AbortSignal,
): Promise<readonly Position[]> {
  const answers = archives.map(async (archive) => {
    try {
      return await read({ ...archive, store: boundedStore(archive.store, clock, SILENCE_MS) }, signal);
    } catch (error) {
      if (signal.aborted || !(error instanceof CodedError)) throw error;
      return [];
    }
  });
  return (await Promise.all(answers)).flat();
}
