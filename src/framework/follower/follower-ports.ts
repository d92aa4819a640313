import type { EndPinOptions } from '../../backup/follow/end-pins.ts';
import type { FollowedCluster, FollowedClusterOptions } from '../../backup/follow/followed-cluster.ts';
import { CodedError } from '../../base/errors.ts';
import type { Ids } from '../../base/ports.ts';
import type { ArchiveAccess } from '../archiving/archive-access.ts';
import type { ArchivingOptions } from '../archiving/shared.ts';

/** What a follower keeps on its own disk. Losing it loses no backup. */
export interface FollowerState {
  /** A UUID. A follower that finds it in the log's last segment was the writer, and goes on at once. */
  readonly id: string;
  /** The archive that it has last opened. An empty mount point is then not taken for a new location. */
  readonly archive: { readonly id: string; readonly place: string } | null;
}

export interface FollowerOptions extends FollowedClusterOptions {
  readonly access: ArchiveAccess & Pick<EndPinOptions, 'withScratch'>;
  /** As it was last saved, or with a new ID. */
  readonly state: FollowerState;
  readonly saveState: (state: FollowerState) => Promise<void>;
  /** Resolves with the earliest time on any clock but this process's (rule H2). Rejects if none answers. */
  readonly readOtherClocks: (signal: AbortSignal) => Promise<number>;
  readonly ids: Ids;
}

/** What the steps of one follower share. */
export interface FollowerContext extends FollowerOptions, Omit<ArchivingOptions, 'access'> {
  readonly cluster: FollowedCluster;
  /** Differs from one process to the next, so that the fence holds between two copies of one state. */
  readonly writer: string;
}

/** `backup follow` must not write to this location. */
export class FollowError extends CodedError<
  /** A scheduler has written the archive, or its newest epoch. */
  | 'scheduler-archive'
  /** A running follower archives another cluster there. */
  | 'follows-other-cluster'
  /** Another follower writes there, and the store has no conditional writes. */
  | 'second-follower'
> {}
