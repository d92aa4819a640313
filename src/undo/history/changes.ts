import { earlierOf, laterOf } from '../../backup/backend/revision-key.ts';
import { isFollowed } from '../../backup/follow/follower-names.ts';
import type { WriteTime } from '../../backup/format/write-time.ts';
import type { Archive } from '../../backup/log/archive.ts';
import { revisionOf as revisionOfFull } from '../../backup/log/full.ts';
import type { LoggedBatch } from '../../backup/log/log-reader.ts';
import type { LogRun } from '../../backup/log/log-runs.ts';
import {
  type Ancestry,
  assertEndIsRead,
  epochAtTime,
  findAncestry,
  revisionAtTime,
  withAllFulls,
  withHoles,
} from '../../backup/restore/ancestry.ts';
import { batchesAfter } from '../../backup/restore/archive-source.ts';
import { raisedFrom } from '../../backup/restore/gap-at-time.ts';
import { findUnwatchedWrites } from '../../backup/restore/inexact-time.ts';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import { type MomentTarget, type RestoreTarget, timeText } from '../../backup/restore/restore-target.ts';
import { backupOf } from '../../backup/restore/single-backup.ts';
import { command, sentences } from '../../base/message.ts';
import { etcdPrefixIn } from '../kubernetes/keys.ts';
import { readPlanned } from './indexed-changes.ts';
import { changesIn, type KeyChange } from './key-changes.ts';
import { planReads, type Wanted } from './read-plans.ts';
import { HEARTBEATS, type Selection } from './selection.ts';

export interface Reading {
  readonly archive: Archive;
  /** Called after each batch of the log. Timers may not run between them. */
  readonly onBatch?: () => void;
  /** Whether the index may say which revisions to read. Nothing that a restore depends on sets it (rule F13). */
  readonly usesIndex?: boolean;
  /** Is told how far a read of the log has come, and with `null` that it has ended. */
  readonly onLogProgress?:
    | ((progress: { readonly done: number; readonly total: number } | null) => void)
    | undefined;
  readonly signal: AbortSignal;
}

export interface Moment extends WriteTime {
  readonly revision: bigint;
}

/** Leaves out all else, so that what is remembered does not keep a revision's events alive. */
export const momentAt = ({ revision, atMs, earliestMs }: Moment): Moment => ({ revision, atMs, earliestMs });

/** What happened to the selected keys in one revision. Most revisions without such a key are left out. */
export interface RevisionChanges extends Moment {
  readonly kind: 'changes';
  /** Can be read once. Each is decoded only then, because one revision can delete a million keys. */
  readonly events: Iterable<KeyChange>;
}

export type HistoryItem =
  | RevisionChanges
  /** Revisions that are not in the log. They may have changed any key. */
  /** `isBeforeLog` is set if the revisions are only older than the whole log, which is no fault. */
  | { readonly kind: 'gap'; readonly from: bigint; readonly to: bigint; readonly isBeforeLog?: true }
  /** A recovery or a restore began `epoch` with the data of `parent` at `revision`. */
  | {
      readonly kind: 'epoch';
      readonly epoch: number;
      readonly atMs: number;
      readonly parent: number;
      readonly revision: bigint;
      /** Whether the parent's log goes on after `revision`, with writes that the new epoch does not have. */
      readonly leavesWrites: boolean;
    };

/** A part of one epoch's history, including what the epoch inherited. */
export interface Period extends LogRun {
  readonly ancestry: Ancestry;
}

/**
 * Finds the revisions between two moments, both included. Unlike a restore, it accepts moments that the archive does
 * not cover, and takes the widest meaning of a time that is ambiguous, or at which no archiver was watching.
 * @param options.from `null` for the start of the archive
 * @param options.epoch defaults to the epoch that was running at `to`
 */
