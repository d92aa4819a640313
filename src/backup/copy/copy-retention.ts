import { longerOf } from '../../protocol/options/thinning.ts';
import { isDamage } from '../errors.ts';
import { fullDataKey, fullKey } from '../format/object-keys.ts';
import type { Epoch } from '../log/archive.ts';
import { scanFulls } from '../log/full.ts';
import {
  changeRetention,
  hasPin,
  type Pin,
  type Retention,
  readRetention,
  withoutPins,
} from '../log/stored-retention.ts';
import { type AskedRetention, isNewPlace, windowOf } from '../upkeep/stored-rule.ts';
import { beginCopiedEpoch, type CopierOptions, copyAndReport } from './epoch-copier.ts';

/** Makes the copy keep at least what the original keeps, and returns the pins that came from there. */
export async function copyRetention(
  { from, to, onDamage, onCopyDamage = onDamage, policy = {} }: CopierOptions,
  takesPin: (pin: Pin) => Promise<boolean>,
  signal: AbortSignal,
): Promise<readonly Pin[]> {
  let report = onDamage;
  try {
    const theirs = await readRetention(from, signal);
    if (theirs.version === 0) return [];

    report = onCopyDamage;
    const taken: Pin[] = [];
    for (const pin of theirs.pins) if (await takesPin(pin)) taken.push(pin);

    const merge = async (ours: Retention): Promise<Retention> => {
      const isNew = ours.window === null && (await isNewPlace(to, signal));
      return merged({ ...ours, ...(isNew && { window: theirs.window }) }, { ...theirs, pins: taken }, policy);
    };
    const { pins } = await changeRetention(to, merge, signal);
    return pins.filter((pin) => hasPin(taken, pin));
  } catch (error) {
    // The backups must be copied all the same.
    if (!isDamage(error)) throw error;
    report(error.message);
    return [];
  }
}

/** Whoever shortens the original's rule or period has not seen what that would delete in the copy (rule H3). */
function merged(ours: Retention, theirs: Retention, asked: AskedRetention): Retention {
  const { pins, unpinned } = withoutPins(ours, (pin) => hasPin(theirs.unpinned, pin));
  const longest = ours.window && {
    keepFulls: Math.max(ours.window.keepFulls, theirs.window?.keepFulls ?? 0),
    keepMs: Math.max(ours.window.keepMs, theirs.window?.keepMs ?? 0),
  };
  return {
    thinning: longerOf(ours.thinning, theirs.thinning),
    confirmedAtMs: Math.max(ours.confirmedAtMs, theirs.confirmedAtMs),
    window: windowOf(asked, longest),
    pins: [...pins, ...theirs.pins.filter((pin) => !hasPin([...pins, ...unpinned], pin))],
    unpinned,
  };
}

/** The copy may have pruned a backup, and even its epoch, before it was pinned. */
export async function copyPinned(
  options: CopierOptions,
  pin: Pin,
  original: Epoch,
  signal: AbortSignal,
): Promise<void> {
  const { from, to, onDamage } = options;
  const has = async (key: string): Promise<boolean> => (await to.store.head(key, signal)) !== null;
  if ((await has(fullKey(pin.epoch, pin.full))) && (await has(fullDataKey(pin.epoch, pin.full)))) return;
  const full = (await scanFulls(from, original, signal)).sound.find(({ name }) => name === pin.full);
  if (full === undefined) return onDamage(`full backup ${pin.full} of pin ${pin.name} is missing`);
  const epoch = await beginCopiedEpoch(to, original, signal);
  await copyAndReport(full, epoch, options, signal);
}
