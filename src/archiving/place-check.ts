import { laterOf } from '../backup/backend/revision-key.ts';
import {
  type Catalogue,
  EMPTY_CATALOGUE,
  entryOf,
  type FullEntry,
  type Loss,
  withFulls,
  withLog,
  withoutOutdated,
} from '../backup/catalogue/catalogue.ts';
import { findUnpassedLosses, problemsIn } from '../backup/catalogue/check.ts';
import { isCurrent } from '../backup/catalogue/listing.ts';
import { type FoundLoss, findLosses, isLack, settleLosses, withFound } from '../backup/catalogue/losses.ts';
import { PresentLog } from '../backup/catalogue/present-log.ts';
import {
  readCatalogue,
  replaceCatalogue,
  type StoredCatalogue,
} from '../backup/catalogue/stored-catalogue.ts';
import { CATALOGUE_PREFIX, fullKey } from '../backup/format/object-keys.ts';
import { type Archive, loadEpoch } from '../backup/log/archive.ts';
import { segmentFrom } from '../backup/log/log-listing.ts';
import { forReading, isUnread, whyUnread } from '../backup/store/unreadable-parts.ts';
import { paced } from '../backup/upkeep/pace.ts';
import { type ArchiveSurvey, type EpochSurvey, surveyObjects } from '../backup/upkeep/survey.ts';
import { describeError } from '../base/errors.ts';
import { isThinning } from '../protocol/options/thinning.ts';
import type { PlaceAccess } from './archive-access.ts';
import type { Place, Versions } from './catalogue-versions.ts';
import { describeSetback, findDoubt, idOfDisplaced, wasDisplaced } from './setbacks.ts';
import type { Shared } from './shared.ts';

/** What the place's writer had reported as stored when a check began. */
export interface Reported {
  readonly epoch: number;
  readonly revision: bigint;
}

export interface WholeCheck {
  readonly survey: ArchiveSurvey;
  /** What is damaged or unreadable, but no loss. */
  readonly damage: readonly string[];
  /** `null` if the survey has not found the epoch. */
  readonly reachesPresent: boolean | null;
}

export type CheckedAccess = Pick<
  PlaceAccess,
  'location' | 'server' | 'sharesUrl' | 'isOnOwnDisk' | 'givenUp'
>;

/** A catalogue as a check has found it. */
interface Opened {
  readonly stored: StoredCatalogue;
  /** Without the entries that are known to be outdated. */
  readonly catalogue: Catalogue;
  /** What the service is to remember, or `null` if its state cannot be read. */
  readonly remembered: Versions | null;
  /** The loss that a lower version shows. */
  readonly setback: readonly FoundLoss[];
  /** It is a copy's that had lost its mount, and has it again. */
  readonly isBack: boolean;
}

const TRIES_MAX = 5;
const HOLES_LISTED_MAX = 20;

/** Holds one place against its catalogue, and keeps the catalogue up to date (rule F9). */
export class PlaceCheck {
  readonly #shared: Pick<Shared, 'versions' | 'pace' | 'clock' | 'log'>;
  readonly #access: CheckedAccess;
  readonly #isCopy: boolean;
  /** As the last check has left it, even if the place has not taken it. */
  #catalogue = EMPTY_CATALOGUE;
  #isSaved = true;
  /** The number of the file that this has last written. Another writer's change gets a version too. */
  #written: number | null = null;
  #present: PresentLog | null = null;
  /** A log that is too long to be listed whole is listed after each full backup in turn. */
  #turn = 0;
  #suspected: readonly string[] = [];
  /** What the last survey has found. So a writer whose start cannot change the catalogue holds up only one. */
  #wasBack = false;
  /** What only the first location has, or `null` until the two have been compared. */
  lacks: readonly FoundLoss[] | null = null;
  /** Why the location may be a bare mount point, however long ago it was found empty or older (rule F12). */
  doubt: string | null = null;

  constructor(
    shared: Pick<Shared, 'versions' | 'pace' | 'clock' | 'log'>,
    access: CheckedAccess,
    isCopy: boolean,
  ) {
    this.#shared = shared;
    this.#access = access;
    this.#isCopy = isCopy;
  }

  get losses(): readonly Loss[] {
    return this.#withLacks(this.#catalogue.losses);
  }

