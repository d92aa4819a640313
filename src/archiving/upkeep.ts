import type { Archiver } from '../backup/archiver/archiver.ts';
import { ArchiveError } from '../backup/errors.ts';
import { Pace } from '../backup/upkeep/pace.ts';
import { isInUse, type PublishedArchive } from '../protocol/api/archive-view.ts';
import { ArchiveRole } from './archive-role.ts';
import { CopyRole } from './copy-role.ts';
import type { ArchiveHost, ClusterFacts, HostPasses } from './host.ts';
import { PlaceKeeper } from './place-keeper.ts';
import type { ArchivingOptions, Shared } from './shared.ts';
import { type TakenFull, VerifiedFulls } from './verified-fulls.ts';

/*
 * A place is the archive or its copy. A client's write gets there like this:
 *
 *     member ─ watch ─► Archiver ─► LogWriter ─► the archive ─► CopyFollower ─► the copy
 *        │                 ▲▼ the spool, while the archive is away                  ▲
 *        └─── watch ──► a second Archiver, while the archive is away ───────────────┘
 *
 * Each place has a `PlaceKeeper`, which opens it again after every failure, and whose file shows the states. The keeper's
 * role, `ArchiveRole` or `CopyRole`, says who writes to it. An `Archiver` (`src/backup/archiver/`) knows one epoch and one
 * open store. None of them knows the cluster record: whose the places are is for the `ArchiveHost` to say.
 */

/** Keeps every place up to date for a scheduler or a follower. */
export class Upkeep {
  readonly shared: Shared;
  readonly archive: PlaceKeeper<ArchiveRole>;
  readonly copy: PlaceKeeper<CopyRole> | undefined;
  /** The archive's comes first, because the copy chooses its source by the archive's state after the same pass. */
  readonly keepers: readonly PlaceKeeper[];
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
    const shared: Shared = { ...options, ...host, fulls, pace, ended };

    const archive = new PlaceKeeper(shared, places[0], (keeper) => new ArchiveRole(keeper));
    const copy =
      places[1] && new PlaceKeeper(shared, places[1], (keeper) => new CopyRole(keeper, archive.role));
    this.shared = shared;
    this.archive = archive;
    this.copy = copy;
    this.keepers = copy ? [archive, copy] : [archive];
  }

  /** Archives until `signal` aborts. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    signal.addEventListener('abort', () => this.#ended.abort(), { once: true });
    const fenced = new AbortController();

    await Promise.all([
      this.archive.run(signal).then(async () => {
        fenced.abort();
        await this.archive.role.spool.close();
      }),
      this.copy?.run(AbortSignal.any([signal, fenced.signal])),
      ...this.keepers.map(({ life }) => life.run(signal)),
    ]);
  }

  /** The host calls this with each pass that it has added to its `passes`. */
  afterPass(cluster: ClusterFacts): void {
    const isNewEpoch = cluster.epoch !== (this.#epoch ?? cluster.epoch);
    this.#epoch = cluster.epoch;

    if (isNewEpoch) this.shared.fulls = this.#newFulls(this.shared.passes, this.shared.onChange);
    for (const keeper of this.keepers) keeper.afterPass(cluster, isNewEpoch);

    const { spool, isAway } = this.archive.role;
    spool.afterPass(cluster, isNewEpoch, { view: () => this.view(), isAway });
  }

  view(): PublishedArchive {
    const { archive, copy } = this;
    const view: PublishedArchive = {
      ...archive.role.spool.shownIn(archive.role.progress()),
      ...archive.published(),
    };
    if (copy) view.copy = { ...copy.role.view(), ...copy.published() };
    return view;
  }

  /** The archiver that writes the copy while the archive takes nothing. */
  get feeder(): Archiver | undefined {
    return isInUse(this.archive.progress()) ? undefined : this.copy?.archiver;
  }

  #newFulls(passes: HostPasses, onChange: () => void): VerifiedFulls {
    return new VerifiedFulls({ take: this.#takeFull, archiver: () => this.#fullTaker, passes, onChange });
  }

  get #fullTaker(): Archiver | undefined {
    return this.feeder ?? (this.archive.halted === null ? this.archive.archiver : undefined);
  }

  readonly #takeFull = async (reason: string): Promise<TakenFull> => {
    const onlyIn = this.feeder && this.copy?.place.access.location;
    const full = await this.#fullTaker?.fullNow(reason, { verify: true });
    if (full !== undefined) return onlyIn === undefined ? full : { ...full, onlyIn };

    const isWaiting = this.archive.halted?.state === 'waiting';
    const why =
      this.view().problem ?? (isWaiting ? 'the cluster has not formed yet' : 'the archiver is starting');
    throw new ArchiveError('missing', `nothing can be archived now: ${why}`);
  };
}
