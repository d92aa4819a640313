import * as z from 'zod';
import { ArchiveError, isDamage } from '../errors.ts';
import { encodeDocument } from '../format/documents.ts';
import { fullDataKey, OLD_TESTS_KEY } from '../format/object-keys.ts';
import { type Archive, reopenArchive } from '../log/archive.ts';
import type { Full } from '../log/full.ts';
import { readSideDocument } from '../log/side-document.ts';
import { isPinOf, type Pin, readRetention } from '../log/stored-retention.ts';
import { allFulls } from '../restore/single-backup.ts';
import { forReading, isUnread } from '../store/unreadable-parts.ts';

/*
 * Tests the thinned and pinned backups in turn. No new backup can replace one of them, so a failure is damage that the
 * survey reports, and says nothing about the newest revision.
 */

const FORMAT = 'etcd-mesos old tests';
/** A run takes at least this share of the backups. With weekly runs, a round lasts a quarter of a year. */
const SHARE = 1 / 12;
/** A run takes more than its share while it stays within this size. */
const RUN_BYTES = 1024 ** 3;
const PROBLEM_CHARACTERS_MAX = 500;

const turnSchema = z.strictObject({ name: z.string(), problem: z.string().nullable() });
type Turn = z.infer<typeof turnSchema>;

const documentSchema = z.strictObject({
  format: z.literal(FORMAT),
  version: z.literal(1),
  /** The backup that is tested next comes first. `problem` is set if its last test has failed. */
  queue: z.array(turnSchema).readonly(),
});

/** Resolves with the reason why the backup cannot be restored, or with `null`. */
export type TestOfFull = (archive: Archive, full: Full) => Promise<string | null>;

/** Tests the backups whose turn it is, and repeats failed tests. Rejects if the store fails. */
export async function testOldBackups(stored: Archive, test: TestOfFull, signal: AbortSignal): Promise<void> {
  const archive = forReading(stored);
  const { document, damage } = await readSideDocument(archive, OLD_TESTS_KEY, documentSchema, signal);
  // It may hold a failure (rule E7). The survey names it.
  if (damage !== undefined && isUnread(damage)) return;
  const old = await oldBackupsIn(archive, signal);
  const known = (document?.queue ?? []).filter(({ name }) => old.has(name));
  const added = [...old.keys()].filter((name) => known.every((turn) => turn.name !== name));
  let queue: readonly Turn[] = [...known, ...added.map((name) => ({ name, problem: null }))];
  const dueOf = (turns: readonly Turn[]): readonly Full[] =>
    shareOf(turns.flatMap(({ name }) => old.get(name) ?? []));
  const failed = queue.filter(({ problem }) => problem !== null);
  const others = queue.filter(({ problem }) => problem === null);
  for (const full of [...dueOf(failed), ...dueOf(others)]) {
    const problem = await test(archive, full).catch(damageText);
    const turn = { name: full.name, problem: problem?.slice(0, PROBLEM_CHARACTERS_MAX) ?? null };
    queue = [...queue.filter(({ name }) => name !== full.name), turn];
    // The directory may have been emptied, or replaced by a different mount.
    await reopenArchive(archive, signal);
    const bytes = encodeDocument({ format: FORMAT, version: 1, queue });
    await archive.store.put(OLD_TESTS_KEY, bytes, { ifAbsent: false, signal });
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
export async function failedOldTests(
  archive: Archive,
  fulls: readonly Full[],
  pins: readonly Pin[],
  signal: AbortSignal,
): Promise<readonly { readonly object: string; readonly problem: string }[]> {
  const old = oldAmong(fulls, pins);
  if (old.length === 0) return [];
  const { document, damage } = await readSideDocument(archive, OLD_TESTS_KEY, documentSchema, signal);
  if (damage !== undefined) return [{ object: OLD_TESTS_KEY, problem: damage.message }];
  const problems = new Map(document?.queue.map(({ name, problem }) => [name, problem]));
  return old
    .filter(({ name }) => problems.get(name) != null)
    .map(({ name, document: { epoch } }) => ({
      object: fullDataKey(epoch, name),
      problem: `full backup ${name} has failed its last scheduled test: ${problems.get(name)}`,
    }));
}
