import type { WriteLoss } from '../../../src/protocol/record/recovery.ts';
import type { RecoverySpec } from '../../../src/reconcile/observation.ts';
import { type KeyStore, recordsOf } from '../model-store.ts';

/** An acknowledged write. Its key is never written again. */
export interface Write {
  readonly key: string;
  readonly revision: number;
  /** The host that acknowledged the write. */
  readonly host: string;
  readonly atMs: number;
  /** Whether a member helped to acknowledge the write whose host somebody had already declared to be off. */
  readonly followsLie: boolean;
}

/** What was true in the simulated world when a new epoch was stored. All times are monotonic. */
export interface EpochFacts {
  /** The data of the old cluster, according to all entries that it ever committed. */
  readonly before: KeyStore;
  readonly after: KeyStore;
  /** Oldest first. */
  readonly writes: readonly Write[];
  /** The hosts on which a voter of the old cluster is running. */
  readonly runningHosts: readonly string[];
  /** The hosts that somebody has declared to be off, rightly or wrongly. */
  readonly vouchedHosts: ReadonlySet<string>;
  /** The contents of the disks that the recovery has read and can still reach. */
  readonly disks: readonly KeyStore[];
  /** The last revision of the old cluster that any place can restore, or 0. */
  readonly archivedRevision: number;
  /** The same, without another scheduler's spool, and without a place that was unreadable beside a readable one. */
  readonly reachableRevision: number;
  /** `null` if no operator asked for this epoch. */
  readonly request: EpochRequest | null;
  readonly spec: RecoverySpec;
  readonly isPaused: boolean;
  readonly sinceAutomaticEpochMs: number;
  /** The loss that the scheduler reports. */
  readonly loss: WriteLoss;
  /** The end of the period that the reported bound covers. `null` if the wall clock has jumped. */
  readonly servedUntilMs: number | null;
}

export interface EpochRequest {
  readonly source: 'all' | 'disks' | 'archive';
  /** The revision that the operator wants to go back to, or `null` for a recovery from a lost quorum. */
  readonly revision: number | null;
  readonly mayDropAuthentication: boolean;
}

/** Returns the rules that a new epoch breaks. */
export function epochViolations(facts: EpochFacts): readonly string[] {
  const target = facts.request?.revision ?? null;
  return [
    ...safetyViolations(facts),
    ...(target === null
      ? [...sourceViolations(facts), ...reportViolations(facts)]
      : restoreViolations(facts, target)),
    ...(facts.request === null ? policyViolations(facts) : []),
  ];
}

export function lostWrites({ writes, after }: Pick<EpochFacts, 'writes' | 'after'>): readonly Write[] {
  return writes.filter(({ key }) => !after.values.has(key));
}

function* safetyViolations(facts: EpochFacts): Generator<string> {
  const { before, after, request } = facts;
  for (const host of facts.runningHosts.filter((running) => !facts.vouchedHosts.has(running))) {
    yield `one epoch violated: a new epoch is stored while an old voter runs on ${host}, for which nobody has vouched`;
  }
  if (before.authentication && !after.authentication && request?.mayDropAuthentication !== true) {
    yield 'authentication violated: the new epoch is open to everybody, and no operator has agreed to that';
  }
  const kept = new Map(recordsOf(after).map(({ revision, key }) => [revision, key]));
  const isContinued =
    after.revision >= before.revision &&
    before.changes.every(
      ({ revision, key }) => revision <= after.compactRevision || kept.get(revision) === key,
    );
  // A watcher only reloads its data if the next revision that it asks for has been compacted.
  if (!isContinued && after.compactRevision <= before.revision + 1) {
    yield `S7 violated: the new epoch lacks some of the ${before.revision} old revisions, but begins at revision ${after.revision}`;
  }
}

function* sourceViolations(facts: EpochFacts): Generator<string> {
  const source = facts.request?.source ?? 'all';
  for (const { key, revision } of lostWrites(facts)) {
    if (source !== 'archive' && facts.disks.some(({ values }) => values.has(key))) {
      yield `S6 violated: the acknowledged write ${key} is lost, but a disk that was read holds it`;
    }
    if (source !== 'disks' && revision <= facts.reachableRevision) {
      yield `S6 violated: the acknowledged write ${key} is lost, but the archive, its copy or the spool holds it`;
    }
  }
}

function* reportViolations(facts: EpochFacts): Generator<string> {
  const { loss, servedUntilMs } = facts;
  if (loss.kind !== 'possible') {
    for (const { key } of lostWrites(facts))
      yield `S7 violated: the report says "${loss.kind}", but ${key} is lost`;
    return;
  }
  if (loss.boundMs === null) return;
  const lost = lostWrites(facts);
  const endMs = servedUntilMs ?? lost.findLast(({ followsLie }) => !followsLie)?.atMs ?? 0;
  for (const { key, atMs, followsLie } of lost) {
    // A false confirmation ends the bound too early, but cannot move its start. withdrawal-check.ts covers these writes.
    if (atMs >= endMs - loss.boundMs && (atMs <= endMs || followsLie)) continue;
    yield `loss bound violated: ${key} from ${Math.round(atMs)} ms is lost, but the report only covers the ` +
      `${Math.round(loss.boundMs)} ms before ${Math.round(endMs)} ms`;
  }
}

function* restoreViolations(facts: EpochFacts, target: number): Generator<string> {
  for (const { key, revision } of facts.writes) {
    if (facts.after.values.has(key) !== revision <= target) {
      yield `restore violated: the cluster was restored to revision ${target}, but ${key} of revision ${revision} does not match`;
    }
    if (revision > facts.archivedRevision && facts.disks.some(({ values }) => values.has(key))) {
      yield `restore violated: the data is replaced before ${key} is archived`;
    }
  }
}

function* policyViolations(facts: EpochFacts): Generator<string> {
  const { spec, loss } = facts;
  const unasked = 'policy violated: a new epoch is stored without approval';
  if (!spec.isAutomatic) yield `${unasked} although automatic recovery is off`;
  if (facts.isPaused) yield `${unasked} while recovery is paused`;
  if (facts.sinceAutomaticEpochMs < spec.intervalMs) {
    yield `${unasked} only ${Math.round(facts.sinceAutomaticEpochMs / 1000)} s after the previous one`;
  }
  if (loss.kind === 'possible' && (loss.boundMs ?? Number.POSITIVE_INFINITY) > spec.maxLossMs) {
    yield `${unasked} although ${loss.boundMs ?? 'any number of'} ms of writes may be lost`;
  }
}
