import { SIGN_MS } from '../archiving/life-keeper.ts';
import { findWriter, WATCH_MS } from '../archiving/living-writer.ts';
import { setAsideStaleSpool } from '../archiving/stale-spool.ts';
import type { TakenFull } from '../archiving/verified-fulls.ts';
import { ArchiveError } from '../backup/errors.ts';
import { type PinnedEnd, readEndPins } from '../backup/follow/end-pins.ts';
import { FollowedCluster } from '../backup/follow/followed-cluster.ts';
import { isPredecessor, writerName } from '../backup/follow/follower-names.ts';
import type { Archive } from '../backup/log/archive.ts';
import { backoffMs } from '../base/backoff.ts';
import { orAborted, withDeadline } from '../base/deadline.ts';
import { formatAge } from '../base/duration.ts';
import type { PublishedArchive } from '../protocol/api/archive-view.ts';
import type { FollowerView } from '../protocol/api/follower-view.ts';
import {
  beginNextEpoch,
  type Claim,
  claimEpoch,
  endEpoch,
  fenceLog,
  offerEpoch,
  readClaimedEnd,
  storePosition,
  termOf,
} from './claim.ts';
import { EpochPauses } from './epoch-pauses.ts';
import {
  createFollowedArchive,
  findNewestEpoch,
  type NewestEpoch,
  openFollowedArchive,
} from './followed-archive.ts';
import { FollowerMemory } from './follower-memory.ts';
import type { FollowerContext, FollowerFacts, FollowerOptions } from './follower-ports.ts';
import { viewEndPins } from './follower-status.ts';
import { StandbyCheck } from './standby-check.ts';
import { WithoutLock } from './without-lock.ts';
import { WriterSession } from './writer-session.ts';

/*
 *   ┌─► open the archive ─► wait for etcd ─► watch for another writer ─► fence it ─► check the history ─► write ─┐
 *   │                                            │ one lives                            │ another          ▲     │
 *   │                                            ▼                                      ▼                  │     │
 *   ├───────────────────────────────────────  standby                   pin its end, begin an epoch ───────┘     │
 *   └──────────────────────────────────────────────────────────── fenced, or etcd has another history ◄──────────┘
 *
 * Before it ends an epoch, a follower offers it to a standby whose member still has that history.
 * While etcd is away, a follower with a spool also watches and fences, stores the spool, and starts again.
 * While the archive has been away since the start, an `UnlockedSession` runs beside these steps.
 */

const RETRY_FIRST_MS = 500;
const RETRY_MAX_MS = 10_000;
const CHECK_MS = 100;
const BOOKMARK_MS_MAX = 500;
/** No sign of life has this epoch. */
const NO_EPOCH = 0;

/** `backup follow`: archives an etcd that somebody else runs. */
export class Follower {
  readonly #context: FollowerContext;
  readonly #standbyCheck: StandbyCheck;
  readonly #unlocked: WithoutLock;
  readonly #memory: FollowerMemory;
  readonly #pauses = new EpochPauses();
  #session: WriterSession | null = null;
  #lastWritten: PublishedArchive | null = null;
  #epoch: number | null = null;
  #endPins: readonly PinnedEnd[] = [];
  /** A session knows more of its history than it has stored, so what it has found out is kept. */
  #ended: { readonly epoch: number; readonly reason: string } | null = null;

