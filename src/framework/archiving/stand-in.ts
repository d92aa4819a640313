import { laterOf } from '../../backup/backend/revision-key.ts';
import type { Archive } from '../../backup/log/archive.ts';
import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { ArchiveEnd } from '../../reconcile/recovery/requests.ts';
import { findArchiveEnd } from '../recovery/archive-queries.ts';
import type { ArchiveAccess } from './archive-access.ts';
import type { ClaimStore } from './archive-claim.ts';
import { archiveIn, findOwnArchive } from './archive-opening.ts';

/* The copy stands in for an archive that cannot be read, or that restores less. */

/** The copy gets this long to answer if there is a way without it. */
const BRIEF_MS = 5_000;
const PATIENT_MS = 30_000;

export interface Source {
  readonly archive: Archive | null;
  readonly end: ArchiveEnd;
  /** Why `archive` is the copy, or `null` if it is not. */
  readonly why: string | null;
}

interface CopyInput {
  readonly access: ArchiveAccess;
  readonly clock: Clock;
  /** `null` accepts the archive of any cluster. */
  readonly record: ClusterRecord | null;
}

/** Opens the copy without changing anything. Returns `null` if none is configured, or it is empty. */
async function findCopy(
  { access: { copy, givenUp }, clock, record }: CopyInput,
  limitMs: number,
  signal: AbortSignal,
): Promise<Archive | null> {
  if (copy === undefined) return null;
  return await withDeadline(clock, limitMs, signal, async (within) => {
    const store = await copy.openToRead(within);
    return await (record === null
      ? archiveIn(store, within)
      : findOwnArchive({ store, givenUp, record }, within));
  });
}

/**
 * Chooses what a recovery reads. The copy is left alone if the archive restores its own end and `copiedRevision`. Rejects
 * with the archive's error if it cannot be read, and the copy restores nothing.
 */
export async function chooseSource(
  input: CopyInput & { readonly openFirst: () => Promise<Archive | null>; readonly copiedRevision: bigint },
  signal: AbortSignal,
): Promise<Source> {
  const read = async (open: () => Promise<Archive | null>): Promise<Source> => {
    const archive = await open();
    return { archive, end: await findArchiveEnd(archive, signal), why: null };
  };
  const [result] = await Promise.allSettled([read(input.openFirst)]);
  const first = result.status === 'fulfilled' ? result.value : null;
  const reached = BigInt(first?.end.restorable?.revision ?? -1);
  const highest = BigInt(first?.end.highestRevision ?? 0);
  if (first !== null && reached >= laterOf(highest, input.copiedRevision)) return first;
  const limitMs = first === null || input.record === null ? PATIENT_MS : BRIEF_MS;
  const copy = await read(() => findCopy(input, limitMs, signal)).catch(() => null);
  // An earlier epoch may hold later revisions, which a restore has discarded.
  const isOutdated = reached >= 0n && (copy?.end.newestEpoch ?? 0) < (first?.end.newestEpoch ?? 0);
  if (copy === null || isOutdated || BigInt(copy.end.restorable?.revision ?? -1) <= reached) {
    if (result.status === 'rejected') throw result.reason;
    return result.value;
  }
  const short = reached < 0n ? 'restores nothing' : `restores only up to revision ${reached}`;
  const why = result.status === 'rejected' ? `cannot be read: ${describeError(result.reason)}` : short;
  const highestRevision = String(laterOf(highest, BigInt(copy.end.highestRevision)));
  const standsIn = `the archive ${why}`;
  return { archive: copy.archive, end: { ...copy.end, highestRevision, standsIn }, why: standsIn };
}

/** Returns the copy if it answers soon and holds an archive. */
export async function glanceAtCopy(input: CopyInput, signal: AbortSignal): Promise<Archive | null> {
  return await findCopy(input, BRIEF_MS, signal).catch(() => null);
}

export interface CopyReading {
  /** See {@link findCopy}. */
  open(signal: AbortSignal): Promise<Archive | null>;
  /** Decides anew whether a recovery from a lost quorum reads the archive or the copy. See {@link chooseSource}. */
  choose(signal: AbortSignal): Promise<Source>;
  /** The last choice in this outage, or `null`. */
  chosen(): Source | null;
}

export function createCopyReading(
  options: Omit<CopyInput, 'record'> & {
    readonly claims: ClaimStore;
    readonly openFirst: (signal: AbortSignal) => Promise<Archive | null>;
    readonly copiedRevision: () => bigint;
    readonly report: (text: string, reason: string) => void;
  },
): CopyReading {
  const { claims, report } = options;
  let last: { readonly outage: string | undefined; readonly source: Source } | null = null;
  const outageOf = (record: ClusterRecord | undefined): string | undefined =>
    record?.outage?.id ?? record?.recovery?.id;
  const chosen = (): Source | null =>
    last?.outage === outageOf(claims.newest?.record) ? (last?.source ?? null) : null;
  const inputFor = async (signal: AbortSignal): Promise<CopyInput & { readonly record: ClusterRecord }> => ({
    ...options,
    record: await claims.firstPass(({ record }) => record, signal),
  });
  return {
    chosen,
    open: async (signal) => await findCopy(await inputFor(signal), PATIENT_MS, signal),
    choose: async (signal) => {
      const input = await inputFor(signal);
      const openFirst = async (): Promise<Archive | null> => await options.openFirst(signal);
      const source = await chooseSource(
        { ...input, openFirst, copiedRevision: options.copiedRevision() },
        signal,
      );
      if (source.why !== null && chosen()?.why == null)
        report('a recovery reads the archive’s copy', source.why);
      last = { outage: outageOf(input.record), source };
      return source;
    },
  };
}
