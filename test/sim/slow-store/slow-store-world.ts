import { type Archiver, startArchiver } from '../../../src/backup/archiver/archiver.ts';
import { type Archive, beginEpoch, createArchive, type Epoch } from '../../../src/backup/log/archive.ts';
import { assert } from '../../../src/base/assert.ts';
import { contentOf, never, shown } from '../../backup/sample-log.ts';
import { readBackOnly } from '../../backup/test-restores.ts';
import { compressInline } from '../inline-compression.ts';
import { eventsOf } from '../model-backend.ts';
import { type Chance, createChance } from '../prng.ts';
import { createStory, type Story, type StoryOptions } from '../story.ts';
import { createVirtualClock } from '../virtual-clock.ts';
import { AilingStore, createDisk, type Disk } from './ailing-store.ts';
import { HeldEtcd } from './held-etcd.ts';

export interface SlowStoreWorldOptions extends Partial<Omit<StoryOptions, 'monotonicMs'>> {
  readonly seed: number;
  readonly disk: Disk;
}

const CHECK_MS = 500;
/** After a snapshot was given up, the next one waits for ten minutes. */
const SETTLE_MS_MAX = 900_000;

/** The real archiver, between an etcd that notes what is held in it, and a store that ails. It has no spool. */
export class SlowStoreWorld {
  readonly clock = createVirtualClock();
  readonly etcd = new HeldEtcd(this.clock);
  readonly bucket = new AilingStore(this.clock);
  readonly disk: ReturnType<typeof createDisk>;
  readonly chance: Chance;
  readonly story: Story;
  steps = 0;
  #place: { readonly archive: Archive; readonly epoch: Epoch } | null = null;
  #archiver: Archiver | null = null;
  #stop = new AbortController();
  #generation = 0;

  constructor(options: SlowStoreWorldOptions) {
    compressInline();
    this.chance = createChance(options.seed);
    this.story = createStory({ debug: false, ...options, monotonicMs: this.clock.monotonicMs });
    this.disk = createDisk(options.disk);
    this.etcd.hasDisk = options.disk === 'has room';
  }

  get archiver(): Archiver {
    assert(this.#archiver !== null, 'an archiver has started');
    return this.#archiver;
  }

  async start(): Promise<void> {
    const { etcd, clock } = this;
    this.#place ??= await this.#createArchive();
    this.#stop = new AbortController();
    this.#generation += 1;

    this.#archiver = startArchiver(
      {
        source: {
          members: () => Promise.resolve([{ url: 'http://etcd', revision: BigInt(etcd.model.revision) }]),
          connect: () => etcd.connect(),
          createSnapshotFile: this.disk.create,
        },
        target: { ...this.#place, generation: this.#generation, spool: null },
        policy: { fullSchedule: null, retain: null, testRestore: readBackOnly, verification: null },
        clock,
        ids: this.chance.ids('archiver'),
        logger: this.story.logger('archiver'),
        limits: { waitingBytesMax: 20_000, proofMs: Number.POSITIVE_INFINITY },
      },
      this.#stop.signal,
    );
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.clock.during(this.archiver.ended);
  }

  /** Lets time pass, and checks rule H11 all along. */
  async run(durationMs: number, writesPerCheck = 0): Promise<void> {
    for (let doneMs = 0; doneMs < durationMs; doneMs += CHECK_MS) {
      this.etcd.model.write(writesPerCheck);
      await this.clock.advance(CHECK_MS);
      this.etcd.check(this.bucket.sentAtMs);
      this.steps += 1;
    }
  }

  /** Waits until the backups have gone on by themselves, and have left nothing on the disk. */
  async settle(): Promise<void> {
    const isSettled = (): boolean => {
      const { archivedRevision, lastFull, fullWanted, work } = this.archiver.status();
      const isIdle = lastFull !== null && fullWanted === null && work === undefined;
      return isIdle && archivedRevision === BigInt(this.etcd.model.revision) && this.disk.filesLeft() === 0;
    };

    for (let waitedMs = 0; !isSettled(); waitedMs += CHECK_MS) {
      assert(waitedMs < SETTLE_MS_MAX, `the backups do not go on: ${this.archiver.status().problem}`);
      await this.run(CHECK_MS);
    }
  }

  /** etcd never compacts here, so the log must have every write. */
  async assertWholeLog(): Promise<void> {
    assert(this.#place !== null, 'there is an archive');
    const { revisions } = await contentOf(this.#place);

    const written = shown(this.etcd.model.current.writes.map(eventsOf));
    assert(shown(revisions).join() === written.join(), 'the log differs from the writes');
  }

  async #createArchive(): Promise<{ readonly archive: Archive; readonly epoch: Epoch }> {
    const { clusterId } = this.etcd.model.current;
    const identity = { archiveId: 'a1', owner: 'etcd', atMs: 1 };

    const archive = await createArchive(this.bucket.store, identity, never);
    const epoch = await beginEpoch(archive, { epoch: 1, clusterId, parent: null, atMs: 2 }, never);
    return { archive, epoch };
  }
}
