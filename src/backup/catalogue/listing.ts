import { sequenceOf } from '../format/object-keys.ts';
import type { Archive } from '../log/archive.ts';
import { allFulls } from '../restore/single-backup.ts';
import { type Catalogue, entryOf, withFulls, withoutFulls } from './catalogue.ts';
import { findLosses } from './losses.ts';
import {
  changeCatalogue,
  readCatalogue,
  replaceCatalogue,
  type StoredCatalogue,
} from './stored-catalogue.ts';

const TRIES_MAX = 3;

/** Enters the full backups that have no entry. A listing counts only if nothing was struck out since it began. */
export async function enterListed(archive: Archive, signal: AbortSignal): Promise<void> {
  for (let tries = 1; tries <= TRIES_MAX; tries += 1) {
    const stored = await readCatalogue(archive, signal);
    const next = withFulls(stored.catalogue, (await allFulls(archive, signal)).map(entryOf));

    if (isCurrent(stored, next) || (await replaceCatalogue(archive, stored, next, signal)) !== null) return;
  }
}

/** Whether storing `next` would change nothing. */
export function isCurrent({ catalogue, damage, earlierKeys }: StoredCatalogue, next: Catalogue): boolean {
  return damage === null && earlierKeys.length === 0 && JSON.stringify(next) === JSON.stringify(catalogue);
}

/** Gives up what is lost. A hole in the log stays, because the next listing would take it for a new loss. */
export async function forgetLosses(archive: Archive, signal: AbortSignal): Promise<void> {
  const { fulls } = (await readCatalogue(archive, signal)).catalogue;
  const lost = await findLosses(archive, { fulls, logs: [] }, { fulls: new Set() }, signal);

  const forget = (catalogue: Catalogue): Catalogue => ({
    ...withoutFulls(catalogue, new Set(lost.map(({ object }) => object))),
    logs: [],
    losses: catalogue.losses.filter(({ object, lasts }) => sequenceOf(object) !== null && !lasts),
  });
  await changeCatalogue(archive, forget, signal);
}
