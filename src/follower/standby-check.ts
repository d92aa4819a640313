import { hostOfWriter } from '../backup/follow/follower-names.ts';
import type { HistoryVerdict } from '../backup/follow/history-check.ts';
import { type HistoryEnd, readEndOfAncestry } from '../backup/follow/history-end.ts';
import { readRaftPosition } from '../backup/follow/raft-position.ts';
import type { Archive } from '../backup/log/archive.ts';
import { type Full, revisionOf } from '../backup/log/full.ts';
import { readSign } from '../backup/log/sign-of-life.ts';
import { findAncestry } from '../backup/restore/ancestry.ts';
import { option, sentences } from '../base/message.ts';
import type { OtherWriter } from '../protocol/api/follower-view.ts';
import { findNewestEpoch, type NewestEpoch } from './followed-archive.ts';
import type { FollowerMemory } from './follower-memory.ts';
import { FollowError, type FollowerContext } from './follower-ports.ts';
import { type Conflict, foreignArchiveError, otherClusterError, splitClusterError } from './refusals.ts';

/** The archive's end, as it was last read. */
interface Reading {
  readonly newest: NewestEpoch;
  readonly end: HistoryEnd;
  readonly lastFull: Full | undefined;
  readonly atMs: number;
}

export interface Comparison {
  readonly newest: NewestEpoch;
  readonly verdict: HistoryVerdict;
}

/** The writer stores its position about as often as its sign of life, and either may be late. */
const SIGNS_BEHIND_MAX = 4;
/** Each reading goes through the log's last segment, so there is about one for each sign of life. */
const READ_AGAIN_MS = 15_000;

/** Finds out whether a follower can leave its cluster to the writer, or replace that writer (rules F4 and F7). */
export class StandbyCheck {
  /** Whether another follower has been seen to write since this one's etcd began to contradict the archive. */
  hasRival = false;
  /**
   * Whether this follower's etcd has never shown the archive's history, and was ahead of a writer that lived. A twin that
   * has compacted the evidence looks like that until it is refused.
   */
  isInDoubt = false;
  readonly #context: FollowerContext;
  readonly #memory: FollowerMemory;
  #reading: Reading | null = null;
  /** The revision of this follower's members at each of the last signs of life in the newest epoch. */
  #revisions: readonly bigint[] = [];

  constructor(context: FollowerContext, memory: FollowerMemory) {
    this.#context = context;
    this.#memory = memory;
  }

  view(): OtherWriter | undefined {
    if (this.#reading === null) return undefined;

    const { newest, end, lastFull: full } = this.#reading;
    const lastFull = full && {
      name: full.name,
      revision: String(revisionOf(full)),
      startedAtMs: full.document.startedAtMs,
    };
    return {
      host: newest.header && hostOfWriter(newest.header.writer),
      archivedRevision: String(end.revision),
      lastFull: lastFull ?? null,
    };
  }

  /**
   * Resolves with `null` if etcd does not answer. Rejects with a {@link FollowError} if the archive is remembered as
   * another cluster's, or is new to this follower and has another cluster ID.
   */
  async beforeWatch(archive: Archive, newest: NewestEpoch, signal: AbortSignal): Promise<Comparison | null> {
    const comparison = await this.#compare(archive, newest, signal);
    if (comparison === null) return null;

    const { verdict } = comparison;
    const evidence = verdict.kind === 'other' ? verdict.reason : 'its history has differed before';
    const refusal = findRefusal(
      this.#context,
      this.#memory,
      this.#describeConflict(archive, comparison, evidence),
    );
    if (refusal !== null) throw refusal;

    await this.#memory.noteOwn(archive);
    return comparison;
  }

  /**
   * Called at each of the writer's signs of life. Resolves with whether this follower is that writer's standby, and
   * rejects with a {@link FollowError} if it is known not to be.
   */
  async afterSign(archive: Archive, before: Comparison, signal: AbortSignal): Promise<boolean> {
    const newest = await findNewestEpoch(archive, signal);
    const after = newest && (await this.#compare(archive, newest, signal));
    if (after === null) return false;

    if (after.verdict.kind !== 'other') {
      assertConditional(archive);
      const isWriterBehind = await this.#checkWriter(archive, after, signal);
      const hasFollowed = this.#memory.followedEpoch(archive) === after.newest.epoch.document.epoch;

      this.isInDoubt = isWriterBehind && after.verdict.kind === 'unchecked' && !hasFollowed;
      return !this.isInDoubt;
    }

    // A sign from before the contradiction may be the last of a cluster that has been restored since.
    this.hasRival = true;
    const isSameEpoch = before.newest.epoch.document.epoch === after.newest.epoch.document.epoch;
    const isLater = before.verdict.kind === 'other' && isSameEpoch;
    if (!isLater || !(await isArchiving(archive, after.newest, signal))) return false;

    throw await this.#refuse(this.#describeConflict(archive, after, after.verdict.reason));
  }

  async #compare(archive: Archive, newest: NewestEpoch, signal: AbortSignal): Promise<Comparison | null> {
    const { end } = await this.#read(archive, newest, signal);
    const verdict = await this.#context.cluster.compare(end, signal);
    if (verdict === null) return null;

    if (verdict.kind !== 'other') this.hasRival = false;
    if (verdict.kind === 'same') this.isInDoubt = false;
    // Every etcd continues an archive without writes.
    if (verdict.kind === 'same' && end.revision > 1n)
      await this.#memory.noteFollowed(archive, newest.epoch.document.epoch);
    return { newest, verdict };
  }

  async #read(archive: Archive, newest: NewestEpoch, signal: AbortSignal): Promise<Reading> {
    const atMs = this.#context.clock.monotonicMs();
    const last = this.#reading;
    const hasSameWriter =
      last?.newest.epoch.hash === newest.epoch.hash && last.newest.header?.writer === newest.header?.writer;
    if (hasSameWriter && last.lastFull !== undefined && atMs - last.atMs < READ_AGAIN_MS) return last;

    if (last?.newest.epoch.hash !== newest.epoch.hash) this.#revisions = [];

    const ancestry = await findAncestry(archive, newest.epoch.document.epoch, signal);
    const end = await readEndOfAncestry(archive, ancestry, signal);
    this.#reading = { newest, end, lastFull: ancestry.fulls.at(-1), atMs };
    return this.#reading;
  }

