import { createHash } from 'node:crypto';
import { peerUrlsIn } from './raft-snapshot.ts';

/** Returns the ID that etcd gives to a founding member. */
export function memberIdOf(peerUrl: string, token: string): bigint {
  return idOf(Buffer.from(peerUrlsIn(peerUrl).join('') + token));
}

/** Returns the ID that etcd gives to a cluster with these founding members. */
export function clusterIdOf(memberIds: readonly bigint[]): bigint {
  const bytes = Buffer.alloc(memberIds.length * 8);
  for (const [position, id] of BigUint64Array.from(memberIds).sort().entries()) {
    bytes.writeBigUInt64BE(id, position * 8);
  }
  return idOf(bytes);
}

const idOf = (bytes: Buffer): bigint => createHash('sha1').update(bytes).digest().readBigUInt64BE(0);
