import type { Full } from '../log/full.ts';
import type { RestoreOptions } from './restore-options.ts';
import type { SkippedFull } from './restore-plan.ts';
import type { ProofReport } from './restore-proofs.ts';
import { type RestoreTiming, timingOf } from './restore-timing.ts';

/** A JSON-serializable summary of a restore. Revisions and IDs are strings. */
export interface RestoreReport extends RestoreTiming {
  /** `splice` writes the changes directly into the database file. `replay` applies them through a temporary etcd. */
  readonly method: 'splice' | 'replay';
  readonly place: string;
  readonly archiveId: string;
  readonly epoch: number;
  readonly clusterId: string;
  /** The full backup that the restore started from. */
  readonly full: { readonly epoch: number; readonly name: string; readonly revision: string };
  readonly segments: number;
  readonly passedOver: readonly SkippedFull[];
  readonly proofs: ProofReport;
  readonly events: number;
  /** The last revision included in the restored data. */
  readonly revision: string;
  /** The revision that the restored etcd will report. It equals `revision` in an exact copy. */
  readonly headRevision: string;
  readonly sizeBytes: number;
  /** The hex IDs of the leases whose TTL is not recorded in the archive. */
  readonly unknownLeases: readonly string[];
}

/** The raw result of a restore, from which the {@link RestoreReport} is built. */
export interface RestoreOutcome
  extends Pick<RestoreReport, 'method' | 'segments' | 'proofs' | 'events' | 'sizeBytes'> {
  readonly fullRevision: bigint;
  readonly skipped: readonly SkippedFull[];
  readonly revision: bigint;
  readonly headRevision: bigint;
  readonly unknownLeases: readonly bigint[];
}

export function reportOf(
  { archive, plan }: RestoreOptions,
  { name, document }: Full,
  outcome: RestoreOutcome,
): RestoreReport {
  const { epoch, clusterId } = plan.ancestry.epoch.document;
  return {
    method: outcome.method,
    place: archive.store.place,
    archiveId: archive.id,
    epoch,
    clusterId,
    full: { epoch: document.epoch, name, revision: String(outcome.fullRevision) },
    segments: outcome.segments,
    passedOver: outcome.skipped,
    proofs: outcome.proofs,
    events: outcome.events,
    revision: String(outcome.revision),
    ...timingOf(plan),
    headRevision: String(outcome.headRevision),
    sizeBytes: outcome.sizeBytes,
    unknownLeases: outcome.unknownLeases.map((id) => BigInt.asUintN(64, id).toString(16)),
  };
}
