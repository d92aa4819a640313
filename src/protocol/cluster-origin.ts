import * as z from 'zod';
import { option, sentences } from '../base/message.ts';
import { etcdId } from './identifiers.ts';

/** Where a cluster's first data came from (rule M9). Wherever it is absent, it is unknown. */
export const clusterOriginSchema = z.object({
  /** The ID of the old cluster of a move, or `null` if the cluster began empty. */
  movedFrom: etcdId.nullable(),
});
export type ClusterOrigin = z.infer<typeof clusterOriginSchema>;

export interface KnownCluster {
  readonly origin?: ClusterOrigin | undefined;
  readonly clusterId: string | null;
}

export const OTHER_ORIGIN_HINT = sentences`To keep this cluster’s data, remove ${option('--move-from')}. To move in, uninstall this cluster first, or choose another ${option('--framework-name')}.`;

/**
 * Says why `--move-from` cannot mean this cluster. Returns `null` unless that is known.
 * @param named the IDs of the clusters that have answered at the option's URLs
 */
export function whyOtherOrigin({ origin, clusterId }: KnownCluster, named: readonly string[]): string | null {
  if (origin === undefined) return null;
  const { movedFrom } = origin;
  if (movedFrom === null)
    return 'this cluster began empty, and does not have the data of the old cluster at --move-from';
  // One of our proxies may have taken over an old member's address.
  if (named.length === 0 || named.some((id) => id === movedFrom || id === clusterId)) return null;
  return `--move-from names the cluster ${named[0]}, but the old cluster of this one is ${movedFrom}`;
}
