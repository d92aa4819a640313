import { hashOf, KeyPositions } from '../../backup/backend/key-positions.ts';
import { earlierOf, laterOf } from '../../backup/backend/revision-key.ts';
import { shortestMs } from '../../backup/format/write-time.ts';
import type { LogRun } from '../../backup/log/log-runs.ts';
import { isDataError } from '../../backup/recovery/unusable-source.ts';
import { type Ancestry, findAncestry, withHoles } from '../../backup/restore/ancestry.ts';
import type { RestorePlan } from '../../backup/restore/restore-plan.ts';
import { CauseFinder, type Deleted, type Visitor } from '../causes/causes.ts';
import type { LastWrite } from '../causes/hidden-marks.ts';
import type { GroupedKeys } from '../causes/key-groups.ts';
import { isSteady, type Lifetime } from '../causes/lifetimes.ts';
import type { Mark, Start } from '../causes/marks.ts';
import {
  historyOf,
  type Moment,
  RECENT_REVISIONS,
  type Reading,
  type RevisionChanges,
} from '../history/changes.ts';
import type { Change, Entry } from '../history/entry.ts';
import type { History } from '../history/history.ts';
import { findRevisionAfter } from '../history/logged-revisions.ts';
import { type Selection, selectionOf } from '../history/selection.ts';
import type { KubeObject } from '../kubernetes/objects.ts';
import { storedObjectOf } from '../kubernetes/stored-objects.ts';
import { helmReleaseOf, isConfiguration } from '../kubernetes/types.ts';

/** The first deletion of a key that began in the period. */
export interface KeyDeletion {
  readonly start: Start;
  /** The last revision with the value that the key had when its deletion began. */
  readonly before: bigint;
  /** Whether it was written between the start of the period and `before`. */
  readonly isChanged: boolean;
  /** Whether the key was created in the period. */
  readonly isNew: boolean;
  /** Whether a steady deleter has deleted it, or would have soon. */
  readonly isSteady: boolean;
  /** For a value that cannot be read, the write that may or may not have been its mark. */
  readonly doubtfulWrite: bigint | null;
  /** Whether the deletion rests on a guess that nothing has refuted so far. */
  readonly isOpenGuess: boolean;
  /** The latest revision in which this deletion has reached a key that is older than the period. */
  readonly lastEffect: bigint;
}

/** What the log shows of one key. Keys that a revision deletes together, and that nobody wrote before, share one. */
interface Trace {
  readonly firstWrite: bigint | null;
  readonly isNew: boolean;
  /** Set for a new Event or controlled pod, which nobody misses. */
  readonly isTransient?: boolean;
  /** Its first mark or deletion. */
  end: { readonly revision: bigint; readonly start: Start; readonly doubt: LastWrite | null } | null;
  /** A write that cannot be read, while the object or something that it needs seemed to be marked. */
  guess?: { readonly revision: bigint; readonly mark: Mark };
  /** Set for a key with a lease that was deleted together with others. */
  lifetime?: Lifetime;
}

/** Helm deletes the first object of a release within this time after it has marked the release. */
const HELM_START_MS = 5_000;

export interface TraceOptions {
  readonly history: History;
  readonly point: RestorePlan;
  /** `null` for the end of the archive. */
  readonly until: bigint | null;
  readonly selection: Selection;
  readonly etcdPrefixes: readonly string[];
}

export interface TracedPeriod extends LogRun {
  readonly ancestry: Ancestry;
  readonly keys: TracedKeys;
}

/**
 * Reads the log from the point on.
 * @param past the selected keys at the point, if they have been read
 * @param revisionsMax how far to read at most
 */
export async function tracePeriod(
  { history, point, until, selection, etcdPrefixes }: TraceOptions,
  past: AsyncIterable<Entry> | Iterable<Entry> = [],
  revisionsMax: bigint | null = null,
): Promise<TracedPeriod> {
  const ancestry = await findAncestry(history.archive, point.ancestry.epoch.document.epoch, history.signal);
  const end = until ?? ancestry.head;
  const period = {
    after: point.revision,
    last:
      revisionsMax === null ? end : earlierOf(end, findRevisionAfter(ancestry, point.revision, revisionsMax)),
  };
  const keys = new TracedKeys(selection, period, etcdPrefixes);
  if (period.last <= period.after) return { ...period, ancestry, keys };

  for await (const entry of past) {
    const object = storedObjectOf(entry, etcdPrefixes);
    if (object !== null) keys.learn(object);
  }
  await keys.read(ancestry, history);

  if (period.last < end) keys.problem ??= limitProblem(period.last);
  return { ...period, ancestry, keys };
}

export function gapProblem({ from, to }: { readonly from: bigint; readonly to: bigint }): string {
  return `revisions ${from} to ${to} are not in the archive’s log`;
}

