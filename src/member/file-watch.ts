import type { Clock, Logger } from '../base/ports.ts';
import type { EtcdVersion } from '../protocol/etcd-versions.ts';
import type { DataFiles } from './volume.ts';

/* etcd goes on serving from the files that it has open, although without their names it can never start again (rule E11). */

export interface FileLoss {
  readonly message: string;
  /** Whether etcd could still start, on a log that lacks entries which it has acknowledged (invariant S4). */
  readonly isLogCut?: true;
}

export interface FileWatchOptions {
  readonly clock: Clock;
  readonly log: Logger;
  readonly etcdVersion: EtcdVersion;
  readonly listFiles: () => Promise<DataFiles>;
  readonly onChange: () => void;
}

const EVERY_MS = 1_000;
/** Later versions write no `.snap` files, so nothing shows which segments they still need. */
const LAST_MINOR_WITH_SNAP_FILES = 7;

/** @param before what was listed when the same process last had all its files */
export function findFileLoss(files: DataFiles, before: DataFiles | null, minor: number): FileLoss | null {
  const { missing, segments, snapshotIndex } = files;
  const [first, last] = [segments[0], segments.at(-1)];
  if (first === undefined || last === undefined) return { message: 'its WAL is gone' };

  const written = before?.segments.at(-1);
  if (written !== undefined) {
    const same = segments.find(({ name }) => name === written.name);
    if (same === undefined ? last.sequence <= written.sequence : same.inode !== written.inode)
      return { message: 'the end of its WAL is gone', isLogCut: true };
  }

  // etcd reads its log from the newest snapshot on, and deletes earlier segments itself.
  const lacksStart = first.sequence > 0 && first.firstIndex > snapshotIndex;
  const needed = segments.slice(
    Math.max(
      0,
      segments.findLastIndex((one) => one.firstIndex <= snapshotIndex),
    ),
  );
  const hasGap = needed.some(({ sequence }, at) => sequence !== last.sequence - (needed.length - 1 - at));
  if (snapshotIndex < (before?.snapshotIndex ?? 0)) return { message: 'its newest .snap file is gone' };
  if (hasGap || (lacksStart && minor <= LAST_MINOR_WITH_SNAP_FILES))
    return { message: 'a part of its WAL is gone' };

  return missing.length === 0 ? null : { message: `its file ${missing[0]} is gone` };
}

/** Watches the files of one member's data. */
export class FileWatch {
  readonly #options: FileWatchOptions;
  #whole: DataFiles | null = null;
  /** The results of the last two looks. One alone may have met a file that etcd was just renaming. */
  #losses: readonly (FileLoss | null)[] = [];
  #dueAtMs = Number.NEGATIVE_INFINITY;
  /** A look that an earlier process has begun says nothing about this one. */
  #run = 0;

  constructor(options: FileWatchOptions) {
    this.#options = options;
  }

  /** What is gone. It outlasts etcd's end, until another process has served with all its files. */
  get loss(): string | undefined {
    const [earlier, latest] = this.#losses;
    return earlier && latest ? latest.message : undefined;
  }

  /** Call when etcd starts, which may repair its files. */
  noteStart(): void {
    this.#run += 1;
    this.#whole = null;
  }

  /** Call when the member gets other data. */
  forget(): void {
    this.noteStart();
    this.#losses = [];
  }

  /** Call whenever etcd has answered, by when it has created its files. A look that hangs or fails proves nothing. */
  noteServing(): void {
    const { clock } = this.#options;
    if (clock.monotonicMs() < this.#dueAtMs) return;

    this.#dueAtMs = Number.POSITIVE_INFINITY;
    const done = (): void => {
      this.#dueAtMs = clock.monotonicMs() + EVERY_MS;
    };
    this.#look().then(done, done);
  }

  /** Call once etcd has ended. Never rejects. */
  async findCutLog(): Promise<string | null> {
    const { listFiles, etcdVersion } = this.#options;
    const files = await listFiles().catch(() => null);
    const loss = files && findFileLoss(files, this.#whole, etcdVersion.minor);
    return loss?.isLogCut === true ? loss.message : null;
  }

  async #look(): Promise<void> {
    const { listFiles, etcdVersion, log, onChange } = this.#options;
    const run = this.#run;
    const files = await listFiles();
    if (run !== this.#run) return;

    const before = this.loss;
    const loss = findFileLoss(files, this.#whole, etcdVersion.minor);
    if (loss === null) this.#whole = files;
    this.#losses = [...this.#losses.slice(-1), loss];
    if (this.loss === before) return;

    if (this.loss === undefined) log.info('files are back');
    else log.error('files lost', { problem: this.loss });
    onChange();
  }
}
