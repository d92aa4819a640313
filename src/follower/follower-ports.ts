import type { ArchiveAccess } from '../archiving/archive-access.ts';
import type { KnownVersions } from '../archiving/catalogue-versions.ts';
import type { ArchivingOptions } from '../archiving/shared.ts';
import type { EndPinOptions } from '../backup/follow/end-pins.ts';
import type { FollowedCluster, FollowedClusterOptions } from '../backup/follow/followed-cluster.ts';
import { CodedError } from '../base/errors.ts';
import type { Ids } from '../base/ports.ts';
import type { PublishedArchive } from '../protocol/api/archive-view.ts';
import type { Locations } from '../protocol/options/forgotten-locations.ts';

export interface FollowedEpoch {
  readonly archiveId: string;
  readonly epoch: number;
}

/** A follower's time as the writer of an epoch, with what it needs to begin that epoch in a second location. */
export interface Term {
  readonly generation: number;
  readonly clusterId: string;
  readonly archiveCreatedAtMs: number;
  readonly epochCreatedAtMs: number;
}

/** What a follower keeps on its own disk. Losing it loses no backup. */
export interface FollowerState {
  /** A UUID. A follower that finds it in the log's last segment was the writer, and goes on at once. */
  readonly id: string;
  /** The archive that it has last followed. An empty mount point is then not taken for a new location. */
  readonly archive: { readonly id: string; readonly place: string } | null;
  /** The last epoch whose history its etcd was seen to have (rule F7). */
  readonly followed?: FollowedEpoch | undefined;
  /** Its term in that epoch, or `null` if it is not the writer. Absent if the state does not say (rule F11). */
  readonly term?: Term | null | undefined;
  /** The archive in which it has found another cluster's living writer (rule F7). */
  readonly foreignArchiveId?: string | undefined;
  /** Set while the second location has not been compared since the follower created the archive, or began to write. */
  readonly copyUncheckedSince?: 'creation' | 'claim' | undefined;
  /** The locations of its options, with a second one that they have forgotten since (rule D2). */
  readonly locations?: Locations | undefined;
  /** By these, it notices an empty or older location (rule F9). */
  readonly catalogues?: KnownVersions | undefined;
}

export interface FollowerOptions extends FollowedClusterOptions {
  readonly access: ArchiveAccess & Pick<EndPinOptions, 'withScratch'>;
  /** As it was last saved, or with a new ID. */
  readonly state: FollowerState;
  readonly saveState: (state: FollowerState) => Promise<void>;
  /** Resolves with the earliest time on any clock but this process's (rule H2). Rejects if none answers. */
  readonly readOtherClocks: (signal: AbortSignal) => Promise<number>;
  /** A standby shows the name of the writer's host. */
  readonly hostName: string;
  readonly ids: Ids;
}

/** What the steps of one follower share. */
export interface FollowerContext extends FollowerOptions, Omit<ArchivingOptions, 'access'> {
  readonly cluster: FollowedCluster;
  /** Differs from one process to the next, so that the fence holds between two copies of one state. */
  readonly writer: string;
}

/** What a follower tells a terminal beyond its view. */
export interface FollowerFacts {
  /** `null` while no member serves. */
  readonly etcd: { readonly version: string; readonly dbSizeBytes: number } | null;
  /** The archive as this process left it when it last stopped writing. */
  readonly lastWritten: PublishedArchive | null;
}

/** `backup follow` must not write to this location. */
export class FollowError extends CodedError<
  /** A scheduler has written the archive, or its newest epoch. */
  | 'scheduler-archive'
  /** A cluster with another ID is archived there. Each cluster needs its own archive. */
  | 'follows-other-cluster'
  /** A follower was seen to archive another history there. This one keeps running, and is not healthy. */
  | 'other-history'
  /** Another follower writes there, and the store has no conditional writes. */
  | 'second-follower'
> {}
