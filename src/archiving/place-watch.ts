import { lossOfLack, warns } from '../backup/catalogue/losses.ts';
import type { LackingRevisions } from '../backup/copy/shortfall.ts';
import { CATALOGUE_PREFIX } from '../backup/format/object-keys.ts';
import type { Archive } from '../backup/log/archive.ts';
import type { ArchiveSurvey } from '../backup/upkeep/survey.ts';
import { withDeadline } from '../base/deadline.ts';
import { describeError } from '../base/errors.ts';
import { isInUse, type PublishedArchive } from '../protocol/api/archive-view.ts';
import { type CheckedAccess, PlaceCheck, type Reported, type WholeCheck } from './place-check.ts';
import type { KeptPlace, Progress, Shared } from './shared.ts';

/** What `etcd-mesos backup list` would have shown at `atMs`, or why the archive could not be read. */
export type ArchiveWindow = { readonly atMs: number } & (
  | {
      readonly survey: ArchiveSurvey;
      /** What the archiver had stored when the survey began. */
      readonly before: Pick<Progress, 'archivedRevision' | 'lastFull'>;
    }
  | { readonly problem: string }
);

export interface WatchedPlace extends Pick<KeptPlace, 'progress' | 'reopen'> {
  readonly place: Pick<KeptPlace['place'], 'name' | 'open'> & {
    readonly access: CheckedAccess;
  };
  readonly shared: Pick<Shared, 'passes' | 'versions' | 'pace' | 'clock' | 'log' | 'ended'>;
}

/** The archive is left alone for this long after a survey. Anyone may open the page. */
const FRESH_MS = 60_000;
const FRESH_MS_MAX = 3_600_000;
/** Between the surveys, what the present needs is checked this often. That leaves a minute of ten for the check. */
const PRESENT_MS = 9 * 60_000;
/** A large archive takes many requests, so the pause is also this many times as long as the survey was. */
const PAUSE_FACTOR = { asked: 10, unasked: 200 };
/**
 * Listings of a bucket cost money. While all is well, the pause is this share of the time that it has been watched. Once
 * the checks of the present come sooner than that, it is the longest.
 */
const BILLED_PAUSE_SHARE = 1 / 4;
/** The pause if the archive's backups or gaps have changed. */
const PAUSE_MS = 5_000;
const SURVEY_MS = 10 * 60_000;
/** A writer's start and the service's stop wait this long for the catalogue. */
const END_CHECK_MS = { start: 10_000, stop: 900 };
const DAMAGE_SHOWN_MAX = 20;
/**
 * A survey that fails after this long may have abandoned a read. On a mount that hangs, each such read blocks one of
 * the few threads that the state store needs too. So no other survey starts until the archiver has stored something.
 */
const HUNG_MS = 10_000;
/** Requests wait for a survey until it is this old. A later request gets the result of a slower one. */
const WAIT_MS = 3_000;

const versionOf = ({ id, lastFull, gaps, state, archivedRevision }: Progress): string =>
  JSON.stringify([id, lastFull?.name, gaps.at(-1), state === 'following' || archivedRevision]);
const progressOf = ({ archivedRevision, lastFull }: Progress): string =>
  JSON.stringify([archivedRevision, lastFull?.name]);