  /**
   * Resolves with whether the writer has yet to reach any revision that this follower has seen, and rejects if it stays
   * so. A member that has lost its data may start a cluster of its own with the same ID, and be the writer's only one.
   */
  async #checkWriter(archive: Archive, comparison: Comparison, signal: AbortSignal): Promise<boolean> {
    this.#revisions = [...this.#revisions, this.#context.cluster.revision].slice(-SIGNS_BEHIND_MAX);

    const stored = await readRaftPosition(archive, signal);
    const isBehind =
      stored !== null && this.#revisions.every((ours) => ours > BigInt(stored.position.revision));
    if (!isBehind || this.#revisions.length < SIGNS_BEHIND_MAX) return isBehind;

    const conflict = this.#describeConflict(archive, comparison, 'that one stays at a lower revision');
    // An etcd that has all of the archived history would only continue the log.
    throw comparison.verdict.kind === 'same' ? splitClusterError(conflict) : await this.#refuse(conflict);
  }

  /** Nothing is remembered of an epoch that this follower has followed, because its etcd may be the restored one. */
  async #refuse(conflict: Conflict): Promise<FollowError> {
    if (conflict.followedEpoch === conflict.epoch.document.epoch) return splitClusterError(conflict);

    await this.#memory.noteForeign(conflict.archive);
    return foreignArchiveError(conflict);
  }

  #describeConflict(archive: Archive, { newest, verdict }: Comparison, evidence: string): Conflict {
    const { clusterId } = verdict.status;
    const followedEpoch = this.#memory.followedEpoch(archive);
    return { archive, epoch: newest.epoch, clusterId, followedEpoch, evidence };
  }
}

function findRefusal(
  { access }: FollowerContext,
  memory: FollowerMemory,
  conflict: Conflict,
): FollowError | null {
  const { archive, clusterId } = conflict;
  const { document } = conflict.epoch;
  if (access.takesOverEpoch === document.epoch) return null;
  if (memory.isForeign(archive)) return foreignArchiveError(conflict);

  return memory.knows(archive) || clusterId === document.clusterId ? null : otherClusterError(conflict);
}

/**
 * A writer also signs when it resigns, and when it claims an epoch that it is about to end. It stores its Raft position
 * only once its etcd has passed the check.
 */
async function isArchiving(
  archive: Archive,
  { epoch, header }: NewestEpoch,
  signal: AbortSignal,
): Promise<boolean> {
  const stored = await readRaftPosition(archive, signal);
  if (stored?.epoch !== epoch.document.epoch || stored.generation !== header?.generation) return false;

  const sign = await readSign(archive, signal);
  return sign?.hasEnded === false;
}

function assertConditional({ store }: Archive): void {
  if (store.capabilities.isConditional) return;

  const message = `another follower writes to ${store.place}, and that store has no conditional writes`;
  throw new FollowError('second-follower', message, {
    hint: sentences`Give each follower its own ${option('--archive')}.`,
  });
}
