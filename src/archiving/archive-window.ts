import { laterOf } from '../backup/backend/revision-key.ts';
import { revisionOf } from '../backup/log/full.ts';
import { type ArchiveSurvey, surveyArchive } from '../backup/upkeep/survey.ts';
import { withDeadline } from '../base/deadline.ts';
import { DAY_MS } from '../base/duration.ts';
import { describeError } from '../base/errors.ts';
import { isInUse, type PublishedArchive } from '../protocol/api/archive-view.ts';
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

function damageIn(window: ArchiveWindow | null): readonly string[] {
  if (window === null || 'problem' in window) return [];
  const { damaged, epochs } = window.survey;
  return [...damaged, ...epochs.flatMap((epoch) => [...epoch.damaged, ...epoch.holes])].map(
    ({ problem }) => problem,
  );
}

const epochsOf = (window: ArchiveWindow | null): ArchiveSurvey['epochs'] =>
  window === null || 'problem' in window ? [] : window.survey.epochs;

/** Of a log that is too long to be listed whole: the known holes, and the stretch after each full backup in turn. */
function olderToList(window: ArchiveWindow | null, turn: number): readonly bigint[] {
  const fulls = epochsOf(window).flatMap((epoch) => epoch.fulls.filter(({ isThinned }) => !isThinned));
  const holes = epochsOf(window)
    .flatMap((epoch) => epoch.holes)
    .slice(0, DAMAGE_SHOWN_MAX);
  const full = fulls.at(-1 - (turn % fulls.length));
  return [...holes.map(({ afterRevision }) => BigInt(afterRevision)), ...(full ? [revisionOf(full)] : [])];
}

/**
 * Whether the archive could restore the newest revision of the current epoch. `null` if the survey cannot tell, because
 * the epoch had no full backup then, or because a later one may have closed the gap.
 */
function reachesPresent(window: ArchiveWindow, archive: Progress, epoch: number): boolean | null {
  if ('problem' in window) return null;
  const found = window.survey.epochs.find(({ document }) => document.epoch === epoch);
  if (found === undefined) return null;
  // A log that has lost its newest segments looks intact, so the archiver's own count must be reached too.
  const end = laterOf(BigInt(found.log?.lastRevision ?? 0), BigInt(window.before.archivedRevision));
  if (found.restorable.some(({ to }) => BigInt(to) >= end)) return true;
  const { lastFull } = window.before;
  return lastFull !== null && lastFull.name === archive.lastFull?.name ? false : null;
}

/** Says if the end of the log is gone. Pruning never removes that, and a gap does not explain it. */
function lossIn(window: ArchiveWindow, archive: Progress, epoch: number): string | null {
  if ('problem' in window || reachesPresent(window, archive, epoch) !== false) return null;

  const found = window.survey.epochs.find(({ document }) => document.epoch === epoch);
  const { archivedRevision } = window.before;
  const isShort = BigInt(found?.log?.lastRevision ?? 0) < BigInt(archivedRevision);
  return isShort ? `the log no longer reached revision ${archivedRevision}` : null;
}

/** Surveys a place while the scheduler runs, for the status and the page. */
export interface PlaceWatch {
  /** Starts a survey if one is due. */
  tick(): void;
  /** Surveys sooner, for somebody who is looking. Resolves with `null` while nothing is known, and never rejects. */
  window(): Promise<ArchiveWindow | null>;
  /** Reports for a day that the place has lost something. Once that is mended, no survey would show it. */
  noteLoss(problem: string): void;
  published(): Exclude<PublishedArchive['lastSurvey'], undefined>;
}

/** The archive is left alone for this long after a survey. Anyone may open the page. */
const FRESH_MS = 60_000;
const FRESH_MS_MAX = 3_600_000;
/** A large archive takes many requests, so the pause is also this many times as long as the survey was. */
const PAUSE_FACTOR = { asked: 10, unasked: 200 };
/** Listings of a bucket cost money. While all is well, the pause is this share of the time that it has been watched. */
const BILLED_PAUSE_SHARE = 1 / 4;
/** The pause if the archive's backups or gaps have changed. */
const PAUSE_MS = 5_000;
const SURVEY_MS = 10 * 60_000;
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

