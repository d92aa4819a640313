import type { DrillReport } from '../protocol/api/drill-report.ts';
import type { PublishedMember, PublishedView } from '../protocol/api/view.ts';

/** Breaks a member, and resolves once that has happened. */
export type Fault = (member: PublishedMember, signal: AbortSignal) => Promise<void>;

/** The faults that cannot lose data. They are the only ones that a running cluster offers. */
export interface Faults {
  readonly killEtcd: Fault;
  readonly killSupervisor: Fault;
  /** Resolves when the scheduler has accepted the replacement. */
  readonly replaceMember: Fault;
}

/** The permission to run one drill. */
export interface DrillPermit {
  /** The ID of the drill's report. */
  readonly id: string;
  /** All keys of the drill begin with this. It is different for each drill. */
  readonly prefix: string;
  /** The decimal ID of a lease for the drill's keys, or `null` if they need none. */
  readonly lease: string | null;
  /** Aborts, with an `Error` that gives the reason, if somebody else ends the drill. */
  readonly signal: AbortSignal;
  /** Called exactly once, however the drill ends. */
  end(report: DrillReport): Promise<void>;
}

/** The cluster that a drill breaks: the running one, or a copy. */
export interface DrillSite<Offered extends Faults = Faults> {
  readonly faults: Offered;
  view(): Promise<PublishedView>;
  /**
   * Rejects with a `CodedError` if the drill is refused.
   * @param pauseMs returns how long ago etcd acknowledged the drill's last write
   */
  begin(name: string, pauseMs: () => number, signal: AbortSignal): Promise<DrillPermit>;
}