export async function periodOf(
  options: Reading & {
    readonly from: RestoreTarget | null;
    readonly to: RestoreTarget;
    readonly epoch: number | null;
    readonly nowMs: number;
  },
): Promise<Period> {
  const { archive, nowMs, signal } = options;
  const [from, to] = [
    options.from && (await momentOf(options.from, options)),
    await momentOf(options.to, options),
  ];
  const epoch =
    options.epoch ?? (to.kind === 'time' ? await epochAtTime(archive, to.atMs, signal) : (to.epoch ?? null));
  let ancestry = await findAncestry(archive, epoch, signal);
  if (isFollowed(archive)) assertSameEpoch(ancestry, [from?.epoch, to.epoch]);
  if (from === null) ancestry = await withAllFulls(archive, ancestry, signal);
  if (to.kind !== 'revision') assertEndIsRead(archive, ancestry);
  const end = laterOf(ancestry.head, ancestry.branches.at(-1)?.end?.lastRevision ?? 0n);
  if (from?.kind === 'time' && from.atMs > nowMs)
    throw new RestoreError('bad-target', `--from is in the future. The current time is ${timeText(nowMs)}`);
  // A script that follows the log asks for the revision after the last.
  if (from?.kind === 'revision' && from.revision > end + 1n) {
    throw new RestoreError(
      'unreachable',
      `the archive ends at revision ${end}, before revision ${from.revision}`,
      {
        hint: 'A number means a revision. Give a time as 2026-03-01T09:30:00Z or "10m ago".',
      },
    );
  }
  const candidatesAt = async (atMs: number): Promise<readonly bigint[]> => {
    const doubted: bigint[] = [];
    const found = await revisionAtTime(archive, ancestry, atMs, {
      ...{ nowMs, signal },
      onDoubt: (candidates) => doubted.push(...candidates.map(({ revision }) => revision)),
    });
    // Revision 1 is the empty store.
    return [found ?? 1n, ...doubted];
  };
  const revisionOf = (target: RestoreTarget): bigint => (target.kind === 'revision' ? target.revision : end);
  // The archive starts before its log does if the first segments are lost.
  const start = ancestry.fulls
    .filter(({ isThinned }) => !isThinned)
    .map(revisionOfFull)
    .reduce(earlierOf, ancestry.runs[0]?.after ?? 1n);
  let after = from === null ? start : revisionOf(from) - 1n;
  if (from?.kind === 'time') after = (await candidatesAt(from.atMs - 1)).reduce(earlierOf);
  let last = to.kind === 'time' ? (await candidatesAt(to.atMs)).reduce(laterOf) : revisionOf(to);
  ancestry = await withHoles(archive, ancestry, { after, last: last + 1n }, signal);
  if (to.kind === 'time') {
    const unwatched = await findUnwatchedWrites(archive, ancestry, { revision: last, atMs: to.atMs }, signal);
    if (unwatched !== null) {
      ancestry = await withHoles(archive, ancestry, { after: last + 1n, last: unwatched.last + 1n }, signal);
      ({ last } = unwatched);
    }

    // The time may lie within a gap that follows, because the missing writes have no times.
    const next = ancestry.runs.find((run) => run.last > last);
    last = laterOf(last, next?.after ?? end);
  }
  const isReversed =
    from?.kind === 'time' && to.kind === 'time' ? from.atMs > to.atMs : to.kind !== 'head' && after > last;
  if (from !== null && isReversed) throw new RestoreError('bad-target', '--from is later than --to');
  return { ancestry, after: laterOf(after, 1n), last: earlierOf(last, end) };
}

/** A follower's epochs are unrelated, so the revision of a backup means nothing in another one. */
function assertSameEpoch(ancestry: Ancestry, backupEpochs: readonly (number | undefined)[]): void {
  const { epoch } = ancestry.epoch.document;
  const other = backupEpochs.find((each) => each !== undefined && each !== epoch);
  if (other === undefined) return;

  throw new RestoreError(
    'bad-target',
    `that backup is of epoch ${other}, but the period is in epoch ${epoch}`,
    {
      hint: `Use --epoch ${other}, or a moment of epoch ${epoch}.`,
    },
  );
}