  /** Its segments are about to be written again. */
  forgetLog(): void {
    this.#present = null;
  }

  /**
   * Surveys the place. Returns `null` if others keep changing it, so that a loss cannot be told from a pruning. Returns
   * `remounted` if the writer must start again first, because what it has reported is on the disk below the mount.
   */
  async checkWhole(
    stored: Archive,
    reported: Reported,
    signal: AbortSignal,
  ): Promise<WholeCheck | 'remounted' | null> {
    const archive = forReading(stored);
    this.#turn += 1;

    for (let tries = 1; tries <= TRIES_MAX; tries += 1) {
      const opened = await this.#open(archive, reported, signal);
      const isRemounted = opened.isBack && !this.#wasBack;
      this.#wasBack = opened.isBack;
      if (isRemounted) return 'remounted';

      const { catalogue, check } = await this.#survey(archive, opened, reported, signal);

      // What a pruning is deleting may seem to be a hole, so new damage must be seen twice.
      const suspected = [
        ...check.damage,
        ...catalogue.losses.filter(({ lasts }) => !lasts).map(({ problem }) => problem),
      ];
      const isNew = suspected.some((problem) => !this.#suspected.includes(problem));
      this.#suspected = suspected;
      if (isNew && tries === 1) continue;

      if (await this.#save(archive, opened, catalogue, signal)) return check;
    }
    return null;
  }

  /** Compares the version, the newest full backup and the log's end. A writer would hide a loss of these. */
  async checkEnd(stored: Archive, reported: Reported, signal: AbortSignal): Promise<void> {
    const archive = forReading(stored);

    for (let tries = 1; tries <= TRIES_MAX; tries += 1) {
      const opened = await this.#open(archive, reported, signal);
      const entered = withReported(opened.catalogue, reported);

      const fulls = fullsOf(entered, reported).slice(-1);
      const logs = entered.logs.filter(({ epoch }) => epoch === reported.epoch);
      const found = await findLosses(archive, { fulls, logs }, { fulls: new Set() }, signal);

      const losses = withFound(entered.losses, [...opened.setback, ...found]);
      if (await this.#save(archive, opened, { ...entered, losses }, signal)) return;
    }
  }

  /** Says whether the newest full backup and the log after it are all there. Only {@link checkWhole} records a loss. */
  async hasPresent(stored: Archive, reported: Reported, signal: AbortSignal): Promise<boolean> {
    const archive = forReading(stored);
    const [full, present] = [fullsOf(this.#catalogue, reported).at(-1), this.#present];
    if (full === undefined || present?.epoch.document.epoch !== reported.epoch) return false;

    const lost = await findLosses(archive, { fulls: [full], logs: [] }, { fulls: new Set() }, signal);
    const isLogged = await present.leadsTo(
      paced(archive, this.#shared.pace?.rest),
      reported.revision,
      signal,
    );
    return lost.length === 0 && isLogged && archive.store.unread?.size === 0;
  }

  async #open(archive: Archive, { epoch, revision }: Reported, signal: AbortSignal): Promise<Opened> {
    const { clock, log } = this.#shared;

    // First, because another check may raise both meanwhile.
    const known = await this.#recall(archive).catch((error: unknown) => {
      log.warn('cannot read the version of a catalogue from the state', { problem: describeError(error) });
      return null;
    });
    const stored = await readCatalogue(archive, signal);

    const isHidden = stored.damage !== null && isUnread(stored.damage);
    const isOlder = !isHidden && known !== null && stored.catalogue.version < known.version;
    // A copy that is mounted again has lost nothing, and gets what it has missed from the first location.
    const isBack = isOlder && this.#isCopy && wasDisplaced(stored, known);
    const hasGoneBack = isOlder && !isBack;
    const remembered = isOlder
      ? { version: known.version, displaced: isBack ? undefined : known.version }
      : known;
    if (remembered !== null) this.doubt = await findDoubt(this.#access, archive, remembered);

    const problem = `at ${new Date(clock.wallMs()).toISOString()}, ${describeSetback(stored)}`;
    const setback = { object: CATALOGUE_PREFIX, problem, epoch, revision: String(revision), lasts: true };

    // The losses that were known went back with the place, or never got there.
    const own = isOlder ? withoutOutdated(stored.catalogue) : stored.catalogue;
    const carried = hasGoneBack || (!isBack && !this.#isSaved) ? this.losses : [];
    const losses = [
      ...own.losses.filter(({ object }) => carried.every((one) => one.object !== object)),
      ...carried,
    ];

    const catalogue = { ...own, losses };
    return { stored, remembered, catalogue, setback: hasGoneBack ? [setback] : [], isBack };
  }

  #placeOf({ id }: Archive): Place {
    return { ...this.#access, archiveId: id };
  }

  /** Forgets the catalogue of a lost mount once an operator has given that up. */
  async #recall(archive: Archive): Promise<Versions> {
    const { versions } = this.#shared;
    const known = await versions.of(this.#placeOf(archive));
    if (known.displaced === undefined || this.#access.givenUp !== idOfDisplaced(archive, known)) return known;

    const left = { version: known.version };
    await versions.note(this.#placeOf(archive), left);
    return left;
  }

  async #survey(
    archive: Archive,
    opened: Opened,
    reported: Reported,
    signal: AbortSignal,
  ): Promise<{ readonly catalogue: Catalogue; readonly check: WholeCheck }> {
    const nowMs = this.#shared.clock.wallMs();
    const survey = await surveyObjects(archive, signal, this.#olderToList(opened.catalogue));
    const fulls = survey.epochs.flatMap((epoch) => epoch.fulls);
    const surveyed = withReported(
      await withSurveyed(archive, opened.catalogue, survey, reported, signal),
      reported,
    );

    const ends = survey.epochs.flatMap(({ document, log }) =>
      log === null ? [] : [[document.epoch, BigInt(log.lastRevision)] as const],
    );
    const listed = { fulls: new Set(fulls.map(({ name }) => name)), ends: new Map(ends), nowMs };
    const { catalogue: entered, found: absent } = await findUnpassedLosses(archive, surveyed, listed, signal);

    const current = survey.epochs.find(({ document }) => document.epoch === reported.epoch);
    const newest = fullsOf(entered, reported).findLast(({ name }) => listed.fulls.has(name));
    const truncated = await this.#findTruncated(archive, newest, current?.log?.segments ?? 0, signal);
    const reachesPresent =
      current === undefined ? null : truncated.length === 0 && reaches(current, reported);

    const holes = survey.epochs.flatMap((epoch) => lostSegmentsIn(archive, epoch));
    const known = this.#withLacks(entered.losses);
    const found = [...opened.setback, ...absent, ...holes, ...truncated, ...known.filter(isLack)];
    const losses = settleLosses(withFound(known, found), {
      found,
      reachesPresent: reachesPresent === true,
      nowMs,
    });

    const lost = new Set(found.map(({ object }) => object));
    const problems = [
      ...survey.damaged,
      ...survey.epochs.flatMap(problemsOf).filter(({ object }) => !lost.has(object)),
      ...problemsIn(opened.stored, { fulls, pins: survey.retention?.pins ?? [] }),
    ];
    const damage = problems.map(({ problem }) => problem);
    return { catalogue: { ...entered, losses }, check: { survey, damage, reachesPresent } };
  }

  #withLacks(losses: readonly Loss[]): readonly Loss[] {
    const { lacks } = this;
    if (lacks === null) return losses;

    const stays = (loss: Loss): boolean =>
      !isLack(loss) || lacks.some(({ problem }) => problem === loss.problem);
    return withFound(losses.filter(stays), lacks);
  }

  async #findTruncated(
    archive: Archive,
    full: FullEntry | undefined,
    lastSegment: number,
    signal: AbortSignal,
  ): Promise<readonly FoundLoss[]> {
    if (full === undefined) return [];

    const revision = BigInt(full.revision);
    if (this.#present?.epoch.document.epoch !== full.epoch || this.#present.afterRevision !== revision) {
      const epoch = await loadEpoch(archive, full.epoch, signal);
      this.#present = epoch && new PresentLog(epoch, revision);
    }
    if (this.#present === null || lastSegment === 0) return [];

    return await this.#present.findTruncated(paced(archive, this.#shared.pace?.rest), lastSegment, signal);
  }

  /** Returns `false` if the catalogue has changed since it was opened. What was found is then in doubt. */
  async #save(archive: Archive, opened: Opened, next: Catalogue, signal: AbortSignal): Promise<boolean> {
    const { versions, log } = this.#shared;
    const { stored, remembered } = opened;
    const version = Math.max(next.version, remembered?.version ?? 0) + 1;

    let isSaved = stored.number === this.#written && isCurrent(stored, next);
    try {
      if (!isSaved && remembered !== null) {
        const number = await replaceCatalogue(archive, stored, { ...next, version }, signal);
        if (number === null) return false;
        [this.#written, isSaved] = [number, true];

        // Without conditional writes, another writer's file may still replace this one.
        const certain = archive.store.capabilities.isConditional ? version : version - 1;
        await versions.note(this.#placeOf(archive), { version: certain, displaced: remembered.displaced });
      }
    } catch (error) {
      signal.throwIfAborted();
      log.warn('failed to update a catalogue', {
        place: this.#access.location,
        problem: describeError(error),
      });
    }

    [this.#catalogue, this.#isSaved] = [next, isSaved];
    return true;
  }

  /** Returns the revisions at the known losses, and that of the full backup whose turn it is. */
  #olderToList({ fulls, losses }: Catalogue): readonly bigint[] {
    const due = fulls.length === 0 ? [] : fulls.slice(-1 - (this.#turn % fulls.length)).slice(0, 1);
    return [...losses.slice(-HOLES_LISTED_MAX), ...due].map(({ revision }) => BigInt(revision));
  }
}

const fullsOf = ({ fulls }: Catalogue, { epoch }: Reported): readonly FullEntry[] =>
  fulls.filter((full) => full.epoch === epoch);

/** A writer reports a full backup's revision before its log has come so far. Anything later is in the log. */
function withReported(catalogue: Catalogue, reported: Reported): Catalogue {
  const full = fullsOf(catalogue, reported).at(-1);
  const log = catalogue.logs.find(({ epoch }) => epoch === reported.epoch);
  if (full === undefined || log === undefined || reported.revision <= BigInt(full.revision)) return catalogue;

  return withLog(catalogue, { ...log, lastRevision: String(reported.revision) });
}

async function withSurveyed(
  archive: Archive,
  catalogue: Catalogue,
  { epochs, retention }: ArchiveSurvey,
  reported: Reported,
  signal: AbortSignal,
): Promise<Catalogue> {
  let next = withFulls(catalogue, epochs.flatMap(({ fulls }) => fulls).map(entryOf));

  for (const { document, log } of epochs) {
    if (log === null) continue;
    const { epoch } = document;
    const known = catalogue.logs.find((entry) => entry.epoch === epoch);
    const firstSegment = known?.firstSegment ?? (await segmentFrom(archive, { document }, 1, signal));

    // A reader also sees what is not yet durable, and a crash may take that back.
    const isAhead = epoch === reported.epoch && BigInt(log.lastRevision) > reported.revision;
    const lastRevision = isAhead ? String(reported.revision) : log.lastRevision;
    if (firstSegment !== null) next = withLog(next, { epoch, firstSegment, lastRevision });
  }

  if (retention === undefined) return next;
  return { ...next, keepsOld: isThinning(retention.thinning) || retention.pins.length > 0 };
}

/** A log that has lost its newest segments looks intact, so the writer's own count must be reached too. */
function reaches({ log, restorable }: EpochSurvey, reported: Reported): boolean {
  const end = laterOf(BigInt(log?.lastRevision ?? 0), reported.revision);
  return restorable.some(({ to }) => BigInt(to) >= end);
}

/** The segments in a hole are entered with the range around them. */
function lostSegmentsIn(
  { store }: Archive,
  { document: { epoch }, holes }: EpochSurvey,
): readonly FoundLoss[] {
  return holes
    .filter(({ object }) => whyUnread(store, object) === undefined)
    .slice(-HOLES_LISTED_MAX)
    .map(({ object, problem, afterRevision }) => ({
      object,
      problem,
      epoch,
      revision: afterRevision,
      lasts: false,
    }));
}

function problemsOf({ document, damaged, holes }: EpochSurvey): ArchiveSurvey['damaged'] {
  return [
    ...damaged.map(({ name, problem }) => ({ object: fullKey(document.epoch, name), problem })),
    ...holes,
  ];
}