/** Decides when a place is checked, and keeps the result for the status and the page. */
export class PlaceWatch {
  readonly #kept: WatchedPlace;
  readonly #check: PlaceCheck;
  readonly #bornAtMs: number;
  #isBilled = false;
  #known: ArchiveWindow | null = null;
  #found: Omit<WholeCheck, 'survey'> & { readonly epoch: number } = {
    damage: [],
    reachesPresent: null,
    epoch: 0,
  };
  #lastSurvey = { version: '', endedAtMs: Number.NEGATIVE_INFINITY, tookMs: 0, ticksAway: 0 };
  /** When the last check of either kind began. */
  #checkedAt = { monotonicMs: 0, wallMs: 0 };
  #hungAt: string | null = null;
  #isReading = false;
  /** How often the archive has been found out of use. */
  #ticksAway = 0;
  #waiting = Promise.resolve();
  #reading = Promise.resolve();
  #isInUse = false;
  /** As the writer has opened it. */
  #written: Archive | null = null;

  constructor(kept: WatchedPlace) {
    this.#kept = kept;
    this.#check = new PlaceCheck(kept.shared, kept.place.access, kept.place.name === 'copy');
    this.#bornAtMs = kept.shared.clock.monotonicMs();
  }

  /** Starts a check if one is due, and waits for it like {@link window}. */
  async tick(): Promise<void> {
    const { passes, clock } = this.#kept.shared;
    const [view, nowMs] = [this.#kept.progress(), clock.monotonicMs()];
    this.#isInUse = isInUse(view);
    if (!this.#isInUse) this.#ticksAway += 1;
    if (!this.#isInUse || passes.calm.aborted || view.lastFull === null || !this.#mayRead(view)) return;

    const shareMs = this.#isBilled && this.#isSound ? (nowMs - this.#bornAtMs) * BILLED_PAUSE_SHARE : 0;
    const pauseMs = shareMs < PRESENT_MS ? shareMs : FRESH_MS_MAX;
    if (this.#isSurveyDue(view, PAUSE_FACTOR.unasked, pauseMs)) this.#start(view, 'whole');
    else if (nowMs - this.#checkedAt.monotonicMs >= PRESENT_MS) this.#start(view, 'present');
    await this.#waiting;
  }

  /** Surveys sooner, for somebody who is looking. Resolves with `null` while nothing is known, and never rejects. */
  readonly window = async (): Promise<ArchiveWindow | null> => {
    const [view, known] = [this.#kept.progress(), this.#known];
    // In an outage, the page gets the last survey, if there is one.
    const isWelcome = !this.#kept.shared.passes.calm.aborted || known === null || 'problem' in known;
    if (isWelcome && this.#mayRead(view) && this.#isSurveyDue(view, PAUSE_FACTOR.asked))
      this.#start(view, 'whole');

    await this.#waiting;
    return this.#known;
  };

  /** Notes what is lost before a writer replaces it. Never rejects, because the backups must go on. */
  async beforeWriting(archive: Archive, signal: AbortSignal): Promise<void> {
    this.#written = archive;
    await this.#checkEnd(archive, END_CHECK_MS.start, signal);
  }

  /** Enters how far the log has come, so that the next start notices if it is shorter. Never rejects. */
  async afterWriting(): Promise<void> {
    if (this.#written === null || !this.#isInUse || this.#hungAt !== null) return;
    await this.#checkEnd(this.#written, END_CHECK_MS.stop, new AbortController().signal);
  }

  /** The status names them at once, and the next survey enters them in the catalogue. */
  noteLacks(lacks: readonly LackingRevisions[]): void {
    this.#check.lacks = lacks.slice(-DAMAGE_SHOWN_MAX).map(lossOfLack);
    if (lacks.length > 0) this.#lastSurvey = { ...this.#lastSurvey, version: '' };
  }

  /** For a location that is out of use, and whose log is about to be written again. Resolves once no check runs. */
  async forgetLog(): Promise<void> {
    this.#isInUse = false;
    await this.#reading;

    this.#check.forgetLog();
  }

  published(): Exclude<PublishedArchive['lastSurvey'], undefined> {
    const known = this.#known;
    const lost = this.#warningLosses.toReversed().map(({ problem }) => problem);
    // In its first day, the loss itself says as much.
    const isRecent = this.#warningLosses.some(({ object }) => object === CATALOGUE_PREFIX);
    const doubts = this.#check.doubt === null || isRecent ? [] : [this.#check.doubt];
    const damage = [...new Set([...doubts, ...this.#found.damage, ...lost])].slice(0, DAMAGE_SHOWN_MAX);
    if (known === null && damage.length === 0) return null;

    const atMs = known?.atMs ?? this.#checkedAt.wallMs;
    const epochs = known !== null && 'survey' in known ? known.survey.epochs : [];
    return {
      atMs,
      problem: known !== null && 'problem' in known && !this.#wasAway ? known.problem : null,
      damage,
      reachesPresent: this.#reachesPresent,
      ...(this.#reachesPresent && this.#checkedAt.wallMs > atMs && { presentAtMs: this.#checkedAt.wallMs }),
      ...(epochs.some(({ listedFrom }) => listedFrom !== undefined) && { isPartial: true }),
    };
  }

  /** The archive has been out of use since the last finished survey began, so its failure says nothing about the present. */
  get #wasAway(): boolean {
    return this.#ticksAway !== this.#lastSurvey.ticksAway;
  }

  get #warningLosses(): PlaceCheck['losses'] {
    const nowMs = this.#kept.shared.clock.wallMs();
    return this.#check.losses.filter((loss) => warns(loss, nowMs));
  }

  /** `null` if the survey cannot tell, because the epoch had no full backup then, or a later one may have closed the gap. */
  get #reachesPresent(): boolean | null {
    const [known, { reachesPresent, epoch }] = [this.#known, this.#found];
    if (known === null || 'problem' in known || epoch !== this.#reported().epoch) return null;
    if (reachesPresent !== false) return reachesPresent;

    const { lastFull } = known.before;
    return lastFull !== null && lastFull.name === this.#kept.progress().lastFull?.name ? false : null;
  }

  /** Otherwise somebody may be putting objects back, and waits for the warning to end. */
  get #isSound(): boolean {
    const isDamaged = this.#found.damage.length > 0 || this.#warningLosses.some(({ lasts }) => !lasts);
    return this.#reachesPresent === true && !isDamaged;
  }

  #reported(view: Progress = this.#kept.progress()): Reported {
    return { epoch: this.#kept.shared.passes.newest?.epoch ?? 0, revision: BigInt(view.archivedRevision) };
  }

  #mayRead(view: Progress): boolean {
    return view.id !== null && !this.#isReading && progressOf(view) !== this.#hungAt;
  }

  #isSurveyDue(view: Progress, factor: number, pauseMs = 0): boolean {
    const { version, endedAtMs, tookMs } = this.#lastSurvey;
    const freshMs = Math.min(Math.max(FRESH_MS, pauseMs, factor * tookMs), FRESH_MS_MAX);
    const hasChanged = versionOf(view) !== version || (this.#wasAway && isInUse(view));
    return this.#kept.shared.clock.monotonicMs() - endedAtMs >= (hasChanged ? PAUSE_MS : freshMs);
  }

  #start(view: Progress, scope: 'whole' | 'present'): void {
    const { clock, ended } = this.#kept.shared;
    const reading = this.#read(view, scope);

    this.#reading = reading;
    this.#waiting = withDeadline(clock, WAIT_MS, ended, () => reading).catch(() => undefined);
  }

  async #read(before: Progress, scope: 'whole' | 'present'): Promise<void> {
    const { passes, clock, ended } = this.#kept.shared;
    const began = { monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() };
    const within = passes.calm.aborted ? ended : AbortSignal.any([ended, passes.calm]);
    const reported = this.#reported(before);
    const ticksAway = this.#ticksAway;
    const endSurvey = (tookMs: number): void => {
      this.#lastSurvey = { version: versionOf(before), endedAtMs: clock.monotonicMs(), tookMs, ticksAway };
    };

    const look = async (signal: AbortSignal): Promise<void> => {
      const archive = await this.#kept.place.open(signal);
      this.#isBilled = archive?.store.capabilities.isBilled === true;
      if (archive === null) this.#known = null;
      else {
        const mayBeEnough = scope === 'present' && this.#reachesPresent === true;
        if (mayBeEnough && (await this.#check.hasPresent(archive, reported, signal))) return;

        const check = await this.#check.checkWhole(archive, reported, signal);
        if (check === null) throw new Error('it changes faster than it can be listed');
        if (check === 'remounted') {
          this.#known = null;
          this.#kept.reopen();
          return;
        }

        const { survey, ...found } = check;
        this.#known = { atMs: began.wallMs, before, survey };
        this.#found = { ...found, epoch: reported.epoch };
      }
      endSurvey(clock.monotonicMs() - began.monotonicMs);
    };

    [this.#isReading, this.#hungAt] = [true, null];
    try {
      await withDeadline(clock, SURVEY_MS, within, look);
      this.#checkedAt = began;
    } catch (error) {
      if (within.aborted) return;

      this.#known = { atMs: began.wallMs, problem: describeError(error) };
      this.#checkedAt = began;
      if (clock.monotonicMs() - began.monotonicMs >= HUNG_MS)
        this.#hungAt = progressOf(this.#kept.progress());
      endSurvey(0);
    } finally {
      this.#isReading = false;
    }
  }

  async #checkEnd(archive: Archive, limitMs: number, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#kept.shared;
    const reported = this.#reported();
    if (this.#known === null) this.#checkedAt = { ...this.#checkedAt, wallMs: clock.wallMs() };

    try {
      await withDeadline(clock, limitMs, signal, (within) => this.#check.checkEnd(archive, reported, within));
    } catch (error) {
      log.debug('cannot compare a location with its catalogue', { problem: describeError(error) });
    }
  }
}
