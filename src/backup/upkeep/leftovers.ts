import { DAY_MS, HOUR_MS } from '../../base/duration.ts';
import { NO_THINNING } from '../../protocol/options/thinning.ts';
import { fullOf, fullPartOf, fullsPrefix, startOfFull, thinnedKey } from '../format/object-keys.ts';
import type { Archive, Epoch } from '../log/archive.ts';
import type { Full, Fulls } from '../log/full.ts';
import type { Pin } from '../log/stored-retention.ts';
import { isUnread } from '../store/unreadable-parts.ts';
import {
  keptByThinning,
  minorOf,
  type RetentionDecision,
  type RetentionPolicy,
  takenMs,
} from './retention-policy.ts';

/*
 * A backup that was never completed looks like one whose `full.json` is away. So both stay for as long as a complete
 * backup of that date would (rule D5). All that is known of them is in their names.
 */

const BACKUP_MS_MAX = 2 * HOUR_MS;

/** A full backup without a sound `full.json`. */
export interface Leftover {
  readonly epoch: number;
  readonly name: string;
  readonly keys: readonly string[];
  readonly isUnread: boolean;
}

export async function findLeftovers(
  { store }: Archive,
  { document: { epoch } }: Epoch,
  { sound, damaged }: Fulls,
  signal: AbortSignal,
): Promise<readonly Leftover[]> {
  const listing = store.list(fullsPrefix(epoch), { marksUnreadable: true, signal });
  const keys = await Array.fromAsync(listing, ({ key }) => key);
  const byName = Map.groupBy(keys, (key) => fullOf(key) ?? fullPartOf(key) ?? '');
  const errors = new Map(damaged.map(({ name, error }) => [name, error]));

  // A backup may have been completed since `sound` was read.
  const complete = new Set([...sound.map(({ name }) => name), ...keys.map(fullOf)]);
  const incomplete = [...byName.keys()].filter((name) => name !== '' && !complete.has(name));
  return [...new Set([...incomplete, ...errors.keys()])].map((name) => {
    const error = errors.get(name);
    return { epoch, name, keys: byName.get(name) ?? [], isUnread: error !== undefined && isUnread(error) };
  });
}

export function leftoversToRemove(
  leftovers: readonly Leftover[],
  { all, keeping }: { readonly all: readonly Full[]; readonly keeping: RetentionDecision },
  { keepMs, thinning = NO_THINNING, pins }: RetentionPolicy & { readonly pins: readonly Pin[] },
  nowMs: number,
): readonly Leftover[] {
  const wayBack = findPossibleWayBack(leftovers, all);
  const timesMs = all.map(takenMs);

  return leftovers.filter((leftover) => {
    const { epoch, name } = leftover;
    if (leftover.isUnread || leftover === wayBack || pins.some(({ full }) => full === name)) return false;

    // It may still be being written, or copied.
    const startedAtMs = startOfFull(name);
    if (startedAtMs >= nowMs - Math.max(keepMs, DAY_MS)) return false;

    const start = keeping.starts.get(epoch);
    if (start === null || (start !== undefined && startedAtMs >= start.document.startedAtMs)) return false;

    // The thinning goes by the end of a backup, which may have been on the next day.
    return [startedAtMs, startedAtMs + BACKUP_MS_MAX].every((atMs) => {
      const ordered = [...timesMs, atMs].sort((one, other) => one - other);
      return !keptByThinning(ordered, (ms) => ms, thinning, nowMs).includes(atMs);
    });
  });
}

/** The backup for rolling etcd back is kept alone, and is the last before those of the newest minor version. */
function findPossibleWayBack(leftovers: readonly Leftover[], all: readonly Full[]): Leftover | undefined {
  const newestMinor = Math.max(...all.map(minorOf));
  const upgraded = all.find((full) => minorOf(full) === newestMinor)?.name ?? '';
  const older = all.findLast((full) => minorOf(full) < newestMinor)?.name ?? '';
  return leftovers.findLast(
    ({ epoch, name, keys }) => older < name && name < upgraded && keys.includes(thinnedKey(epoch, name)),
  );
}
