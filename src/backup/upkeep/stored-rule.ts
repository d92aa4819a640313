import { DAY_MS, DURATION_MS_MAX } from '../../base/duration.ts';
import { DEFAULT_KEEP } from '../../protocol/options/archive-options.ts';
import { longerOf, NO_THINNING, type Thinning } from '../../protocol/options/thinning.ts';
import type { Archive } from '../log/archive.ts';
import {
  assertNotLost,
  changeRetention,
  type Retention,
  readRetention,
  renewRetention,
} from '../log/stored-retention.ts';
import { allFulls } from '../restore/single-backup.ts';
import { type RetentionPolicy, takenMs } from './retention-policy.ts';

/** What options say to keep in a place. Whatever they leave out stays as it is stored there (rule D2). */
export interface AskedRetention {
  readonly keepFulls?: number | undefined;
  readonly keepMs?: number | undefined;
  /** Without `keepMs`, a shorter stored period is lengthened to this one. */
  readonly keepMsMin?: number | undefined;
  /** It can only lengthen the stored rule. */
  readonly thinning?: Thinning | undefined;
}

type Window = Retention['window'];

/** A place that has lost its period may have had any, so it keeps the longest that can be set (rule D5). */
const UNKNOWN_WINDOW = { keepFulls: DEFAULT_KEEP.fulls, keepMs: DURATION_MS_MAX };

/** Returns `null` if neither names a period. */
export function windowOf({ keepFulls, keepMs, keepMsMin = 0 }: AskedRetention, stored: Window): Window {
  const periodMs = keepMs ?? (stored && Math.max(stored.keepMs, keepMsMin));
  if (periodMs === null) return null;
  return { keepFulls: keepFulls ?? stored?.keepFulls ?? DEFAULT_KEEP.fulls, keepMs: periodMs };
}

export interface RetentionInForce extends Required<RetentionPolicy> {
  readonly isPeriodUnknown: boolean;
}

export function retentionInForce(asked: AskedRetention, stored: Retention): RetentionInForce {
  const window = windowOf(asked, stored.window);
  const { keepFulls, keepMs } = window ?? UNKNOWN_WINDOW;
  return {
    keepFulls: asked.keepFulls ?? keepFulls,
    keepMs,
    thinning: longerOf(stored.thinning, asked.thinning ?? NO_THINNING),
    isPeriodUnknown: window === null,
  };
}

/** Whether the place is too young to have had a period. It gets one with its first full backup at the latest. */
export async function isNewPlace(archive: Archive, signal: AbortSignal): Promise<boolean> {
  const fulls = await allFulls(archive, signal);
  return fulls.every((full) => takenMs(full) < archive.createdAtMs + DAY_MS);
}

/** Stores what a scheduler or follower is asked to keep, and returns what then holds. Only a new place gets defaults. */
export async function storeRule(
  archive: Archive,
  asked: AskedRetention,
  signal: AbortSignal,
): Promise<RetentionInForce> {
  const before = await readRetention(archive, signal);
  await renewRetention(archive, before, signal);
  if (before.version === 0) await assertNotLost(archive, before, await allFulls(archive, signal), signal);

  const isNew = before.window === null && (await isNewPlace(archive, signal));
  const first = isNew ? { keepFulls: DEFAULT_KEEP.fulls, keepMs: asked.keepMsMin ?? DEFAULT_KEEP.ms } : null;
  const stored = await changeRetention(
    archive,
    ({ thinning, window }) => ({
      thinning: longerOf(thinning, asked.thinning ?? NO_THINNING),
      window: windowOf(asked, window ?? first),
    }),
    signal,
  );
  return retentionInForce(asked, stored);
}
