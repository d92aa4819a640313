import type { Clock } from '../../base/ports.ts';
import type { ComparedData } from '../../protocol/api/view.ts';
import { compareUint64 } from '../../protocol/identifiers.ts';
import type { KvHashAt, Probe } from '../../protocol/member-status.ts';
import { protocolOf } from '../../protocol/orders.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { Decision } from '../../reconcile/decision.ts';
import { compareHashes } from '../../reconcile/members/hashes.ts';
import type { Observation } from '../../reconcile/observation.ts';
import { isLeading, type MemberScans } from './member-scans.ts';

/**
 * Periodically compares the members' data, because members can diverge undetected in nearly every etcd version
 * (etcd-io/etcd#18667). Each member in turn hashes its keys at the same revision. A comparison runs only while all
 * members are healthy and no other operation is in progress.
 *
 * Large databases are not scanned as long as the hashes of their compactions agree (rule H6). Only a scan can report a
 * difference, because some etcd versions log a wrong hash for an interrupted compaction.
 */
export interface DataComparison {
  /** Called after every pass. */
  passed(pass: ComparisonPass): void;
  /** Returns the result of the latest comparison, or `null` if no comparison has finished yet. */
  newest(): ComparedData | null;
  /** Makes the next comparison scan. A known difference may be newer than the last compaction. */
  demandScan(): void;
  /** Returns the time since etcd last compacted its history. Compactions are detected only during comparisons. */
  uncompactedMs(): number;
}

export interface ComparisonPass {
  readonly record: ClusterRecord;
  readonly seen: Pick<Observation, 'members'>;
  readonly decision: Pick<Decision, 'members'>;
}

export interface DataComparisonOptions {
  readonly clock: Clock;
  readonly scans: MemberScans;
  /** Called when the members' data diverges, and when it becomes consistent again. */
  readonly onFound: (text: string, reason: string) => void;
}

/** The delay between scheduler startup and the first comparison. */
const FIRST_MS = 60_000;
const INTERVAL_MS = 3_600_000;
/** The delay before comparing again after a hash mismatch. A mismatch is reported only if it is found twice. */
const RECHECK_MS = 60_000;
/** The minimum pause between data comparisons, as a multiple of the time that a comparison takes. */
const REST_SHARE = 100;
/** The delay before retrying a comparison that could not be completed. */
const RETRY_MS = 300_000;
const RETRY_SHARE = 10;
/** How long to wait for all members to catch up to the same applied index. */
const CATCH_UP_MS_MAX = 30_000;

/** How long a comparison of large databases waits for a compaction before it scans them. */
const COMPACTION_MS_MAX = 3 * INTERVAL_MS;

/** A healthy voter and its latest etcd status. */
interface Voter {
  readonly seat: Seat;
  readonly probe: Probe;
  readonly compactionHash: KvHashAt | undefined;
  /** The monotonic time at which the status was read. */
  readonly atMs: number;
}

type Stage =
  | { readonly kind: 'resting'; readonly untilMs: number }
  /** The data will be compared at `revision`, which the voter `by` reported. Waiting for that voter's applied index. */
  | { readonly kind: 'chosen'; readonly by: string; readonly revision: string; readonly atMs: number }
  /** Waiting for all voters to reach the Raft index `applied`. After that, any voter below `revision` has diverged. */
  | {
      readonly kind: 'levelling';
      readonly revision: string;
      readonly applied: string;
      readonly untilMs: number;
    }
  | { readonly kind: 'hashing' };

