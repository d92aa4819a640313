import { assert } from '../../base/assert.ts';
import { type CodedError, describeError, hasCode } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { quote } from '../../base/shell-quote.ts';
import { compareEpoch } from '../copy/epoch-relation.ts';
import { isFollowed } from '../follow/follower-names.ts';
import { lossOfData } from '../log/full.ts';
import { isDataError } from '../recovery/unusable-source.ts';
import { comparePositions, endOfEpoch, type Position, readEpochEnds } from '../restore/epoch-ends.ts';
import { RestoreError } from '../restore/restore-error.ts';
import { planRestore, type RestorePlan } from '../restore/restore-plan.ts';
import type { RestoreTarget } from '../restore/restore-target.ts';
import { ArchiveStoreError, isNotFound } from '../store/store-port.ts';
import {
  describeFailedDetour,
  describeFailure,
  describeLeftSpool,
  describeLocation,
} from './backup-notes.ts';
import {
  type FailedLocation,
  type LocationSources,
  lookAtLocations,
  type OpenLocation,
} from './locations.ts';
import { type Moment, meansLatest, type Offer, rankOffers } from './ranking.ts';
import { type FoundSpool, layOver, readSpool, type SpoolSource, type View } from './spools.ts';

/* Rule F10. Whoever reads the backups opens them here. Only a recovery has a choice of its own. */

export interface BackupSources extends LocationSources {
  readonly spools: readonly SpoolSource[];
}

export interface Wish {
  /** Without any, the first location that can be opened is chosen. */
  readonly moments: readonly Moment[];
  /** Takes the first location if the two have different histories, and does not refuse. */
  readonly prefersFirst?: boolean;
  /** Whether the command must see what is archived while it runs. A spool laid over a location would hide that. */
  readonly followsWriter?: boolean;
}

export interface ReadControl {
  /** Gets what must be said about the locations, whether or not the command succeeds. */
  readonly onNote: (note: string) => void;
  readonly signal: AbortSignal;
}

export interface Source extends View, Offer {
  /** Why the first moment that has no position cannot be restored from here. */
  readonly refusal: CodedError<string> | null;
}

export interface Backups {
  readonly chosen: Source;
  /** The best that the other location offers, unless that has another history. */
  readonly other: Source | null;
  /** Each open location, and then each that a spool continues. */
  readonly all: readonly Source[];
  readonly failed: readonly FailedLocation[];
  readonly spools: readonly FoundSpool[];
  readonly clock: Clock;
}

/** What the JSON of a command says it has read. */
export type SourceReport = Pick<Source, 'place' | 'spool'> & {
  readonly location: Source['name'];
  readonly through?: 'scheduler';
};

interface UnusableSpool {
  readonly spool: FoundSpool;
  readonly location: OpenLocation;
  readonly error: unknown;
}

interface Look extends Pick<Backups, 'failed' | 'spools'> {
  readonly views: readonly View[];
  readonly unusable: readonly UnusableSpool[];
}

const LOOKS_MAX = 3;
const GROWTH_MS = 10_000;
const POLL_MS = 500;

/**
 * Chooses the location that has the most of the moments. Rejects with the first location's error if none can be opened,
 * and with a {@link RestoreError} if only an operator can choose.
 */
export async function openBackups(
  sources: BackupSources,
  wish: Wish,
  control: ReadControl,
): Promise<Backups> {
  const { clock } = sources;
  const { onNote, signal } = control;

  let look = await lookOnce(sources, signal);
  // A running archiver deletes what it has stored, so the locations then reach further than they did.
  for (let count = 1; count < LOOKS_MAX && look.unusable.some(isStoredMeanwhile); count += 1)
    look = await lookOnce(sources, signal);
  const { failed, spools, views, unusable } = look;

  // The failure of the only location is the command's own error.
  if (sources.locations.length > 1) for (const location of failed) onNote(describeFailure(location));
  for (const each of unusable) onNote(describeUnusable(each));

  const ends = views.flatMap((view) => view.ends);
  for (const note of spools.flatMap((spool) => describeLeftSpool(spool, ends))) onNote(note);

  const [failure] = failed;
  if (failure !== undefined && views.length === 0) {
    for (const note of describeFailedDetour(failure)) onNote(note);
    throw failure.error;
  }

  const moments = views.length + failed.length > 1 ? wish.moments : [];
  const all = await Promise.all(views.map((view) => examine(view, moments, clock, signal)));

  let ranked = rankOffers(await withOneHistory(all, wish, control), moments);
  if (wish.followsWriter === true && (await isBeingFed(ranked, clock, control)))
    ranked = ranked.filter(({ spool }) => spool === null);

  const [chosen] = ranked;
  assert(chosen !== undefined, 'an open location is ranked');
  const other = ranked.find(({ name }) => name !== chosen.name) ?? null;
  return { chosen, other, all, failed, spools, clock };
}

async function lookOnce(sources: BackupSources, signal: AbortSignal): Promise<Look> {
  const { clock } = sources;
  const { open, failed } = await lookAtLocations(sources, signal);

  const mayBeFollowed = open.every(({ archive }) => isFollowed(archive));
  const wanted = sources.spools.filter(({ isFollowers }) => mayBeFollowed || !isFollowers);
  const spools = await Promise.all(wanted.map((spool) => readSpool(spool, open, clock, signal)));

  const views: View[] = open.map((location) => ({ ...location, spool: null }));
  const unusable: UnusableSpool[] = [];
  for (const location of open) {
    for (const spool of spools) {
      try {
        const view = await layOver(location, spool, clock, signal);
        if (view !== null) views.push(view);
      } catch (error) {
        if (signal.aborted || !isFaultOfLocation(error)) throw error;
        unusable.push({ spool, location, error });
      }
    }
  }
  return { failed, spools, views, unusable };
}

