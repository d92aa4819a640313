import type { PlaceAccess } from '../../../src/archiving/archive-access.ts';
import { ArchiveStoreError } from '../../../src/backup/store/store-port.ts';
import { assert } from '../../../src/base/assert.ts';
import type { Clock } from '../../../src/base/ports.ts';
import type { FollowerOptions } from '../../../src/follower/follower-ports.ts';
import { createMemoryWorkDirectory } from '../../backup/memory-work-directory.ts';
import { createNetwork, type Network } from '../network.ts';
import { type Chance, createChance, type RandomStream } from '../prng.ts';
import {
  type ArchiveObserver,
  createSimArchive,
  type SimArchive,
  type SimArchiveOptions,
} from '../sim-archive.ts';
import { createStory, type Story, type StoryOptions } from '../story.ts';
import { createVirtualClock } from '../virtual-clock.ts';
import { createFollowedClient } from './followed-client.ts';
import { FollowedEtcd } from './followed-etcd.ts';
import { FollowerProcess } from './follower-process.ts';
import { HistoryChecks } from './history-checks.ts';

export interface FollowerWorldOptions extends Partial<Omit<StoryOptions, 'monotonicMs'>> {
  readonly seed: number;
  readonly members: number;
  readonly followers: number;
  readonly hasCopy: boolean;
  /** Whether both locations are buckets whose logs get long enough for a pack. */
  readonly isPacked?: boolean;
}

const POLL_MS = 500;
const STEPS_MAX = 400_000;
const CATCH_UP_MS_MAX = 600_000;

/** Real followers, the model of an etcd, and the stores of the other scenarios. */
export class FollowerWorld {
  readonly clock = createVirtualClock();
  readonly chance: Chance;
  readonly random: RandomStream;
  readonly story: Story;
  readonly network: Network;
  readonly etcd: FollowedEtcd;
  readonly archive: SimArchive;
  readonly checks: HistoryChecks;
  readonly followers: readonly FollowerProcess[];
  readonly plan: string[] = [];
  steps = 0;
  /** Whether the followers' disks have room to build a full backup. */
  hasRoom = true;
  isConditional = true;
  keepsVersions = false;
  isPruned = true;
  /** Called when the archive has stored an object, before its writer knows. */
  onWritten: ((key: string) => void) | null = null;

  constructor(options: FollowerWorldOptions) {
    const { clock } = this;
    this.chance = createChance(options.seed);
    this.random = this.chance.stream('scenario');
    this.story = createStory({ debug: false, ...options, monotonicMs: clock.monotonicMs });
    this.network = createNetwork({ clock, random: this.chance.stream('network'), latencyMs: 1 });
    this.etcd = new FollowedEtcd(options.members);
    this.network.onChange(() => this.etcd.notify());
    this.checks = new HistoryChecks(this.etcd.histories);

    const { isPacked } = options;
    const copy = options.hasCopy ? this.#createPlace({ isCopy: true, isPacked }) : null;
    this.archive = this.#createPlace({ isCopy: false, isPacked, copy });
    this.followers = Array.from({ length: options.followers }, (_, at) => new FollowerProcess(this, at + 1));
  }

  get writers(): readonly FollowerProcess[] {
    return this.followers.filter(({ isWriter }) => isWriter);
  }

  say(text: string): void {
    this.plan.push(text);
    this.story.add('scenario', text);
  }

  /** Lets time pass, in which the clients make this many writes. */
  async run(durationMs: number, writes = 0): Promise<void> {
    const { clock, etcd, random } = this;
    for (let left = writes; left > 0; left -= 1)
      clock.after(random.between(0, durationMs), () => etcd.write());

    const over = new AbortController();
    clock.after(durationMs, () => over.abort());
    while (!over.signal.aborted) {
      await clock.step();
      this.steps += 1;
      assert(this.steps < STEPS_MAX, 'the run does not end');
    }
    for (const { error, mayBeRefused } of this.followers) if (error !== null && !mayBeRefused) throw error;
  }

