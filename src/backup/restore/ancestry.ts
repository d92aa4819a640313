import { command, sentences } from '../../base/message.ts';
import { earlierOf, laterOf } from '../backend/revision-key.ts';
import { logPrefix, segmentKey } from '../format/object-keys.ts';
import type { WriteTime } from '../format/write-time.ts';
import { type Archive, type Epoch, type Epochs, scanEpochs } from '../log/archive.ts';
import { byRevision, type DamagedFull, type Full, revisionOf, scanFulls } from '../log/full.ts';
import { findLogEnd } from '../log/log-end.ts';
import { LogMemory } from '../log/log-memory.ts';
import type { Moment } from '../log/log-moments.ts';
import { type LogItem, readLog } from '../log/log-reader.ts';
import { findHoles, type LogHole, type LogRun, listRuns, revisionAt, timeOf } from '../log/log-runs.ts';
import type { LogPosition } from '../log/log-segments.ts';
import { RestoreError } from './restore-error.ts';
import { timeText } from './restore-target.ts';

/**
 * An epoch and the earlier epochs that it was restored from. An ancestor's log is used only up to the revision from
 * which the next epoch was restored. That revision is called the fork.
 */
export interface Ancestry {
  readonly epoch: Epoch;
  /** The epoch's ancestors, oldest first, followed by the epoch itself. */
  readonly branches: readonly Branch[];
  /** The contiguous revision ranges in the logs of the epoch and its ancestors, oldest first. */
  readonly runs: readonly LogRun[];
  /** The missing segments that {@link withHoles} has taken out of `runs`. */
  readonly holes: readonly LogHole[];
  /** The full backups, sorted by revision and then by start time. */
  readonly fulls: readonly Full[];
  /** Whether there are older backups than `fulls`, which {@link withAllFulls} would add. */
  readonly isPartial: boolean;
  /** The full backups whose `full.json` is unreadable, and those that `withoutLosses` has taken out of `fulls`. */
  readonly damaged: readonly DamagedFull[];
  /** The latest revision in any log or full backup, or 0 if nothing is archived. */
  readonly head: bigint;
}
export interface Branch<E extends Pick<Epoch, 'document'> = Epoch> {
  readonly epoch: E;
  /** The last revision of this epoch that the next epoch inherited. */
  readonly limit: bigint;
  /** Where this epoch's log ended when the next epoch began, or `null` if there was no log. */
  readonly end: LogPosition | null;
}

const NO_LIMIT = 2n ** 63n - 1n;

/**
 * Loads an epoch and its ancestors for one piece of work, without reading their entire logs, or all of their backups.
 * Rejects with a {@link RestoreError}: `bad-target` if the epoch does not exist,
 * or `unreachable` if its `epoch.json` is damaged.
 * @param number the epoch number, or `null` for the latest epoch
 */
export async function findAncestry(
  archive: Archive,
  number: number | null,
  signal: AbortSignal,
): Promise<Ancestry> {
  const epochs = await scanEpochs(archive, signal);
  const epoch = chooseEpoch(archive, epochs, number);
  const { header, position } = await findLogEnd(archive, epoch, signal);
  const memory = new LogMemory();
  const branches = branchesOf(epoch, epochs.sound, header === null ? null : position).map((branch) => ({
    ...branch,
    epoch: { ...branch.epoch, memory },
  }));
  const runs: LogRun[] = [];
  for (const branch of branches) {
    if (branch.end !== null) addRuns(runs, branch, await listRuns(archive, branch.epoch, branch.end, signal));
  }
  const found = await fullsOf(archive, branches, 'recent', signal);
  // The newest header also knows of revisions whose segments are lost.
  const logged = header !== null && position.lastRevision > BigInt(header.base) ? position.lastRevision : 0n;
  const ancestry = {
    epoch,
    branches,
    runs,
    holes: [],
    ...found,
    head: laterOf(headOf(runs, found.fulls), logged),
  };
  const reachesEnd = found.fulls.some((full) => revisionOf(full) >= BigInt(header?.base ?? 0));
  return reachesEnd ? ancestry : await withAllFulls(archive, ancestry, signal);
}

