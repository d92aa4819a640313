import { command, type Message, sentences } from '../../base/message.ts';
import { FINAL_FULL_REASON } from '../../protocol/released-sentences.ts';
import { ArchiveError, isDamage } from '../errors.ts';
import { END_PIN_PREFIX, isFollowed } from '../follow/follower-names.ts';
import { fullKey, RETENTION_PREFIX } from '../format/object-keys.ts';
import { type Archive, scanEpochs } from '../log/archive.ts';
import { type Full, lossOfData, revisionOf } from '../log/full.ts';
import {
  assertNotLost,
  changeRetention,
  isPinOf,
  type Pin,
  type Retention,
  readRetention,
  type StoredRetention,
  withoutPins,
} from '../log/stored-retention.ts';
import { findAncestry } from '../restore/ancestry.ts';
import { RestoreError } from '../restore/restore-error.ts';
import { allFulls, findFull } from '../restore/single-backup.ts';
import { forReading } from '../store/unreadable-parts.ts';

const PINS_MAX = 100;

/**
 * Keeps a full backup under a name. Safe to repeat. Rejects with a {@link RestoreError} or an {@link ArchiveError}.
 * @param wanted.full `null` for the newest backup
 */
export async function pinBackup(
  archive: Archive,
  {
    name,
    full: wanted,
    atMs,
  }: { readonly name: string; readonly full: string | null; readonly atMs: number },
  signal: AbortSignal,
): Promise<Full> {
  // A follower would take such a pin for its own, and end the epoch.
  if (isFollowed(archive) && name.startsWith(END_PIN_PREFIX))
    throw refusal(`names that begin with ${END_PIN_PREFIX} are the follower’s own`, 'Choose another name.');

  const fulls = await allFulls(archive, signal);
  const full = wanted === null ? fulls.at(-1) : await findFull(archive, wanted, signal);
  if (full === undefined) throw new ArchiveError('missing', `${archive.store.place} has no full backup`);
  const { epoch, reason } = full.document;
  const loss = await lossOfData(archive, full, signal);
  if (loss !== null) throw loss;
  if (
    reason.startsWith(FINAL_FULL_REASON) &&
    (await scanEpochs(archive, signal)).sound.at(-1)?.document.epoch === epoch
  )
    throw refusal(`full backup ${full.name} is deleted if its restore is cancelled`, 'Wait for the restore.');
  const add = async (stored: StoredRetention): Promise<Partial<Retention>> => {
    await assertNotLost(archive, stored, fulls, signal);
    const taken = stored.pins.findLast((pin) => pin.name === name);
    if (taken !== undefined && isPinOf(taken, full)) return {};
    if (taken !== undefined)
      throw refusal(`pin ${name} already keeps full backup ${taken.full}`, 'Choose another name.');
    if (stored.pins.length >= PINS_MAX)
      throw refusal(
        `an archive can have ${PINS_MAX} pins`,
        sentences`Remove one with \`${command('backup unpin NAME')}\`.`,
      );
    return { pins: [...stored.pins, { name, epoch, full: full.name, atMs }] };
  };
  await changeRetention(archive, add, signal);
  // A pruning deletes `full.json` and then reads the pins. So one of us sees what the other has done.
  if ((await archive.store.head(fullKey(epoch, full.name), signal)) !== null) return full;
  await unpinBackup(archive, name, signal);
  throw new ArchiveError('missing', `full backup ${full.name} was pruned just now`);
}

/** What was archived after a full backup. A pin keeps no log, so its restore discards this. */
export interface LaterWrites {
  /** The number of revisions in the backup's own epoch. */
  readonly writes: number;
  readonly epochs: number;
}

/** Returns `null` if damage hides the end of the backup's epoch. */
export async function writesAfter(
  stored: Archive,
  full: Full,
  signal: AbortSignal,
): Promise<LaterWrites | null> {
  const archive = forReading(stored);
  const { epoch } = full.document;
  try {
    const { head } = await findAncestry(archive, epoch, signal);
    const { sound, damaged } = await scanEpochs(archive, signal);
    if (archive.store.unread?.size) return null;
    const numbers = [...sound.map(({ document }) => document.epoch), ...damaged.map(({ number }) => number)];
    return {
      writes: Math.max(0, Number(head - revisionOf(full))),
      epochs: numbers.filter((number) => number > epoch).length,
    };
  } catch (error) {
    if (!isDamage(error)) throw error;
    return null;
  }
}

const refusal = (message: string, hint: Message): RestoreError =>
  new RestoreError('bad-target', message, { hint });

export async function unpinBackup(archive: Archive, name: string, signal: AbortSignal): Promise<void> {
  await changeRetention(archive, (stored) => withoutPins(stored, (pin) => pin.name === name), signal);
}

export interface CheckedRetention {
  /** Absent if nothing is stored, or if it cannot be read. */
  readonly retention?: Pick<Retention, 'thinning' | 'window' | 'pins'>;
  readonly problems: readonly { readonly object: string; readonly problem: string }[];
}

/** Reads the rule and the pins, and holds them against the place's `fulls`, which were listed before. */
export async function checkRetention(
  archive: Archive,
  fulls: readonly Full[],
  signal: AbortSignal,
): Promise<CheckedRetention> {
  try {
    const stored = await readRetention(archive, signal);
    await assertNotLost(archive, stored, fulls, signal);
    const { thinning, window, pins, version } = stored;
    const lost: Pin[] = [];
    for (const pin of pins.filter((one) => !fulls.some((full) => isPinOf(one, full))))
      if ((await archive.store.head(fullKey(pin.epoch, pin.full), signal)) === null) lost.push(pin);
    const problems = lost.map(({ name, full }) => ({
      object: `pin:${name}`,
      problem: `full backup ${full} of pin ${name} is missing`,
    }));
    return { ...(version > 0 && { retention: { thinning, window, pins } }), problems };
  } catch (error) {
    if (!isDamage(error)) throw error;
    return { problems: [{ object: RETENTION_PREFIX, problem: error.message }] };
  }
}
