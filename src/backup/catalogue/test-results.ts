import { ArchiveError, isDamage } from '../errors.ts';
import { fullDataKey } from '../format/object-keys.ts';
import type { Archive } from '../log/archive.ts';
import type { Full } from '../log/full.ts';
import { isPinOf, type Pin, readRetention } from '../log/stored-retention.ts';
import { allFulls } from '../restore/single-backup.ts';
import { forReading, isUnread } from '../store/unreadable-parts.ts';
import type { Catalogue, OldTest, TestRecord } from './catalogue.ts';
import { changeCatalogue, readCatalogue } from './stored-catalogue.ts';

const PROBLEMS_MAX = 50;
const PROBLEM_CHARACTERS_MAX = { newest: 1500, old: 500 };
/** A run takes at least this share of the old backups. With weekly runs, a round lasts a quarter of a year. */
const SHARE = 1 / 12;
/** A run takes more than its share while it stays within this size. */
const RUN_BYTES = 1024 ** 3;

/** Returns `null` if there is none. Rejects with an `ArchiveError` if the results are lost. */
export async function readTestRecord(archive: Archive, signal: AbortSignal): Promise<TestRecord | null> {
  const { tests } = (await readCatalogue(archive, signal)).catalogue;
  if (typeof tests === 'string') throw new ArchiveError('corrupt', tests);
  return tests;
}

export async function putTestRecord(archive: Archive, whole: TestRecord, signal: AbortSignal): Promise<void> {
  const cut = (text: string): string => text.slice(0, PROBLEM_CHARACTERS_MAX.newest);
  const tests: TestRecord = {
    ...whole,
    tests: whole.tests.map((test) => ({ ...test, problems: test.problems.slice(0, PROBLEMS_MAX).map(cut) })),
    obstacle: whole.obstacle && cut(whole.obstacle),
  };

  await changeCatalogue(archive, (catalogue) => ({ ...catalogue, tests }), signal);
}

/** Resolves with the reason why the backup cannot be restored, or with `null`. */
export type TestOfFull = (archive: Archive, full: Full) => Promise<string | null>;

/**
 * Tests the thinned and pinned backups whose turn it is, and repeats failed tests. No new backup can replace one of them,
 * so a failure is damage, and says nothing about the newest revision. Rejects if the store fails.
 */
export async function testOldBackups(stored: Archive, test: TestOfFull, signal: AbortSignal): Promise<void> {
  const archive = forReading(stored);
  const { catalogue, damage } = await readCatalogue(archive, signal);
  // It may hold a failure (rule E7). The survey names it.
  if (damage !== null && isUnread(damage)) return;

  const old = await oldBackupsIn(archive, signal);
  const known = catalogue.oldTests.filter(({ name }) => old.has(name));
  const added = [...old.keys()].filter((name) => known.every((turn) => turn.name !== name));
  let oldTests: readonly OldTest[] = [...known, ...added.map((name) => ({ name, problem: null }))];

  const dueOf = (turns: readonly OldTest[]): readonly Full[] =>
    shareOf(turns.flatMap(({ name }) => old.get(name) ?? []));
  const failed = oldTests.filter(({ problem }) => problem !== null);
  const others = oldTests.filter(({ problem }) => problem === null);

  for (const full of [...dueOf(failed), ...dueOf(others)]) {
    const problem = await test(archive, full).catch(damageText);
    const turn = { name: full.name, problem: problem?.slice(0, PROBLEM_CHARACTERS_MAX.old) ?? null };

    oldTests = [...oldTests.filter(({ name }) => name !== full.name), turn];
    await changeCatalogue(archive, (newest) => ({ ...newest, oldTests }), signal);
  }
}

function damageText(error: unknown): string {
  if (isDamage(error) || (error instanceof ArchiveError && error.code === 'missing')) return error.message;
  throw error;
}

function shareOf(fulls: readonly Full[]): readonly Full[] {
  let bytes = 0;
  return fulls.filter(({ document }, at) => {
    bytes += document.sizeBytes;
    return at < fulls.length * SHARE || bytes <= RUN_BYTES;
  });
}

/** A backup in an unknown format would fail without being damaged (rule E5). */
const oldAmong = (fulls: readonly Full[], pins: readonly Pin[]): readonly Full[] =>
  fulls.filter(
    (full) => full.document.revision !== null && (full.isThinned || pins.some((pin) => isPinOf(pin, full))),
  );

async function oldBackupsIn(archive: Archive, signal: AbortSignal): Promise<ReadonlyMap<string, Full>> {
  // The survey reports pins that cannot be read, and the thinned backups are known without them.
  const { pins } = await readRetention(archive, signal).catch((error: unknown) =>
    isDamage(error) ? { pins: [] } : Promise.reject(error),
  );
  return new Map(oldAmong(await allFulls(archive, signal), pins).map((full) => [full.name, full]));
}

/** Reports those of `fulls` whose last test has failed. */
export function failedOldTests(
  { oldTests }: Catalogue,
  fulls: readonly Full[],
  pins: readonly Pin[],
): readonly { readonly object: string; readonly problem: string }[] {
  const problems = new Map(oldTests.map(({ name, problem }) => [name, problem]));
  return oldAmong(fulls, pins)
    .filter(({ name }) => problems.get(name) != null)
    .map(({ name, document: { epoch } }) => ({
      object: fullDataKey(epoch, name),
      problem: `full backup ${name} has failed its last scheduled test: ${problems.get(name)}`,
    }));
}
