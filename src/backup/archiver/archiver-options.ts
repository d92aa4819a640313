import type { Clock, Ids, Logger } from '../../base/ports.ts';
import type { FullOptions } from '../log/full.ts';
import type { UpkeepPolicy } from '../pass/upkeep-state.ts';
import type { CreateSnapshotFile } from '../snapshot/local-snapshot.ts';
import type { ArchiverLimits } from './archiver-limits.ts';
import type { HeadStart } from './head-start.ts';
import type { SpareHasher } from './proof-taker.ts';
import type { ArchiveSource, RevisionWatcherOptions } from './revision-watcher.ts';
import type { SpoolStorage } from './spool.ts';
import type { StoreRetryOptions } from './store-retry.ts';

export interface ArchiverOptions {
  readonly source: ArchiverSource;
  readonly target: ArchiverTarget;
  readonly policy: UpkeepPolicy;
  readonly limits?: Partial<ArchiverLimits> | undefined;
  readonly clock: Clock;
  readonly ids: Ids;
  readonly logger: Logger;
}

/** The cluster. */
export interface ArchiverSource {
  /** Lists the members in order of preference. Followers come first, to keep the read load off the leader. */
  readonly members: (signal: AbortSignal) => Promise<readonly ArchiveSource[]>;
  readonly connect: RevisionWatcherOptions['connect'];
  readonly spare?: SpareHasher | undefined;
  /** Without it, a slow store holds the snapshot for as long as etcd can bear that, and every backlog is replayed. */
  readonly createSnapshotFile?: CreateSnapshotFile | undefined;
  /** The epoch's first revision, if a recovery has created the epoch. */
  readonly restoredAt?: bigint | undefined;
  readonly headStart?: HeadStart | undefined;
}

/** The backup location, and who writes to it. */
export interface ArchiverTarget extends Pick<FullOptions, 'archive' | 'epoch' | 'generation' | 'admitFull'> {
  /**
   * A UUID that identifies the active scheduler's term. A restarted archiver must pass the same UUID to continue its
   * predecessor's log. Defaults to a new UUID.
   */
  readonly writer?: string | undefined;
  /**
   * Opens the spool, which buffers revisions on the local disk. If this throws an `ArchiveStoreError`, the archiver
   * reports the error in its status and buffers revisions only in memory.
   */
  readonly spool: (() => Promise<SpoolStorage | null>) | null;
  /** Called once the log is this archiver's, before the spool is opened. It is repeated like the opening of the log. */
  readonly onLocked?: (() => Promise<void>) | undefined;
  readonly onMissing?: StoreRetryOptions['onMissing'];
}