export async function withAllFulls(
  archive: Archive,
  ancestry: Ancestry,
  signal: AbortSignal,
): Promise<Ancestry> {
  if (!ancestry.isPartial) return ancestry;
  const found = await fullsOf(archive, ancestry.branches, 'all', signal);
  return { ...ancestry, ...found, head: laterOf(ancestry.head, headOf(ancestry.runs, found.fulls)) };
}

/** Returns the backups that {@link findAncestry} has left unread, for when none of the newest is usable. */
export async function olderFulls(
  archive: Archive,
  ancestry: Ancestry,
  signal: AbortSignal,
): Promise<readonly Full[]> {
  const { fulls } = await withAllFulls(archive, ancestry, signal);
  return fulls.filter((full) => ancestry.fulls.every(({ name }) => name !== full.name));
}

async function fullsOf(
  archive: Archive,
  branches: readonly Branch[],
  which: 'all' | 'recent',
  signal: AbortSignal,
): Promise<Pick<Ancestry, 'fulls' | 'damaged' | 'isPartial'>> {
  const fulls: Full[] = [];
  const damaged: DamagedFull[] = [];
  let isPartial = false;
  for (const { epoch, limit } of branches.toReversed()) {
    const found = await scanFulls(archive, epoch, signal, which);
    fulls.unshift(...found.sound.filter((full) => revisionOf(full) <= limit));
    damaged.unshift(...found.damaged);
    ({ isPartial } = found);
    if (isPartial) break;
  }
  return { fulls: fulls.sort(byRevision), damaged, isPartial };
}

/**
 * Turns the missing segments within `span` into gaps. Whoever says what the log holds without reading it needs this.
 * {@link findAncestry} leaves it out, because listing an entire log can take a thousand requests.
 */
export async function withHoles(
  archive: Archive,
  ancestry: Ancestry,
  span: LogRun,
  signal: AbortSignal,
): Promise<Ancestry> {
  let { runs, holes } = ancestry;
  for (const { epoch, limit, end } of ancestry.branches) {
    const within = { ...span, last: earlierOf(span.last, limit) };
    if (end === null || within.last <= within.after) continue;
    for (const hole of await findHoles(archive, { epoch, end }, within, signal)) {
      if (hole.after >= limit) break;
      holes = [...holes, hole];
      runs = runs
        .flatMap(({ after, last }) => [
          { after, last: earlierOf(last, hole.after) },
          { after: laterOf(after, earlierOf(hole.last, limit)), last },
        ])
        .filter(({ after, last }) => after < last);
    }
  }
  return { ...ancestry, runs, holes };
}

/**
 * Returns the epoch that was running at `atMs`, or `null` if that is the newest epoch. An older epoch may be needed,
 * because revisions that a restore discarded are not in the newest epoch's history.
 */
export async function epochAtTime(
  archive: Archive,
  atMs: number,
  signal: AbortSignal,
): Promise<number | null> {
  const epochs = (await scanEpochs(archive, signal)).sound.map(({ document }) => document);
  const nextAt = epochs.findIndex(({ createdAtMs }, at) => at > 0 && createdAtMs > atMs);
  const [running, next] = [epochs[nextAt - 1], epochs[nextAt]];
  if (running === undefined || next === undefined) return null;
  const isInOrder = epochs.slice(nextAt).every(({ createdAtMs }) => createdAtMs > atMs);
  if (isInOrder && next.epoch === running.epoch + 1) return running.epoch;
  const why = isInOrder ? `epoch ${running.epoch + 1} is missing or damaged` : 'the writer’s clock jumped';
  throw new RestoreError(
    'bad-target',
    `cannot tell which epoch was running at ${timeText(atMs)}, because ${why}`,
    {
      hint: `Select one with --epoch. Available epochs: ${epochs.map(({ epoch }) => epoch).join(', ')}.`,
    },
  );
}

