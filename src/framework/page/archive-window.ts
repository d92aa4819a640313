import { type ArchiveSurvey, surveyArchive } from '../../backup/upkeep/survey.ts';
import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import type { Archiving } from '../archiving/archiving.ts';

/** What `etcd-mesos backup list` would have shown at `atMs`, or why the archive could not be read. */
export type ArchiveWindow = { readonly atMs: number } & (
  | { readonly survey: ArchiveSurvey }
  | { readonly problem: string }
);

export function damageIn(window: ArchiveWindow | null): readonly string[] {
  if (window === null || 'problem' in window) return [];
  const { damaged, epochs } = window.survey;
  return [...damaged, ...epochs.flatMap((epoch) => epoch.damaged)].map(({ problem }) => problem);
}

/** Anyone may open the page, so the archive is read this rarely, unless its backups or gaps have changed. */
const FRESH_MS = 60_000;
const SURVEY_MS = 60_000;
/** How long a request waits for a survey. A later request gets the result of a slower one. */
const WAIT_MS = 500;

/** @returns a function that resolves with `null` while nothing is known. It never rejects. */
export function createArchiveWindow(
  archiving: Pick<Archiving, 'open' | 'view'>,
  clock: Clock,
): () => Promise<ArchiveWindow | null> {
  const never = new AbortController().signal;
  let known: ArchiveWindow | null = null;
  let asked = { version: '', atMs: Number.NEGATIVE_INFINITY };
  let reading: Promise<void> | null = null;

  const read = async (): Promise<void> => {
    const atMs = clock.wallMs();
    try {
      known = await withDeadline(clock, SURVEY_MS, never, async (signal) => {
        const archive = await archiving.open(signal);
        return archive && { atMs, survey: await surveyArchive(archive, signal) };
      });
    } catch (error) {
      known = { atMs, problem: describeError(error) };
    }
    reading = null;
  };

  return async () => {
    const view = archiving.view();
    if (view?.id == null) return known;
    const version = JSON.stringify([view.id, view.lastFull?.name, view.gaps.at(-1)]);
    if (reading === null && (version !== asked.version || clock.monotonicMs() - asked.atMs >= FRESH_MS)) {
      asked = { version, atMs: clock.monotonicMs() };
      const begun = read();
      reading = begun;
      await withDeadline(clock, WAIT_MS, never, () => begun).catch(() => undefined);
    }
    return known;
  };
}
