import type { Archive, Epoch } from '../backup/log/archive.ts';
import { option, sentences } from '../base/message.ts';
import { FollowError } from './follower-ports.ts';

/* What a follower says if the archive has another etcd's history (rule F7). */

export interface Conflict {
  readonly archive: Archive;
  /** The newest epoch. */
  readonly epoch: Epoch;
  /** That of this follower's etcd. */
  readonly clusterId: string;
  readonly followedEpoch: number | null;
  readonly evidence: string;
}

/** This refusal ends by itself once the other follower has stopped. */
export function splitClusterError({ archive, evidence }: Conflict): FollowError {
  const message = `these endpoints are not archived, because the follower that writes to ${archive.store.place} sees another etcd (${evidence})`;

  return new FollowError('other-history', message, {
    hint: 'One member may have been emptied or restored alone. Stop the follower whose member has the wrong data.',
  });
}

/** For a follower without state. It would come to this again at each start, so nothing is remembered. */
export function otherClusterError({ archive, epoch, clusterId }: Conflict): FollowError {
  const { epoch: number, clusterId: theirs } = epoch.document;
  const message = `${archive.store.place} has the backups of cluster ${theirs}, but these endpoints belong to cluster ${clusterId}`;

  return new FollowError('follows-other-cluster', message, {
    hint: sentences`Use a separate ${option('--archive')} for each cluster. If this etcd was restored from those backups, or is to replace that cluster, stop that follower if it still runs, and restart this one with ${option('--take-over-epoch', String(number))}.`,
  });
}

/** This refusal is remembered. */
export function foreignArchiveError(conflict: Conflict): FollowError {
  const { archive, epoch, clusterId, followedEpoch, evidence } = conflict;
  const { place } = archive.store;
  const { epoch: number, clusterId: theirs, createdAtMs } = epoch.document;
  const code = clusterId === theirs ? 'other-history' : 'follows-other-cluster';
  const takeOver = option('--take-over-epoch', String(number));

  if (followedEpoch !== null && followedEpoch < number) {
    const time = new Date(createdAtMs).toISOString();
    const message = `another etcd has taken over ${place} with epoch ${number} at ${time} (${evidence}). These endpoints are no longer archived, and their backups end with epoch ${followedEpoch}`;
    return new FollowError(code, message, {
      hint: sentences`If that is a mistake, stop the other follower, give it a separate ${option('--archive')}, and restart this one with ${takeOver}. Otherwise stop this one.`,
    });
  }

  const message =
    clusterId === theirs
      ? `another follower archives another etcd with the same cluster ID to ${place} (${evidence})`
      : `another follower archives cluster ${theirs} to ${place}, but these endpoints belong to cluster ${clusterId}`;
  return new FollowError(code, message, {
    hint: sentences`Use a separate ${option('--archive')} for each cluster. If this etcd is to replace the other, stop that follower, and restart this one with ${takeOver}.`,
  });
}