export function limitProblem(last: bigint): string {
  return `the log was read only up to revision ${last}`;
}

/** Finds out when the deletion of each selected key began. Memory grows with the keys that the period has touched. */
export class TracedKeys {
  /** The keys that were created and then deleted or marked, with the last revision before that. */
  readonly newKeys: { readonly key: Buffer; readonly revision: bigint }[] = [];
  /** Why a part of the period is unknown, or `null`. */
  problem: string | null = null;
  readonly #causes: CauseFinder;
  readonly #selection: Pick<Selection, 'has'>;
  readonly #period: LogRun;
  readonly #positions = new KeyPositions();
  readonly #traces: Trace[] = [];
  readonly #lastEffects = new WeakMap<Start, bigint>();
  /** For the encrypted Secrets and ConfigMaps that may have been marked, the revision before that write. */
  readonly #beforeMarks = new Map<string, bigint>();
  /** By namespace, the latest change of an encrypted Helm release. */
  readonly #helmWrites = new Map<string, Moment & { readonly key: string }>();
  #standing = new Set<Mark>();
  /** The end of the period, or the last revision in which one of its deletions has reached an older key. */
  #effectsEnd: bigint;

  constructor(selection: Pick<Selection, 'has'>, period: LogRun, etcdPrefixes: readonly string[]) {
    this.#causes = new CauseFinder(etcdPrefixes);
    this.#selection = selection;
    this.#period = period;
    this.#effectsEnd = period.last;
  }

  /** Takes an object as it was at the start of the period. The log shows only the owners of those that are written. */
  learn(object: KubeObject): void {
    this.#causes.owners.note(object);
  }