  async runUntil(what: string, condition: () => boolean, limitMs: number): Promise<void> {
    for (let waitedMs = 0; !condition(); waitedMs += POLL_MS) {
      if (waitedMs >= limitMs)
        throw new Error(`not within ${limitMs / 1000} s: ${what}: ${this.#describe()}`);
      await this.run(POLL_MS);
    }
  }

  /** Waits until exactly one follower writes, and says that it has archived everything. */
  async awaitWriter(limitMs = CATCH_UP_MS_MAX): Promise<FollowerProcess> {
    await this.runUntil('F4: one writer has caught up', () => this.#hasCaughtUp(), limitMs);

    const [writer] = this.writers;
    assert(writer !== undefined, 'a follower writes');
    return writer;
  }

  startAll(): void {
    for (const follower of this.followers) follower.start();
  }

  /** Asks for a full backup, after which the archive is pruned. A fault may make it fail. */
  requestFull(): void {
    for (const { follower } of this.writers) follower?.fullNow('an operator asks').catch(() => undefined);
  }

  connect({ host, etcd }: FollowerProcess, url: string): ReturnType<typeof createFollowedClient> {
    const { clock, network } = this;
    const member = etcd.members.find((one) => url.includes(`/${one.host}:`));
    assert(member !== undefined, `${url} is an endpoint`);

    const latencyMs = (): number => network.latencyMs(host, member.host);
    const isReachable = (): boolean => network.reachable(host, member.host);
    return createFollowedClient({ etcd, member, clock, latencyMs, isReachable });
  }

  createAccess(follower: FollowerProcess, clock: Clock): FollowerOptions['access'] {
    const access = this.archive.access({ host: follower.host, clock });
    const checkAndRetain =
      ({ retain }: PlaceAccess): PlaceAccess['retain'] =>
      async (...args) => {
        this.checks.record(this.archive);
        if (this.isPruned) await retain?.(...args);
      };

    return {
      ...access,
      open: async (signal) => {
        const store = await access.open(signal);
        const { isConditional, keepsVersions } = this;
        return { ...store, capabilities: { ...store.capabilities, isConditional, keepsVersions } };
      },
      connect: (url) => this.connect(follower, url),
      retain: checkAndRetain(access),
      copy: access.copy && { ...access.copy, retain: checkAndRetain(access.copy) },
      withScratch: async (_sizeBytes, use) => {
        if (!this.hasRoom) throw new ArchiveStoreError('full', 'the disk has no room');
        return await use(createMemoryWorkDirectory());
      },
    };
  }

  #hasCaughtUp(): boolean {
    const [writer, second] = this.writers;
    const view = writer?.follower?.view().archive;
    if (view === undefined || second !== undefined) return false;

    const isRestorable = view.state === 'following' && view.lastFull !== null && view.fullWanted === null;
    return isRestorable && view.archivedRevision === String(this.etcd.revision);
  }

  #describe(): string {
    const texts = this.followers.map(({ name, follower }) => {
      if (follower === null) return `${name} is down`;
      const { role, archive } = follower.view();
      return `${name} (${role}) is ${archive.state} at ${archive.archivedRevision}: ${archive.problem}`;
    });
    return `etcd is at ${this.etcd.revision}; ${texts.join('; ')}`;
  }

  #createPlace(place: Pick<SimArchiveOptions, 'isCopy' | 'isPacked' | 'copy'>): SimArchive {
    const ignore = (): void => undefined;
    const written: ArchiveObserver['written'] = place.isCopy ? ignore : (_, key) => this.onWritten?.(key);
    const connect = (): never => {
      throw new Error('a follower has no members of a scheduler');
    };

    return createSimArchive({
      ...place,
      clock: this.clock,
      random: this.chance.stream('stores'),
      network: this.network,
      etcd: { connect, running: new Set() },
      observer: { written, sending: ignore, cameBack: ignore, read: ignore, damaged: ignore },
      onKeysGone: ignore,
      onSpoolGone: ignore,
    });
  }
}