export function watchPlace(
  kept: Pick<KeptPlace, 'progress'> & {
    readonly place: Pick<KeptPlace['place'], 'open'>;
    readonly shared: Pick<Shared, 'passes' | 'clock' | 'ended'>;
  },
): PlaceWatch {
  const { passes, clock, ended } = kept.shared;
  let turn = 0;
  const bornAtMs = clock.monotonicMs();
  let isBilled = false;
  let known: ArchiveWindow | null = null;
  let damage: readonly string[] = [];
  let last = { version: '', endedAtMs: Number.NEGATIVE_INFINITY, tookMs: 0 };
  let hungAt: string | null = null;
  let isReading = false;
  /** The archive has been out of use since the last survey began, so its failure says nothing about the present. */
  let wasAway = false;
  let waiting = Promise.resolve();
  let loss: { readonly text: string; readonly atMs: number } | null = null;

  const noteLoss = (problem: string): void => {
    loss = { text: `at ${new Date(clock.wallMs()).toISOString()}, ${problem}`, atMs: clock.monotonicMs() };
  };
  const shownDamage = (): string[] => {
    if (damage.length > 0) return damage.slice(0, DAMAGE_SHOWN_MAX);
    return loss !== null && clock.monotonicMs() - loss.atMs < DAY_MS ? [loss.text] : [];
  };

  const read = async (before: Progress): Promise<void> => {
    const [atMs, startedAtMs] = [clock.wallMs(), clock.monotonicMs()];
    const within = passes.calm.aborted ? ended : AbortSignal.any([ended, passes.calm]);
    const older = olderToList(known, turn);
    turn += 1;
    const look = async (): Promise<ArchiveWindow | null> =>
      await withDeadline(clock, SURVEY_MS, within, async (signal) => {
        const archive = await kept.place.open(signal);
        isBilled = archive?.store.capabilities.isBilled === true;
        return archive && { atMs, before, survey: await surveyArchive(archive, signal, older) };
      });
    let tookMs = 0;
    [isReading, wasAway, hungAt] = [true, false, null];
    try {
      const first = await look();
      const suspected = damageIn(first);
      // What is pruned during a survey seems to be missing, so new damage must be seen twice.
      known = suspected.every((one) => damage.includes(one)) ? first : await look();
      damage = damageIn(known).filter((one) => suspected.includes(one));
      tookMs = clock.monotonicMs() - startedAtMs;

      // Damage that a survey can see is reported for as long as it lasts, and no longer.
      const lost =
        known && damage.length === 0 ? lossIn(known, kept.progress(), passes.newest?.epoch ?? 0) : null;
      if (lost !== null) noteLoss(lost);
    } catch (error) {
      isReading = false;
      if (within.aborted) return;
      known = { atMs, problem: describeError(error) };
      if (clock.monotonicMs() - startedAtMs >= HUNG_MS) hungAt = progressOf(kept.progress());
    }
    last = { version: versionOf(before), endedAtMs: clock.monotonicMs(), tookMs };
    isReading = false;
  };
  const isDue = (view: Progress, factor: number, pauseMs = 0): boolean => {
    if (view.id === null || isReading || progressOf(view) === hungAt) return false;
    const freshMs = Math.min(Math.max(FRESH_MS, pauseMs, factor * last.tookMs), FRESH_MS_MAX);
    const hasChanged = versionOf(view) !== last.version || (wasAway && isInUse(view));
    return clock.monotonicMs() - last.endedAtMs >= (hasChanged ? PAUSE_MS : freshMs);
  };
  const start = (view: Progress): void => {
    waiting = withDeadline(clock, WAIT_MS, ended, () => read(view)).catch(() => undefined);
  };

  return {
    tick: () => {
      const view = kept.progress();
      const isSound = known !== null && !('problem' in known) && damage.length === 0;
      const pauseMs = isBilled && isSound ? (clock.monotonicMs() - bornAtMs) * BILLED_PAUSE_SHARE : 0;
      if (!isInUse(view)) wasAway = true;
      else if (!passes.calm.aborted && view.lastFull !== null && isDue(view, PAUSE_FACTOR.unasked, pauseMs))
        start(view);
    },
    window: async () => {
      const view = kept.progress();
      // In an outage, the page gets the last survey, if there is one.
      const isWelcome = !passes.calm.aborted || known === null || 'problem' in known;
      if (isWelcome && isDue(view, PAUSE_FACTOR.asked)) start(view);
      await waiting;
      return known;
    },
    noteLoss,
    published: () =>
      known && {
        atMs: known.atMs,
        problem: 'problem' in known && !wasAway ? known.problem : null,
        damage: shownDamage(),
        reachesPresent: reachesPresent(known, kept.progress(), passes.newest?.epoch ?? 0),
        ...(epochsOf(known).some(({ listedFrom }) => listedFrom !== undefined) && { isPartial: true }),
      },
  };
}
