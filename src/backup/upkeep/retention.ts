import type { Clock } from '../../base/ports.ts';
import { isThinning, type Thinning } from '../../protocol/options/thinning.ts';
import { entryOf } from '../catalogue/catalogue.ts';
import { enterListed } from '../catalogue/listing.ts';
import { type Retained, withoutPruned } from '../catalogue/pruned.ts';
import { unlessRefused, whileStruckOut } from '../catalogue/stored-catalogue.ts';
import { readDocument } from '../format/documents.ts';
import {
  epochKey,
  fullDataKey,
  fullKey,
  type LogBounds,
  segmentKey,
  thinnedKey,
} from '../format/object-keys.ts';
import { type Archive, type Epoch, loadEpoch, scanEpochs } from '../log/archive.ts';
import { type Full, markThinned, revisionOf, scanFulls } from '../log/full.ts';
import { storedBytesOf } from '../log/full-data.ts';
import { findLogEnd } from '../log/log-end.ts';
import { loosePage, packFrom, packsFrom } from '../log/log-listing.ts';
import { baseOfLog } from '../log/log-runs.ts';
import { findBounds, SEGMENTS_LOOKED_BACK, segmentOf } from '../log/log-search.ts';
import { headerOf } from '../log/log-segments.ts';
import { remembering } from '../log/segment-bytes.ts';
import { assertNotLost, isPinOf, readRetention } from '../log/stored-retention.ts';
import { boundedStore } from '../store/bounded-store.ts';
import { PAGE_KEYS_MAX, removeObjects } from '../store/store-port.ts';
import { findLeftovers, type Leftover, leftoversToRemove } from './leftovers.ts';
import {
  type EpochHoldings,
  findLostEpochs,
  type HeldFull,
  type RetentionDecision,
  takenMs,
  whatToKeep,
} from './retention-policy.ts';
import { type AskedRetention, retentionInForce } from './stored-rule.ts';

/** The objects to delete. The plan is shown to the operator as text or JSON. */
export interface RemovalPlan {
  /** The full backups to delete, oldest first. */
  readonly fulls: readonly RemovedFull[];
  /** The ranges of log segments to delete, oldest first. */
  readonly logs: readonly RemovedSegments[];
  /** The epochs to delete entirely. */
  readonly epochs: readonly number[];
  /** The objects of old full backups that were never completed, or whose `full.json` is lost. */
  readonly leftovers: readonly string[];
  readonly fullsKept: number;
  /** When the oldest backup was taken that is kept with its log. */
  readonly logSinceMs?: number;
  /** The backups that lose the log after them now. */
  readonly thinned: readonly RemovedFull[];
  /** The full backup that is kept only to allow rolling back an etcd upgrade, or `null` if none is needed. */
  readonly wayBack: string | null;
  /** Why nothing may be deleted at present, or `null` if deletion is allowed. */
  readonly held: string | null;
  /** For the catalogue, and not shown. Absent while `held` is set. */
  readonly retained?: Retained;
}
export interface RemovedFull {
  readonly name: string;
  readonly epoch: number;
  readonly revision: string;
  readonly sizeBytes: number;
  readonly finishedAtMs: number;
  readonly isThinned?: true;
}
export interface RemovedSegments {
  readonly epoch: number;
  readonly first: number;
  readonly last: number;
}

interface AskedPruning extends AskedRetention {
  /** The rule with which an operator replaces the stored one. */
  readonly confirmed?: Thinning | undefined;
  /** Whether the caller stores the rule. Without a stored rule, no backup may be marked as thinned. */
  readonly storesRule?: boolean;
  /** Whether an operator gives up the thinned backups that lack their data. */
  readonly forgetsMissing?: boolean | undefined;
}

/** How many of the newest segments are always kept. The archiver reads them on startup to find the log's end. */
const NEWEST_SEGMENTS_KEPT = SEGMENTS_LOOKED_BACK + 1;

/**
 * Determines which objects the place's own retention and pins would delete, with the changes that are asked for. Deletes
 * nothing, and reads only part of the log.
 */
