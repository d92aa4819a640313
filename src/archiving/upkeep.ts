import type { Archiver } from '../backup/archiver/archiver.ts';
import { FLUSH_MS_MAX } from '../backup/archiver/shutdown.ts';
import { ArchiveError } from '../backup/errors.ts';
import { Pace } from '../backup/upkeep/pace.ts';
import { assert } from '../base/assert.ts';
import { withDeadline } from '../base/deadline.ts';
import { isInUse, type PublishedArchive } from '../protocol/api/archive-view.ts';
import { FirstLocation } from './first-location.ts';
import type { ArchiveHost, ClusterFacts, HostPasses } from './host.ts';
import { AppendJob } from './jobs/append-job.ts';
import { ArchiveJob } from './jobs/archive-job.ts';
import { CopyJob } from './jobs/copy-job.ts';
import { FeedJob } from './jobs/feed-job.ts';
import { FillJob } from './jobs/fill-job.ts';
import type { Location } from './location.ts';
import { WriterLoop } from './loop.ts';
import type { Lock, Observation, SeenCluster } from './observation.ts';
import { SecondLocation, type SecondWriter } from './second-location.ts';
import type { ArchivingOptions, Shared } from './shared.ts';
import { epochNameOf, SpoolState } from './spool-state.ts';
import { type TakenFull, VerifiedFulls } from './verified-fulls.ts';
import { viewOf } from './view.ts';

/*
 * A client's write gets to the backups by these jobs:
 *
 *     member ─┬─ archive ───────────────────► the first location ─── copy ──┐
 *             │     ▲▼                                                      ▼
 *             ├─ fill ──► the spool ─── append ───────────────────► the second location
 *             └─ feed ──────────────────────────────────────────────────────▲
 *
 * The jobs report to `FirstLocation`, `SecondLocation` and `SpoolState`. Those make one `Observation`, from which `decide`
 * chooses the jobs, and the `WriterLoop` runs them. None of them knows the cluster record: whose the locations are is for
 * the `ArchiveHost` to say.
 */

/** Keeps every location up to date for a scheduler or a follower. */
export class Upkeep {
  readonly shared: Shared;
  readonly first: FirstLocation;
  readonly second: SecondLocation | undefined;
  readonly locations: readonly Location[];
  readonly #spool: SpoolState;
  readonly #loop: WriterLoop<SecondWriter>;
  readonly #ended = new AbortController();
  #epoch: number | undefined;

