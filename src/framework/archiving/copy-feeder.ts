import type { Archiver } from '../../backup/archiver/archiver.ts';
import { laterOf } from '../../backup/backend/revision-key.ts';
import { WRITER_PREFIX } from '../../backup/copy/copied-log.ts';
import { openCopyAlone } from '../../backup/copy/open-copy.ts';
import { ArchiveError } from '../../backup/errors.ts';
import { revisionOf } from '../../backup/log/full.ts';
import { orAborted } from '../../base/deadline.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { assertNewestEpoch, beginOwnEpoch, type OpenedArchive, writtenBy } from './archive-opening.ts';
import { type CopyOptions, type CopyProgress, KEY_HINT } from './copy-follower.ts';
import { endOf, startOwnArchiver } from './own-archiver.ts';

/** Archives one epoch from the members straight into the copy, while the archive takes nothing. */
export class CopyFeeder {
  readonly record: ClusterRecord;
  /** Present while it runs. */
  archiver: Archiver | undefined;
  readonly #options: CopyOptions;
  #progress: CopyProgress;
  #fence: ArchiveError | null = null;

  /** @param before what is known of the record's epoch in the copy */
  constructor(options: CopyOptions, record: ClusterRecord, before: CopyProgress) {
    this.#options = options;
    this.record = record;
    this.#progress = { ...before, epoch: record.epoch.number, state: 'starting', problem: null };
  }

  progress(): CopyProgress {
    const numbers = this.archiver?.status();
    if (numbers === undefined || numbers.state === 'starting')
      return { ...this.#progress, state: 'starting' };
    const { state, problem, lastFull, fullWanted, archivedRevision } = numbers;
    // While a full backup is wanted, the log may not follow from the last one.
    const reached = fullWanted === null ? archivedRevision : this.#progress.revision;
    const revision = lastFull === null ? 0n : laterOf(reached, revisionOf(lastFull));
    const { epoch } = this.#progress;
    this.#progress = {
      epoch,
      state: state === 'away' ? state : 'following',
      problem,
      revision,
      lastFull,
      tests: numbers,
    };
    return this.#progress;
  }

  /** Feeds until `signal` aborts. May be called again after a failure, but never takes the log back from another writer. */
  async run(signal: AbortSignal): Promise<void> {
    if (this.#fence !== null) throw this.#fence;
    const { access, own, clock, ids, report, firstFullTaker } = this.#options;
    const opened = await orAborted(signal, this.#open(signal));
    const archiver = startOwnArchiver(
      opened,
      {
        ...this.#options,
        // The spool belongs to the archive, which catches up from it.
        access: { ...access, ...own, openSpool: () => Promise.resolve(null) },
        writer: WRITER_PREFIX + ids.uuid(),
        onFirstFull: firstFullTaker(),
        headStart: undefined,
      },
      signal,
    );
    this.archiver = archiver;
    report(`new revisions go straight to the copy ${own.place}`, 'the archive takes no writes');
    try {
      await endOf(archiver, clock, signal);
    } catch (error) {
      if (!(error instanceof ArchiveError && error.code === 'fenced') || archiver.flush() === null)
        throw error;
      this.#fence = new ArchiveError('other-owner', `another writer has taken over ${own.place}`, {
        hint: 'Stop the other scheduler or copier, and restart this scheduler.',
      });
      throw this.#fence;
    } finally {
      this.archiver = undefined;
    }
  }

  /** Rejects unless the copy's archive ID, newest epoch and cluster ID fit the record. */
  async #open(signal: AbortSignal): Promise<OpenedArchive> {
    const { access, own, place, clock } = this.#options;
    const { record } = this;
    const id = record.archive?.id ?? (await place.open(signal))?.id;
    if (id === undefined || id === access.givenUp)
      throw new ArchiveError('missing', 'the archive must be created first');
    const identity = {
      id,
      owner: record.cluster,
      createdAtMs: clock.wallMs(),
      generation: record.generation,
    };
    const archive = await openCopyAlone(
      identity,
      { store: await own.open(signal), keyHint: KEY_HINT, forNew: this.#options.formats.forNew },
      signal,
    );
    await assertNewestEpoch(archive, record, signal);
    const epoch = await beginOwnEpoch(archive, record, clock, signal);
    // The writers of a copy count their own generations.
    return {
      archive,
      epoch,
      record: { ...record, generation: (await writtenBy(archive, record, signal)) + 1 },
    };
  }
}
