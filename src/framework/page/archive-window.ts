import { laterOf } from '../../backup/backend/revision-key.ts';
import { type ArchiveSurvey, surveyArchive } from '../../backup/upkeep/survey.ts';
import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import type { PublishedArchive } from '../../protocol/api/archive-view.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import type { Archiving } from '../archiving/archiving.ts';

/** What `etcd-mesos backup list` would have shown at `atMs`, or why the archive could not be read. */
export type ArchiveWindow = { readonly atMs: number } & (
  | {
      readonly survey: ArchiveSurvey;
      /** What the archiver had stored when the survey began. */
      readonly before: Pick<PublishedArchive, 'archivedRevision' | 'lastFull'>;
    }
  | { readonly problem: string }
);

export function damageIn(window: ArchiveWindow | null): readonly string[] {
  if (window === null || 'problem' in window) return [];
  const { damaged, epochs } = window.survey;
  return [...damaged, ...epochs.flatMap((epoch) => epoch.damaged)].map(({ problem }) => problem);
}

/**
 * Whether the archive could restore the newest revision of the current epoch. `null` if the survey cannot tell, because
 * the epoch had no full backup then, or because a later one may have closed the gap.
 */
export function reachesPresent(
  window: ArchiveWindow | null,
  { archive, epoch }: PublishedView,
): boolean | null {
  if (window === null || 'problem' in window) return null;
  const found = window.survey.epochs.find(({ document }) => document.epoch === epoch?.number);
  if (found === undefined) return null;
  // A log that has lost its newest segments looks intact, so the archiver's own count must be reached too.
  const end = laterOf(BigInt(found.log?.lastRevision ?? 0), BigInt(window.before.archivedRevision));
  if (found.restorable.some(({ to }) => BigInt(to) >= end)) return true;
  const { lastFull } = window.before;
  return lastFull !== null && lastFull.name === archive?.lastFull?.name ? false : null;
}

/** Anyone may open the page, so the archive is left alone for this long after a survey. */
const FRESH_MS = 60_000;
/** The same, if its backups or gaps have changed, or if the archiver has stopped following. */
const PAUSE_MS = 5_000;
const SURVEY_MS = 60_000;
/**
 * A survey that fails after this long may have abandoned a read. On a mount that hangs, each such read blocks one of
 * the few threads that the state store needs too. So no other survey starts until the archiver has stored something.
 */
const HUNG_MS = 10_000;
/** Requests wait for a survey until it is this old. A later request gets the result of a slower one. */
const WAIT_MS = 3_000;

const versionOf = ({ id, lastFull, gaps, state, archivedRevision }: PublishedArchive): string =>
  JSON.stringify([id, lastFull?.name, gaps.at(-1), state === 'following' || archivedRevision]);
const progressOf = (view: PublishedArchive | null): string =>
  JSON.stringify([view?.archivedRevision, view?.lastFull?.name]);

/** @returns a function that resolves with `null` while nothing is known. It never rejects. */
export function createArchiveWindow(
  archiving: Pick<Archiving, 'open' | 'view'>,
  clock: Clock,
): () => Promise<ArchiveWindow | null> {
  const never = new AbortController().signal;
  let known: ArchiveWindow | null = null;
  let last = { version: '', endedAtMs: Number.NEGATIVE_INFINITY };
  let hungAt: string | null = null;
  let isReading = false;
  let waiting = Promise.resolve();

  const read = async (before: PublishedArchive): Promise<void> => {
    const [atMs, startedAtMs] = [clock.wallMs(), clock.monotonicMs()];
    [isReading, hungAt] = [true, null];
    try {
      known = await withDeadline(clock, SURVEY_MS, never, async (signal) => {
        const archive = await archiving.open(signal);
        return archive && { atMs, before, survey: await surveyArchive(archive, signal) };
      });
    } catch (error) {
      known = { atMs, problem: describeError(error) };
      if (clock.monotonicMs() - startedAtMs >= HUNG_MS) hungAt = progressOf(archiving.view());
    }
    last = { version: versionOf(before), endedAtMs: clock.monotonicMs() };
    isReading = false;
  };

  return async () => {
    const view = archiving.view();
    if (view?.id == null || progressOf(view) === hungAt) return known;
    const pauseMs = versionOf(view) === last.version ? FRESH_MS : PAUSE_MS;
    if (!isReading && clock.monotonicMs() - last.endedAtMs >= pauseMs)
      waiting = withDeadline(clock, WAIT_MS, never, () => read(view)).catch(() => undefined);
    await waiting;
    return known;
  };
}
