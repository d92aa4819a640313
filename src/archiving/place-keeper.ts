import { type Archiver, startArchiver } from '../backup/archiver/archiver.ts';
import type { ArchiverSource, ArchiverTarget } from '../backup/archiver/archiver-options.ts';
import type { RestoreTest } from '../backup/catalogue/catalogue.ts';
import type { Archive } from '../backup/log/archive.ts';
import type { UpkeepPolicy } from '../backup/pass/upkeep-state.ts';
import { paced } from '../backup/upkeep/pace.ts';
import { backoffMs } from '../base/backoff.ts';
import { orAborted, withDeadline } from '../base/deadline.ts';
import { type Message, type MessageFields, messageFields } from '../base/message.ts';
import type { Clock } from '../base/ports.ts';
import type { PublishedArchive, PublishedCopy } from '../protocol/api/archive-view.ts';
import { PLACE_WORDS } from '../reconcile/places/sight.ts';
import { FormatKeeper } from './format-keeper.ts';
import type { ClusterFacts, OpenedArchive } from './host.ts';
import { Lag } from './lag.ts';
import { LifeKeeper } from './life-keeper.ts';
import { PlaceWatch } from './place-watch.ts';
import type { Place } from './places.ts';
import type { KeptPlace, Progress, Shared } from './shared.ts';
import { fencedForWriter } from './takeover.ts';

/*
 * A keeper writes to its place in turns. A turn opens the place, and writes until it fails or `reopen` ends it.
 *
 *     waiting ──► starting ──► following, no-member, away      while a writer runs, its own state is shown
 *                    ▲               │ the turn fails
 *                    │               ▼
 *                    ├── a pause ── away      the storage fails
 *                    └── a pause ── refused   the place is damaged, or is not ours. It stays so if we are fenced
 *
 *                      the archive                  the copy
 *     waits for        a cluster that has formed    an archive that is in use
 *     is written by    an `Archiver` with a spool   a `CopyFollower`, or an `Archiver` while the archive is away
 */

/** Why nothing is written to a place. */
export interface Halt {
  readonly state: 'waiting' | 'starting' | 'away' | 'refused';
  readonly problem: string | null;
  readonly problemParts?: MessageFields['parts'];
}

/** A halt that only an operator can end. */
export function refusedBecause(problem: Message): Halt {
  return { state: 'refused', problem: String(problem), problemParts: messageFields(problem).parts };
}

export const WAITING: Halt = { state: 'waiting', problem: null };

/** All that differs between the archive and its copy. */
export interface Role {
  /** One turn. */
  write(signal: AbortSignal): Promise<void>;
  /** Reports a failed turn, and halts the keeper. A `steady` turn has worked for long enough to reset the backoff. */
  onFailure(error: unknown, tookMs: number): 'steady' | 'failing' | 'fenced';
  readonly backoff: { readonly msMax: number; readonly isResetByReopen: boolean };
  beforeReopen?(): void;
  afterPass(cluster: ClusterFacts, isNewEpoch: boolean): void;
  progress(): Progress;
}

const RETRY_FIRST_MS = 1_000;
/** How long to wait for a stopping archiver to flush its buffered data. */
const SETTLE_MS = 10_000;

/** Keeps one place up to date, and does its chores: the survey, mending, the format and the signs of life. */
export class PlaceKeeper<R extends Role = Role> implements KeptPlace {
  readonly shared: Shared;
  readonly place: Place;
  readonly role: R;
  readonly watch: PlaceWatch;
  readonly life: LifeKeeper;
  phase: 'turn' | 'pause' | 'stopped' = 'turn';
  /** Shown in place of the writer's state. It outlasts the pause, until the role has a writer that works. */
  halted: Halt | null = null;
  /** Present while revisions come straight from a member. */
  archiver: Archiver | undefined;
  /** Against the cluster, because a writer knows only what it has received. Each epoch gets a new one. */
  lag: Lag;
  readonly #format: FormatKeeper;
  #turn = new AbortController();

