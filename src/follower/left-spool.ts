import { appendStretches, settleSpool } from '../archiving/kept-spool.ts';
import { findWriter } from '../archiving/living-writer.ts';
import { archiveIn } from '../archiving/places.ts';
import { ownEpochsOf } from '../archiving/takeover.ts';
import { belongsTo, type FoundFile, readSpoolFiles, type Stretch } from '../backup/archiver/spool-files.ts';
import { laterOf } from '../backup/backend/revision-key.ts';
import { completeEndPins } from '../backup/follow/end-pins.ts';
import type { Archive, Epoch } from '../backup/log/archive.ts';
import { findLogEnd } from '../backup/log/log-end.ts';
import { boundedStore } from '../backup/store/bounded-store.ts';
import { backoffMs } from '../base/backoff.ts';
import { withDeadline } from '../base/deadline.ts';
import { HOUR_MS } from '../base/duration.ts';
import { describeError } from '../base/errors.ts';
import type { PublishedArchive } from '../protocol/api/archive-view.ts';
import { fenceLog } from './claim.ts';
import { findNewestEpoch, type NewestEpoch } from './followed-archive.ts';
import type { FollowerMemory } from './follower-memory.ts';
import type { FollowerContext } from './follower-ports.ts';
import { setAsideStaleSpool } from './stale-spool.ts';

const SETTLE_AGAIN_MS = 5_000;
const CALL_MS_MAX = 30_000;

/** What an earlier writer has left in this host's spool, while no archiver looks after it (rule F8). */
export class LeftSpool {
  readonly #context: FollowerContext;
  readonly #memory: FollowerMemory;
  /** The spool may hold a gigabyte, so it is read again only after a change. */
  #files: readonly FoundFile[] = [];
  #isCurrent = false;
  /** Why files are left that the archive lacks. */
  #whyKept: string | null = null;
  #settled = { tries: 0, againAtMs: 0 };
  #copying: AbortController | null = null;

  constructor(context: FollowerContext, memory: FollowerMemory) {
    this.#context = context;
    this.#memory = memory;
  }

  /** The age of its oldest revision. */
  get ageMs(): number {
    const nowMs = this.#context.clock.wallMs();
    const oldestMs = this.#files.find(({ atMs }) => atMs !== null)?.atMs ?? nowMs;
    return nowMs - oldestMs;
  }

