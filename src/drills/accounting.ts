import { countOf } from '../base/quantities.ts';
import {
  type DrillRecovery,
  type DrillWatcher,
  type DrillWrites,
  NAMED_MAX,
} from '../protocol/api/drill-report.ts';
import type { WriteLoss } from '../protocol/record/recovery.ts';
import type { Watched } from './watcher.ts';

/* Pure functions that compare what the clients were told with what the cluster holds after a drill. */

/** A write that etcd has acknowledged. */
export interface Write {
  readonly key: string;
  readonly revision: bigint;
  /** Monotonic times. */
  readonly sentMs: number;
  readonly ackedMs: number;
}

export interface Evidence {
  /** In the order in which they were acknowledged. */
  readonly writes: readonly Write[];
  /** The acknowledged keys that could not be read back. */
  readonly missing: ReadonlySet<string>;
  /** The monotonic time of the fault. */
  readonly faultMs: number;
  /** Adding this to a monotonic time gives the wall time, which the recovery's report uses. */
  readonly wallOffsetMs: number;
  /** A surviving disk or the archive held all revisions up to this one. `null` if that is true of all revisions. */
  readonly held: bigint | null;
  /** What the recovery's report claims, or `null` if no new epoch was started. */
  readonly recovery: { readonly id: string; readonly result: Claims } | null;
}

interface Claims {
  readonly loss: WriteLoss;
  readonly servedUntilMs: number;
  readonly file: { readonly revision: string; readonly headRevision: string };
}

interface Judged {
  readonly problems: readonly string[];
}

export function accountForWrites(
  evidence: Evidence,
): Judged & { readonly writes: DrillWrites; readonly recovery: DrillRecovery | null } {
  const { writes, missing, held, recovery, faultMs } = evidence;
  const lost = writes.filter(({ key }) => missing.has(key));
  const denied = lost.filter((write) => !isAdmitted(write, evidence));
  const wereHeld = lost.filter(
    (write) => isAdmitted(write, evidence) && (held === null || write.revision <= held),
  );
  const unaccounted = [...denied, ...wereHeld];
  const named = [...new Set([...unaccounted, ...lost])].slice(0, NAMED_MAX);
  const [oldest, newest] = [lost[0], lost.at(-1)];
  const denial = recovery === null ? '' : ', and the recovery’s report does not admit it';
  return {
    writes: {
      acknowledged: writes.length,
      missing: lost.length,
      unaccounted: unaccounted.length,
      lossMs: oldest && newest ? Math.ceil(Math.max(faultMs, newest.ackedMs) - oldest.sentMs) : 0,
      named: named.map(({ key, revision }) => ({ key, revision: String(revision) })),
    },
    recovery: recovery && {
      id: recovery.id,
      loss: recovery.result.loss.kind,
      boundMs: recovery.result.loss.kind === 'possible' ? recovery.result.loss.boundMs : null,
      revision: recovery.result.file.revision,
      truthful: denied.length === 0,
    },
    problems: [
      ...sentence(denied, (which) => `the cluster has lost ${which}${denial}`),
      ...sentence(
        wereHeld,
        (which) => `the cluster has lost ${which}, which a disk or the archive should have kept`,
      ),
    ],
  };
}

/** Whether the recovery's report allows for the loss of this write. */
function isAdmitted({ revision, sentMs, ackedMs }: Write, { recovery, wallOffsetMs }: Evidence): boolean {
  if (recovery === null) return false;
  const { loss, file, servedUntilMs } = recovery.result;
  // The report claims the revisions up to `revision`, and those after `headRevision` belong to the new cluster.
  const isLeftOut = revision > BigInt(file.revision) && revision <= BigInt(file.headRevision);
  if (loss.kind === 'complete' || !isLeftOut) return false;
  if (loss.kind === 'requested' || loss.boundMs === null) return true;
  return ackedMs + wallOffsetMs >= servedUntilMs - loss.boundMs && sentMs + wallOffsetMs <= servedUntilMs;
}

/** Gives the watcher credit only for the events that it has received, and for a cache that equals the cluster. */
export function accountForWatcher(
  { writes, missing }: Pick<Evidence, 'writes' | 'missing'>,
  seen: Readonly<Watched>,
): Judged & { readonly watcher: DrillWatcher } {
  const wasSkipped = ({ revision }: Write): boolean =>
    seen.skipped.some(({ after, upTo }) => revision > after && revision <= upTo);
  const unseen = writes.filter(
    (write) =>
      !missing.has(write.key) &&
      (!seen.cache.has(write.key) || (seen.writes.get(write.key) !== write.revision && !wasSkipped(write))),
  );
  const stale = writes.filter(({ key }) => missing.has(key) && seen.cache.has(key));
  const at = writes.findIndex(({ revision }, index) => revision <= (writes[index - 1]?.revision ?? 0n));
  const { events, skipped, wentBack } = seen;
  return {
    watcher: {
      events,
      relists: skipped.length,
      missed: unseen.length + stale.length,
      revisionWentBack: at >= 0 || wentBack !== null,
    },
    problems: [
      ...sentence(unseen, (which) => `the watcher never saw ${which}`),
      ...sentence(stale, (which) => `the watcher was never told about the loss of ${which}`),
      ...(at < 0
        ? []
        : [`the writer was given revision ${writes[at]?.revision} after ${writes[at - 1]?.revision}`]),
      ...(wentBack === null ? [] : [`the watcher was given revision ${wentBack.to} after ${wentBack.from}`]),
    ],
  };
}

/** Returns no sentence if there are no writes. */
function sentence(writes: readonly Write[], about: (which: string) => string): readonly string[] {
  const [first, last] = [writes[0], writes.at(-1)];
  if (first === undefined || last === undefined) return [];
  const revisions =
    first === last ? `revision ${first.revision}` : `revisions ${first.revision} to ${last.revision}`;
  return [about(`${countOf(writes.length, 'acknowledged write')} (${revisions})`)];
}
