import type { Clock } from '../../base/ports.ts';
import { compareUint64, highestUint64 } from '../../protocol/identifiers.ts';
import type { KvHashAt, MemberStatus, Probe } from '../../protocol/member-status.ts';
import {
  type Answer,
  type Comparison,
  type Participant,
  processOf,
  type Question,
} from '../../reconcile/members/comparison.ts';
import type { Observation } from '../../reconcile/observation.ts';
import type { WantedHash } from './member-scans.ts';

interface RoundPorts {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Returns the scheduler's latest observation. */
  seen(): Pick<Observation, 'members' | 'monotonicMs'>;
}

/** How long a member may take to report, and to catch up with the others. */
const CATCH_UP_MS_MAX = 30_000;
const POLL_MS = 200;

/**
 * Asks every member for its hash at the highest revision that any of them has now. Each first applies all that the
 * others had committed by then, so one that still has fewer revisions lacks writes. It hashes what it has.
 */
export async function askMembers(
  ports: RoundPorts,
  { running, refused }: Question,
  hashesOf: (wanted: readonly WantedHash[]) => Promise<ReadonlyMap<string, KvHashAt>>,
): Promise<Comparison['asked']> {
  const firsts = await Promise.all(running.map((member) => nextProbe(ports, member)));
  const known = firsts.filter((probe) => probe !== null);
  const refusal = refused?.status.refusal;
  const revision = refusal?.revision ?? highestUint64(known.map((probe) => probe.revision));
  const committed = highestUint64(known.flatMap((probe) => [probe.raftIndex, probe.raftAppliedIndex]));
  const isShort = (probe: Probe | null): boolean =>
    probe !== null && compareUint64(probe.revision, revision) < 0;
  const revisionOf = (probe: Probe | null): string =>
    probe !== null && isShort(probe) ? probe.revision : revision;
  const isLevel = (probe: Probe): boolean => compareUint64(probe.raftAppliedIndex, committed) >= 0;

  const wanted = running.map(async (member, at): Promise<WantedHash[]> => {
    let probe = firsts[at] ?? null;
    if (isShort(probe)) probe = await nextProbe(ports, member, isLevel);
    // etcd reads its revision before its applied index, so only a later status shows that a revision is missing.
    if (isShort(probe)) probe = await nextProbe(ports, member);
    return probe === null ? [] : [{ seat: member.seat, probe, revision: revisionOf(probe) }];
  });
  const hashes = await hashesOf((await Promise.all(wanted)).flat());

  const asked = new Map<string, { process: string; answer: Answer | null }>();
  for (const [at, { seat, status, process }] of running.entries()) {
    const hash = hashes.get(seat.id);
    const isGiven = hash !== undefined && !isRemembered(hash, status);
    asked.set(seat.id, {
      process,
      answer: isGiven ? { ...hash, reached: revisionOf(firsts[at] ?? null) } : null,
    });
  }
  if (refused !== undefined && refusal !== undefined)
    asked.set(refused.seat.id, { process: refused.process, answer: { ...refusal, reached: revision } });
  return asked;
}

/** For the revision of a compaction, a supervisor of an earlier release passes on the hash that etcd computed then. */
function isRemembered({ revision, compactRevision }: KvHashAt, { compactionHash }: MemberStatus): boolean {
  return revision === compactionHash?.revision && revision !== compactRevision;
}

/** Waits for a status that etcd has given after this call. Returns `null` if there is none, or etcd has restarted. */
async function nextProbe(
  { clock, signal, seen }: RoundPorts,
  { seat, process }: Participant,
  isWanted: (probe: Probe) => boolean = () => true,
): Promise<Probe | null> {
  const sinceMs = clock.monotonicMs();
  // Counting polls leaves out the time in which the scheduler did not run.
  for (let waitedMs = 0; waitedMs < CATCH_UP_MS_MAX && !signal.aborted; waitedMs += POLL_MS) {
    await clock.sleep(POLL_MS, signal);
    const { members, monotonicMs } = seen();
    const { status = null, ageMs = 0, requestMs = 0 } = members.get(seat.id) ?? {};
    if (status === null || status.phase !== 'running' || processOf(status) !== process) return null;
    const { probe } = status;
    if (probe !== null && monotonicMs - ageMs - requestMs - probe.ageMs >= sinceMs && isWanted(probe))
      return probe;
  }
  return null;
}
