import type { Clock, StateStore } from '../../base/ports.ts';
import type { ComparedData } from '../../protocol/api/view.ts';
import { compareUint64, highestUint64 } from '../../protocol/identifiers.ts';
import type { Decision } from '../../reconcile/decision.ts';
import {
  type Answer,
  type Comparison,
  isAnswered,
  judge,
  type Participant,
  type Question,
  questionOf,
  type SeenData,
} from '../../reconcile/members/comparison.ts';
import { type Facts, freshStatus } from '../../reconcile/pass.ts';
import { TRIES_MAX } from '../../reconcile/space/refused-members.ts';
import { askMembers } from './comparison-round.ts';
import type { MemberScans } from './member-scans.ts';
import { RememberedDifferences } from './remembered-differences.ts';

export interface ComparisonPass extends Facts {
  readonly decision: Pick<Decision, 'members' | 'listed'>;
}

export interface DataComparisonOptions {
  readonly clock: Clock;
  readonly scans: MemberScans;
  readonly store: Pick<StateStore, 'append' | 'read'>;
  /** Called when the members' data diverges, and when it becomes consistent again. */
  readonly onFound: (text: string, reason: string) => void;
  readonly onChange: () => void;
}

/** The delay between scheduler startup and the first comparison. */
const FIRST_MS = 60_000;
const INTERVAL_MS = 3_600_000;
/** The delay before comparing again after a mismatch. Without a doubt, one is reported only if it is found twice. */
const RECHECK_MS = 60_000;
/** The minimum pause between data comparisons, as a multiple of the time that the hashes take. */
const REST_SHARE = 100;
/** The delay before retrying a comparison that could not be completed. */
const RETRY_MS = 300_000;
const RETRY_SHARE = 10;
/** How long a comparison of large databases waits for a compaction before it scans them. */
const COMPACTION_MS_MAX = 3 * INTERVAL_MS;

/**
 * Compares the members' data at once if the record has a doubt. Members can also diverge unnoticed in nearly every etcd
 * version (etcd-io/etcd#18667), so they are compared every hour and after one has become a copy, while all are at rest.
 *
 * Such a routine check does not scan large databases as long as the hashes of their compactions agree (rule H6). Only a
 * scan can report a difference, because some etcd versions log a wrong hash for an interrupted compaction.
 */
export class DataComparison {
  readonly #options: DataComparisonOptions;
  readonly #memory: RememberedDifferences;
  readonly #stopped = new AbortController();
  #pass: ComparisonPass | null = null;
  #isAsking = false;
  #areCopiesKnown = false;
  #dueAtMs: number;
  #forDoubt: Comparison | null = null;
  #compacted: { readonly revision: string; readonly sinceMs: number } | null = null;

  constructor(options: DataComparisonOptions) {
    this.#options = options;
    this.#memory = new RememberedDifferences(options.store, options.clock);
    this.#dueAtMs = options.clock.monotonicMs() + FIRST_MS;
  }

  /** Returns the result of the latest comparison, or `null` if no comparison has finished yet. */
  newest(): ComparedData | null {
    return this.#memory.known.compared;
  }

