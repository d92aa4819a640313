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
import { withDeadline } from '../base/deadline.ts';
import { termOf } from './claim.ts';
import { findNewestEpoch } from './followed-archive.ts';
import type { FollowerMemory } from './follower-memory.ts';
import type { FollowedEpoch, FollowerContext, Term } from './follower-ports.ts';

const CALL_MS_MAX = 30_000;

interface UnlockedCopyOptions {
  readonly context: FollowerContext;
  readonly memory: FollowerMemory;
  readonly followed: FollowedEpoch;
}

/** Decides whether a follower without the lock may write to the second location (rule F11). */
export class UnlockedCopy {
  readonly #options: UnlockedCopyOptions;
  /** Why this follower must leave the location to another. */
  #rival: string | null = null;

  constructor(options: UnlockedCopyOptions) {
    this.#options = options;
    if (options.memory.term === null) this.#rival = 'this follower was not the writer when it stopped';
  }

  /** Resolves with the term in which etcd may feed the location. Rejects unless etcd continues the location's end. */
  async admitFeed(place: PlaceAccess, signal: AbortSignal): Promise<Term> {
    const { context, memory, followed } = this.#options;

    const copy = await this.#open(place, signal);
    const epoch = copy && (await loadEpoch(copy, followed.epoch, signal));
    if (copy !== null && epoch !== null) await assertContinued(context, copy, epoch, signal);

    const term = memory.term ?? (copy && epoch && termOf({ archive: copy, epoch, generation: 0 }));
    if (term !== null) return term;
    throw new ArchiveError('missing', `only the first location can begin the epoch in ${place.location}`);
  }

  /** Comes before any feed, whose own signs of life would look like another writer's. */
  async takeOver(place: PlaceAccess, signal: AbortSignal): Promise<void> {
    const { context, memory, followed } = this.#options;
    const copy = this.#rival === null ? await this.#open(place, signal) : null;
    if (copy !== null) this.#rival = await findRival(context, copy, followed, memory.term, signal);

    if (this.#rival !== null) {
      const hint = 'Bring back the first location, which decides who writes.';
      throw new ArchiveError('other-owner', this.#rival, { hint });
    }
    // The spool may begin just where another history ends in the copy (rule F2).
    if (copy !== null && memory.isCopyCompared) await this.#addSpool(copy, signal);
  }

  async #addSpool(copy: Archive, signal: AbortSignal): Promise<void> {
    const { context, followed } = this.#options;
    const { access, clock, ids, log } = context;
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
  async #open(copy: PlaceAccess, signal: AbortSignal): Promise<Archive | null> {
    const { context, followed } = this.#options;
    const { clock } = context;
    const limit = { place: copy.location, clock, callMsMax: CALL_MS_MAX };

    const store = await limited(limit, signal, (within) => copy.open(within));
    const found = await archiveIn(boundedStore(store, clock, CALL_MS_MAX), signal);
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