  constructor(shared: Shared, place: Place, roleOf: (keeper: PlaceKeeper) => R) {
    this.shared = shared;
    this.place = place;
    this.lag = new Lag(shared.clock);
    this.watch = new PlaceWatch(this);
    this.life = new LifeKeeper(this);
    this.#format = new FormatKeeper(this);
    this.role = roleOf(this);
  }

  /** Resolves when `signal` aborts, or when another writer has fenced this one. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const [{ clock }, { backoff }] = [this.shared, this.role];
    for (let pauses = 0; !signal.aborted; ) {
      [this.phase, this.#turn] = ['turn', new AbortController()];
      const [turn, startMs] = [AbortSignal.any([signal, this.#turn.signal]), clock.monotonicMs()];
      try {
        await this.role.write(turn);
        pauses = 1;
      } catch (error) {
        const outcome = turn.aborted ? null : this.role.onFailure(error, clock.monotonicMs() - startMs);
        if (outcome === 'fenced') break;
        if (outcome !== null) pauses = outcome === 'steady' ? 1 : pauses + 1;
      }
      this.phase = 'pause';
      await clock.sleep(backoffMs(pauses, RETRY_FIRST_MS, backoff.msMax), turn);
      if (turn.aborted && backoff.isResetByReopen) pauses = 0;
    }
    this.phase = 'stopped';
    if (signal.aborted) await this.watch.afterWriting();
  }

  halt(why: Halt): void {
    [this.halted, this.archiver] = [why, undefined];
  }

  reopen(): void {
    this.role.beforeReopen?.();
    this.#turn.abort();
  }

  afterPass(cluster: ClusterFacts, isNewEpoch: boolean): void {
    if (isNewEpoch) this.lag = new Lag(this.shared.clock);
    this.role.afterPass(cluster, isNewEpoch);
    void this.watch.tick();
    this.#mendLoss();
    this.#format.tick();
  }

  progress(): Progress {
    return this.role.progress();
  }

  /** What the chores add to the role's view. A takeover overrides its state. */
  published(): Pick<PublishedCopy, 'storage' | 'retention' | 'lastSurvey'> & Partial<Halt> {
    const { takeover: problem } = this.life;
    const { retention } = this.#format;
    return {
      ...(problem !== null && refusedBecause(problem)),
      ...this.#format.published(),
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

  /** @param own what depends on the role */
  startArchiver(
    { archive, epoch, generation, restoredAt, headStart, admitFull }: OpenedArchive,
    {
      writer,
      spool,
      onLocked,
      onMissing,
    }: Pick<ArchiverTarget, 'writer' | 'spool' | 'onLocked' | 'onMissing'>,
    signal: AbortSignal,
  ): Archiver {
    signal.throwIfAborted();
    const { access, passes, fulls, spare, testsAtOnce, clock, ids, log: logger } = this.shared;
    const { connect, createSnapshotFile, fullSchedule } = access;
    const { limits } = this.place.access;

    const members: ArchiverSource['members'] = () => Promise.resolve(passes.members);
    const source = { members, connect, spare, createSnapshotFile, restoredAt, headStart };
    const target = { archive, epoch, generation, admitFull, writer, spool, onLocked, onMissing };
    const firstTest = restoredAt === undefined ? { testsAtOnce } : { onFirstFull: fulls.add };
    const policy = { ...this.policyFor(archive), ...firstTest, fullSchedule, repeats: fulls.repeats };

    this.archiver = startArchiver({ source, target, policy, limits, clock, ids, logger }, signal);
    return this.archiver;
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

/** Waits for the archiver to stop. Once `signal` aborts, the wait is limited to {@link SETTLE_MS}. */
export async function endOf(archiver: Archiver, clock: Clock, signal: AbortSignal): Promise<void> {
  try {
    await orAborted(signal, archiver.ended);
  } catch (error) {
    if (!signal.aborted) throw error;
    await withDeadline(clock, SETTLE_MS, new AbortController().signal, async () => await archiver.ended);
  }
}

export function publishedTest(test: RestoreTest | null | undefined): PublishedArchive['lastVerification'] {
  if (test == null) return null;
  const { atMs, revision, proofsCompared, problems } = test;
  return { atMs, revision, proofsCompared, problems: [...problems] };
}
