import type { ArchiverLimits, ArchiverOptions } from '../../backup/archiver/archiver.ts';
import type { SpoolStorage } from '../../backup/archiver/spool.ts';
import type { ArchiveFormat } from '../../backup/format/documents.ts';
import type { Archive } from '../../backup/log/archive.ts';
import type { ArchiveStore } from '../../backup/store/store-port.ts';
import type { ArchiveVerification } from '../../backup/upkeep/scheduled-verification.ts';
import type { Schedule } from '../../protocol/options/schedule.ts';

export interface ArchiveAccess {
  /** The archive location for use in messages. It contains no credentials. */
  readonly place: string;
  /** The archive ID from `--archive-given-up`, or `null`. That archive is permanently lost and may be replaced. */
  readonly givenUp: string | null;
  /** The format from `--archive-format`. If absent, a new archive gets the newest one, and another keeps its own. */
  readonly format?: ArchiveFormat | undefined;
  /**
   * Opens the archive store for writing, or rejects with an `ArchiveStoreError`. Safe to call repeatedly.
   * @param options.mayBeReadOnly accept a store that can only be read, for example because its disk is full
   */
  open(signal: AbortSignal, options?: { readonly mayBeReadOnly: boolean }): Promise<ArchiveStore>;
  /** Connects to a member's client port. */
  readonly connect: ArchiverOptions['connect'];
  /**
   * Opens the spool, which buffers data while the store is unavailable. Resolves with `null` if data is buffered only
   * in memory. Rejects with an `ArchiveStoreError`.
   */
  readonly openSpool: () => Promise<SpoolStorage | null>;
  /** If so, the next scheduler will not find the spool. */
  readonly isSpoolInSandbox?: boolean;
  readonly limits: Partial<ArchiverLimits>;
  /** The full backup schedule. If `null`, full backups are taken only when needed or requested. */
  readonly fullSchedule: Schedule | null;
  /** Removes the backups that are old at `confirmedMs`. If `null`, all backups are kept. */
  readonly retain: ((archive: Archive, confirmedMs: number, signal: AbortSignal) => Promise<void>) | null;
  /** Verifies a new full backup. */
  readonly testRestore: ArchiverOptions['testRestore'];
  /** Test-restores the archive and checks the data against the recorded hashes. `null` disables verification. */
  readonly verification: {
    /** If `null`, verification runs only on request. */
    readonly schedule: Schedule | null;
    readonly run: (archive: Archive, signal: AbortSignal) => Promise<ArchiveVerification>;
  } | null;
  readonly copy?: CopyAccess | undefined;
}

/** The place of `--archive-copy`. Reads of its stores have a timeout. */
export interface CopyAccess {
  readonly place: string;
  open(signal: AbortSignal): Promise<ArchiveStore>;
  openToRead(signal: AbortSignal): Promise<ArchiveStore>;
  /** Opens the first archive for reading, with connections that the archiver does not need. */
  openFirst(signal: AbortSignal): Promise<ArchiveStore>;
  readonly retain: NonNullable<ArchiveAccess['retain']>;
  readonly verification: NonNullable<ArchiveAccess['verification']>;
}
