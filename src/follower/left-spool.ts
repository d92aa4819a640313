import { appendStretches, settleSpool } from '../archiving/kept-spool.ts';
import { setAsideStaleSpool } from '../archiving/stale-spool.ts';
import { type FoundFile, readSpoolFiles, type Stretch, selectAfter } from '../backup/archiver/spool-files.ts';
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
import type { Claim } from './claim.ts';
import type { FollowerContext } from './follower-ports.ts';

const SETTLE_AGAIN_MS = 5_000;
const CALL_MS_MAX = 30_000;

/** What an earlier writer has left in this host's spool, while no archiver looks after it (rule F8). */
export class LeftSpool {
  readonly #context: FollowerContext;
  /** The spool may hold a gigabyte, so it is read again only after a change. */
  #files: readonly FoundFile[] = [];
  #isCurrent = false;
  /** Why files are left that the archive lacks. */
  #whyKept: string | null = null;
  #settled = { tries: 0, againAtMs: 0 };

  constructor(context: FollowerContext) {
    this.#context = context;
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
    return selectAfter(this.#stretches, epoch, position.lastRevision).length > 0;
  }

  /** Adds those revisions to the log that the caller has taken over. */
  async store({ archive, epoch, generation, logEnd }: Claim, signal: AbortSignal): Promise<void> {
    const context = this.#context;
    const { writer, log } = context;

    this.forget();
    await this.#setAsideStale(archive, signal);

    const stretches = selectAfter(this.#stretches, epoch, logEnd);
    if (stretches.length === 0) return;
    await appendStretches({ ...context, archive, epoch, author: { generation, writer } }, stretches, signal);
    log.info('the spool is archived, although etcd is away', { revision: String(stretches.at(-1)?.last) });
  }

  get #stretches(): readonly Stretch[] {
    return this.#files.flatMap(({ stretch }) => stretch ?? []);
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
