import type { ArchiverLimits } from '../backup/archiver/archiver-limits.ts';
import type { ArchiverSource } from '../backup/archiver/archiver-options.ts';
import type { EndCheckAccess } from '../backup/archiver/end-check.ts';
import type { SpoolStorage } from '../backup/archiver/spool.ts';
import type { IndexRules } from '../backup/key-index/index-draft.ts';
import type { Archive } from '../backup/log/archive.ts';
import type { UpkeepPolicy } from '../backup/pass/upkeep-state.ts';
import type { WorkDirectory } from '../backup/restore/work-directory.ts';
import type { ArchiveStore } from '../backup/store/store-port.ts';
import type { Rest } from '../backup/upkeep/pace.ts';
import type { ArchiveVerification } from '../backup/upkeep/scheduled-verification.ts';
import type { AskedRetention } from '../backup/upkeep/stored-rule.ts';
import type { Schedule } from '../protocol/options/schedule.ts';

/** The way to the archive, or to its copy. */
export interface PlaceAccess {
  /** The path or URL, without credentials. The record and the API call it `place`. */
  readonly location: string;
  /** Equal URLs on different servers are different locations. Absent for a directory, and for the default server. */
  readonly server?: string | undefined;
  /** Set if the other location has the same URL. */
  readonly sharesUrl?: boolean;
  /** Set for a second location that would be plain, although nobody has chosen that (rule D1). */
  readonly isKeyUnchosen?: boolean;
  /** Given for a second location that is a directory. Hangs while its mount does. */
  readonly isOnOwnDisk?: (() => Promise<boolean>) | undefined;
  /** `--archive-given-up` */
  readonly givenUp?: string | null;
  /** Name the options and files that give this place's key, and the access to its storage. */
  readonly settings?: { readonly key: string; readonly storage: string };
  /**
   * Opens the archive store for writing, or rejects with an `ArchiveStoreError`. Safe to call repeatedly.
   * @param options.mayBeReadOnly accept a store that can only be read, for example because its disk is full
   * @param options.mustSuit but not one that could never hold an archive, because no cluster depends on it yet
   */
  open(
    signal: AbortSignal,
    options?: { readonly mayBeReadOnly: boolean; readonly mustSuit?: boolean },
  ): Promise<ArchiveStore>;
  /** Given if `open` changes the place, for example to test it, or has connections that the archiver needs. */
  readonly openToRead?: (signal: AbortSignal) => Promise<ArchiveStore>;
  readonly limits: Partial<ArchiverLimits>;
  /** Removes the backups that are old at `confirmedMs`. If `null`, all backups are kept. */
  readonly retain: ((archive: Archive, confirmedMs: number, signal: AbortSignal) => Promise<void>) | null;
  /** What the options say to keep. It is stored in the place, for every later pruning. */
  readonly policy?: AskedRetention;
  /** Without it, an index is neither made nor pruned. With `null` it is only pruned. */
  readonly indexRules?: IndexRules | null;
  /** Verifies a new full backup. */
  readonly testRestore: UpkeepPolicy['testRestore'];
  /** Lends a work directory with room for one file of this size, or rejects if the disk lacks it. */
  readonly withScratch?: <T>(sizeBytes: number, use: (work: WorkDirectory) => Promise<T>) => Promise<T>;
  /** Test-restores the archive and checks the data against the recorded hashes. `null` disables verification. */
  readonly verification: {
    /** If `null`, verification runs only on request. */
    readonly schedule: Schedule | null;
    readonly run: (archive: Archive, signal: AbortSignal, rest?: Rest) => Promise<ArchiveVerification>;
    /** Tests the thinned and pinned backups whose turn it is. */
    readonly runOld?: (archive: Archive, signal: AbortSignal, rest?: Rest) => Promise<void>;
  } | null;
}

export interface ArchiveAccess extends PlaceAccess {
  /** `--restore-with-new-ca` */
  readonly restoresWithNewCa?: boolean;
  /** `--take-over-epoch` */
  readonly takesOverEpoch?: number | null;
  /** With `--rehearse-into`, this is that directory, and these are the real places, which are only ever read. */
  readonly rehearsed?: ArchiveAccess;
  /** The archive ID from `--archive-given-up`, or `null`. That archive is permanently lost and may be replaced. */
  readonly givenUp: string | null;
  /** Set if routine work yields to clients. */
  readonly isPaced?: true;
  /** Takes what the store cannot keep up with, and the snapshot that a backlog is read from. */
  readonly createSnapshotFile?: ArchiverSource['createSnapshotFile'];
  /** Connects to a member's client port. */
  readonly connect: ArchiverSource['connect'];
  /** Lets a scheduler compare a member with the archive's end. */
  readonly connectToHistory?: NonNullable<EndCheckAccess['connectToHistory']>;
  /**
   * Opens the spool, which buffers data while the store is unavailable. Resolves with `null` if data is buffered only
   * in memory. Rejects with an `ArchiveStoreError`.
   */
  readonly openSpool: () => Promise<SpoolStorage | null>;
  /** If so, the next scheduler will not find the spool. */
  readonly isSpoolInSandbox?: boolean;
  /** The full backup schedule. If `null`, full backups are taken only when needed or requested. */
  readonly fullSchedule: Schedule | null;
  readonly copy?: PlaceAccess | undefined;
}