/** Names an unreadable part of the epoch's log that may hold later revisions than `head`. */
export function unreadBeyond({ store }: Archive, { epoch, branches }: Ancestry): string | undefined {
  const { epoch: number } = epoch.document;
  const last = segmentKey(number, branches.at(-1)?.end?.sequence ?? 0);
  for (const [key, why] of store.unread ?? []) {
    if (key.startsWith(logPrefix(number)) && (key > last || last.startsWith(key))) return why;
  }
  return undefined;
}

/** For whoever was asked for the newest revision, and must not give an earlier one without a word. */
export function assertEndIsRead(archive: Archive, ancestry: Ancestry): void {
  const why = unreadBeyond(archive, ancestry);
  if (why === undefined) return;
  throw new RestoreError('unreachable', `the log may go on after revision ${ancestry.head}, but ${why}`, {
    hint: `Make that readable, or do without it: --to ${ancestry.head}.`,
  });
}

/** Returns only the log and the usable full backups that the epoch itself has archived. */
export function withoutAncestors(ancestry: Ancestry): Ancestry {
  const { epoch, branches } = ancestry;
  const fork = branches.at(-2)?.limit ?? 0n;
  const runs = ancestry.runs
    .filter(({ last }) => last > fork)
    .map(({ after, last }) => ({ after: laterOf(after, fork), last }));
  const fulls = ancestry.fulls.filter(({ document }) => document.epoch === epoch.document.epoch);
  const head = ancestry.head > fork ? ancestry.head : headOf(runs, fulls);
  return { ...ancestry, branches: branches.slice(-1), runs, fulls, head };
}

function headOf(runs: readonly LogRun[], fulls: readonly Full[]): bigint {
  const newest = fulls.at(-1);
  return laterOf(runs.at(-1)?.last ?? 0n, newest === undefined ? 0n : revisionOf(newest));
}

/**
 * Reads the logs of all epochs in order, starting at the segment that contains revision `from`. If an epoch was
 * restored from revision R of an earlier epoch, the earlier log is read only up to R.
 */
export async function* readLogs(
  archive: Archive,
  { branches }: Ancestry,
  from: bigint,
  signal: AbortSignal,
): AsyncGenerator<LogItem, void, undefined> {
  for (const { epoch, limit, end } of branches) {
    if (end === null || limit < from) continue;
    for await (const item of readLog(archive, epoch, { from, end, signal })) {
      if (item.kind === 'proof' && BigInt(item.proof.revision) > limit) break;
      if (item.kind !== 'batch' || item.position.lastRevision <= limit) {
        yield item;
        continue;
      }
      const revisions = item.batch.revisions.filter(({ revision }) => revision <= limit);
      const times = item.times.slice(0, revisions.length);
      const position = { ...item.position, lastRevision: limit };
      if (revisions.length > 0) yield { ...item, times, position, batch: { ...item.batch, revisions } };
      break;
    }
  }
}

/**
 * Returns the latest revision that was archived at or before `atMs`, or `null` if there is none.
 * @param options.nowMs the current wall-clock time
 * @param options.onDoubt called with the candidate revisions, oldest first, if a clock jump makes the time ambiguous
 */
export async function revisionAtTime(
  archive: Archive,
  ancestry: Ancestry,
  atMs: number,
  options: {
    readonly nowMs: number;
    readonly onDoubt: (candidates: readonly Moment[]) => void;
    readonly signal: AbortSignal;
  },
): Promise<bigint | null> {
  const begin = ancestry.runs[0]?.after ?? 0n;
  // If a full backup is older than the start of the log, the writes right after the backup are unknown. Use such a
  // backup only if it finished exactly at `atMs`.
  const isKnown = (full: Full): boolean =>
    full.document.finishedAtMs === atMs || (full.document.finishedAtMs < atMs && revisionOf(full) >= begin);
  // Prefer the log's timestamps, because a full backup may have been taken while the clock was wrong.
  const { fulls } = ancestry.fulls.some(isKnown)
    ? ancestry
    : await withAllFulls(archive, ancestry, options.signal);
  const newest =
    fulls
      .filter(isKnown)
      .map(revisionOf)
      .findLast((revision) => !isLogged(ancestry, revision)) ?? null;
  const parts = ancestry.branches.flatMap(({ epoch, limit, end }) =>
    end === null ? [] : [{ epoch, limit, end }],
  );
  const last = parts.pop();
  if (last === undefined) return newest;
  const logged = await revisionAt(archive, last.epoch, { ...options, ...last, before: parts, atMs });
  return logged === null || (newest !== null && newest > logged) ? newest : logged;
}

