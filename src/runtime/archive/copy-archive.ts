import path from 'node:path';
import { type CheckedCopy, copyAndCheck } from '../../backup/copy/checked-copy.ts';
import type { CopierOptions } from '../../backup/copy/epoch-copier.ts';
import { openCopy } from '../../backup/copy/open-copy.ts';
import { ArchiveError } from '../../backup/errors.ts';
import { ARCHIVE_KEY } from '../../backup/format/object-keys.ts';
import { sealedStore } from '../../backup/store/sealed-store.ts';
import { serverOf } from '../../protocol/stores/place-options.ts';
import { schemeOf } from '../../protocol/stores/store-kinds.ts';
import { createSystemClock } from '../machine/clock.ts';
import { createSystemIds } from '../machine/ids.ts';
import {
  type ArchiveLocation,
  openArchiveStore,
  openArchiveToChange,
  readArchiveKey,
  WRITE_MS_MAX,
} from './archive-place.ts';
import { refuseIfInUse } from './copy-target.ts';

export interface CopyReport extends CheckedCopy {
  readonly from: string;
  readonly to: string;
  readonly archiveId: string;
}

export interface CopyPlaces {
  readonly from: ArchiveLocation;
  readonly to: ArchiveLocation;
  /** Whether the operator has chosen that a new copy may have no key (rule D1). */
  readonly mayBePlain: boolean;
}

export interface CopyControl extends Required<Pick<CopierOptions, 'onProgress'>> {
  readonly onWait: (reason: string) => void;
  readonly signal: AbortSignal;
}

/** Whether two places are the same, or one lies within the other, as far as their names tell. */
export function overlap(one: ArchiveLocation, other: ArchiveLocation): boolean {
  const nameOf = (place: ArchiveLocation): string => {
    const { archive } = place;
    const name = schemeOf(archive) === null ? path.resolve(archive) : `${serverOf(place) ?? ''} ${archive}`;
    return name.replace(/\/*$/, '/');
  };
  return nameOf(one).startsWith(nameOf(other)) || nameOf(other).startsWith(nameOf(one));
}

/**
 * Creates a copy or brings it up to date, and checks it. Rejects with an `ArchiveError`, `ArchiveStoreError` or
 * `StartError`.
 */
export async function copyArchive(
  places: CopyPlaces,
  { onProgress, onWait, signal }: CopyControl,
): Promise<CopyReport> {
  const { keyFile, archive: place } = places.to;
  // A gap in the copy would outlast whatever keeps us from reading a segment.
  const from = await openArchiveToChange(places.from, { readOnly: true }, signal);
  if (overlap(places.from, places.to)) {
    throw new ArchiveError('other-owner', `${place} is not apart from ${from.store.place}`, {
      hint: 'Copy to a location that neither is the archive, nor contains it, nor lies within it.',
    });
  }
  const key = await readArchiveKey('--to-key-file', keyFile);
  const ownerModels = [place, path.join(places.from.archive, ARCHIVE_KEY), path.dirname(place)];
  const store = await openArchiveStore(places.to, { readOnly: false, ownerModels }, signal);
  if (key === null && !places.mayBePlain && (await store.head(ARCHIVE_KEY, signal)) === null) {
    throw new ArchiveError(
      'unchosen',
      `the archive is not encrypted, so the new copy in ${place} needs a key of its own`,
      {
        hint: 'Create one with `openssl rand -hex 32`, and pass its file in --to-key-file. For a copy that any reader can open, pass --decrypt.',
      },
    );
  }

  const keyHint = 'Pass the copy’s key in --to-key-file, or --decrypt if it has none.';
  const to = await openCopy(from, { store: sealedStore(store, key), keyHint }, signal);
  const clock = createSystemClock();
  await refuseIfInUse(to, { clock, onWait }, signal);

  const awaitWriter = async (): Promise<void> => await clock.sleep(WRITE_MS_MAX, signal);
  const result = await copyAndCheck(
    { from, to, clock, ids: createSystemIds(), awaitWriter, onProgress },
    signal,
  );
  return { from: from.store.place, to: to.store.place, archiveId: to.id, ...result };
}
