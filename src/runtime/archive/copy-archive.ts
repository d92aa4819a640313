import path from 'node:path';
import { Copier } from '../../backup/copy/copier.ts';
import type { CopierOptions } from '../../backup/copy/epoch-copier.ts';
import { openCopy } from '../../backup/copy/open-copy.ts';
import { ArchiveError, isDamage } from '../../backup/errors.ts';
import type { ArchiveFormat } from '../../backup/format/documents.ts';
import { ARCHIVE_KEY } from '../../backup/format/object-keys.ts';
import { findAncestry } from '../../backup/restore/ancestry.ts';
import { lastRestorable } from '../../backup/restore/restore-plan.ts';
import { sealedStore } from '../../backup/store/sealed-store.ts';
import { listThinned } from '../../backup/upkeep/thinned-list.ts';
import { PLACE_OPTIONS } from '../../protocol/stores/place-options.ts';
import { schemeOf } from '../../protocol/stores/store-kinds.ts';
import { createSystemClock } from '../machine/clock.ts';
import { createSystemIds } from '../machine/ids.ts';
import {
  type ArchiveLocation,
  openArchiveStore,
  openArchiveToChange,
  readArchiveKey,
} from './archive-place.ts';

export interface CopyReport {
  readonly from: string;
  readonly to: string;
  readonly archiveId: string;
  readonly fullsCopied: number;
  /** The newest point that the copy can restore. */
  readonly restorable: { readonly revision: string; readonly atMs: number | null } | null;
  /** What was damaged in the original, and is therefore not in the copy unless an earlier run took it. */
  readonly problems: readonly string[];
}

const PROBLEMS_MAX = 1000;

/** Whether two places are the same, or one lies within the other, as far as their names tell. */
export function overlap(one: ArchiveLocation, other: ArchiveLocation): boolean {
  const nameOf = ({ archive, ...values }: ArchiveLocation): string => {
    const scheme = schemeOf(archive);
    const server = PLACE_OPTIONS.find((row) => row.scheme === scheme && row.namesServer === true);
    const name =
      scheme === null ? path.resolve(archive) : `${(server && values[server.key]) ?? ''} ${archive}`;
    return name.replace(/\/*$/, '/');
  };
  return nameOf(one).startsWith(nameOf(other)) || nameOf(other).startsWith(nameOf(one));
}

/** Brings a copy up to date, or creates it. Rejects with an `ArchiveError`, `ArchiveStoreError` or `StartError`. */
export async function copyArchive(
  places: { readonly from: ArchiveLocation; readonly to: ArchiveLocation },
  { onProgress, signal }: Required<Pick<CopierOptions, 'onProgress'>> & { readonly signal: AbortSignal },
): Promise<CopyReport> {
  const { keyFile, archive: place } = places.to;
  // A gap in the copy would outlast whatever keeps us from reading a segment.
  const from = await openArchiveToChange(places.from, { readOnly: true }, signal);
  if (overlap(places.from, places.to)) {
    throw new ArchiveError('other-owner', `${place} is not apart from ${from.store.place}`, {
      hint: 'Copy to a place that neither is the archive, nor contains it, nor lies within it.',
    });
  }
  const key = await readArchiveKey('--to-key-file', keyFile);
  const ownerModels = [place, path.join(places.from.archive, ARCHIVE_KEY), path.dirname(place)];
  const store = await openArchiveStore(places.to, { readOnly: false, ownerModels }, signal);
  const keyHint = 'Pass the copy’s key in --to-key-file, or --decrypt if it has none.';
  // The members are not known here, but they read the original.
  const forNew = (): Promise<ArchiveFormat> =>
    Promise.resolve(from.format === 3 && store.capabilities.usesPacks ? 3 : 2);
  const to = await openCopy(from, { store: sealedStore(store, key), keyHint, forNew }, signal);
  const problems = new Set<string>();
  let fullsCopied = 0;
  const copier = new Copier(
    {
      from,
      to,
      clock: createSystemClock(),
      ids: createSystemIds(),
      onProgress,
      onDamage: (problem) => void (problems.size < PROBLEMS_MAX && problems.add(problem)),
      onFull: () => {
        fullsCopied += 1;
      },
    },
    signal,
  );
  try {
    await copier.copyAll();
  } finally {
    await copier.close();
  }
  await listThinned(to, { signal }).catch((error: unknown) =>
    isDamage(error) ? problems.add(error.message) : Promise.reject(error),
  );
  const last = copier.current && (await lastRestorable(to, await findAncestry(to, null, signal), signal));
  return {
    from: from.store.place,
    to: to.store.place,
    archiveId: to.id,
    fullsCopied,
    restorable: last == null ? null : { revision: String(last.to), atMs: last.toMs },
    problems: [...problems],
  };
}