async function momentOf(
  target: RestoreTarget,
  { archive, signal }: Reading,
): Promise<MomentTarget & { readonly epoch?: number }> {
  if (target.kind !== 'full' && target.kind !== 'pin') return target;
  const full = await backupOf(archive, target, { signal });
  return { kind: 'revision', revision: revisionOfFull(full), epoch: full.document.epoch };
}

/** Returns the revision after which the archive is meant to have a log. If its log begins later, something is lost. */
function findLogBegin({ fulls, runs }: Ancestry): bigint {
  const oldest = fulls.find(({ isThinned }) => isThinned !== true);
  if (oldest === undefined) return 0n;

  const fullRevision = revisionOfFull(oldest);
  return earlierOf(fullRevision, runs[0]?.after ?? fullRevision);
}

/** Yields the changes of the selected keys, and the gaps and epochs in between, oldest first. */
export async function* historyOf(
  { ancestry, after, last }: Period,
  selection: Wanted,
  reading: Reading,
): AsyncGenerator<HistoryItem, void, undefined> {
  const forks = ancestry.branches.flatMap(({ epoch: { document } }): (HistoryItem & { kind: 'epoch' })[] => {
    const { epoch, createdAtMs: atMs, parent } = document;
    const revision = BigInt(parent?.forkRevision ?? 0);
    if (parent === null || revision < after || revision > last) return [];
    const leavesWrites = BigInt(parent.logEnd?.lastRevision ?? 0) > revision;
    return [{ kind: 'epoch', epoch, atMs, parent: parent.epoch, revision, leavesWrites }];
  });
  const forksUpTo = (revision: bigint): HistoryItem[] =>
    forks.splice(0, forks.findLastIndex((fork) => fork.revision <= revision) + 1);
  const logBeginsAfter = findLogBegin(ancestry);
  let done = after;
  /** Reports the revisions up to `to` as missing, except for those that a recovery skipped when it raised the revision. */
  const skipTo = async function* (to: bigint): AsyncGenerator<HistoryItem, void, undefined> {
    const begins = ancestry.branches.map(({ limit }) => limit).filter((limit) => limit < to);
    for (const begin of [...begins, to]) {
      const isBeforeLog = begin <= logBeginsAfter;
      if (done < begin)
        yield { kind: 'gap', from: done + 1n, to: begin, ...(isBeforeLog && { isBeforeLog }) };
      yield* forksUpTo(begin);
      done = laterOf(
        done,
        begin < to ? await raisedFrom(reading.archive, ancestry, begin, reading.signal) : to,
      );
    }
  };
  for (const run of ancestry.runs) {
    if (run.last <= done || run.after >= last) continue;
    yield* skipTo(laterOf(done, run.after));
    const part = { after: done, last: earlierOf(run.last, last) };
    for await (const batch of batchesIn(part, ancestry, selection, reading)) {
      for (const changes of batch) {
        if (forks.length > 0) yield* forksUpTo(changes.revision - 1n);
        yield changes;
      }
    }
    done = part.last;
  }
  yield* skipTo(last);
}

/** Reads an unbroken part of the log. Throws a {@link RestoreError} (`unreachable`) if a revision is missing. */
export async function* revisionsIn(
  ...part: Parameters<typeof batchesIn>
): AsyncGenerator<RevisionChanges, void, undefined> {
  for await (const batch of batchesIn(...part)) yield* batch;
}

/** Some revisions, and the one up to which the log has then been read. */
export interface Step {
  readonly changes: Iterable<RevisionChanges>;
  readonly done: bigint;
}

