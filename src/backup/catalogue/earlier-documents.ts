import * as z from 'zod';
import type { ArchiveError } from '../errors.ts';
import { OLD_TESTS_KEY, TESTS_KEY, THINNED_LIST_KEY } from '../format/object-keys.ts';
import type { Archive } from '../log/archive.ts';
import { readSideDocument } from '../log/side-document.ts';
import { isUnread } from '../store/unreadable-parts.ts';
import {
  type Catalogue,
  fullEntrySchema,
  oldTestSchema,
  testRecordSchema,
  withFulls,
  withoutOutdated,
} from './catalogue.ts';

/*
 * Releases up to 0.9 keep three documents instead of a catalogue. The next change of the catalogue takes them in, and
 * deletes them. So if one is there, such a release has been at work since, and may have pruned without striking out.
 */

const thinnedSchema = z.object({ backups: z.array(fullEntrySchema) });
const testsSchema = z.object({ record: testRecordSchema });
const oldTestsSchema = z.object({ queue: z.array(oldTestSchema) });

export interface WithEarlier {
  readonly catalogue: Catalogue;
  /** The documents that were taken in. One that cannot be read stays (rule E7). */
  readonly earlierKeys: readonly string[];
  readonly earlierDamage: readonly { readonly key: string; readonly error: ArchiveError }[];
}

export async function withEarlierDocuments(
  archive: Archive,
  own: Catalogue,
  signal: AbortSignal,
): Promise<WithEarlier> {
  const thinned = await readSideDocument(archive, THINNED_LIST_KEY, thinnedSchema, signal);
  const tests = await readSideDocument(archive, TESTS_KEY, testsSchema, signal);
  const oldTests = await readSideDocument(archive, OLD_TESTS_KEY, oldTestsSchema, signal);

  const read = Object.entries({ [THINNED_LIST_KEY]: thinned, [TESTS_KEY]: tests, [OLD_TESTS_KEY]: oldTests });
  const earlierDamage = read.flatMap(([key, { damage }]) => (damage ? [{ key, error: damage }] : []));
  const earlierKeys = read
    .filter(([, { document, damage }]) => (damage ? !isUnread(damage) : document !== undefined))
    .map(([key]) => key);

  const current = earlierKeys.length > 0 ? withoutOutdated(own) : own;
  const catalogue: Catalogue = {
    ...withFulls(current, thinned.document?.backups ?? []),
    tests: tests.document?.record ?? own.tests ?? tests.damage?.message ?? null,
    oldTests: oldTests.document?.queue ?? own.oldTests,
    keepsOld: own.keepsOld || (thinned.document ?? thinned.damage) !== undefined,
  };
  return { catalogue, earlierKeys, earlierDamage };
}
