import type { ClusterFacts } from '../archiving/host.ts';
import { Upkeep } from '../archiving/upkeep.ts';
import { readBookmark } from '../backup/archiver/bookmark.ts';
import { findLastStretch, readSpoolFiles, type Stretch } from '../backup/archiver/spool-files.ts';
import { checkedClient } from '../backup/follow/checked-client.ts';
import { FollowedCluster } from '../backup/follow/followed-cluster.ts';
import { type HistoryEnd, keepLastEvents } from '../backup/follow/history-end.ts';
import { orAborted } from '../base/deadline.ts';
import { describeError } from '../base/errors.ts';
import type { PublishedArchive } from '../protocol/api/archive-view.ts';
import { createFollowerHost, isWatching, openCopyIn, PASS_MS } from './follower-host.ts';
import type { FollowerMemory } from './follower-memory.ts';
import type { FollowedEpoch, FollowerContext } from './follower-ports.ts';
import { UnlockedCopy } from './unlocked-copy.ts';

/**
 * The time in which a follower has started, and its first location is away (rule F11). Its upkeep has no lock, so it fills
 * the spool, and feeds the second location. The follower goes on trying to get the
 * lock, and compares etcd with other ends for that, so the session has its own view of the cluster.
 */
export class UnlockedSession {
  readonly upkeep: Upkeep;
  readonly cluster: FollowedCluster;
  readonly #context: FollowerContext;
  readonly #memory: FollowerMemory;
  readonly #followed: FollowedEpoch;
  readonly #stop = new AbortController();
  readonly #ended: Promise<void>;

  constructor(outer: FollowerContext, memory: FollowerMemory, followed: FollowedEpoch) {
    const { connect, copy } = outer.access;
    const cluster = new FollowedCluster(outer);
    const access: FollowerContext['access'] = {
      ...outer.access,
      connect: (url, purpose) => checkedClient(connect(url, purpose), url, cluster),
      // Only the first location shows which ends the second must keep (rule F3).
      copy: copy && { ...copy, retain: null },
    };
    const context = { ...outer, access, cluster };
    const unlocked = new UnlockedCopy({ context, memory, followed });

    const host = createFollowerHost(context, followed, {
      openArchive: null,
      takeOverCopy: copy && ((signal) => unlocked.takeOver(copy, signal)),
      openCopy: async (place, signal) => {
        const term = await unlocked.admitFeed(place.access, signal);
        return await openCopyIn(context, place, { ...followed, ...term }, signal);
      },
    });

    this.upkeep = new Upkeep(context, host);
    this.cluster = cluster;
    this.#context = context;
    this.#memory = memory;
    this.#followed = followed;
    this.#ended = this.#run(this.#stop.signal);
  }

  /** Resolves once nothing is written any more. Never rejects. */
  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#ended;
  }

  view(): Partial<PublishedArchive> {
    const { copy, seenRevision, waitingBytes, spooledBytes } = this.upkeep.view();
    const spooled = seenRevision !== '0' && { seenRevision, waitingBytes, spooledBytes };

    return { ...spooled, ...(copy && { copy }) };
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { cluster, clock } = this.#context;
    const stop = new AbortController();
    cluster.expect(await this.#readKnownEnd(signal));
    const running = Promise.all([cluster.run(stop.signal), this.upkeep.run(stop.signal)]);

    // Another history may overtake the evidence against it, so the first verdict stands. Only the lock begins an epoch.
    while (!signal.aborted && cluster.divergence === null) {
      const { end, present } = cluster;
      if (end === null && present !== null) cluster.expect(present);
      this.#addPass(isWatching(cluster, this.upkeep.feeder) ? 'living' : null);
      await clock.sleep(PASS_MS, signal);
    }

    if (cluster.divergence !== null) await this.#memory.noteTermEnded();
    // The next process then need not watch the second location.
    if (this.upkeep.feeder !== undefined) this.#addPass('ended');
    stop.abort();
    await running;
  }

  #addPass(sign: ClusterFacts['sign']): void {
    const { end, members, revision } = this.cluster;
    const facts = { ...this.#followed, clusterId: end?.clusterId, hasData: true, members, revision, sign };

    this.upkeep.shared.passes.add(facts);
    this.upkeep.afterPass(facts);
  }

  /** What this host knows of the history. Returns `null` if that is not even the cluster ID. Never rejects. */
  async #readKnownEnd(signal: AbortSignal): Promise<HistoryEnd | null> {
    const { access, log } = this.#context;
    const known = { clusterId: this.#memory.term?.clusterId, revision: 0n, events: [], position: null };

    try {
      const storage = await orAborted(signal, access.openSpool());
      const bookmark = storage && (await readBookmark(storage, this.#followed, signal));
      const files = storage === null ? [] : (await readSpoolFiles(storage.store, signal)).files;
      const last = findLastStretch(files, this.#followed);

      const clusterId = known.clusterId ?? bookmark?.clusterId ?? last?.clusterId;
      if (clusterId === undefined) return null;
      const events = last === undefined ? [] : await readLastEvents(last, signal);
      return { clusterId, revision: last?.last ?? 0n, events, position: bookmark?.position ?? null };
    } catch (error) {
      if (!signal.aborted) log.warn('cannot read the spool', { problem: describeError(error) });
      return known.clusterId === undefined ? null : { ...known, clusterId: known.clusterId };
    }
  }
}

async function readLastEvents(stretch: Stretch, signal: AbortSignal): Promise<readonly Uint8Array[]> {
  const last: Uint8Array[] = [];
  for await (const entry of stretch.entries(signal)) {
    if (entry.kind === 'batch') for (const { events } of entry.batch.revisions) keepLastEvents(last, events);
  }
  return last;
}