async function* batchesIn(
  part: LogRun,
  ancestry: Ancestry,
  selection: Wanted,
  reading: Reading,
): AsyncGenerator<Iterable<RevisionChanges>, void, undefined> {
  const total = Number(part.last - part.after);
  try {
    for await (const { changes, done } of stepsIn(part, ancestry, selection, reading)) {
      yield changes;
      reading.onBatch?.();
      reading.onLogProgress?.({ done: Number(done - part.after), total });
    }
  } finally {
    reading.onLogProgress?.(null);
  }
}

/** Reads what the index names, and the whole log wherever the index has led no further. */
async function* stepsIn(
  part: LogRun,
  ancestry: Ancestry,
  selection: Wanted,
  reading: Reading,
): AsyncGenerator<Step, void, undefined> {
  let done = part.after;

  for await (const plan of reading.usesIndex === true ? planReads(part, ancestry, selection, reading) : []) {
    yield* scan({ after: done, last: plan.after }, ancestry, selection, reading);
    done = yield* readPlanned(plan, selection, reading);
  }
  yield* scan({ after: done, last: part.last }, ancestry, selection, reading);
}

async function* scan(
  { after, last }: LogRun,
  ancestry: Ancestry,
  selection: Wanted,
  reading: Reading,
): AsyncGenerator<Step, void, undefined> {
  let done = after;
  for await (const batch of batchesAfter({ ...reading, plan: { ancestry, revision: last } }, after)) {
    const { lastRevision } = batch.position;
    const before = lastRevision - BigInt(batch.times.length);
    if (before <= done && done < lastRevision) {
      const end = earlierOf(lastRevision, last);
      const changes = selectRevisions(batch, Number(done - before), Number(end - before), selection);
      done = end;
      yield { changes, done };
    }
  }
  if (done < last) {
    throw new RestoreError('unreachable', `the archive's log does not have revision ${done + 1n}`, {
      hint: sentences`Run \`${command('backup list')}\` to see which revisions it has.`,
    });
  }
}

/**
 * Yields a batch's revisions in the range [from, to) that have a selected key. Of the others it yields those that show
 * how time has passed: the first, the last, those that were read late, and the one after these.
 */
function* selectRevisions(
  { table, times }: LoggedBatch,
  from: number,
  to: number,
  selection: Pick<Selection, 'has'>,
): Generator<RevisionChanges, void, undefined> {
  let isNeeded = true;
  for (let index = from; index < to; index += 1) {
    if (!isNeeded && index < to - 1 && table.canSkip(index, selection.has)) continue;

    const { revision, events, earliestMs } = table.at(index);
    const atMs = times[index] ?? 0;
    isNeeded = earliestMs !== undefined;
    yield { kind: 'changes', revision, atMs, earliestMs, events: changesIn(events, selection) };
  }
}

/** A control plane renews a lease at least every ten seconds, so even a busy one shows within this many revisions. */
export const RECENT_REVISIONS = 10_000n;

/** Yields the history of the revisions that lead up to `revision`. */
export async function* historyUpTo(
  { ancestry, revision }: { readonly ancestry: Ancestry; readonly revision: bigint },
  selection: Selection,
  reading: Reading,
): AsyncGenerator<HistoryItem, void, undefined> {
  const span = { after: laterOf(revision - RECENT_REVISIONS, 1n), last: revision };
  const period = { ...span, ancestry: await withHoles(reading.archive, ancestry, span, reading.signal) };
  yield* historyOf(period, selection, reading);
}

/** Finds the `--etcd-prefix` of each Kubernetes that was running shortly before `revision`. */
export async function etcdPrefixesAt(
  ancestry: Ancestry,
  revision: bigint,
  reading: Reading,
): Promise<string[]> {
  const found = new Set<string>();
  for await (const item of historyUpTo({ ancestry, revision }, HEARTBEATS, reading)) {
    for (const { key } of item.kind === 'changes' ? item.events : []) {
      const prefix = etcdPrefixIn(key);
      if (prefix !== null) found.add(prefix);
    }
  }
  return [...found].sort();
}
