import type { MemberStatus } from './member-status.ts';

/*
 * The rule for whether a voter is serving. The scheduler and the proxy both apply it. Naming a leader proves nothing,
 * because a member whose disk hangs keeps naming its last one. Only a linearizable read does.
 */

/** A member is failing once it has not completed a linearizable read for this long. */
export const FAILING_MS = 5_000;
/** A member that was blamed must pass its reads for this long, so that a disk that comes and goes causes no flapping. */
const PROBATION_MS = 10_000;

/** A supervisor that is not heard for this long may not have run, as on a busy host, and so may have tried no read. */
const UNHEARD_MS = 3_000;

/** What a member's status says about its linearizable reads. */
export interface ReadReport {
  /** Identifies the etcd process. `null` if there is none, or if it is a learner, which refuses these reads. */
  readonly process: string | null;
  /** Whether etcd is defragmenting or hashing a large database, which blocks all reads. */
  readonly isBusy: boolean;
  /** How long ago a read last passed, or `null` if the status shows none. */
  readonly passAgeMs: number | null;
  /** For how long since then the supervisor has run, if it says so. */
  readonly triedMs?: number | undefined;
  readonly appliedIndex: string | null;
}

export interface Serving {
  /** No read has passed for {@link FAILING_MS}. Without a quorum this is true of every member. */
  readonly isFailing: boolean;
  /** The member was failing while another one passed, and has not completed its probation. The fault is its own. */
  readonly isBlamed: boolean;
  /** The member is failing, and is not applying entries either. A member that is merely slow is never stuck. */
  readonly isStuck: boolean;
}

/**
 * @param peers the statuses of the other members of the same cluster. Only they know of a learner's promotion if its
 *   disk hangs, because it cannot apply the promotion then.
 */
export function readReportOf(status: MemberStatus, peers: readonly MemberStatus[] = []): ReadReport {
  const { task, phase, etcd, probe, busy, isPausing } = status;
  const listed = peers.flatMap((peer) => peer.probe?.localMembers ?? []);
  const isLearner =
    probe?.isLearner === true && listed.every((member) => member.id !== probe.memberId || member.isLearner);
  return {
    process: phase !== 'running' || isLearner ? null : `${task}/${etcd?.pid}`,
    isBusy: busy !== null || isPausing === true,
    passAgeMs: passAgeOf(status),
    triedMs: probe?.readTriedMs,
    appliedIndex: probe?.raftAppliedIndex ?? null,
  };
}

function passAgeOf({ probe, needsUser }: MemberStatus): number | null {
  if (probe === null) return needsUser?.quorum === true ? 0 : null;
  // The supervisors of earlier releases only say whether their latest read passed within a second.
  const hasPassed = probe.confirmedMembers !== null || needsUser?.quorum === true;
  return probe.readAgeMs ?? (hasPassed ? probe.ageMs : null);
}

interface Period {
  readonly firstMs: number;
  readonly lastMs: number;
}

const NEVER = Number.NEGATIVE_INFINITY;
const NO_PERIOD: Period = { firstMs: NEVER, lastMs: NEVER };

/** Follows the reads of one member. Times are monotonic. */
export class ServingJudge {
  #process: string | null | undefined;
  /** The last time at which a read passed or could not be expected to. An unknown member has to pass one first. */
  #excusedAtMs = NEVER;
  /** The first and last pass of the latest period in which the member was not failing. */
  #run = NO_PERIOD;
  /** The first and last report since the member was last unheard. */
  #heard = NO_PERIOD;
  #hasServed = false;
  #applied: { readonly index: string | null; readonly atMs: number } = { index: null, atMs: NEVER };
  #verdict: Serving = { isFailing: false, isBlamed: false, isStuck: false };

  /** The verdict as of the latest report. */
  get verdict(): Serving {
    return this.#verdict;
  }

  /** The length of the latest period in which the member has passed its reads. */
  get passingMs(): number {
    return this.#run === NO_PERIOD ? 0 : this.#run.lastMs - this.#run.firstMs;
  }

  /** @param others the judges of the other members of the same cluster */
  note(report: ReadReport, atMs: number, others: readonly ServingJudge[]): void {
    const { process, isBusy, passAgeMs, triedMs = Number.POSITIVE_INFINITY, appliedIndex } = report;
    const isNew = process === null || (this.#process !== undefined && process !== this.#process);
    if (isNew) this.#hasServed = false;
    if (isNew || isBusy) this.#excusedAtMs = atMs;
    const hasPassed = passAgeMs !== null && passAgeMs < FAILING_MS && atMs - passAgeMs > this.#excusedAtMs;
    if (hasPassed) {
      this.#excusedAtMs = atMs - passAgeMs;
      this.#run = extended(this.#run, this.#excusedAtMs, FAILING_MS);
    }
    this.#heard = extended(this.#heard, atMs, UNHEARD_MS);
    if (appliedIndex !== null && appliedIndex !== this.#applied.index)
      this.#applied = { index: appliedIndex, atMs: this.#applied.index === null ? NEVER : atMs };

    const passing = others.map((other) => other.#run).filter(({ lastMs }) => atMs - lastMs < FAILING_MS);
    const isFailing = atMs - this.#excusedAtMs >= FAILING_MS;
    const seenFailingAtMs = Math.max(this.#excusedAtMs, this.#heard.firstMs, atMs - triedMs);
    const isOutdone = passing.some(
      (run) => run.lastMs - Math.max(run.firstMs, seenFailingAtMs) >= FAILING_MS,
    );
    // A slow start needs no probation. Nor can a cluster do without the only member that passes.
    const hasProved =
      !this.#hasServed || passing.length === 0 || this.#run.lastMs - this.#run.firstMs >= PROBATION_MS;
    const isCleared = isNew || (hasPassed && hasProved);
    this.#verdict = {
      isFailing,
      isBlamed: (isFailing && isOutdone) || (this.#verdict.isBlamed && !isCleared),
      isStuck: isFailing && atMs - this.#applied.atMs >= FAILING_MS,
    };
    this.#process = process;
    this.#hasServed ||= process !== null && passAgeMs !== null;
  }
}

/** Extends the period to `atMs`, or begins a new one if the pause was too long. */
function extended({ firstMs, lastMs }: Period, atMs: number, pauseMsMax: number): Period {
  return { firstMs: atMs - lastMs < pauseMsMax ? firstMs : atMs, lastMs: atMs };
}

/** With the default election timeout, etcd gives up a write after this long. So a draining proxy waits no longer for a call. */
export const ETCD_TIMEOUT_MS = 7_000;
