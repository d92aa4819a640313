import { hashOf } from './model-backend.ts';
import { type KeyStore, recordsOf } from './model-store.ts';

/* Silent damage to a member's data, and what etcd's own checks make of it (server/etcdserver/corrupt.go). */

/** Changes a value that no compaction removes, so that every hash changes. */
export function rot(store: KeyStore, tag: string): void {
  store.damage = tag;
}

/** Takes the last write out of the database, but not out of the log. It must have created its key. */
export function loseLastWrite(store: KeyStore): void {
  const last = store.changes.pop();
  if (last === undefined) return;
  store.values.delete(last.key);
  store.revision -= 1;
  store.lostKey = last.key;
}

export const isDamaged = ({ damage, lostKey }: KeyStore): boolean => damage !== null || lostKey !== null;

/** A peer that lacks the revision, or has compacted at another one, is left out of etcd's checks. */
export function differsFrom(own: KeyStore, peer: KeyStore): boolean {
  if (peer.revision < own.revision || peer.compactRevision !== own.compactRevision) return false;
  if (own.damage !== peer.damage) return true;
  const keysOf = (store: KeyStore): string =>
    recordsOf(store)
      .flatMap(({ revision, key }) => (revision <= own.revision ? key : []))
      .join();
  return own.lostKey !== peer.lostKey && keysOf(own) !== keysOf(peer);
}

/** What the check at the start logs about a peer that differs. */
export async function mismatchLineOf(store: KeyStore): Promise<string> {
  return JSON.stringify({
    level: 'warn',
    msg: 'found different hash values from remote peer',
    'local-member-revision': store.revision,
    'local-member-compact-revision': store.compactRevision || -1,
    'local-member-hash': await hashOf(store, store.revision),
  });
}

/** The leader's periodic check takes its own data to be right, so it blames a follower. */
export function isBlamedBy(leader: KeyStore, follower: KeyStore): boolean {
  return follower.revision > leader.revision || differsFrom(leader, follower);
}
