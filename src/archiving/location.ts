import type { Archiver } from '../backup/archiver/archiver.ts';
import type { Archive } from '../backup/log/archive.ts';
import type { UpkeepPolicy } from '../backup/pass/upkeep-state.ts';
import { paced } from '../backup/upkeep/pace.ts';
import { PLACE_WORDS } from '../reconcile/places/sight.ts';
import { FormatKeeper } from './format-keeper.ts';
import { IndexKeeper } from './index-keeper.ts';
import { Lag } from './lag.ts';
import { LifeKeeper } from './life-keeper.ts';
import type { Findings, Halt, SeenLocation } from './observation.ts';
import { PlaceWatch } from './place-watch.ts';
import type { Place } from './places.ts';
import type { KeptPlace, Progress, Shared } from './shared.ts';
import { fencedForWriter } from './takeover.ts';

export const WAITING: Halt = { state: 'waiting', problem: null };

/** What the jobs have reported of one location, and its chores: the survey, mending, the format, the index and the signs of life. */
export abstract class Location implements KeptPlace {
  readonly shared: Shared;
  readonly place: Place;
  readonly watch: PlaceWatch;
  readonly life: LifeKeeper;
  readonly format: FormatKeeper;
  readonly #index: IndexKeeper;
  /** Shown in place of the writer's state. It outlasts the pause, until there is a writer that works. */
  halted: Halt | null = null;
  /** Against the cluster, because a writer knows only what it has received. Each epoch gets a new one. */
  lag: Lag;
  /** Present while revisions come straight from a member. */
  abstract readonly archiver: Archiver | undefined;

  constructor(shared: Shared, place: Place) {
    this.shared = shared;
    this.place = place;
    this.lag = new Lag(shared.clock);
    this.watch = new PlaceWatch(this);
    this.life = new LifeKeeper(this);
    this.format = new FormatKeeper(this);
    this.#index = new IndexKeeper(this);
  }

  abstract observe(): SeenLocation;

  abstract progress(): Progress;

  abstract reopen(): void;

  /** Starts the chores that are due. */
  doChores(): void {
    void this.watch.tick();
    this.#mendLoss();
    this.format.tick();
    this.#index.tick();
  }

  findings(): Findings {
    const { retention } = this.format;

    return {
      takeover: this.life.takeover,
      ...this.format.published(),
      ...(retention && { retention }),
      lastSurvey: this.watch.published(),
    };
  }

  /** Returns the archive through which a writer may change the place (rule H8), once its losses are noted (rule F9). */
  async admit(opened: Archive, signal: AbortSignal): Promise<Archive> {
    // The copy's writer outlasts an epoch.
    const archive = fencedForWriter(opened, () => this.shared.passes.newest?.epoch ?? 0);

    await this.watch.beforeWriting(archive, signal);
    return archive;
  }

  /** Nothing is pruned or tested in an outage, and pruning waits for a second clock (rule H2). */
  policyFor(archive: Archive): Omit<UpkeepPolicy, 'fullSchedule'> {
    const [{ passes, pace }, { retain, testRestore, verification }] = [this.shared, this.place.access];
    return {
      testRestore,
      pace,
      retain:
        retain &&
        (async (signal) => {
          const confirmedMs = await this.shared.confirmTime(signal);
          await passes.whileCalm(signal, (within) => retain(archive, confirmedMs, within));
        }),
      verification: verification && {
        schedule: verification.schedule,
        run: (signal) =>
          passes.whileCalm(signal, (within) =>
            verification.run(paced(archive, pace?.rest), within, pace?.rest),
          ),
        runOld: (signal) =>
          passes.whileCalm(
            signal,
            async (within) => await verification.runOld?.(paced(archive, pace?.rest), within, pace?.rest),
          ),
      },
    };
  }

  /** Asks for a full backup for as long as the location cannot restore the present state. */
  #mendLoss(): void {
    const { fulls, passes, report } = this.shared;
    if (this.watch.published()?.reachesPresent !== false || passes.calm.aborted) return;

    // After a gap or a failed test, the archiver is already at it.
    const { state, fullWanted = null } = this.progress();
    const reason = `parts of ${PLACE_WORDS[this.place.name]} were missing`;
    if (state === 'following' && fullWanted === null)
      fulls.want('loss', reason, () => report('a full backup was taken', reason));
  }
}