  /** Also reads some revisions before the period, for their marks and ages, and after it, as long as it has effects. */
  async read(ancestry: Ancestry, reading: Reading): Promise<void> {
    const { after, last } = this.#period;
    const before = { after: laterOf(after - RECENT_REVISIONS, 1n), last: after };

    let nowMs = 0;
    for (const span of [before, this.#period])
      nowMs = (await this.#readSpan(span, ancestry, reading)) ?? nowMs;

    // The dependents of one owner can take any number of revisions.
    for (let done = last; done < ancestry.head && done < this.#effectsEnd + RECENT_REVISIONS; ) {
      const span = { after: done, last: earlierOf(done + RECENT_REVISIONS, ancestry.head) };
      nowMs = (await this.#readSpan(span, ancestry, reading)) ?? nowMs;
      done = span.last;
    }
    this.#standing = new Set(this.#causes.marks.standing({ atMs: nowMs }));
  }

  find(key: Buffer): KeyDeletion | null {
    const trace = this.#traceOf(key);
    if (trace === undefined) return null;

    const { firstWrite, isNew, end, guess, lifetime = null } = trace;
    const isOpenGuess = end === null && guess !== undefined && this.#standing.has(guess.mark);
    const guessed = isOpenGuess || guess?.mark.evidence !== 'suspected' ? guess : undefined;
    const start = end?.start ?? guessed?.mark.start;
    if (start === undefined || start.revision > this.#period.last) return null;

    const before = laterOf(start.revision - 1n, this.#period.after);
    const isOwnGuess = guessed !== undefined && (end === null || guessed.revision === start.revision);
    return {
      start,
      before,
      isChanged: firstWrite !== null && firstWrite <= before,
      isNew,
      isSteady: isSteady(start.lifetime) || isSteady(lifetime),
      doubtfulWrite: isOwnGuess ? guessed.revision : (end?.doubt?.revision ?? null),
      isOpenGuess,
      lastEffect: this.#lastEffects.get(start) ?? start.revision,
    };
  }

  /** Such a write is not taken for a mark while its key exists, because people edit these all the time. */
  beforePossibleMark(key: Buffer): bigint | null {
    return this.#beforeMarks.get(key.toString()) ?? null;
  }

  /** Returns the time of the span's last revision, or `null` if it has none. */
  async #readSpan(span: LogRun, ancestry: Ancestry, reading: Reading): Promise<number | null> {
    if (span.after >= span.last) return null;
    const interrupt = (why: string): void => {
      this.#causes.cut();
      if (span === this.#period) this.problem ??= why;
    };

    let lastMs: number | null = null;
    try {
      const period = { ...span, ancestry: await withHoles(reading.archive, ancestry, span, reading.signal) };
      for await (const item of historyOf(period, selectionOf({ kind: 'prefix', text: '' }), reading)) {
        if (item.kind === 'gap') interrupt(gapProblem(item));
        if (item.kind !== 'changes') continue;

        if (item.revision > this.#period.after) this.#add(item);
        else
          this.#causes.read(item, ({ change }, keys, object) => this.#noteHelm(change, keys, object, item));
        lastMs = item.atMs;
      }
    } catch (error) {
      if (!isDataError(error)) throw error;
      interrupt(error.message);
    }
    return lastMs;
  }

  #add(changes: RevisionChanges): void {
    const { revision } = changes;
    const untouched: Trace = { firstWrite: null, isNew: false, end: null };
    const ending = new Set<Trace>();

    const visit: Visitor = ({ key, change }, keys, object) => {
      this.#noteHelm(change, keys, object, changes);
      if (!this.#selection.has(key)) return;
      const known = this.#traceOf(key);
      if (change === 'deleted') {
        const trace = known ?? this.#put(key, untouched);
        if (this.#isEnding(key, trace, revision)) ending.add(trace);
        return;
      }

      const isNew = change === 'created';
      const isTransient =
        isNew &&
        (keys.object?.resource === 'events' || (object !== null && this.#causes.owners.isMadeAnew(object)));
      const trace = known ?? this.#put(key, { firstWrite: revision, isNew, isTransient, end: null });
      if (change === 'changed' && object?.isReadable === false) this.#suspect(trace, object, changes);
    };
    const { marked, deleted } = this.#causes.read(changes, visit);

    for (const mark of marked) this.#noteMark(mark, revision);
    if (deleted !== null) this.#noteDeleted(deleted, ending, revision);
  }

  /** What is written while its Namespace or definition terminates is probably being marked. */
  #suspect(trace: Trace, object: KubeObject, now: RevisionChanges): void {
    const mark = this.#causes.marks.findCause(object, now);
    if (mark === undefined) return;

    if (!isConfiguration(object)) guessAgain(trace, { revision: now.revision, mark });
    else if (mark.start.revision <= this.#period.last) this.#noteBeforeMark(object.key, now.revision);
  }

  /** `helm uninstall --keep-history` marks a release and then deletes its objects, but keeps the release. */
  #noteHelm(change: Change, { groupId }: GroupedKeys, object: KubeObject | null, now: Moment): void {
    const { revision, atMs } = now;
    if (change === 'changed' && object?.isReadable === false && helmReleaseOf(object) !== null)
      this.#helmWrites.set(groupId, { key: object.key, revision, atMs });

    const isInPeriod = this.#period.after < revision && revision <= this.#period.last;
    const write = change === 'deleted' && isInPeriod ? this.#helmWrites.get(groupId) : undefined;
    if (write !== undefined && shortestMs(write, now) <= HELM_START_MS)
      this.#noteBeforeMark(write.key, write.revision);
  }

  #noteBeforeMark(key: string, write: bigint): void {
    if (!this.#beforeMarks.has(key)) this.#beforeMarks.set(key, write - 1n);
  }

  #noteMark(mark: Mark, revision: bigint): void {
    const key = Buffer.from(mark.object.key);
    const trace = this.#traceOf(key);
    if (trace === undefined) return;

    if (mark.evidence !== 'read') guessAgain(trace, { revision, mark });
    else if (this.#isEnding(key, trace, revision))
      this.#end(trace, { revision, start: mark.start, doubt: null });
  }

  #noteDeleted({ start, doubt, leased }: Deleted, ending: ReadonlySet<Trace>, revision: bigint): void {
    for (const trace of ending) this.#end(trace, { revision, start, doubt });

    for (const { key, lifetime } of leased) {
      const trace = this.#traceOf(key);
      if (trace !== undefined && ending.has(trace)) this.#put(key, { ...trace, lifetime });
    }
  }

  /** Whether this is the key's first mark or deletion. */
  #isEnding(key: Buffer, { end, isNew, isTransient }: Trace, revision: bigint): boolean {
    if (end !== null) return false;

    if (isNew && !isTransient) this.newKeys.push({ key: Buffer.from(key), revision: revision - 1n });
    return true;
  }

  #end(trace: Trace, end: NonNullable<Trace['end']>): void {
    trace.end = end;
    if (trace.isNew) return;

    this.#lastEffects.set(end.start, end.revision);
    if (end.start.revision <= this.#period.last) this.#effectsEnd = laterOf(this.#effectsEnd, end.revision);
  }

  #traceOf(key: Buffer): Trace | undefined {
    const number = this.#positions.find(key, hashOf(key));
    return number < 0 ? undefined : this.#traces[this.#positions.positionOf(number)];
  }

  #put(key: Buffer, trace: Trace): Trace {
    if (this.#traces.at(-1) !== trace) this.#traces.push(trace);
    this.#positions.set(this.#positions.add(key, hashOf(key)), this.#traces.length - 1);
    return trace;
  }
}

/** Of several deletions the first counts, unless it has stayed a mere suspicion. */
function guessAgain(trace: Trace, guess: NonNullable<Trace['guess']>): void {
  if (trace.end !== null || trace.guess?.mark === guess.mark) return;
  if (trace.guess === undefined || trace.guess.mark.evidence === 'suspected') trace.guess = guess;
}