export async function planRemovals(
  archive: Archive,
  asked: AskedPruning,
  nowMs: number,
  signal: AbortSignal,
): Promise<RemovalPlan> {
  const stored = await readRetention(archive, signal);
  const inForce = retentionInForce(asked, stored);
  const policy = { ...inForce, thinning: asked.confirmed ?? inForce.thinning, pins: stored.pins };

  const epochs = await knownEpochs(archive, signal);
  const holdings: EpochHoldings[] = [];
  const found: Leftover[] = [];
  for (const epoch of epochs) {
    const base = epoch === epochs.at(-1) ? await baseOf(archive, epoch, signal) : null;
    const fulls = await scanFulls(archive, epoch, signal);
    holdings.push({ document: epoch.document, fulls: await heldOf(archive, fulls.sound, signal), base });
    found.push(...(await findLeftovers(archive, epoch, fulls, signal)));
  }

  const all = holdings.flatMap(({ fulls }) => fulls.map(({ full }) => full));
  if (asked.confirmed === undefined) await assertNotLost(archive, stored, all, signal);
  // A command has no second clock, so the newest backup stands in (rule H2). Earlier releases did not, and had no rule.
  const atMs = isThinning(policy.thinning) ? Math.min(nowMs, Math.max(...all.map(takenMs))) : nowMs;
  const keeping = whatToKeep(holdings, policy, atMs);
  if (keeping === null) {
    const held =
      all.length === 0
        ? 'there is no full backup'
        : 'the latest revision of the newest epoch cannot be restored from any full backup';
    const nothing = { fulls: [], logs: [], epochs: [], leftovers: [], thinned: [] };
    return { ...nothing, fullsKept: all.length, wayBack: null, held };
  }

  const isForgotten = ({ full, isStored }: HeldFull): boolean =>
    asked.forgetsMissing === true &&
    !isStored &&
    full.isThinned === true &&
    !stored.pins.some((pin) => isPinOf(pin, full));
  const removed = holdings
    .flatMap(({ fulls }) => fulls)
    .flatMap((held) => (keeping.fulls.has(held.full) && !isForgotten(held) ? [] : held.full));
  const leftovers = leftoversToRemove(found, { all, keeping }, policy, atMs);
  const oldestLeft = Math.min(...found.filter((one) => !leftovers.includes(one)).map(({ epoch }) => epoch));
  const marks = stored.version > 0 || asked.storesRule === true;
  const withLog = [...keeping.fulls].filter((full) => !full.isThinned && !keeping.alone.includes(full));
  const logs: RemovedSegments[] = [];
  for (const epoch of epochs) {
    const segments = await segmentsToRemove(archive, remembering(epoch), epochs, keeping, signal);
    if (segments !== null) logs.push({ epoch: epoch.document.epoch, ...segments });
  }
  return {
    fulls: removed.toSorted((left, right) => takenMs(left) - takenMs(right)).map(toRemovedFull),
    logs,
    epochs: epochs
      .map(({ document }) => document.epoch)
      .filter((epoch) => epoch < oldestLeft && !keeping.epochs.has(epoch)),
    leftovers: leftovers.flatMap(({ keys }) => keys),
    fullsKept: all.length - removed.length,
    ...(withLog.length > 0 && { logSinceMs: Math.min(...withLog.map(takenMs)) }),
    thinned: marks ? keeping.alone.filter((full) => !full.isThinned).map(toRemovedFull) : [],
    wayBack: keeping.wayBack?.name ?? null,
    held: null,
    retained: {
      starts: new Map([
        ...[...keeping.starts].map(([epoch, start]) => [epoch, start && entryOf(start)] as const),
        ...findLostEpochs(epochs, keeping, atMs - policy.keepMs).map((epoch) => [epoch, null] as const),
      ]),
      newestEpoch: epochs.at(-1)?.document.epoch ?? 0,
      fulls: new Set([...keeping.fulls].map(({ name }) => name)),
      thinning: policy.thinning,
      keepsOld: marks && (isThinning(policy.thinning) || stored.pins.length > 0),
    },
  };
}

