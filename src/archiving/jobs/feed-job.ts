import type { Archiver } from '../../backup/archiver/archiver.ts';
import { laterOf } from '../../backup/backend/revision-key.ts';
import { WRITER_PREFIX } from '../../backup/copy/copied-log.ts';
import { assertFeedContinues } from '../../backup/copy/feed-check.ts';
import { ArchiveError } from '../../backup/errors.ts';
import { revisionOf } from '../../backup/log/full.ts';
import { orAborted } from '../../base/deadline.ts';
import type { CopyProgress, SecondLocation, SecondWriter } from '../second-location.ts';
import { endOf, startArchiverIn } from './archivers.ts';

/** Writes one epoch from a member straight into the second location, while the first takes nothing. */
export class FeedJob implements SecondWriter {
  readonly pause = { firstMs: 1_000, msMax: 30_000 };
  archiver: Archiver | undefined;
  readonly #second: SecondLocation;
  readonly #epoch: number | undefined;
  /** Once it is set, no turn takes the log back from the other writer. */
  #fence: ArchiveError | null = null;

  constructor(second: SecondLocation) {
    this.#second = second;
    this.#epoch = second.shared.passes.newest?.epoch;
  }

  async run(signal: AbortSignal): Promise<void> {
    if (this.#fence !== null) throw this.#fence;

    const second = this.#second;
    const { access, passes, openCopy, clock, ids, report } = second.shared;
    const { location } = second.place.access;
    await orAborted(signal, second.prepare(signal));
    const opened = await orAborted(signal, openCopy(second.place, signal));
    const cluster = { members: passes.members, connect: access.connect, clock };
    await orAborted(signal, assertFeedContinues({ ...opened, ...cluster }, signal));
    const archive = await second.admit(opened.archive, signal);

    // The spool belongs to the first location, which catches up from it.
    const own = { writer: WRITER_PREFIX + ids.uuid(), spool: null };
    const archiver = startArchiverIn(second, { ...opened, archive }, own, signal);
    this.archiver = archiver;
    report(
      `new revisions go straight to the second backup location ${location}`,
      'the archive takes no writes',
    );

    try {
      await endOf(archiver, clock, signal);
    } catch (error) {
      if (!(error instanceof ArchiveError && error.code === 'fenced') || archiver.flush() === null)
        throw error;

      this.#fence = new ArchiveError('other-owner', `another writer has taken over ${location}`, {
        hint: 'Stop the other writer, and restart this one.',
      });
      throw this.#fence;
    } finally {
      this.archiver = undefined;
    }
  }

  onFailure(error: unknown): 'failing' {
    this.#second.noteFailure(error);
    return 'failing';
  }

  progress(known: CopyProgress): CopyProgress {
    const numbers = this.archiver?.status();
    const epoch = this.#epoch;
    if (numbers === undefined || numbers.state === 'starting')
      return { ...known, epoch, state: 'starting', problem: null };

    const { state, problem, lastFull, fullWanted, archivedRevision } = numbers;
    // While a full backup is wanted, the log may not follow from the last one.
    const reached = fullWanted === null ? archivedRevision : known.revision;
    const revision = lastFull === null ? 0n : laterOf(reached, revisionOf(lastFull));
    return {
      epoch,
      state: state === 'away' ? state : 'following',
      problem,
      revision,
      lastFull,
      tests: numbers,
    };
  }
}