  observe(): SeenData {
    const { suspects, copies } = this.#memory.known;
    return { comparison: this.#areCopiesKnown ? this.#forDoubt : null, suspects, copies };
  }

  /** Returns the time since etcd last compacted its history. Compactions are detected only during comparisons. */
  uncompactedMs(): number {
    return this.#compacted === null ? 0 : this.#options.clock.monotonicMs() - this.#compacted.sinceMs;
  }

  stop(): void {
    this.#stopped.abort();
  }

  afterPass(pass: ComparisonPass): void {
    const { record, decision } = pass;
    const before = this.#pass?.record ?? record;
    if (before.epoch.number !== record.epoch.number) {
      this.#compacted = null;
      this.#rest(FIRST_MS);
    } else if (before.space?.doubt !== undefined && record.space?.doubt === undefined) {
      // A doubt ends only when all voters that are left have been found equal.
      this.#reportEqual(answersOf(this.#forDoubt?.asked ?? new Map()));
    }
    this.#pass = pass;
    this.#memory.keepUpWith(record);
    const joining = record.intent?.add?.seat;
    if (joining !== undefined) this.#noteCopy(pass, joining);
    if (this.#memory.isRead) this.#noteSnapshots(pass);
    if (this.#isAsking) return;
    const overdueMs = this.#options.clock.monotonicMs() - this.#dueAtMs;
    if (record.space?.doubt !== undefined) {
      const question = questionOf(pass);
      const isKnown = this.#forDoubt !== null && isAnswered(question, this.#forDoubt);
      if (decision.listed !== null && (!isKnown || overdueMs >= 0))
        void this.#compare(pass, question, isKnown);
    } else if (overdueMs >= 0) this.#check(pass, overdueMs, this.#memory.known.suspects.length > 0);
  }

  #noteSnapshots(pass: ComparisonPass): void {
    const known = this.#memory.known.snapshots;
    const snapshots: Record<string, string> = {};
    for (const seat of pass.record.seats) {
      const status = freshStatus(pass, seat);
      // Until a founder starts, its supervisor still describes the epoch before.
      const isCurrent = status?.identity?.epoch === pass.record.epoch.number;
      const index = (isCurrent ? status.snapshotIndex : undefined) ?? known[seat.id];
      if (index !== known[seat.id]) this.#noteCopy(pass, seat.id);
      if (index !== undefined) snapshots[seat.id] = index;
    }
    this.#memory.note({ snapshots });
    this.#areCopiesKnown = true;
  }

  #noteCopy({ record }: ComparisonPass, copy: string): void {
    const kept = this.#memory.known.copies.filter((id) => record.seats.some((seat) => seat.id === id));
    if (!kept.includes(copy)) this.#memory.note({ copies: [...kept, copy] });
    if (record.space?.doubt === undefined)
      this.#dueAtMs = Math.min(this.#dueAtMs, this.#options.clock.monotonicMs());
  }

  /** @param mustScan a known difference may be newer than the last compaction */
  #check(pass: ComparisonPass, overdueMs: number, mustScan: boolean): void {
    const question = questionOf(pass);
    if (!isAtRest(pass, question.running)) return;
    if (this.#options.scans.isNeeded() && !mustScan) {
      const logged = compactionAfter(this.#compacted?.revision ?? '0', question.running);
      if (logged === null && overdueMs < COMPACTION_MS_MAX) return;
      if (logged?.isSame === true) {
        this.#noteCompaction(logged.revision, logged.revision);
        this.#report(logged.revision, [], { suspects: [], copies: [] });
        this.#rest(INTERVAL_MS);
        return;
      }
    }
    void this.#compare(pass, question, false);
  }

  async #compare(pass: ComparisonPass, question: Question, isRepeated: boolean): Promise<void> {
    const { clock, scans, onChange } = this.#options;
    const { record, decision } = pass;
    const isRoutine = record.space?.doubt === undefined;
    let firstHashAtMs: number | null = null;
    this.#isAsking = true;
    const asked = await askMembers(
      { clock, signal: this.#stopped.signal, seen: () => (this.#pass ?? pass).seen },
      question,
      async (wanted) => {
        firstHashAtMs = clock.monotonicMs();
        return await scans.hashesOf(wanted, isRoutine);
      },
    );
    this.#isAsking = false;
    if (record.epoch.number !== this.#pass?.record.epoch.number) return;
    const tries = isRepeated ? (this.#forDoubt?.tries ?? 0) + 1 : 1;
    this.#forDoubt = isRoutine ? null : { question: question.id, tries, asked };
    const tookMs = clock.monotonicMs() - (firstHashAtMs ?? clock.monotonicMs());
    const outcome = this.#conclude(pass, asked, decision.listed?.set.voters.size ?? record.size);
    if (outcome === 'equal' && isRoutine) this.#rest(Math.max(INTERVAL_MS, tookMs * REST_SHARE));
    else if (outcome === 'suspected') this.#rest(RECHECK_MS);
    else if (outcome !== 'unknown') this.#rest(Math.max(RECHECK_MS, tookMs * REST_SHARE));
    else if (isRoutine) this.#rest(Math.max(RETRY_MS, tookMs * RETRY_SHARE));
    else this.#rest(tries < TRIES_MAX ? 0 : Math.max(RECHECK_MS, tookMs * RETRY_SHARE));
    onChange();
  }

  #conclude(
    { record }: ComparisonPass,
    asked: Comparison['asked'],
    voters: number,
  ): 'equal' | 'suspected' | 'differ' | 'unknown' {
    const answers = answersOf(asked);
    const isRoutine = record.space?.doubt === undefined;
    const { copies, suspects } = this.#memory.known;
    const { sound, differing } = judge(answers, voters, copies);
    const slotsOf = (has: (id: string) => boolean): string[] =>
      record.seats.filter(({ id }) => asked.has(id) && has(id)).map(({ slot }) => slot);
    const [first] = answers.values();
    if (first !== undefined) this.#noteCompaction(first.compactRevision, revisionOf(answers));
    if (differing.size > 0) {
      const [slots, found] = [
        slotsOf((id) => differing.has(id)),
        { suspects: slotsOf((id) => !sound.has(id)) },
      ];
      const isFirst = isRoutine && suspects.length === 0;
      if (isFirst) this.#memory.note(found);
      else this.#report(revisionOf(answers), slots, found);
      return isFirst ? 'suspected' : 'differ';
    }
    if (sound.size < asked.size) return 'unknown';
    if (isRoutine) this.#reportEqual(answers);
    return 'equal';
  }

  #reportEqual(answers: ReadonlyMap<string, Answer>): void {
    const copies = this.#memory.known.copies.filter((id) => !answers.has(id));
    this.#report(revisionOf(answers), [], { suspects: [], copies });
  }

  #report(revision: string, differing: string[], more: Partial<Pick<SeenData, 'suspects' | 'copies'>>): void {
    const { clock, onFound } = this.#options;
    const wasFound = (this.newest()?.differing.length ?? 0) > 0;
    this.#memory.note({ compared: { atMs: clock.wallMs(), revision, differing }, ...more });
    if (differing.length > 0 && !wasFound)
      onFound('members differ', describeDifference({ differing, revision }));
    if (differing.length === 0 && wasFound)
      onFound('member data is consistent again', `compared at revision ${revision}`);
  }

