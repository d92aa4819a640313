import type { Message } from '../../base/message.ts';
import type { MasterInfo } from '../../mesos/wire.ts';
import type { PublishedArchive } from '../../protocol/api/archive-view.ts';
import type { EndpointView } from '../../protocol/api/endpoint-view.ts';
import type { OfferReport } from '../../protocol/api/offer-report.ts';
import type { ActivityLine, ComparedData, SchedulerCounters } from '../../protocol/api/view.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { Blocked, Decision } from '../../reconcile/decision.ts';
import type { Observation } from '../../reconcile/observation.ts';

export interface SchedulerSnapshot {
  readonly uninstalled: boolean;
  /** The reservations that an uninstall has skipped, according to its note. */
  readonly notReleased?: readonly string[];
  readonly atMs: number;
  /** The cluster record, or `null` until it has been read or created. */
  readonly record: ClusterRecord | null;
  /** `null` until the cluster has formed. */
  readonly endpointView: EndpointView | null;
  /** Why the latest cluster record could not be stored, or `null` if it was stored. */
  readonly storeProblem: string | null;
  /** How long the scheduler has been at a pass without finishing one, and the age of `observation`. */
  readonly pace: { readonly busyMs: number; readonly ageMs: number };
  readonly observation: Observation | null;
  readonly decision: Decision | null;
  /** The state of the archive, or `null` if no archive is configured. */
  readonly archive: PublishedArchive | null;
  /** The result of the last consistency check between members, or `null` if no check has run yet. */
  readonly comparison: ComparedData | null;
  /** The time since etcd's history was last compacted, or 0 if auto-compaction is enabled. */
  readonly uncompactedMs: number;
  readonly authority?: {
    /** Why no certificate can be signed. */
    readonly problem: Message | null;
    /** How strangers can read the CA's key. */
    readonly exposure: string | null;
    /** Why the key has no second copy. */
    readonly copyProblem?: string | null;
  };
  /** The reasons why pending work cannot proceed. */
  readonly blocked: readonly Blocked[];
  /** For each agent on which launches have failed lately, the last such seat. */
  readonly failedSeats?: readonly Seat[];
  readonly mesos: MesosState;
  /** Why recent offers were accepted or declined. */
  readonly offers: OfferReport;
  /** The activity log, oldest entry first. */
  readonly story: readonly ActivityLine[];
  readonly counters: SchedulerCounters;
}

export interface MesosState {
  readonly subscribed: boolean;
  readonly frameworkId: string | null;
  readonly master: MasterInfo | null;
  /** The URL at which the scheduler last subscribed. */
  readonly masterUrl?: string | undefined;
  /** Why the scheduler is not subscribed. */
  readonly problem: string | null;
  readonly suppressed: boolean;
  readonly offersHeld: number;
}