function isStoredMeanwhile({ error }: UnusableSpool): boolean {
  return error instanceof Error && isNotFound(error.cause);
}

function describeUnusable(unusable: UnusableSpool): string {
  const { spool, location, error } = unusable;
  const reason = isStoredMeanwhile(unusable) ? 'its archiver is still storing it' : describeError(error);
  return `the spool ${spool.directory} cannot be added to ${location.place}: ${reason}`;
}

async function examine(
  view: View,
  moments: readonly Moment[],
  clock: Clock,
  signal: AbortSignal,
): Promise<Source> {
  const positions: (Position | null)[] = [];
  let refusal: CodedError<string> | null = null;

  for (const { target, epoch } of moments) {
    try {
      const plan = await planRestore(view.archive, target, { epoch, nowMs: clock.wallMs(), signal });
      const loss = plan.only && (await lossOfData(view.archive, plan.only, signal));
      if (loss) throw loss;

      positions.push(positionOf(plan));
    } catch (error) {
      if (signal.aborted || !(isDataError(error) || error instanceof ArchiveStoreError)) throw error;
      positions.push(null);
      refusal ??= error;
    }
  }
  return { ...view, positions, refusal };
}

/** Rule F2. After a host was reverted, both locations may have a moment, but in different histories. */
async function withOneHistory(
  all: readonly Source[],
  { moments, prefersFirst }: Wish,
  { onNote, signal }: ReadControl,
): Promise<readonly Source[]> {
  const first = all.findLast(({ name }) => name === 'first');
  const second = all.findLast(({ name }) => name === 'second');
  if (first === undefined || second === undefined) return all;

  const epochs = new Set<number>();
  for (const [index, { target }] of moments.entries()) {
    const namesOneBackup = target.kind !== 'revision' && !meansLatest(target);
    const epoch = (first.positions[index] ?? second.positions[index])?.epoch;
    if (!namesOneBackup && epoch !== undefined) epochs.add(epoch);
  }

  for (const epoch of epochs) {
    if (!(await haveOtherWrites(first, second, epoch, signal))) continue;

    const message = `the two backup locations have different writes in epoch ${epoch}`;
    const hint = `If a host was reverted to a snapshot, the second has the writes from before that. Choose one: --archive ${quote(first.place)} or --archive ${quote(second.place)}.`;
    if (prefersFirst !== true) throw new RestoreError('bad-target', message, { hint });

    onNote(`${message}. ${hint}`);
    return all.filter(({ name }) => name === 'first');
  }
  return all;
}

async function haveOtherWrites(
  first: View,
  second: View,
  epoch: number,
  signal: AbortSignal,
): Promise<boolean> {
  try {
    return (await compareEpoch({ from: first.archive, to: second.archive }, epoch, signal)) === 'other';
  } catch (error) {
    // A location that fails must not keep the other from being read.
    if (signal.aborted || !(error instanceof ArchiveStoreError)) throw error;
    return false;
  }
}

/** Whether the best source needs the spool only because the writer of a location has yet to store its writes. */
async function isBeingFed(
  ranked: readonly Source[],
  clock: Clock,
  { onNote, signal }: ReadControl,
): Promise<boolean> {
  const stored = ranked.find(({ spool }) => spool === null);
  if (stored === undefined || stored === ranked[0]) return false;

  onNote(`waiting for ${describeLocation(stored)} to get the writes in the spool`);
  for (let waitedMs = 0; waitedMs < GROWTH_MS; waitedMs += POLL_MS) {
    await clock.sleep(POLL_MS, signal);

    const ends = await readEpochEnds(stored.archive, signal);
    if (ends.some(({ epoch, revision }) => revision > endOfEpoch(stored.ends, epoch))) return true;
  }
  return false;
}

/**
 * Reads the data of a plan for the chosen location. Damage may show only now, and the other location is then read if it
 * takes `target` for the same revision.
 */
export async function readFromEither<T>(
  { chosen, other, clock }: Backups,
  { plan, target }: { readonly plan: RestorePlan; readonly target: RestoreTarget },
  read: (source: Source, plan: RestorePlan) => Promise<T>,
  { onNote, signal }: ReadControl,
): Promise<T> {
  try {
    return await read(chosen, plan);
  } catch (error) {
    if (signal.aborted || other === null || !isFaultOfLocation(error)) throw error;

    const position = positionOf(plan);
    const options = { epoch: position.epoch, nowMs: clock.wallMs(), signal };
    const same = await planRestore(other.archive, target, options).catch(() => null);
    if (same === null || comparePositions(positionOf(same), position) !== 0) throw error;

    onNote(
      `${describeLocation(other)} is used, because the ${chosen.name} has failed: ${describeError(error)}`,
    );
    return await read(other, same);
  }
}

export function reportSource({ name, place, spool, isServed }: Source): SourceReport {
  return { location: name, place, spool, ...(isServed && { through: 'scheduler' }) };
}

export function isFaultOfLocation(error: unknown): boolean {
  if (error instanceof RestoreError) return hasCode(error, 'unreachable', 'disproved');
  return error instanceof ArchiveStoreError || isDataError(error);
}

export function positionOf({ ancestry, revision }: RestorePlan): Position {
  return { epoch: ancestry.epoch.document.epoch, revision };
}
