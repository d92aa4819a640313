import { createHash } from 'node:crypto';
import type { EtcdCommandLine } from './etcd-command-line.ts';
import {
  bootstrapLog,
  createDataDirectory,
  type DataDirectory,
  type Entry,
  type MemberState,
  type Payload,
} from './model-raft.ts';
import type { KeyStore } from './model-store.ts';

/** Creates the data directory of a founding member. `restored` is the data of a cluster that does not start empty. */
export type CreateFounder = (
  member: Pick<EtcdCommandLine, 'initialCluster' | 'token' | 'peerUrl'>,
  restored: KeyStore | null,
) => DataDirectory;

export function createFounding(): CreateFounder {
  /** Cluster ID → the initial log entries shared by all founding members. */
  const firstEntries = new Map<string, readonly Entry[]>();
  return ({ initialCluster, token, peerUrl: ownUrl }, restored) => {
    const members = initialCluster
      .map((member) => ({ ...member, id: memberIdOf(member.peerUrl, token) }))
      .toSorted((left, right) => compareIds(left.id, right.id));
    const clusterId = clusterIdOf(members.map(({ id }) => id));
    const payloads = members.map(
      ({ id, peerUrl }): Payload => ({ kind: 'add', memberId: id, peerUrl, isLearner: false }),
    );
    if (restored !== null) payloads.unshift({ kind: 'restore', store: restored });
    const entries =
      firstEntries.get(clusterId) ??
      payloads.map((payload, position) => ({ index: position + 1, term: 1, payload, committedAtMs: 0 }));
    firstEntries.set(clusterId, entries);
    const data = createDataDirectory(clusterId, memberIdOf(ownUrl, token));
    bootstrapLog(data, entries);
    // Like etcd, each founder trusts its own file, even if the others were given a different one.
    Object.assign(data.store, structuredClone(restored));
    for (const member of members) (data.members.get(member.id) as MemberState).name = member.name;
    return data;
  };
}

/**
 * Computes a member ID as etcd does, from the first eight bytes of SHA-1(peer URL + salt). The salt is the cluster
 * token for a founding member, and the current time for a member that is added later.
 */
export function memberIdOf(peerUrl: string, salt: string): string {
  return idOf(createHash('sha1').update(peerUrl).update(salt).digest());
}

function clusterIdOf(sortedMemberIds: readonly string[]): string {
  const hash = createHash('sha1');
  for (const id of sortedMemberIds) hash.update(Buffer.from(id.padStart(16, '0'), 'hex'));
  return idOf(hash.digest());
}

function idOf(digest: Buffer): string {
  return digest.readBigUInt64BE(0).toString(16);
}

function compareIds(left: string, right: string): number {
  return left.padStart(16, '0') < right.padStart(16, '0') ? -1 : 1;
}
