import type { DrillReport } from '../protocol/api/drill-report.ts';
import type { PublishedMember, PublishedView } from '../protocol/api/view.ts';
import type { RecoveryReport } from '../protocol/record/recovery.ts';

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
  /** Called exactly once, however the drill ends. It never rejects. */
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

type HostFault = (members: readonly PublishedMember[], signal: AbortSignal) => Promise<void>;

export interface MemberProcess {
  readonly pid: number;
  isAlive(): boolean;
}
export type MemberProcesses = Readonly<Record<'etcd' | 'supervisor', MemberProcess>>;

/** What else can be done to a cluster on this machine. */
export interface CopyFaults extends Faults {
  findProcesses(member: PublishedMember): MemberProcesses;
  /** Suspends the etcd process. */
  readonly freezeEtcd: Fault;
  /** Overwrites parts of the member's database and log with noise, and kills its etcd. */
  readonly corruptData: Fault;
  /** Suspends everything on the hosts at once, so that none of them can report the end of another. */
  readonly freezeHosts: HostFault;
  /** Kills every process on the hosts. Their disks are kept. */
  readonly powerOff: HostFault;
  readonly powerOn: HostFault;
  /** Wipes the disks of hosts that are off, and tells Mesos that their agents are gone. */
  readonly destroy: HostFault;
  /** Starts destroyed hosts again, as new agents. */
  readonly reinstall: HostFault;
  /** Suspends only the agent. Its member keeps serving. */
  readonly pauseAgent: Fault;
  readonly resumeAgent: Fault;
  /** Kills the scheduler and starts another, as Marathon would. */
  killScheduler(): Promise<void>;
  /** Restarts the scheduler with `--archive-copy`. */
  addArchiveCopy(): Promise<void>;
  /** Kills the scheduler, and deletes its state and its archive. Only the order key and the archive's copy are left. */
  destroyScheduler(): Promise<void>;
  /** Starts a scheduler with `--bootstrap=restore`. */
  restoreScheduler(): Promise<void>;
  /** Does what an operator does with `etcd-mesos restore --into-cluster`. */
  restore(revision: bigint, epoch: number): Promise<void>;
  /** Does what an operator does with `etcd-mesos recover`. */
  approveRecovery(): Promise<void>;
}

/** A cluster that exists only for drills. */
export interface CopySite extends DrillSite<CopyFaults> {
  /** What the copy was made from. */
  readonly source: string;
  recoveries(): Promise<readonly RecoveryReport[]>;
  /** The copy's own timeouts and those of production, in milliseconds. */
  readonly timeouts: Readonly<Record<'copy' | 'production', Timeouts>>;
}

/** Keyed by the name of the option. */
export type Timeouts = Readonly<Record<string, number>>;