  #rest(durationMs: number): void {
    this.#dueAtMs = this.#options.clock.monotonicMs() + durationMs;
  }

  #noteCompaction(to: string, newestRevision: string): void {
    if (to !== this.#compacted?.revision || to === newestRevision)
      this.#compacted = { revision: to, sinceMs: this.#options.clock.monotonicMs() };
  }
}

function answersOf(asked: Comparison['asked']): ReadonlyMap<string, Answer> {
  return new Map([...asked].flatMap(([id, { answer }]) => (answer === null ? [] : [[id, answer]])));
}

function revisionOf(answers: ReadonlyMap<string, Answer>): string {
  return highestUint64([...answers.values()].map(({ revision }) => revision));
}

/** Formats a mismatch for display, for example `etcd-1 differs from the others at revision 7`. */
export function describeDifference({ differing, revision }: Omit<ComparedData, 'atMs'>): string {
  const verb = differing.length === 1 ? 'differs from the others' : 'have inconsistent data';
  return `${differing.join(', ')} ${verb} at revision ${revision}`;
}

/** Whether all members are healthy voters, are idle, and run the same etcd version. */
function isAtRest({ record, decision }: ComparisonPass, running: readonly Participant[]): boolean {
  const { epoch, seats, size, intent, disruption, rollout, space, uninstall, recovery } = record;
  const isIdle = [intent, disruption, rollout, space, uninstall, recovery].every((work) => work === null);
  if (epoch.phase !== 'formed' || !isIdle || seats.length !== size || size === 1) return false;
  const ready = running.filter(({ status }) => status.needsUser === null && status.busy === null);
  const versions = new Set(ready.map(({ status }) => status.probe?.version));
  return ready.length === size && versions.size === 1 && decision.members.every(({ healthy }) => healthy);
}

/** Compares the hashes of the voters' last compaction. Returns `null` unless all report the same, newer compaction. */
function compactionAfter(
  compared: string,
  voters: readonly Participant[],
): { revision: string; isSame: boolean } | null {
  const hashes = voters.map(({ status }) => status.compactionHash);
  const [first] = hashes;
  if (first === undefined || compareUint64(first.revision, compared) <= 0) return null;
  const { revision, compactRevision, hash } = first;
  if (hashes.some((one) => one?.revision !== revision || one.compactRevision !== compactRevision))
    return null;
  return { revision, isSame: hashes.every((one) => one?.hash === hash) };
}
