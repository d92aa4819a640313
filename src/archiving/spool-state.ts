import { type Bookmark, putBookmark } from '../backup/archiver/bookmark.ts';
import type { SpoolStorage } from '../backup/archiver/spool.ts';
import type { EpochName } from '../backup/archiver/spool-files.ts';
import type { Spooler } from '../backup/archiver/spooler.ts';
import { LATE_MS } from '../backup/archiver/write-periods.ts';
import { describeError } from '../base/errors.ts';
import type { ClusterFacts } from './host.ts';
import type { Assignment } from './jobs/job.ts';
import type { Observation, SeenSpool } from './observation.ts';
import type { Shared } from './shared.ts';

/** After a crash, the revisions of this time are spooled again. */
const BOOKMARK_MS = 5_000;
const NEVER = new AbortController().signal;

/** What the jobs have reported of the spool, and the bookmark at which the job `fill` begins (rule F11). */
export class SpoolState {
  /** Present while the job `fill` has one. */
  spooler: Spooler | null = null;
  whyKept: string | null = null;
  readonly #shared: Shared;
  readonly #assignment: Assignment<'fill', unknown>;
  #claim: AbortSignal | null = null;
  #hasLog = true;
  #storage: SpoolStorage | null = null;
  #bookmark: Bookmark | null = null;
  #saved = { content: '', atMs: Number.NEGATIVE_INFINITY };
  #saving: Promise<void> | null = null;

  constructor(shared: Shared, assignment: Assignment<'fill', unknown>) {
    this.#shared = shared;
    this.#assignment = assignment;
  }

  /** For the archiver that has opened the log, until `held` aborts. */
  claim(held: AbortSignal): void {
    this.#claim = held;
    this.#hasLog = true;
  }

  release(held: AbortSignal): void {
    if (this.#claim === held) this.#claim = null;
  }

  beginEpoch(): void {
    this.#claim = null;
    this.#hasLog = false;
  }

  observe(): SeenSpool {
    const { access, clock } = this.#shared;
    const { name, phase } = this.#assignment;
    const status = this.spooler?.status() ?? null;
    const nowMs = clock.wallMs();

    return {
      isClaimed: this.#claim?.aborted === false,
      isFilling: name === 'fill' && phase === 'running',
      hasLog: this.#hasLog,
      filled: status && { ...status, ageMs: nowMs - (status.oldestAtMs ?? nowMs) },
      whyKept: this.whyKept,
      isInSandbox: access.isSpoolInSandbox === true,
    };
  }

  notePass(seen: Observation): void {
    const isDue = this.#shared.clock.monotonicMs() - this.#saved.atMs >= BOOKMARK_MS;

    if (this.#moveBookmark(seen) && isDue) void this.#save();
  }

  /** Saves it at once, so that the loss of what has been archived by now can be named. Never rejects. */
  async saveBookmark(seen: Observation): Promise<void> {
    this.#moveBookmark(seen);

    await this.#saving;
    await this.#save();
  }

  /** Returns `false` unless an archiver has the spool. */
  #moveBookmark(seen: Observation): boolean {
    const { passes, clock } = this.#shared;
    const cluster = passes.newest;
    const epoch = cluster && epochNameOf(cluster);
    if (cluster === null || epoch === null || !seen.spool.isClaimed) return false;

    this.#bookmark = createBookmark(epoch, cluster, seen, clock.wallMs()) ?? this.#bookmark;
    return true;
  }

  /** Never rejects, because an older bookmark only means that more is spooled. */
  #save(): Promise<void> {
    this.#saving ??= this.#putBookmark()
      .catch((error: unknown) => {
        this.#shared.log.debug('cannot save the bookmark', { problem: describeError(error) });
      })
      .finally(() => {
        this.#saving = null;
      });
    return this.#saving;
  }

  async #putBookmark(): Promise<void> {
    const { access, clock } = this.#shared;
    const bookmark = this.#bookmark;
    const content = JSON.stringify({ ...bookmark, atMs: 0 });
    if (bookmark === null || content === this.#saved.content) return;

    this.#saved.atMs = clock.monotonicMs();
    this.#storage ??= await access.openSpool();
    if (this.#storage !== null) await putBookmark(this.#storage, bookmark, NEVER);
    this.#saved.content = content;
  }
}

/** Returns `null` until the epoch has data, and the archive an ID. */
export function epochNameOf({ archiveId, epoch, clusterId, hasData }: ClusterFacts): EpochName | null {
  return archiveId === null || clusterId == null || !hasData ? null : { archiveId, epoch, clusterId };
}

/** Takes the location that is further behind, so that the spool continues both. */
function createBookmark(
  epoch: EpochName,
  { position }: ClusterFacts,
  { first, second }: Observation,
  nowMs: number,
): Bookmark | null {
  const archived = first.numbers?.archivedRevision ?? 0n;
  if (archived === 0n) return null;

  const isSecondBehind = second?.state === 'following' && second.revision > 0n && second.revision < archived;
  const { revision, lagMs } = isSecondBehind ? second : { revision: archived, lagMs: first.lagMs };
  return {
    ...epoch,
    revision: String(revision),
    archived: isSecondBehind ? String(archived) : undefined,
    atMs: Math.floor(nowMs - lagMs - LATE_MS),
    position,
  };
}
