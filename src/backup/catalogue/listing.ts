import { CATALOGUE_PREFIX, sequenceOf } from '../format/object-keys.ts';
import type { Archive } from '../log/archive.ts';
import type { Full } from '../log/full.ts';
import type { Pin } from '../log/stored-retention.ts';
import { allFulls } from '../restore/single-backup.ts';
import { type Catalogue, entryOf, withFulls, withoutFulls } from './catalogue.ts';
import { findLosses } from './losses.ts';
import {
  changeCatalogue,
  readCatalogue,
  replaceCatalogue,
  type StoredCatalogue,
} from './stored-catalogue.ts';
import { failedOldTests } from './test-results.ts';

/* What commands do with a catalogue. A service does the same in `src/archiving/place-check.ts`. */

interface Problem {
  readonly object: string;
  readonly problem: string;
}

/** What a listing has found. */
interface Holdings {
  readonly fulls: readonly Full[];
  /** The names of the full backups whose damage is reported already. */
  readonly damaged?: readonly string[];
  readonly pins: readonly Pin[];
}

const TRIES_MAX = 3;

/** Returns the catalogue's own damage, and the tests that have failed. */
export function problemsIn(stored: StoredCatalogue, { fulls, pins }: Holdings): readonly Problem[] {
  const { catalogue, damage, earlierDamage } = stored;
  return [
    ...(damage === null ? [] : [{ object: CATALOGUE_PREFIX, problem: damage.message }]),
    ...earlierDamage.map(({ key, error }) => ({ object: key, problem: error.message })),
    ...failedOldTests(catalogue, fulls, pins),
  ];
}

/** Holds the catalogue against the location, and changes neither. */
export async function checkCatalogue(
  archive: Archive,
  holdings: Holdings,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const { fulls, damaged = [], pins } = holdings;
  const listed = {
    fulls: new Set([...fulls.map(({ name }) => name), ...damaged, ...pins.map(({ full }) => full)]),
  };

  const before = await readCatalogue(archive, signal);
  let losses = await findLosses(archive, before.catalogue, listed, signal);
  if (losses.length > 0) {
    // A pruning may have begun meanwhile.
    const after = await readCatalogue(archive, signal);
    const again =
      after.number === before.number ? losses : await findLosses(archive, after.catalogue, listed, signal);
    losses = losses.filter(({ object }) => again.some((loss) => loss.object === object));
  }

  return [...losses.map(({ object, problem }) => ({ object, problem })), ...problemsIn(before, holdings)];
}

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
