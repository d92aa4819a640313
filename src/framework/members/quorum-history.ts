import { compareUint64 } from '../../protocol/identifiers.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { MemberView, Observation } from '../../reconcile/observation.ts';

type QuorumEvidence = Pick<Observation, 'revisions' | 'upToDateAgesMs'>;

/** Tracks the members' linearizable reads. After a quorum loss, these show how recent each copy of the data is. */
export type QuorumHistory = (
  record: ClusterRecord,
  members: ReadonlyMap<string, MemberView>,
  monotonicMs: number,
) => QuorumEvidence;

interface Sample {
  readonly revision: string;
  readonly atMs: number;
}

const SAMPLES_MAX = 48;
const SPACING_MS = 250;

export function createQuorumHistory(): QuorumHistory {
  let token = '';
  let samples: readonly Sample[] = [];
  let readsAtMs = new Map<string, number>();
  return ({ epoch, seats }, members, nowMs) => {
    if (epoch.token !== token) [token, samples, readsAtMs] = [epoch.token, [], new Map()];
    readsAtMs = new Map([...readsAtMs].filter(([seat]) => seats.some(({ id }) => id === seat)));
    for (const [seat, { status, ageMs, requestMs = 0 }] of members) {
      if (status?.identity?.token !== token) continue;
      const { probe, recovery, needsUser } = status;
      const isConfirmed = probe !== null && probe.confirmedMembers !== null;
      const hasQuorum = isConfirmed || needsUser?.quorum === true;
      // Older supervisors do not report when the read began, so estimate the read's age.
      const readAgeMs = recovery?.quorumAgeMs ?? (hasQuorum ? (probe?.ageMs ?? 0) + READ_MS_MAX : null);
      if (readAgeMs === null) continue;
      const atMs = nowMs - ageMs - requestMs - readAgeMs;
      const previousMs = readsAtMs.get(seat);
      if (previousMs !== undefined && atMs < previousMs + SPACING_MS) continue;
      readsAtMs.set(seat, atMs);
      // Pair the revision with the time of the previous read. The supervisor fetched the revision before the latest
      // read, so newer writes may have existed by the time of that read.
      if (isConfirmed && previousMs !== undefined)
        samples = withSample(samples, { revision: probe.revision, atMs: previousMs });
    }
    return {
      revisions: samples.map(({ revision, atMs }) => ({ revision, ageMs: nowMs - atMs })),
      upToDateAgesMs: new Map([...readsAtMs].map(([seat, atMs]) => [seat, nowMs - atMs])),
    };
  };
}

const READ_MS_MAX = 1_000;

/**
 * Adds a sample. If there are too many samples, drops the sample whose removal leaves the smallest gap. Gaps are
 * measured relative to their age, so older samples end up further apart.
 */
function withSample(samples: readonly Sample[], next: Sample): readonly Sample[] {
  const last = samples.at(-1);
  if (last === undefined) return [next];
  if (next.atMs < last.atMs + SPACING_MS) return samples;
  if (compareUint64(next.revision, last.revision) <= 0) return samples.with(-1, { ...last, atMs: next.atMs });
  const all = [...samples, next];
  if (all.length <= SAMPLES_MAX) return all;
  const gaps = all.slice(2).map(({ atMs }, at) => {
    const beforeMs = all[at]?.atMs ?? 0;
    return (atMs - beforeMs) / (next.atMs - beforeMs);
  });
  return all.toSpliced(gaps.indexOf(Math.min(...gaps)) + 1, 1);
}
