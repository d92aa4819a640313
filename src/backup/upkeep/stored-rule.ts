import { longerOf, NO_THINNING, type Thinning } from '../../protocol/options/thinning.ts';
import type { Archive } from '../log/archive.ts';
import { assertNotLost, changeRetention, readRetention, renewRetention } from '../log/stored-retention.ts';
import { allFulls } from '../restore/single-backup.ts';
import type { RetentionPolicy } from './retention-policy.ts';

/** Stores a scheduler's period, and its rule, which can only lengthen the place's. Returns the rule that then holds. */
export async function lengthenRule(
  archive: Archive,
  { thinning: asked = NO_THINNING, keepFulls, keepMs }: RetentionPolicy,
  signal: AbortSignal,
): Promise<Thinning> {
  const before = await readRetention(archive, signal);
  await renewRetention(archive, before, signal);
  if (before.version === 0) assertNotLost(archive, before, await allFulls(archive, signal));
  const { thinning } = await changeRetention(
    archive,
    (stored) => ({ thinning: longerOf(stored.thinning, asked), window: { keepFulls, keepMs } }),
    signal,
  );
  return thinning;
}

/** Stores the rule that an operator has confirmed, whether it is longer or shorter. */
export async function replaceRule(
  archive: Archive,
  { thinning, keepFulls, keepMs }: Required<RetentionPolicy>,
  signal: AbortSignal,
): Promise<void> {
  await changeRetention(archive, () => ({ thinning, window: { keepFulls, keepMs } }), signal);
}