  constructor(options: FollowerOptions) {
    const { state, hostName, ids, log } = options;
    this.#memory = new FollowerMemory(options);
    this.#context = {
      ...options,
      versions: this.#memory.versions,
      cluster: new FollowedCluster(options),
      writer: writerName(state.id, ids.uuid(), hostName),
      onChange: () => undefined,
      report: (text, reason) => log.info(text, { reason }),
    };
    this.#standbyCheck = new StandbyCheck(this.#context, this.#memory);
    this.#unlocked = new WithoutLock(this.#context, this.#memory);
  }

  /** Follows until `signal` aborts. Rejects only at the start, if the location is not one for this follower. */
  async run(signal: AbortSignal): Promise<void> {
    const { cluster, clock } = this.#context;
    // A session needs the endpoints for its last hash, after `signal` has aborted.
    const stop = new AbortController();
    const probing = cluster.run(stop.signal);

    try {
      for (let failures = 0; !signal.aborted; ) {
        try {
          const claim = await orAborted(signal, this.#becomeWriter(signal));
          if (claim !== null) await this.#write(claim, signal);
          failures = 0;
        } catch (error) {
          if (signal.aborted) return;
          this.#unlocked.onFailure(error);
          failures += 1;
          await clock.sleep(backoffMs(failures, RETRY_FIRST_MS, RETRY_MAX_MS), signal);
        }
      }
    } finally {
      await this.#unlocked.stopSession(signal);
      stop.abort();
      await probing;
    }
  }

  view(): FollowerView {
    const { cluster, clock } = this.#context;
    const session = this.#session;
    const isStandby = session === null && this.#unlocked.wait.state === 'waiting';
    const waitingRole = isStandby ? 'standby' : 'starting';

    return {
      atMs: clock.wallMs(),
      role: session === null ? waitingRole : 'writer',
      epoch: this.#epoch,
      endpoints: (this.#unlocked.session?.cluster ?? cluster).view(),
      archive: session?.view() ?? this.#unlocked.view(),
      ...(isStandby && { writer: this.#standbyCheck.view() }),
      endPins: viewEndPins(this.#endPins, session?.copyPins ?? []),
      usersProblem: session?.usersProblem ?? null,
      isTooLargeToHash: cluster.isTooLargeToHash,
    };
  }

  /** A disk that hangs must not keep the status from answering. Never rejects. */
  async saveBookmark(): Promise<void> {
    const saved = this.#session?.upkeep.saveBookmark();
    const { signal } = new AbortController();
    await withDeadline(this.#context.clock, BOOKMARK_MS_MAX, signal, async () => await saved).catch(
      () => undefined,
    );
  }

  facts(): FollowerFacts {
    return { etcd: this.#context.cluster.status, lastWritten: this.#lastWritten };
  }

  /** Takes a full backup and verifies it with a test restore. Rejects with an `ArchiveError` unless this is the writer. */
  async fullNow(reason: string): Promise<TakenFull> {
    const unlocked = this.#unlocked.session?.upkeep;
    const upkeep = this.#session?.upkeep ?? (unlocked?.feeder && unlocked);
    if (upkeep) return await upkeep.shared.fulls.now(reason);
    throw new ArchiveError(
      'missing',
      `nothing can be archived now: ${this.#unlocked.wait.problem ?? 'the follower is starting'}`,
    );
  }

  /** Resolves with `null` if another follower writes, or if what it has seen is out of date. */
  async #becomeWriter(signal: AbortSignal): Promise<Claim | null> {
    const context = this.#context;
    const { cluster, clock } = context;
    await this.#unlocked.beginAttempt(signal);
    const archive = await this.#openArchive(signal);
    if (cluster.present === null) await cluster.probe(signal);
    if (cluster.present === null) {
      await this.#goWithoutCluster(archive, signal);
      return null;
    }

    const newest = await this.#unlocked.ask(findNewestEpoch(archive, signal), signal);
    if (newest === null) return await this.#beginEpoch(archive, 1, clock.wallMs(), signal);

    const { epoch } = newest.epoch.document;
    this.#epoch = epoch;
    this.#endPins = await this.#unlocked.ask(readEndPins(archive, signal), signal);
    if (!(await this.#mayTakeOver(archive, newest, signal))) return null;

    const claim = await this.#unlocked.ask(claimEpoch(context, archive, newest, signal), signal);
    await this.#unlocked.stopSession(signal);
    await setAsideStaleSpool(context, claim.archive, signal);
    this.#unlocked.spool.forget();

    const knownEnd = this.#findKnownEnd(newest);
    if (knownEnd !== null) return await this.#replaceEpoch(archive, claim, knownEnd, signal);

    const verdict = await cluster.compare(await readClaimedEnd(context, claim, signal), signal);
    if (verdict === null) return null;
    if (verdict.kind === 'same' || (verdict.kind === 'unchecked' && !this.#standbyCheck.isInDoubt))
      return claim;

    return await this.#replaceEpoch(archive, claim, verdict.reason, signal);
  }

  /** Resolves with `null` if a standby takes over instead. */
  async #replaceEpoch(
    archive: Archive,
    claim: Claim,
    reason: string,
    signal: AbortSignal,
  ): Promise<Claim | null> {
    const context = this.#context;
    const { epoch } = claim.epoch.document;
    const atMs = context.clock.wallMs();
    await this.#memory.noteTermEnded();

    this.#unlocked.show(
      'starting',
      `etcd has another history, and a standby may still see the old one (${reason})`,
    );
    if (await offerEpoch(context, archive, claim, signal)) {
      this.#standbyCheck.hasRival = true;
      return null;
    }

    context.log.warn('etcd has another history, so a new epoch begins', { epoch: epoch + 1, reason });
    this.#unlocked.show('starting', `building a full backup at the end of epoch ${epoch}`);
    await endEpoch(context, claim, signal);
    this.#endPins = await readEndPins(archive, signal);
    return await this.#beginEpoch(archive, epoch + 1, atMs, signal);
  }

  async #openArchive(signal: AbortSignal): Promise<Archive> {
    const { access, cluster } = this.#context;
    const store = await this.#unlocked.ask(access.open(signal), signal);

    const found = await this.#unlocked.ask(
      openFollowedArchive(store, this.#memory.knownArchive, signal),
      signal,
    );
    if (found === null) await this.#awaitCluster(() => cluster.present, signal);
    const archive = found ?? (await createFollowedArchive(this.#context, store, signal));

    if (found === null || this.#memory.knows(found)) await this.#memory.noteOwn(archive);
    return archive;
  }

  /** Rule F8. etcd may never return, and the spool may have the only copy of its last writes. */
  async #goWithoutCluster(archive: Archive, signal: AbortSignal): Promise<void> {
    const { cluster } = this.#context;
    const { spool } = this.#unlocked;
    const newest = await this.#unlocked.ask(findNewestEpoch(archive, signal), signal);

    if (newest !== null) {
      if (!this.#isLastWriter(newest)) await this.#giveWay(signal);
      if (this.#unlocked.session === null) await spool.settle(archive, newest.epoch.document.epoch, signal);

      if (await spool.continues(archive, newest.epoch, signal)) {
        if (!this.#isLastWriter(newest) && (await this.#findsWriter(archive, newest, signal))) return;

        const claim = await fenceLog(this.#context, archive, newest, signal);
        await this.#unlocked.stopSession(signal);
        return await spool.store(claim, signal);
      }
    }
    if (this.#unlocked.session !== null) return await this.#unlocked.stopSession(signal);

    await this.#unlocked.lookForLosses(archive, signal);
    await this.#awaitCluster(() => cluster.present, signal);
  }

  /** Rules F4 and F7. It resolves with `false` at each sign of another writer, so a standby calls it again and again. */
  async #mayTakeOver(archive: Archive, newest: NewestEpoch, signal: AbortSignal): Promise<boolean> {
    if (this.#isLastWriter(newest) && this.#memory.isOwn(archive)) return true;

    await this.#giveWay(signal);
    await this.#unlocked.spool.settle(archive, newest.epoch.document.epoch, signal);
    const before = await this.#standbyCheck.beforeWatch(archive, newest, signal);
    if (before === null) return false;
    if (!(await this.#findsWriter(archive, newest, signal))) return this.#context.cluster.present !== null;

    if (await this.#standbyCheck.afterSign(archive, before, signal)) {
      this.#unlocked.hasStarted = true;
      this.#unlocked.show('waiting', 'this is a standby, and another follower writes');
    } else {
      this.#unlocked.show(
        'starting',
        'another follower is at work, and this etcd is not known to have its history',
      );
    }
    return false;
  }

  async #giveWay(signal: AbortSignal): Promise<void> {
    await this.#memory.noteTermEnded();
    await this.#unlocked.stopSession(signal);
  }

  /** Also if the epoch has had no writer. */
  #isLastWriter({ header }: NewestEpoch): boolean {
    const { writer, state } = this.#context;
    if (header === null || header.writer === writer) return true;

    return !this.#unlocked.hasStarted && isPredecessor(header.writer, writer, state.id);
  }

  async #findsWriter(archive: Archive, { epoch }: NewestEpoch, signal: AbortSignal): Promise<boolean> {
    const { clock } = this.#context;

    const onWatch = (): void => {
      // The result of the last watch stands until this one has another.
      if (this.#unlocked.wait.state === 'waiting' || this.#unlocked.wait.state === 'refused') return;
      this.#unlocked.show(
        'starting',
        `watching the archive for ${formatAge(WATCH_MS)}, in case another follower writes`,
      );
    };
    // A rival's resignation does not cut the watch short, because that follower may only be restarting.
    const { hasRival, isInDoubt } = this.#standbyCheck;
    const resignedEpoch = hasRival || isInDoubt ? NO_EPOCH : epoch.document.epoch;
    const watch = { archives: [archive], epoch: resignedEpoch, clock, onWatch, alwaysSigns: true };
    // The watch goes on for as long as the store is away, and the status must show that.
    const written = await withDeadline(clock, WATCH_MS + SIGN_MS, signal, (within) =>
      findWriter(watch, within),
    );
    return written !== null;
  }

  /** The evidence of an earlier attempt may be gone, for example because etcd has compacted it since. */
  #findKnownEnd({ epoch: { document }, header }: NewestEpoch): string | null {
    if (header?.writer !== this.#context.writer) this.#ended = null;
    if (this.#ended?.epoch === document.epoch) return this.#ended.reason;

    const isPinned = this.#endPins.some(({ epoch }) => epoch === document.epoch);
    return isPinned ? `the end of epoch ${document.epoch} is already pinned` : null;
  }

  async #beginEpoch(archive: Archive, epoch: number, atMs: number, signal: AbortSignal): Promise<Claim> {
    const { cluster } = this.#context;
    await this.#unlocked.stopSession(signal);
    const present = await this.#awaitCluster(() => cluster.present, signal);
    if (epoch === 1) await this.#memory.noteFirstEpoch(archive);

    const next = { epoch, clusterId: present.clusterId, atMs };
    const claim = await beginNextEpoch(this.#context, archive, next, signal);
    this.#epoch = epoch;

    cluster.expect(present);
    await cluster.probe(signal);
    return claim;
  }

  async #awaitCluster<T>(find: () => T | null, signal: AbortSignal): Promise<T> {
    const { cluster, clock } = this.#context;
    if (find() === null) await cluster.probe(signal);

    for (;;) {
      signal.throwIfAborted();
      const found = find();
      if (found !== null) return found;

      const problems = cluster.view().map(({ url, problem }) => `${url}: ${problem}`);
      this.#unlocked.show('no-member', problems.join('; '));
      await clock.sleep(CHECK_MS, signal);
    }
  }

  async #write(claim: Claim, signal: AbortSignal): Promise<void> {
    const { cluster, clock } = this.#context;
    const { epoch } = claim.epoch.document;
    await storePosition(this.#context, claim, signal);
    await this.#memory.noteWriting(claim.archive, epoch, termOf(claim));
    this.#unlocked.hasStarted = true;
    this.#standbyCheck.hasRival = false;
    this.#standbyCheck.isInDoubt = false;
    this.#unlocked.show('starting', null);

    const startMs = clock.monotonicMs();
    this.#session = new WriterSession(this.#context, claim, this.#memory, (pins) => {
      this.#endPins = pins;
    });
    const reason = await this.#session.run(signal);
    this.#lastWritten = this.#session.view();
    this.#session = null;
    this.#unlocked.spool.forget();
    cluster.expect(null);
    if (reason !== null || !signal.aborted) await this.#memory.noteTermEnded();

    this.#ended = reason === null ? null : { epoch, reason };
    const pauseMs = this.#pauses.noteSession(clock.monotonicMs() - startMs, reason !== null);
    if (pauseMs === 0) return;

    this.#unlocked.show(
      'starting',
      `etcd’s history has changed again, so the next epoch waits ${formatAge(pauseMs)}`,
    );
    await clock.sleep(pauseMs, signal);
  }
}