export function createDataComparison({ clock, scans, onFound }: DataComparisonOptions): DataComparison {
  let stage: Stage = { kind: 'resting', untilMs: clock.monotonicMs() + FIRST_MS };
  let newest: ComparedData | null = null;
  let isSuspected = false;
  let mustScan = false;
  let compacted: { readonly revision: string; readonly sinceMs: number } | null = null;

  let epoch: number | null = null;

  const rest = (durationMs: number): void => {
    stage = { kind: 'resting', untilMs: clock.monotonicMs() + durationMs };
  };

  const conclude = (revision: string, differing: string[], tookMs: number): void => {
    const isFound = differing.length > 0;
    const wasFound = (newest?.differing.length ?? 0) > 0;
    if (!isFound || isSuspected) newest = { atMs: clock.wallMs(), revision, differing };
    if (isFound && isSuspected && !wasFound)
      onFound('members differ', describeDifference({ differing, revision }));
    if (!isFound && wasFound) onFound('member data is consistent again', `compared at revision ${revision}`);
    // A first suspicion is checked soon, however long that takes.
    const share = isFound && !isSuspected ? 1 : REST_SHARE;
    [isSuspected, mustScan] = [isFound, isFound];
    rest(Math.max(isFound ? RECHECK_MS : INTERVAL_MS, tookMs * share));
  };

  const noteCompaction = (to: string, newestRevision: string): void => {
    const isFurther = to !== compacted?.revision;
    if (isFurther || to === newestRevision) compacted = { revision: to, sinceMs: clock.monotonicMs() };
  };

  const hash = async (record: ClusterRecord, voters: readonly Voter[], revision: string): Promise<void> => {
    stage = { kind: 'hashing' };
    const startMs = clock.monotonicMs();
    const hashes = await hashesOf(scans, voters, revision);
    if (record.epoch.number !== epoch) return;
    const [first] = hashes?.values() ?? [];
    if (first !== undefined) noteCompaction(first.compactRevision, revision);
    const differing = hashes === null ? null : differingAmong(voters, hashes);
    const tookMs = clock.monotonicMs() - startMs;
    if (differing === null) rest(Math.max(RETRY_MS, tookMs * RETRY_SHARE));
    else conclude(revision, differing, tookMs);
  };

  const begin = (voters: readonly Voter[], overdueMs: number): void => {
    if (scans.isNeeded() && !mustScan) {
      const logged = compactionAfter(compacted?.revision ?? '0', voters);
      if (logged === null && overdueMs < COMPACTION_MS_MAX) return;
      if (logged?.isSame === true) {
        noteCompaction(logged.revision, logged.revision);
        conclude(logged.revision, [], 0);
        return;
      }
    }
    const ahead = voters.toSorted((a, b) => compareUint64(b.probe.revision, a.probe.revision))[0];
    if (ahead === undefined) return;
    stage = { kind: 'chosen', by: ahead.seat.id, revision: ahead.probe.revision, atMs: clock.monotonicMs() };
  };

  return {
    newest: () => newest,
    demandScan: () => {
      mustScan = true;
    },
    uncompactedMs: () => (compacted === null ? 0 : clock.monotonicMs() - compacted.sinceMs),
    passed: (pass) => {
      scans.passed(pass);
      const nowMs = clock.monotonicMs();
      if (epoch !== null && epoch !== pass.record.epoch.number) {
        [newest, isSuspected, compacted] = [null, false, null];
        rest(FIRST_MS);
      }
      epoch = pass.record.epoch.number;
      if (stage.kind === 'hashing' || (stage.kind === 'resting' && nowMs < stage.untilMs)) return;
      const voters = votersAtRest(pass, nowMs);
      if (voters === null) {
        if (stage.kind !== 'resting') rest(0);
        return;
      }
      if (stage.kind === 'resting') begin(voters, nowMs - stage.untilMs);
      else if (stage.kind === 'chosen') {
        const { by, revision, atMs } = stage;
        const voter = voters.find(({ seat, atMs: askedAtMs }) => seat.id === by && askedAtMs > atMs);
        if (voter === undefined) return;
        const applied = voter.probe.raftAppliedIndex;
        stage = { kind: 'levelling', revision, applied, untilMs: nowMs + CATCH_UP_MS_MAX };
      } else {
        const { revision, applied, untilMs } = stage;
        const isLevel = voters.every(({ probe }) => compareUint64(probe.raftAppliedIndex, applied) >= 0);
        const lacking = voters.filter(({ probe }) => compareUint64(probe.revision, revision) < 0);
        if (isLevel && lacking.length > 0) conclude(revision, slotsOf(minorityOf(voters, lacking)), 0);
        else if (isLevel) void hash(pass.record, voters, revision);
        else if (nowMs >= untilMs) rest(RETRY_MS);
      }
    },
  };
}