  constructor(options: ArchivingOptions, host: ArchiveHost) {
    const { passes, places } = host;
    const { connect, isPaced } = options.access;
    const ended = this.#ended.signal;

    const fulls = this.#newFulls(passes, options.onChange);
    const members = (): string[] => passes.members.map(({ url }) => url);
    const pacing = { connect, members, isUrgent: () => passes.calm.aborted, clock: options.clock, ended };
    const pace = isPaced ? new Pace(pacing) : undefined;
    this.shared = { ...options, ...host, fulls, pace, ended };

    this.#loop = this.#createLoop();
    this.first = new FirstLocation(this.shared, places[0], this.#loop.first);
    this.second = places[1] && new SecondLocation(this.first, places[1], this.#loop.second);
    this.locations = this.second ? [this.first, this.second] : [this.first];
    this.#spool = new SpoolState(this.shared, this.#loop.spool);
  }

  get lock(): Lock {
    return this.#loop.lock;
  }

  /** The archiver that writes the second location while the first takes nothing. */
  get feeder(): Archiver | undefined {
    return isInUse(this.first.progress()) ? undefined : this.second?.archiver;
  }

  /** Archives until `signal` aborts. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    signal.addEventListener('abort', () => this.#ended.abort(), { once: true });
    const written = this.locations.filter((location) => location !== this.first || this.lock === 'held');
    const ends = this.#loop.run(signal);

    const close = async (location: Location | undefined, ended: Promise<void>): Promise<void> => {
      await ended;
      if (signal.aborted) await location?.watch.afterWriting();
    };
    await Promise.all([
      close(this.first, ends.first).then(() => this.#closeSpool(ends.spool)),
      close(this.second, ends.second),
      ...written.map(({ life }) => life.run(signal)),
    ]);
  }

  /** The host calls this with each pass that it has added to its `passes`. */
  afterPass(cluster: ClusterFacts): void {
    if (cluster.epoch !== (this.#epoch ?? cluster.epoch)) this.#beginEpoch();
    this.#epoch = cluster.epoch;

    this.first.notePass(cluster);
    this.second?.notePass(cluster);
    this.#loop.step();

    for (const location of this.locations) location.doChores();
    this.#spool.notePass(this.observe());
  }

  /** Changes nothing. */
  observe(): Observation {
    return {
      lock: this.lock,
      cluster: this.#observeCluster(),
      first: this.first.observe(),
      second: this.second?.observe() ?? null,
      spool: this.#spool.observe(),
    };
  }

  view(): PublishedArchive {
    return viewOf(this.observe());
  }

  /** Never rejects. */
  async saveBookmark(): Promise<void> {
    await this.#spool.saveBookmark(this.observe());
  }

  #createLoop(): WriterLoop<SecondWriter> {
    const { shared } = this;
    const second = (): SecondLocation => {
      assert(this.second !== undefined, 'the job needs a second location');
      return this.second;
    };

    return new WriterLoop<SecondWriter>({
      lock: shared.openArchive === null ? 'absent' : 'held',
      observe: () => this.observe(),
      first: { archive: () => new ArchiveJob(this.first, this.#spool, () => this.#loop.vacateSpool()) },
      second: {
        copy: () => new CopyJob(second()),
        append: () => new AppendJob(second()),
        feed: () => new FeedJob(second()),
      },
      spool: { fill: () => new FillJob(shared, this.#spool) },
      clock: shared.clock,
    });
  }

  #observeCluster(): SeenCluster {
    const { access, passes } = this.shared;
    const cluster = passes.newest;
    if (cluster === null) return { hasData: false, hasMembers: false, isIdentified: false };

    const { hasData, members, revision, archiveId } = cluster;
    const isIdentified = epochNameOf(cluster) !== null && revision > 0n && archiveId !== access.givenUp;
    return { hasData, hasMembers: members.length > 0, isIdentified };
  }

  #beginEpoch(): void {
    this.shared.fulls = this.#newFulls(this.shared.passes, this.shared.onChange);
    this.#loop.endEpoch();

    this.first.beginEpoch();
    this.second?.beginEpoch();
    this.#spool.beginEpoch();
  }

  /** Never rejects. */
  async #closeSpool(ended: Promise<void>): Promise<void> {
    const { clock, log } = this.shared;
    const finish = async (): Promise<void> => {
      await ended;
      await this.saveBookmark();
    };

    await withDeadline(clock, FLUSH_MS_MAX, new AbortController().signal, finish).catch(() =>
      log.warn('timed out waiting for the spool'),
    );
  }

  #newFulls(passes: HostPasses, onChange: () => void): VerifiedFulls {
    return new VerifiedFulls({ take: this.#takeFull, archiver: () => this.#fullTaker, passes, onChange });
  }

  get #fullTaker(): Archiver | undefined {
    return this.feeder ?? (this.first.halted === null ? this.first.archiver : undefined);
  }

  readonly #takeFull = async (reason: string): Promise<TakenFull> => {
    const onlyIn = this.feeder && this.second?.place.access.location;
    const full = await this.#fullTaker?.fullNow(reason, { verify: true });
    if (full !== undefined) return onlyIn === undefined ? full : { ...full, onlyIn };

    const { state, problem, findings } = this.first.observe();
    const notYet = state === 'waiting' ? 'the cluster has not formed yet' : 'the archiver is starting';
    const why = String(findings.takeover ?? problem ?? notYet);
    throw new ArchiveError('missing', `nothing can be archived now: ${why}`);
  };
}
