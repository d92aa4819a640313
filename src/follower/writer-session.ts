import type { ArchiveAccess } from '../archiving/archive-access.ts';
import type { ClusterFacts } from '../archiving/host.ts';
import { SIGN_MS } from '../archiving/life-keeper.ts';
import { Upkeep } from '../archiving/upkeep.ts';
import { checkedClient } from '../backup/follow/checked-client.ts';
import { completeEndPins, readEndPins } from '../backup/follow/end-pins.ts';
import { readRaftPosition } from '../backup/follow/raft-position.ts';
import { reopenArchive } from '../backup/log/archive.ts';
import { putSign } from '../backup/log/sign-of-life.ts';
import { withDeadline } from '../base/deadline.ts';
import { describeError } from '../base/errors.ts';
import type { PublishedArchive } from '../protocol/api/archive-view.ts';
import type { EndPin } from '../protocol/api/follower-view.ts';
import { type Claim, storePosition } from './claim.ts';
import { CopyWatch } from './copy-watch.ts';
import { createFollowerHost, createOpening, isWatching, PASS_MS } from './follower-host.ts';
import type { FollowerMemory } from './follower-memory.ts';
import type { FollowerContext } from './follower-ports.ts';

/** How often the Raft position and the pins are renewed, unless the store bills each request. */
const RENEW_MS = 5_000;
const STORE_MS_MAX = 30_000;
const LAST_STORE_MS_MAX = 2_000;

/** The time in which a follower writes one epoch. */
export class WriterSession {
  readonly upkeep: Upkeep;
  usersProblem: string | null = null;
  readonly #context: FollowerContext;
  readonly #claim: Claim;
  readonly #onPins: (pins: readonly EndPin[]) => void;
  readonly #copyWatch: CopyWatch | undefined;
  #isReplaced = false;
  /** Why the last renewal of the Raft position has failed. */
  #storeProblem: string | null = null;

  constructor(
    context: FollowerContext,
    claim: Claim,
    memory: FollowerMemory,
    onPins: (pins: readonly EndPin[]) => void,
  ) {
    this.#context = context;
    this.#claim = claim;
    this.#onPins = onPins;

    const { copy } = context.access;
    const hasFailed = (): boolean => (this.upkeep.second?.halted ?? null) !== null;
    const onCompared = (): Promise<void> => memory.noteCopyCompared();
    this.#copyWatch = copy && new CopyWatch({ context, claim, copy, hasFailed, onCompared });

    const access = {
      ...context.access,
      connect: this.#connect,
      retain: this.#retain,
      copy: copy && { ...copy, retain: this.#retainCopy },
    };
    const checked = { ...context, access };
    const host = createFollowerHost(checked, claim.epoch.document, createOpening(checked, claim));
    this.upkeep = new Upkeep(checked, host);
  }

  /**
   * Writes until `signal` aborts, another follower takes over, or etcd has another history. In the last case, it resolves
   * with the evidence.
   */
  async run(signal: AbortSignal): Promise<string | null> {
    const { clock, report } = this.#context;
    const stop = new AbortController();
    const running = Promise.all([
      this.upkeep.run(stop.signal),
      this.#keepRenewing(stop.signal),
      this.#copyWatch?.run(stop.signal),
    ]);

    while (!signal.aborted && !this.#isFenced && this.#divergence === null) {
      const archiver = this.upkeep.feeder ?? this.upkeep.first.archiver;
      this.#addPass(isWatching(this.#context.cluster, archiver) ? 'living' : null);
      await clock.sleep(PASS_MS, signal);
    }

    const divergence = this.#divergence;
    if (this.#isFenced) report('this follower becomes a standby', 'another follower has taken over');
    else if (signal.aborted) await this.#resign();

    stop.abort();
    await running;
    return divergence;
  }

  /** While etcd is idle, the archiver writes nothing, so only a renewal notices that the archive is gone. */
  view(): PublishedArchive {
    const view = this.upkeep.view();
    if (view.state !== 'following' || this.#storeProblem === null) return view;

    return { ...view, state: 'away', problem: this.#storeProblem };
  }

  /** The end pins that keep writes which only the second location has. */
  get copyPins(): readonly EndPin[] {
    const place = this.#context.access.copy?.location;
    return (this.#copyWatch?.ownPins ?? []).map((pin) => ({ ...pin, place }));
  }

  get #divergence(): string | null {
    return this.#context.cluster.divergence ?? this.#copyWatch?.contradiction ?? null;
  }

  get #isFenced(): boolean {
    return this.#isReplaced || this.upkeep.lock === 'lost';
  }

  #addPass(sign: ClusterFacts['sign']): void {
    const { archiveId, epoch, clusterId } = this.#claim.epoch.document;
    const { members, revision, end } = this.#context.cluster;
    const position = end?.position ?? undefined;
    const facts = { archiveId, epoch, clusterId, position, hasData: true, members, revision, sign };

    this.upkeep.shared.passes.add(facts);
    this.upkeep.afterPass(facts);
  }

  /** The last sign lets a standby take over at once. */
  async #resign(): Promise<void> {
    const { signal } = new AbortController();
    const { second, feeder } = this.upkeep;
    const problem = await this.#tryStore(LAST_STORE_MS_MAX, signal, async (within) => {
      await this.#renewPosition(within, { isLast: true });
      this.#addPass(this.#isFenced ? null : 'ended');
    });
    if (problem === null || feeder === undefined) return;

