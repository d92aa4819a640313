import * as z from 'zod';
import { uint64Text } from '../../protocol/identifiers.ts';
import { formatThinning, isThinning, shorterOf, type Thinning } from '../../protocol/options/thinning.ts';
import { FINAL_FULL_REASON } from '../../protocol/released-sentences.ts';
import { encodeDocument } from '../format/documents.ts';
import { fullKey, isFullName, THINNED_LIST_KEY } from '../format/object-keys.ts';
import type { Archive } from '../log/archive.ts';
import { type Full, revisionOf } from '../log/full.ts';
import { readSideDocument } from '../log/side-document.ts';
import { readRetention, type StoredRetention, thinningSchema } from '../log/stored-retention.ts';
import { timeText } from '../restore/restore-target.ts';
import { allFulls } from '../restore/single-backup.ts';
import { isUnread } from '../store/unreadable-parts.ts';
import { keptByThinning, takenMs } from './retention-policy.ts';

/*
 * Lists the backups that the thinning rule keeps, so that one that vanishes is missed. A backup is listed long before it
 * is thinned, because a lifecycle rule may take it earlier. Release 0.6 prunes without updating the list, so an entry
 * counts only while the rule would keep its backup.
 */

const FORMAT = 'etcd-mesos thinned';

const entrySchema = z.strictObject({
  epoch: z.number().int().min(1),
  name: z.string().refine(isFullName),
  revision: uint64Text,
  atMs: z.number(),
});
type Entry = z.infer<typeof entrySchema>;

const listSchema = z.strictObject({
  format: z.literal(FORMAT),
  version: z.literal(1),
  /** The rule at the time of writing. A longer one does not bring back what was pruned under this one. */
  thinning: thinningSchema,
  backups: z.array(entrySchema).readonly(),
});
type List = z.infer<typeof listSchema>;

function entryOf(full: Full): Entry {
  const { name, document } = full;
  return { epoch: document.epoch, name, revision: String(revisionOf(full)), atMs: takenMs(full) };
}

function keptOf(entries: readonly Entry[], thinning: Thinning): readonly Entry[] {
  const ordered = entries.toSorted(
    (one, other) =>
      one.epoch - other.epoch ||
      Number(BigInt(one.revision) - BigInt(other.revision)) ||
      one.name.localeCompare(other.name),
  );
  const nowMs = Math.max(...entries.map(({ atMs }) => atMs));
  return keptByThinning(ordered, ({ atMs }) => atMs, thinning, nowMs);
}

/** Returns the entries that should be among `fulls`, but are not. */
function absentFrom(fulls: readonly Full[], list: List, stored: StoredRetention): readonly Entry[] {
  const names = new Set(fulls.map(({ name }) => name));
  const absent = list.backups.filter(({ name }) => !names.has(name));
  const rule = stored.version === 0 ? list.thinning : shorterOf(list.thinning, stored.thinning);
  return keptOf([...fulls.map(entryOf), ...absent], rule).filter(({ name }) => !names.has(name));
}

/** The scheduler deletes a new backup that fails its checksum, and the final backup of a cancelled restore. */
function mayBeWithdrawn(full: Full, newest: Full | undefined): boolean {
  const { epoch, reason } = full.document;
  return full === newest || (epoch === newest?.document.epoch && reason.startsWith(FINAL_FULL_REASON));
}

/** Brings the list up to date. It is written even if unchanged, so that it does not expire by its age. */
export async function listThinned(
  archive: Archive,
  { forgetsMissing = false, signal }: { readonly forgetsMissing?: boolean; readonly signal: AbortSignal },
): Promise<void> {
  const stored = await readRetention(archive, signal);
  if (stored.version === 0) return;
  const { thinning } = stored;
  const { document, damage } = await readSideDocument(archive, THINNED_LIST_KEY, listSchema, signal);
  // It may be the only evidence of a loss (rule E7). The survey names it.
  if (damage !== undefined && isUnread(damage)) return;
  // Even an empty list shows that the place has had pins.
  if (!isThinning(thinning) && stored.pins.length === 0) {
    if (document !== undefined || damage !== undefined) await archive.store.remove(THINNED_LIST_KEY, signal);
    return;
  }
  const fulls = await allFulls(archive, signal);
  const absent = document === undefined || forgetsMissing ? [] : absentFrom(fulls, document, stored);
  const unsure = fulls.filter((full) => mayBeWithdrawn(full, fulls.at(-1))).map(({ name }) => name);
  const present = keptOf(fulls.map(entryOf), thinning).filter(({ name }) => !unsure.includes(name));
  const list: List = { format: FORMAT, version: 1, thinning, backups: [...absent, ...present] };
  const bytes = encodeDocument(listSchema.parse(list));
  await archive.store.put(THINNED_LIST_KEY, bytes, { ifAbsent: false, signal });
}

/** Holds the list against the place's `fulls`, which were listed before. */
export async function missingThinned(
  archive: Archive,
  stored: StoredRetention,
  fulls: readonly Full[],
  signal: AbortSignal,
): Promise<readonly { readonly object: string; readonly problem: string }[]> {
  const { document, damage } = await readSideDocument(archive, THINNED_LIST_KEY, listSchema, signal);
  if (damage !== undefined) return [{ object: THINNED_LIST_KEY, problem: damage.message }];
  if (document === undefined) return [];
  const missing: Entry[] = [];
  for (const entry of absentFrom(fulls, document, stored))
    if ((await archive.store.head(fullKey(entry.epoch, entry.name), signal)) === null) missing.push(entry);
  return missing.map(({ epoch, name, atMs }) => ({
    object: fullKey(epoch, name),
    problem: `full backup ${name} of ${timeText(atMs)} is missing, although the rule ${formatThinning(document.thinning)} keeps it`,
  }));
}
