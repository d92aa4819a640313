import { assert } from '../../base/assert.ts';
import { BUCKETS, encodeAlarm, META, minorOf, openBackend } from '../backend/backend.ts';
import { writeMeta } from '../backend/copy-buckets.ts';
import type { EditableFile } from '../bolt/file-port.ts';
import { BoltWriter } from '../bolt/writer.ts';
import { type RaftPosition, SEGMENT_BYTES, type WalOwner } from '../wal/format.ts';
import { WalEncoder } from '../wal/writer.ts';
import { clusterIdOf, memberIdOf } from './cluster-ids.ts';
import { encodeConfState, peerUrlsIn, type RaftMember } from './raft-snapshot.ts';

/** Everything in a new data directory except the stored keys, leases and users. */
export interface DirectoryContent extends WalOwner {
  readonly members: readonly RaftMember[];
  readonly voters: readonly bigint[];
  /** The log begins after this snapshot. The leader therefore sends the whole database to any new member. */
  readonly snapshot: RaftPosition;
  /** The database is given the schema of this etcd minor version. */
  readonly etcdMinor: number;
  readonly keepsAlarms: boolean;
  /** The member ID of a CORRUPT alarm that takes the place of the dropped ones. */
  readonly alarm?: string | undefined;
  /** The initial size of the log segment. Some etcd versions cannot repair a torn write past this offset. */
  readonly segmentBytes: number;
}

export interface Founder extends Pick<DirectoryContent, 'alarm'> {
  readonly name: string;
  readonly token: string;
  /** All founding members, including this one. */
  readonly members: readonly { readonly name: string; readonly peerUrl: string }[];
  readonly etcdMinor: number;
  readonly firstIndex?: number | undefined;
}

/** Lists the members in the value of etcd's flag `--initial-cluster`, where a name is repeated for each of its URLs. */
export function membersIn(initialCluster: string): Founder['members'] {
  const entries = initialCluster.split(',').map((entry) => entry.split(/=(.*)/));
  return [...Map.groupBy(entries, ([name = '']) => name)].map(([name, own]) => ({
    name,
    peerUrl: own.map(([, url]) => url).join(','),
  }));
}

/**
 * Describes a founding member's data directory. The IDs and the default log position are those that `etcdutl snapshot restore`
 * would write.
 */
export function founderContent({
  name,
  token,
  members: listed,
  etcdMinor,
  firstIndex,
  alarm,
}: Founder): DirectoryContent {
  const members = listed.map((member) => ({ ...member, id: memberIdOf(member.peerUrl, token) }));
  const voters = [...BigUint64Array.from(members, ({ id }) => id).sort()];
  const own = members.find((member) => member.name === name);
  assert(own !== undefined, `${name} must be one of the founding members`);
  assert(new Set(voters).size === voters.length, 'the founding members must have different peer URLs');
  return {
    clusterId: clusterIdOf(voters),
    memberId: own.id,
    members,
    voters,
    snapshot: { term: 1, index: firstIndex ?? members.length },
    etcdMinor,
    keepsAlarms: false,
    alarm,
    segmentBytes: SEGMENT_BYTES,
  };
}

/** Edits a database in place to replace the old cluster's members and log position. */
export async function reassignDatabase(file: EditableFile, content: DirectoryContent): Promise<void> {
  const { snapshot, voters, etcdMinor } = content;
  const backend = await openBackend(file);
  const writer = await BoltWriter.edit(file);
  writer.begin(BUCKETS.members);
  const members = content.members.map((member) => ({ ...member, key: Buffer.from(member.id.toString(16)) }));
  for (const { key, id, name, peerUrl } of members.sort((left, right) => left.key.compare(right.key))) {
    const json = `{"id":${id},"peerURLs":${JSON.stringify(peerUrlsIn(peerUrl))},"name":${JSON.stringify(name)}}`;
    writer.append(key, Buffer.from(json));
  }
  writer.begin(BUCKETS.membersRemoved);
  // This drops the cluster version and any downgrade. The first leader derives the version from the running members.
  writer.begin(BUCKETS.cluster);
  if (!content.keepsAlarms) {
    writer.begin(BUCKETS.alarm);
    if (content.alarm !== undefined)
      writer.append(encodeAlarm({ memberId: content.alarm, alarm: 'CORRUPT' }), Buffer.alloc(0));
  }
  const confState = Buffer.from(`{"voters":[${voters.join(',')}],"auto_leave":false}`);
  const storageMinor = Math.min(etcdMinor, minorOf(backend));
  await writeMeta(backend, writer, {
    [String(META.consistentIndex)]: uint64(snapshot.index),
    [String(META.term)]: etcdMinor >= 5 ? uint64(snapshot.term) : null,
    [String(META.confState)]: etcdMinor >= 5 ? confState : null,
    // etcd refuses a newer storage version than its own, but raises an older one by itself.
    [String(META.storageVersion)]: storageMinor >= 6 ? Buffer.from(`3.${storageMinor}.0`) : null,
  });
  await writer.finish();
}

/** Yields the records of the directory's log. `requests` follow the snapshot as committed entries. */
export async function* logRecords(
  content: DirectoryContent,
  requests: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<Buffer, void, undefined> {
  const encoder = new WalEncoder();
  const { term } = content.snapshot;
  let { index } = content.snapshot;
  yield encoder.segmentStart(content);
  yield encoder.snapshot({ term: 0, index: 0 });
  yield encoder.snapshot(content.snapshot, encodeConfState(content.voters));
  for await (const request of requests) {
    index += 1;
    yield encoder.entry({ term, index }, request);
  }
  yield encoder.hardState(term, index);
}

function uint64(value: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(value));
  return bytes;
}