  view(): Partial<PublishedArchive> {
    if (this.#files.length === 0) return {};

    const revisions = this.#files.map(({ stretch }) => stretch?.last ?? 0n);
    return {
      spooledBytes: this.#files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
      seenRevision: String(revisions.reduce(laterOf)),
      ...(this.#whyKept !== null && { keptSpool: this.#whyKept }),
    };
  }

  /** Says that somebody else may have changed the spool. */
  forget(): void {
    this.#copying?.abort();
    this.#isCurrent = false;
    this.#whyKept = null;
    this.#settled = { tries: 0, againAtMs: 0 };
  }

  /** Never rejects, because a spool that cannot be read must not stop the backups. */
  async look(signal: AbortSignal): Promise<void> {
    if (this.#isCurrent) return;

    try {
      await this.#read(signal);
    } catch (error) {
      this.#context.log.warn('cannot read the spool', { problem: describeError(error) });
    }
  }

  /**
   * Does all that needs no fence: it adds to the logs and pins of ended epochs, and deletes what the archive has. While
   * files remain, it does so less and less often. Never rejects.
   */
  async settle(archive: Archive, current: number, signal: AbortSignal): Promise<void> {
    const { access, clock, log } = this.#context;
    if (this.#files.length === 0 || clock.monotonicMs() < this.#settled.againAtMs) return;

    const options = { ...this.#context, archive, epoch: current, withScratch: access.withScratch };
    const hasEndedEpoch = this.#files.some(({ stretch }) => stretch !== null && stretch.epoch < current);
    try {
      await setAsideStaleSpool(this.#context, archive, signal);
      this.#whyKept = await settleSpool(options, null, signal);
      if (hasEndedEpoch) await completeEndPins(options, current, signal);
    } catch (error) {
      log.warn('cannot add the spool to the archive', { problem: describeError(error) });
    }

    const tries = this.#settled.tries + 1;
    this.#settled = { tries, againAtMs: clock.monotonicMs() + backoffMs(tries, SETTLE_AGAIN_MS, HOUR_MS) };
    this.#isCurrent = false;
    await this.look(signal);
  }

  /** Whether the spool has the revisions that come next in this epoch's log. */
  async continues(archive: Archive, epoch: Epoch, signal: AbortSignal): Promise<boolean> {
    if (this.#files.length === 0) return false;

    const { position } = await findLogEnd(archive, epoch, signal);
    return selectAfter(this.#files, epoch, position.lastRevision).length > 0;
  }

  /** Takes the log over, and adds those revisions. The caller has seen that no other follower writes. */
  async store(whole: Archive, newest: NewestEpoch, signal: AbortSignal): Promise<void> {
    const context = this.#context;
    const { writer, log } = context;
    const { archive, epoch, generation, logEnd } = await fenceLog(context, whole, newest, signal);

    this.forget();
    await this.#setAsideStale(archive, signal);

    const stretches = selectAfter(this.#files, epoch, logEnd);
    if (stretches.length === 0) return;
    await appendStretches({ ...context, archive, epoch, author: { generation, writer } }, stretches, signal);
    log.info('the spool is archived, although etcd is away', { revision: String(stretches.at(-1)?.last) });
  }

  /** Adds to the second location's log in the background, for as long as the first cannot take the spool. */
  offerToCopy(signal: AbortSignal): void {
    if (this.#files.length === 0 || this.#copying !== null) return;
    // The spool may begin just where another history ends in the copy (rule F2).
    if (!this.#memory.isCopyCompared) return;

    this.#copying = new AbortController();
    void this.#storeInCopy(AbortSignal.any([signal, this.#copying.signal]))
      .catch((error: unknown) => {
        this.#context.log.debug('cannot add the spool to the copy', { problem: describeError(error) });
      })
      .finally(() => {
        this.#copying = null;
      });
  }

  async #storeInCopy(signal: AbortSignal): Promise<void> {
    const context = this.#context;
    const { access, clock, log } = context;
    const store = await access.copy?.open(signal);
    const copy = store && (await archiveIn(store, signal));
    const newest = copy && (await findNewestEpoch(copy, signal));
    if (!copy || !newest || !(await this.continues(copy, newest.epoch, signal))) return;

    const { epoch } = newest;
    const number = epoch.document.epoch;
    const watch = { archives: [copy], epoch: number, clock, onWatch: () => undefined, alwaysSigns: true };
    if ((await findWriter(watch, signal)) !== null) return;

    await this.#setAsideStale(copy, signal);
    const { position } = await findLogEnd(copy, epoch, signal);
    const stretches = selectAfter(this.#files, epoch, position.lastRevision);
    if (stretches.length === 0) return;

    await appendStretches({ ...context, archive: ownEpochsOf(copy, number), epoch }, stretches, signal);
    log.info('the second backup location has the spool', { revision: String(stretches.at(-1)?.last) });
  }

  /** Rejects unless it then knows which files are left. */
  async #setAsideStale(archive: Archive, signal: AbortSignal): Promise<void> {
    await setAsideStaleSpool(this.#context, archive, signal);
    await this.#read(signal);
  }

  async #read(signal: AbortSignal): Promise<void> {
    const { access, clock } = this.#context;
    const spool = await withDeadline(clock, CALL_MS_MAX, signal, access.openSpool);
    const found = spool && (await readSpoolFiles(boundedStore(spool.store, clock, CALL_MS_MAX), signal));

    this.#files = found?.files ?? [];
    this.#isCurrent = true;
  }
}

/** A file that does not follow on is left out, because etcd may still have the revisions in between. */
function selectAfter(files: readonly FoundFile[], epoch: Epoch, logEnd: bigint): readonly Stretch[] {
  const selected: Stretch[] = [];

  for (const { stretch } of files) {
    if (stretch === null || !belongsTo(epoch, stretch)) continue;

    const end = selected.at(-1)?.last ?? logEnd;
    if (stretch.before <= end && end < stretch.last) selected.push(stretch);
  }
  return selected;
}