/** Formats a mismatch for display, for example `etcd-1 differs from the others at revision 7`. */
export function describeDifference({ differing, revision }: Omit<ComparedData, 'atMs'>): string {
  const verb = differing.length === 1 ? 'differs from the others' : 'have inconsistent data';
  return `${differing.join(', ')} ${verb} at revision ${revision}`;
}

/** Returns the voters if they are all healthy, idle and running the same etcd version. Otherwise returns `null`. */
function votersAtRest({ record, seen, decision }: ComparisonPass, nowMs: number): readonly Voter[] | null {
  const { epoch, seats, size, intent, disruption, rollout, space, uninstall, recovery } = record;
  const isAtRest = [intent, disruption, rollout, space, uninstall, recovery].every((work) => work === null);
  if (epoch.phase !== 'formed' || !isAtRest || seats.length !== size || size === 1) return null;
  const voters = seats.flatMap((seat): Voter[] => {
    const member = decision.members.find((one) => one.seat === seat.id);
    if (member?.status == null || !member.healthy || member.role !== 'voter') return [];
    const { probe, busy, needsUser, protocol, compactionHash } = member.status;
    const isAtRest = needsUser === null && busy === null;
    if (probe === null || !isAtRest || protocol < protocolOf('hash-kv')) return [];
    const ageMs = seen.members.get(seat.id)?.ageMs ?? 0;
    return [{ seat, probe, compactionHash, atMs: nowMs - ageMs - probe.ageMs }];
  });
  const versions = new Set(voters.map(({ probe }) => probe.version));
  return voters.length === size && versions.size === 1 ? voters : null;
}

/** Compares the hashes of the voters' last compaction. Returns `null` unless all report the same, newer compaction. */
function compactionAfter(
  compared: string,
  voters: readonly Voter[],
): { revision: string; isSame: boolean } | null {
  const hashes = voters.map(({ compactionHash }) => compactionHash);
  const [first] = hashes;
  if (first === undefined || compareUint64(first.revision, compared) <= 0) return null;
  const { revision, compactRevision, hash } = first;
  if (hashes.some((one) => one?.revision !== revision || one.compactRevision !== compactRevision))
    return null;
  return { revision, isSame: hashes.every((one) => one?.hash === hash) };
}

/** Returns the hashes keyed by member ID, or `null` if any member did not return a hash. */
async function hashesOf(
  scans: MemberScans,
  voters: readonly Voter[],
  revision: string,
): Promise<ReadonlyMap<string, KvHashAt> | null> {
  const hashes = new Map<string, KvHashAt>();
  // Before a long scan the leader hands over. It goes last, so that this happens only once.
  const last = voters.filter(({ probe }) => scans.isNeeded() && isLeading(probe));
  for (const { seat, probe } of [...voters.filter((voter) => !last.includes(voter)), ...last]) {
    const hash = await scans.hashOf(seat, probe, revision);
    if (hash === null) return null;
    hashes.set(probe.memberId, hash);
  }
  return hashes;
}

/**
 * Returns the slots whose hash differs from the majority, or all slots if there is no majority. Returns `null` if the
 * hashes cannot be compared.
 */
function differingAmong(voters: readonly Voter[], hashes: ReadonlyMap<string, KvHashAt>): string[] | null {
  const given = [...hashes.values()];
  if (new Set(given.map(({ compactRevision }) => compactRevision)).size !== 1) return null;
  if (new Set(given.map(({ hash }) => hash)).size === 1) return [];
  const verdict = compareHashes(new Set(hashes.keys()), hashes);
  return slotsOf(voters.filter(({ probe }) => verdict === null || verdict.differing.has(probe.memberId)));
}

/** Returns `group` or the remaining voters, whichever is smaller. Returns all voters on a tie. */
function minorityOf(voters: readonly Voter[], group: readonly Voter[]): readonly Voter[] {
  if (2 * group.length === voters.length) return voters;
  return 2 * group.length < voters.length ? group : voters.filter((voter) => !group.includes(voter));
}

const slotsOf = (voters: readonly Voter[]): string[] => voters.map(({ seat }) => seat.slot);