/** An earlier epoch that cannot be read is left alone. Every decision depends on the newest. */
async function knownEpochs(archive: Archive, signal: AbortSignal): Promise<readonly Epoch[]> {
  const { sound, damaged } = await scanEpochs(archive, signal);
  const newest = damaged.findLast(({ number }) => number > (sound.at(-1)?.document.epoch ?? 0));
  if (newest !== undefined) throw newest.error;
  return sound;
}

function toRemovedFull(full: Full): RemovedFull {
  const { epoch, finishedAtMs } = full.document;
  const sizeBytes = storedBytesOf(full.document);
  const { name, isThinned } = full;
  return {
    name,
    epoch,
    revision: String(revisionOf(full)),
    sizeBytes,
    finishedAtMs,
    ...(isThinned && { isThinned }),
  };
}

async function heldOf(
  archive: Archive,
  sound: readonly Full[],
  signal: AbortSignal,
): Promise<readonly HeldFull[]> {
  const fulls: HeldFull[] = [];
  for (const full of sound) {
    const key = fullDataKey(full.document.epoch, full.name);
    const sizeBytes = full.listedBytes ?? (await archive.store.head(key, signal))?.sizeBytes;
    fulls.push({ full, isStored: sizeBytes === storedBytesOf(full.document) });
  }
  return fulls;
}

async function baseOf(archive: Archive, epoch: Epoch, signal: AbortSignal): Promise<bigint | null> {
  const { header, position } = await findLogEnd(archive, epoch, signal);
  return header === null ? null : await baseOfLog(archive, epoch, header, position, signal);
}

/** Returns the segments that precede the first retained revision, or `null` if none can be safely deleted. */
async function segmentsToRemove(
  archive: Archive,
  epoch: Epoch,
  epochs: readonly Epoch[],
  keeping: RetentionDecision,
  signal: AbortSignal,
): Promise<LogBounds | null> {
  const number = epoch.document.epoch;
  const start = keeping.starts.get(number);
  if (start === null) return null;
  const bounds = await findBounds(archive, epoch, signal);
  if (bounds === null || start === undefined) return bounds;
  const from = revisionOf(start);
  const holding = await segmentOf(archive, epoch, bounds, from, signal);
  const header = await headerOf(archive, epoch, holding, signal);
  // Unreadable headers can mislead `segmentOf`. Delete nothing unless the segment it found starts at or before `from`.
  if (header === null || BigInt(header.firstRevision) > from) return null;
  // Keep each segment at which a restored epoch branches off from this epoch's log.
  const forks = epochs.flatMap(({ document: { parent } }) =>
    parent?.epoch === number && parent.logEnd !== null ? [parent.logEnd.sequence] : [],
  );
  const needed = Math.min(holding, bounds.last - NEWEST_SEGMENTS_KEPT + 1, ...forks);
  if (needed <= bounds.first) return null;
  const last = Math.min(needed, (await packFrom(archive, epoch, needed, signal))?.first ?? needed) - 1;
  return last < bounds.first ? null : { first: bounds.first, last };
}

/**
 * Yields the keys to delete in groups, ordered so that an interruption leaves the archive consistent. A backup's
 * `full.json` comes before its snapshot. Segments are deleted oldest first, and `epoch.json` is deleted last.
 */
export async function* removalsOf(
  archive: Archive,
  plan: RemovalPlan,
  signal: AbortSignal,
): AsyncGenerator<readonly string[], void, undefined> {
  const spared: number[] = [];
  for (const { epoch, name, isThinned } of plan.fulls) {
    const document = await readDocument(archive.store, fullKey(epoch, name), signal);
    // Only a loss leaves a mark without its `full.json`.
    if (isThinned) yield [thinnedKey(epoch, name)];
    yield [fullKey(epoch, name)];
    // A pin is stored before its command looks for `full.json`. So one of us sees what the other has done.
    const isPinned = (await readRetention(archive, signal)).pins.some(({ full }) => full === name);
    if (isPinned && document !== null) {
      await archive.store.put(fullKey(epoch, name), document, { ifAbsent: false, signal });
      if (isThinned) await markThinned(archive, epoch, name, signal);
      spared.push(epoch);
    } else yield [fullDataKey(epoch, name)];
  }
  for (const segments of plan.logs) {
    const epoch = await loadEpoch(archive, segments.epoch, signal);
    if (epoch !== null) yield* objectsOf(archive, epoch, segments, signal);
  }
  yield plan.leftovers;
  for (const epoch of plan.epochs) if (epoch < Math.min(...spared)) yield [epochKey(epoch)];
}

