import { DAY_MS } from '../../base/duration.ts';
import { describeLack, type LackingRevisions } from '../copy/shortfall.ts';
import { isDamage } from '../errors.ts';
import { fullDataKey, logPrefix, packsPrefix, segmentKey } from '../format/object-keys.ts';
import { type Archive, loadEpoch } from '../log/archive.ts';
import { findLogEnd } from '../log/log-end.ts';
import { segmentFrom } from '../log/log-listing.ts';
import { headerOf } from '../log/log-segments.ts';
import { timeText } from '../restore/restore-target.ts';
import { forReading } from '../store/unreadable-parts.ts';
import {
  type Catalogue,
  type FullEntry,
  keyOfEntry,
  LOSSES_MAX,
  type LogEntry,
  type Loss,
} from './catalogue.ts';

export type FoundLoss = Omit<Loss, 'mendedAtMs' | 'isPassed'>;

/** What a listing has shown since the catalogue was read, so that the store need not be asked for it. */
export interface Listed {
  /** The names of full backups. */
  readonly fulls: ReadonlySet<string>;
  /** The last revision in each epoch's log. */
  readonly ends?: ReadonlyMap<number, bigint>;
}

/**
 * Returns the entries without their objects. What cannot be read is no loss (rule E7). The result holds only if the
 * catalogue is unchanged afterwards, because a pruning may have begun.
 */
export async function findLosses(
  stored: Archive,
  { fulls, logs }: Pick<Catalogue, 'fulls' | 'logs'>,
  listed: Listed,
  signal: AbortSignal,
): Promise<readonly FoundLoss[]> {
  const archive = forReading(stored);
  const losses: FoundLoss[] = [];
  const add = async (finding: Promise<readonly FoundLoss[]>): Promise<void> => {
    try {
      losses.unshift(...(await finding));
    } catch (error) {
      if (!isDamage(error)) throw error;
    }
  };

  for (const log of logs.toReversed()) await add(lossesOfLog(archive, log, listed, signal));
  for (const full of fulls.toReversed())
    if (!listed.fulls.has(full.name) && losses.length < LOSSES_MAX / 2)
      await add(lossOfFull(archive, full, signal));
  return losses;
}

async function lossOfFull(
  { store }: Archive,
  entry: FullEntry,
  signal: AbortSignal,
): Promise<readonly FoundLoss[]> {
  const { epoch, name, revision, atMs, storedBytes } = entry;
  const object = keyOfEntry(entry);
  const lost = (problem: string): readonly FoundLoss[] => [
    { object, problem, epoch, revision, lasts: false },
  ];

  if ((await store.head(object, signal)) === null)
    return lost(`full backup ${name} of ${timeText(atMs)} is missing`);

  const key = fullDataKey(epoch, name);
  const data = await store.head(key, signal);
  if (data === null) return lost(`${key} is missing`);

  const isWhole = storedBytes === undefined || data.sizeBytes === storedBytes;
  return isWhole ? [] : lost(`${key} has ${data.sizeBytes} bytes, expected ${storedBytes}`);
}

async function lossesOfLog(
  archive: Archive,
  { epoch: number, firstSegment, lastRevision }: LogEntry,
  { ends }: Listed,
  signal: AbortSignal,
): Promise<readonly FoundLoss[]> {
  const epoch = await loadEpoch(archive, number, signal);
  // A listing costs a dozen reads.
  const isLoose = (await archive.store.head(segmentKey(number, firstSegment), signal)) !== null;
  const first = isLoose ? firstSegment : epoch && (await segmentFrom(archive, epoch, 1, signal));
  const end =
    epoch === null || first === null
      ? 0n
      : (ends?.get(number) ?? (await findLogEnd(archive, epoch, signal)).position.lastRevision);

  const losses: FoundLoss[] = [];
  if (epoch !== null && first !== null && first > firstSegment) {
    const revision = (await headerOf(archive, epoch, first, signal))?.previous.lastRevision ?? lastRevision;
    const problem = `the log of epoch ${number} lacks its segments ${firstSegment} to ${first - 1}`;
    losses.push({ object: segmentKey(number, firstSegment), problem, epoch: number, revision, lasts: false });
  }
  if (end < BigInt(lastRevision)) {
    const problem = `the log of epoch ${number} no longer reached revision ${lastRevision}`;
    losses.push({ object: logPrefix(number), problem, epoch: number, revision: lastRevision, lasts: true });
  }

  const isHidden = [...(archive.store.unread?.keys() ?? [])].some(
    (part) =>
      part.startsWith(logPrefix(number)) ||
      part.startsWith(packsPrefix(number)) ||
      logPrefix(number).startsWith(part),
  );
  return isHidden ? [] : losses;
}

const LACK = 'lacks-';

/** Revisions that a second location has not got, although the first has them (rule F12). */
export function lossOfLack(lack: LackingRevisions): FoundLoss {
  const { epoch, from, to } = lack;
  const problem = `${describeLack(lack)} there, but only from the first location`;

  return { object: `${logPrefix(epoch)}${LACK}${from}`, problem, epoch, revision: String(to), lasts: false };
}

export const isLack = ({ object, epoch }: FoundLoss): boolean => object.startsWith(logPrefix(epoch) + LACK);

/** A loss warns until the present can be restored again, and for a day after. */
export const warns = ({ mendedAtMs }: Loss, nowMs: number): boolean =>
  mendedAtMs === null || nowMs - mendedAtMs < DAY_MS;

/** Adds the losses that are new. An object that is lost again after it was replaced is a new loss. */
export function withFound(losses: readonly Loss[], found: readonly FoundLoss[]): readonly Loss[] {
  const isKnown = ({ object, problem, lasts }: FoundLoss): boolean =>
    losses.some(
      (loss) =>
        loss.object === object &&
        (loss.mendedAtMs === null || (loss.problem === problem && loss.lasts === lasts)),
    );
  const added = new Map(found.filter((one) => !isKnown(one)).map((one) => [one.object, one]));

  const kept = losses.filter(({ object }) => !added.has(object));
  const fresh = [...added.values()].map((one) => ({ ...one, mendedAtMs: null, isPassed: false }));
  return [...kept, ...fresh].slice(-LOSSES_MAX);
}

/** Brings the losses up to date after a check of the whole location. */
export function settleLosses(
  losses: readonly Loss[],
  check: { readonly found: readonly FoundLoss[]; readonly reachesPresent: boolean; readonly nowMs: number },
): readonly Loss[] {
  const { found, reachesPresent, nowMs } = check;
  const objects = new Set(found.map(({ object }) => object));
  const stays = (loss: Loss): boolean =>
    objects.has(loss.object) || (loss.isPassed ? warns(loss, nowMs) : loss.lasts);

  return losses
    .filter(stays)
    .map((loss) => (reachesPresent && loss.mendedAtMs === null ? { ...loss, mendedAtMs: nowMs } : loss));
}
