import { withDeadline } from '../../base/deadline.ts';
import type { Clock } from '../../base/ports.ts';
import { fullKey } from '../format/object-keys.ts';
import type { Archive } from '../log/archive.ts';
import type { Full } from '../log/full.ts';

const CHECK_MS_MAX = 10_000;

/**
 * Says if a backup is gone that was the newest until now. Pruning never removes that one. Never rejects, because an old
 * backup must not hold up new ones, and a survey reports what cannot be read.
 */
export async function lossOfNewest(
  { store }: Archive,
  { name, document }: Full,
  clock: Clock,
  signal: AbortSignal,
): Promise<string | null> {
  const key = fullKey(document.epoch, name);
  try {
    const found = await withDeadline(clock, CHECK_MS_MAX, signal, (within) => store.head(key, within));
    return found === null ? `the full backup ${name} was missing` : null;
  } catch {
    return null;
  }
}