/** Looks up a revision's timestamp in the log, then in the full backups. Returns `null` if it is not found. */
export async function timeOfRevision(
  archive: Archive,
  ancestry: Ancestry,
  revision: bigint,
  signal: AbortSignal,
): Promise<WriteTime | null> {
  const hasLog = isLogged(ancestry, revision);
  for (const { epoch, limit, end } of ancestry.branches) {
    if (!hasLog || end === null || limit < revision || end.lastRevision < revision) continue;
    const time = await timeOf(archive, epoch, { revision, end, signal });
    if (time !== null) return time;
  }
  const full = ancestry.fulls.find((candidate) => revisionOf(candidate) === revision);
  return full === undefined ? null : { atMs: full.document.finishedAtMs };
}

/** Whether the archive's log contains this revision. */
export function isLogged({ runs }: Pick<Ancestry, 'runs'>, revision: bigint): boolean {
  return runs.some(({ after, last }) => after < revision && revision <= last);
}

/** Returns epoch `number`, or the newest epoch for `null`. Never falls back from a damaged epoch to an older one. */
function chooseEpoch(archive: Archive, { sound, damaged }: Epochs, number: number | null): Epoch {
  const epoch = number === null ? sound.at(-1) : sound.find(({ document }) => document.epoch === number);
  const numbers = sound.map(({ document }) => document.epoch).join(', ');
  const unreadable = damaged.findLast((other) =>
    number === null ? other.number > (epoch?.document.epoch ?? 0) : other.number === number,
  );
  if (unreadable !== undefined) {
    throw new RestoreError('unreachable', unreadable.error.message, {
      cause: unreadable.error,
      hint:
        numbers === ''
          ? 'The archive has no other epoch.'
          : `Select another epoch with --epoch. Available epochs: ${numbers}.`,
    });
  }
  if (epoch !== undefined) return epoch;
  const { place } = archive.store;
  if (number === null) {
    throw new RestoreError('unreachable', `${place} contains no backups yet`, {
      hint: sentences`If you expected backups here, an epoch.json file may be missing. Run \`${command('backup verify')}\` to check.`,
    });
  }
  throw new RestoreError('bad-target', `${place} has no epoch ${number}`, {
    hint: numbers === '' ? 'Nothing has been archived yet.' : `Available epochs: ${numbers}.`,
  });
}

/** Returns an epoch and its ancestors, oldest first. `end` is the position at which the log of `epoch` ends. */
export function branchesOf<E extends Pick<Epoch, 'document'>>(
  epoch: E,
  epochs: readonly E[],
  end: LogPosition | null,
): readonly Branch<E>[] {
  const branches: Branch<E>[] = [{ epoch, limit: NO_LIMIT, end }];
  for (let child = branches[0]; child !== undefined && branches.length <= epochs.length; ) {
    const { parent } = child.epoch.document;
    const found = epochs.find(({ document }) => document.epoch === parent?.epoch);
    if (parent === null || found === undefined) break;
    const [fork, { logEnd }] = [BigInt(parent.forkRevision), parent];
    child = {
      epoch: found,
      limit: fork < child.limit ? fork : child.limit,
      end: logEnd === null ? null : { ...logEnd, lastRevision: BigInt(logEnd.lastRevision) },
    };
    branches.unshift(child);
  }
  return branches;
}

/** Appends a branch's revision ranges to `runs`, merging adjacent ranges. */
function addRuns(runs: LogRun[], { limit }: Branch, added: readonly LogRun[]): void {
  for (const run of added) {
    const last = run.last < limit ? run.last : limit;
    if (last <= run.after) continue;
    const before = runs.at(-1);
    if (before?.last === run.after) runs[runs.length - 1] = { after: before.after, last };
    else runs.push({ after: run.after, last });
  }
}
