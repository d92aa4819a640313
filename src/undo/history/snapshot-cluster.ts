import { BUCKETS, type EtcdBackend, pairsOf } from '../../backup/backend/backend.ts';
import { clusterIdOf } from '../../backup/recovery/cluster-ids.ts';
import { hexOf } from '../../etcd/messages.ts';
import { etcdId } from '../../protocol/identifiers.ts';

/*
 * A snapshot lacks its cluster's ID. But that is a hash of the founders' IDs, and etcd remembers every member that it
 * has had. So some of those members give the ID.
 */

/** All groups of 18 members, or those of up to five among 30. They take about a second. */
const GROUPS_MAX = 2 ** 18;

/** Returns `false` only if the database is known to be from none of these clusters, and `null` if it has no members. */
export async function mayBeOfCluster(
  { database }: EtcdBackend,
  clusterIds: readonly string[],
): Promise<boolean | null> {
  const readIds = async (name: Buffer): Promise<string[]> => {
    const pairs = await pairsOf((await database.root.bucket(name)) ?? undefined, String(name));
    return [...pairs.keys()].filter((id) => etcdId.safeParse(id).success);
  };

  const living = await readIds(BUCKETS.members);
  if (living.length === 0) return null;

  const known = new Set([...living, ...(await readIds(BUCKETS.membersRemoved))]);
  return mayHaveFounded(
    [...known].map((id) => BigInt(`0x${id}`)),
    clusterIds,
  );
}

function mayHaveFounded(members: readonly bigint[], clusterIds: readonly string[]): boolean {
  let tried = 0;
  for (let size = 1; size <= members.length; size += 1) {
    for (const founders of groupsOf(members, size)) {
      tried += 1;
      if (tried > GROUPS_MAX || clusterIds.includes(hexOf(clusterIdOf(founders)))) return true;
    }
  }
  return false;
}

function* groupsOf(members: readonly bigint[], size: number): Generator<bigint[]> {
  for (const [index, first] of members.entries()) {
    if (size === 1) yield [first];
    else for (const others of groupsOf(members.slice(index + 1), size - 1)) yield [first, ...others];
  }
}
