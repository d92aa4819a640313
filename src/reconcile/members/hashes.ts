import type { KvHashAt } from '../../protocol/member-status.ts';
import { type DraftSeat, freshStatus, type Pass } from '../pass.ts';
import { quorumOf } from '../quorum.ts';

/** The result of comparing the members' hashes at the same revision and compaction revision. */
export interface HashVerdict {
  /** Members whose hash matches the majority. */
  readonly sound: ReadonlySet<string>;
  /** Members that have the same compact revision as the majority, but a different hash. */
  readonly differing: ReadonlySet<string>;
}

/**
 * Compares the voters' hashes at one revision. Returns `null` unless a majority of all voters agree.
 * @param hashes the hashes, keyed by member ID.
 */
export function compareHashes(
  voters: ReadonlySet<string>,
  hashes: ReadonlyMap<string, KvHashAt>,
): HashVerdict | null {
  const groups = new Map<string, string[]>();
  for (const [id, { hash, compactRevision }] of hashes) {
    if (!voters.has(id)) continue;
    const key = `${compactRevision} ${hash}`;
    groups.set(key, [...(groups.get(key) ?? []), id]);
  }
  const majority = [...groups.values()].find((ids) => ids.length >= quorumOf(voters.size));
  if (majority === undefined) return null;
  const sound = new Set(majority);
  const majorityCompactRevision = hashes.get(majority[0] ?? '')?.compactRevision;
  const differing = new Set(
    [...hashes].flatMap(([id, { compactRevision }]) =>
      voters.has(id) && !sound.has(id) && compactRevision === majorityCompactRevision ? [id] : [],
    ),
  );
  return { sound, differing };
}

export function hashesAt(pass: Pass, revision: string): Map<string, KvHashAt> {
  const found = new Map<string, KvHashAt>();
  for (const seat of pass.record.seats) {
    const hash = freshStatus(pass, seat)?.space.hash ?? null;
    const memberId = seat.data?.memberId ?? null;
    if (hash !== null && memberId !== null && hash.revision === revision) found.set(memberId, hash);
  }
  return found;
}

/** Whether the latest hashes of any two voters differ. Only hashes with the same compact revision are compared. */
export function doVotersDiffer(pass: Pass, voters: ReadonlySet<string>): boolean {
  const request = pass.record.space?.hashes ?? null;
  const hashes =
    request === null ? [] : [...hashesAt(pass, request.revision)].filter(([id]) => voters.has(id));
  return hashes.some(([, one]) =>
    hashes.some(([, other]) => one.compactRevision === other.compactRevision && one.hash !== other.hash),
  );
}

/** Compares the hashes from the latest HashKV request. Returns `null` unless a majority of the voters agree. */
export function verdictOf(pass: Pass, voters: ReadonlySet<string>): HashVerdict | null {
  const request = pass.record.space?.hashes ?? null;
  return request === null ? null : compareHashes(voters, hashesAt(pass, request.revision));
}

/** Returns a seat whose member is stopped for the hash of a large database. That is a disruption (invariant S9). */
export function scanningSeatOf(pass: Pass): DraftSeat | undefined {
  const { seats, disruption } = pass.record;
  const defragmenting = disruption?.kind === 'defragment' ? disruption.seat : null;
  return seats.find((seat) => {
    const status = freshStatus(pass, seat);
    const isPausing = status?.isPausing === true && status.busy === null && seat.id !== defragmenting;
    return isPausing || (status !== null && seat.id === pass.seen.scanning);
  });
}