/** Yields the keys of the loose segments and the packs within `bounds`. A pack follows the loose segments that it holds. */
async function* objectsOf(
  archive: Archive,
  epoch: Epoch,
  bounds: LogBounds,
  signal: AbortSignal,
): AsyncGenerator<readonly string[], void, undefined> {
  for (let { first } = bounds; first <= bounds.last; ) {
    const page = await loosePage(archive, epoch, { first, count: PAGE_KEYS_MAX }, signal);
    const last = Math.min(bounds.last, page[PAGE_KEYS_MAX - 1] ?? bounds.last);
    const objects = page.map((sequence) => ({
      key: segmentKey(epoch.document.epoch, sequence),
      last: sequence,
    }));
    for await (const pack of packsFrom(archive, epoch, first, signal)) {
      if (pack.first > last) break;
      objects.push(pack);
    }
    const due = objects.filter((object) => object.last <= last);
    yield due.sort((one, other) => one.last - other.last).map(({ key }) => key);
    first = last + 1;
  }
}

/** Deletes the objects in the plan and returns their count. Safe to interrupt and to retry. */
export async function removePlanned(
  archive: Archive,
  plan: RemovalPlan,
  { onProgress, signal }: { readonly onProgress?: (removed: number) => void; readonly signal: AbortSignal },
): Promise<number> {
  const { fulls, logs, retained } = plan;
  if (retained === undefined) return 0;

  const remove = async (): Promise<number> => {
    let removed = 0;
    for await (const keys of removalsOf(archive, plan, signal)) {
      for await (const count of removeObjects(archive.store, keys, signal)) {
        removed += count;
        onProgress?.(removed);
      }
    }
    return removed;
  };
  const removed = await whileStruckOut(
    archive,
    (catalogue) => withoutPruned(catalogue, { fulls, logs, retained }),
    remove,
    signal,
  );

  // Last, because a full disk takes no mark.
  for (const { epoch, name } of plan.thinned) await markThinned(archive, epoch, name, signal);
  // A location that no service keeps has no other listing.
  await enterListed(archive, signal).catch(unlessRefused);
  return removed;
}

/**
 * Returns a clock for {@link retain}. If the system clock jumps forward, the first `wallMs()` call after the jump
 * ignores it. This gives operators a chance to fix the system clock before backups are deleted by mistake.
 */
export function cautiousClock(clock: Clock): Clock {
  const read = () => ({ wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() });
  let last = read();
  return {
    ...clock,
    wallMs: () => {
      const [before, now] = [last, read()];
      last = now;
      return Math.min(now.wallMs, before.wallMs + now.monotonicMs - before.monotonicMs);
    },
  };
}

const REQUEST_MS_MAX = 2 * 60_000;

/**
 * Deletes the objects that the policy does not retain. Safe to retry. Rejects with an `ArchiveError` or an
 * `ArchiveStoreError`. A store timeout is reported as `unavailable`.
 */
export async function retain(
  archive: Archive,
  asked: AskedRetention,
  options: { readonly clock: Clock; readonly confirmedMs?: number; readonly signal: AbortSignal },
): Promise<number> {
  const { clock, confirmedMs = Number.POSITIVE_INFINITY, signal } = options;
  const bounded = { ...archive, store: boundedStore(archive.store, clock, REQUEST_MS_MAX) };
  const plan = await planRemovals(bounded, asked, Math.min(clock.wallMs(), confirmedMs), signal);
  return await removePlanned(bounded, plan, { signal });
}
