import type { RevisionEvents } from '../../../src/backup/format/events.ts';
import { encodeFields } from '../../../src/etcd/protobuf.ts';

/** A write that no sample history has under this revision. */
export function otherEvent(revision: bigint): Uint8Array {
  const keyValue = encodeFields([
    [1, Buffer.from(`after the revert ${revision}`)],
    [2, revision],
    [3, revision],
    [4, 1n],
  ]);
  return encodeFields([[2, keyValue]]);
}

export function otherRevisions(from: bigint, to: bigint): RevisionEvents[] {
  const revisions: RevisionEvents[] = [];
  for (let revision = from; revision <= to; revision += 1n)
    revisions.push({ revision, events: [otherEvent(revision)] });
  return revisions;
}