    // Without the first location, only the second is known to be this follower's. The next process then feeds it at once.
    this.#addPass(null);
    await this.#tryStore(LAST_STORE_MS_MAX, signal, async (within) => {
      const sign = {
        epoch: this.#claim.epoch.document.epoch,
        atMs: this.#context.clock.wallMs(),
        hasEnded: true,
      };
      const opened = await second?.place.open(within);
      if (opened) await putSign(opened, sign, within);
    });
  }

  async #keepRenewing(signal: AbortSignal): Promise<void> {
    const { archive } = this.#claim;

    for (;;) {
      await this.#context.clock.sleep(archive.store.capabilities.isBilled ? SIGN_MS : RENEW_MS, signal);
      if (signal.aborted) return;

      this.#storeProblem = await this.#tryStore(STORE_MS_MAX, signal, (within) =>
        this.#renewPosition(within),
      );
      if (this.#storeProblem !== null) continue;

      await this.#tryStore(STORE_MS_MAX, signal, async (within) => {
        this.#onPins(await readEndPins(archive, within));
      });
    }
  }

  /** Resolves with the reason for a failure, or with `null`. */
  async #tryStore(
    limitMs: number,
    signal: AbortSignal,
    work: (within: AbortSignal) => Promise<void>,
  ): Promise<string | null> {
    const { clock, log } = this.#context;
    try {
      await withDeadline(clock, limitMs, signal, work);
      return null;
    } catch (error) {
      const problem = describeError(error);
      log.debug('cannot renew the Raft position and the pins', { problem });
      return problem;
    }
  }

  async #renewPosition(signal: AbortSignal, { isLast = false } = {}): Promise<void> {
    const { archive, epoch, generation } = this.#claim;
    // The directory may have been emptied, or replaced by a different mount.
    await reopenArchive(archive, signal);

    const found = await readRaftPosition(archive, signal);
    const stored = found?.epoch === epoch.document.epoch ? found : null;
    if ((stored?.generation ?? 0) > generation || (await archive.hasNextEpoch(signal)))
      this.#isReplaced = true;

    const position = this.#context.cluster.end?.position;
    const isCurrent = stored?.generation === generation && stored.position.index === position?.index;
    const comesBack = isLast && archive.store.capabilities.keepsVersions;
    if (this.#isFenced || (isCurrent && !comesBack)) return;

    // A replaced writer of release 0.10 notices that at its next revision, or else only by this document.
    const mayMove = !isLast && stored?.position.revision !== position?.revision;
    await storePosition(this.#context, this.#claim, signal, { mayMove });
  }

  readonly #connect: ArchiveAccess['connect'] = (url, purpose) => {
    const { access, cluster } = this.#context;
    const client = checkedClient(access.connect(url, purpose), url, cluster);

    const authState: typeof client.authState = async (signal) => {
      try {
        const state = await client.authState(signal);
        this.usersProblem = state === null ? `${url} does not report it` : null;
        return state;
      } catch (error) {
        this.usersProblem = describeError(error);
        throw error;
      }
    };
    return { ...client, authState };
  };

  readonly #retain: ArchiveAccess['retain'] = async (archive, confirmedMs, signal) => {
    const { retain, withScratch } = this.#context.access;

    await completeEndPins(
      { ...this.#context, archive, withScratch },
      this.#claim.epoch.document.epoch,
      signal,
    );
    await retain?.(archive, confirmedMs, signal);
  };

  readonly #retainCopy: ArchiveAccess['retain'] = async (copy, confirmedMs, signal) => {
    await this.#copyWatch?.pinOwnEnds(copy, signal);
    await this.#context.access.copy?.retain?.(copy, confirmedMs, signal);
  };
}
