import type { PlaceAccess } from '../archiving/archive-access.ts';
import { appendStretches } from '../archiving/kept-spool.ts';
import { findWriter, WATCH_MS_MAX } from '../archiving/living-writer.ts';
import { archiveIn, lookAtSpool } from '../archiving/places.ts';
import { contradictsArchive } from '../archiving/stale-spool.ts';
import { ownEpochsOf } from '../archiving/takeover.ts';
import { selectAfter } from '../backup/archiver/spool-files.ts';
import { refuseOtherHistory } from '../backup/copy/open-copy.ts';
import { ArchiveError } from '../backup/errors.ts';
import { readHistoryEnd } from '../backup/follow/history-end.ts';
import { readRaftPosition } from '../backup/follow/raft-position.ts';
import { type Archive, type Epoch, loadEpoch } from '../backup/log/archive.ts';
import { findLogEnd } from '../backup/log/log-end.ts';
import { boundedStore, limited } from '../backup/store/bounded-store.ts';
import { backoffMs } from '../base/backoff.ts';
import { withDeadline } from '../base/deadline.ts';
import { describeError } from '../base/errors.ts';
import { termOf } from './claim.ts';
import { findNewestEpoch } from './followed-archive.ts';
import type { FollowerMemory } from './follower-memory.ts';
import type { FollowedEpoch, FollowerContext, Term } from './follower-ports.ts';

const CALL_MS_MAX = 30_000;
const RETRY_FIRST_MS = 500;
const RETRY_MAX_MS = 10_000;

interface UnlockedCopyOptions {
  readonly context: FollowerContext;
  readonly memory: FollowerMemory;
  readonly followed: FollowedEpoch;
  readonly copy: PlaceAccess;
}

/** Decides whether a follower without the lock may write to the second location (rule F11). */
export class UnlockedCopy {
  readonly #options: UnlockedCopyOptions;
  readonly #signal: AbortSignal;
  #admission: Promise<void> | null = null;
  /** Why this follower must leave the location to another. */
  #rival: string | null = null;

  /** @param signal cancels all calls */
  constructor(options: UnlockedCopyOptions, signal: AbortSignal) {
    this.#options = options;
    this.#signal = signal;
    if (options.memory.term === null) this.#rival = 'this follower was not the writer when it stopped';
  }

  /** Gives the location the spool as soon as that is allowed, also if etcd is away (rule F8). Never rejects. */
  async run(): Promise<void> {
    const { clock, log } = this.#options.context;

    for (let tries = 1; !this.#signal.aborted && this.#rival === null; tries += 1) {
      try {
        return await this.#admit();
      } catch (error) {
        log.debug('cannot add the spool to the copy', { problem: describeError(error) });
      }
      await clock.sleep(backoffMs(tries, RETRY_FIRST_MS, RETRY_MAX_MS), this.#signal);
    }
  }

  /** Resolves with the term in which etcd may feed the location. Rejects unless etcd continues the location's end. */
  async admitFeed(): Promise<Term> {
    const { context, memory, followed, copy: place } = this.#options;
    await this.#admit();

    const copy = await this.#open();
    const epoch = copy && (await loadEpoch(copy, followed.epoch, this.#signal));
    if (copy !== null && epoch !== null) await assertContinued(context, copy, epoch, this.#signal);

    const term = memory.term ?? (copy && epoch && termOf({ archive: copy, epoch, generation: 0 }));
    if (term !== null) return term;
    throw new ArchiveError('missing', `only the first location can begin the epoch in ${place.location}`);
  }

  /** Succeeds once, because the feed's own signs of life would look like another writer's. */
  #admit(): Promise<void> {
    this.#admission ??= this.#takeOver().catch((error: unknown) => {
      this.#admission = null;
      throw error;
    });
    return this.#admission;
  }

  async #takeOver(): Promise<void> {
    const { context, memory, followed } = this.#options;
    const copy = this.#rival === null ? await this.#open() : null;
    if (copy !== null) this.#rival = await findRival(context, copy, followed, memory.term, this.#signal);

    if (this.#rival !== null) {
      const hint = 'Bring back the first location, which decides who writes.';
      throw new ArchiveError('other-owner', this.#rival, { hint });
    }
    // The spool may begin just where another history ends in the copy (rule F2).
    if (copy !== null && memory.isCopyCompared) await this.#addSpool(copy);
  }

  async #addSpool(copy: Archive): Promise<void> {
    const { context, followed } = this.#options;
    const { access, clock, ids, log } = context;
    const signal = this.#signal;
    const epoch = await loadEpoch(copy, followed.epoch, signal);
    if (epoch === null) return;

    const { stretches } = await lookAtSpool(access, clock, signal);
    const { position } = await findLogEnd(copy, epoch, signal);
    const next = selectAfter(stretches, epoch, position.lastRevision);
    if (next.length === 0 || (await contradictsArchive(copy, epoch, stretches, signal))) return;

    await appendStretches({ archive: ownEpochsOf(copy, followed.epoch), epoch, clock, ids }, next, signal);
    log.info('the second backup location has the spool', { revision: String(next.at(-1)?.last) });
  }

  /** Returns `null` if the location is empty, or has another archive, which the feed refuses. */
  async #open(): Promise<Archive | null> {
    const { context, followed, copy } = this.#options;
    const { clock } = context;
    const limit = { place: copy.location, clock, callMsMax: CALL_MS_MAX };

    const store = await limited(limit, this.#signal, (within) => copy.open(within));
    const found = await archiveIn(boundedStore(store, clock, CALL_MS_MAX), this.#signal);
    return found?.id === followed.archiveId ? found : null;
  }
}

/** Says how the location shows a later writer or a living one, or resolves with `null`. */
async function findRival(
  { clock }: FollowerContext,
  copy: Archive,
  { epoch }: FollowedEpoch,
  term: Term | null | undefined,
  signal: AbortSignal,
): Promise<string | null> {
  const watch = { archives: [copy], epoch, clock, onWatch: () => undefined, alwaysSigns: true };
  if ((await withDeadline(clock, WATCH_MS_MAX, signal, (within) => findWriter(watch, within))) !== null)
    return 'another follower writes there';

  const newest = (await findNewestEpoch(copy, signal))?.epoch.document.epoch ?? 0;
  const last = (await readRaftPosition(copy, signal)) ?? { epoch: 0, generation: 0 };
  const isLaterGeneration = last.epoch === epoch && last.generation > (term?.generation ?? 0);
  const isLater = Math.max(newest, last.epoch) > epoch || isLaterGeneration;
  return isLater ? 'another follower has been the writer since this one' : null;
}

async function assertContinued(
  { cluster }: FollowerContext,
  copy: Archive,
  epoch: Epoch,
  signal: AbortSignal,
): Promise<void> {
  const end = await readHistoryEnd(copy, epoch.document.epoch, signal);
  const evidence = await cluster.findOther(end, signal);
  if (evidence !== null) throw refuseOtherHistory(copy, `has another history than etcd: ${evidence}`);
  if (cluster.members.length === 0) throw new ArchiveError('missing', 'no member of etcd serves');

  cluster.advance(end.events);
}
