import type { PublishedView } from '../../src/protocol/api/view.ts';
import type { Members } from '../../src/protocol/members-port.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import type { RecoveryOutlook } from '../../src/protocol/recovery/outlook.ts';
import type { CommandAnswer } from '../../src/reconcile/command-answers.ts';
import type { OperatorCommand } from '../../src/reconcile/commands.ts';
import type { Blocked, ClusterHealth } from '../../src/reconcile/decision.ts';
import type { ModelEtcd, ModelEtcdClient, RequiresUser } from './model-etcd.ts';
import type { DataDirectory } from './model-raft.ts';
import type { Network } from './network.ts';
import type { EpochChecks } from './recovery/epoch-checks.ts';
import type { RecoveryFaults } from './recovery/sim-recovery.ts';
import type { SickHost } from './sick-host.ts';
import type { SimArchive } from './sim-archive.ts';
import type { SimOptions } from './sim-config.ts';
import type { Sickness } from './sim-member.ts';
import type { SimClient } from './sim-proxy.ts';
import type { SimScheduler } from './sim-scheduler.ts';
import type { DownPlan } from './sim-schedulers.ts';
import type { SimTls } from './sim-tls.ts';
import type { Story } from './story.ts';
import type { TlsChecks } from './tls-checks.ts';
import type { VirtualClock } from './virtual-clock.ts';

/** An entire Mesos cluster with schedulers, supervisors and etcd, simulated in one process in virtual time. */
export interface World {
  readonly clock: VirtualClock;
  readonly network: Network;
  readonly story: Story;
  /** The most recent cluster size that the scheduler accepted. */
  readonly size: number;
  /** The most recently requested cluster size, even if the scheduler has not accepted it yet. */
  readonly requestedSize: number;
  /** Addresses of the agents' hosts. */
  readonly hosts: readonly string[];
  /** The active scheduler's host, or any scheduler's host if none is active. */
  readonly schedulerHost: string;
  readonly schedulerHosts: readonly string[];
  readonly masterHost: string;
  /** `null` if the schedulers use no ZooKeeper. */
  readonly zooKeeperHost: string | null;
  /** What the next scheduler is started with. `orderKey` only names the key that opens the archived CA. */
  readonly site: { bootstrap: 'auto' | 'restore'; orderKey: string; restoresWithNewCa: boolean };
  /** Restarts the schedulers with `--archive-given-up` for the archive in the record. */
  giveUpArchive(): void;
  /** `null` if nothing is archived. */
  readonly archive: SimArchive | null;
  /** Returns the problems found in the archive's contents. */
  archiveProblems(): Promise<readonly string[]>;
  readonly unreachableTimeoutMs: number;
  /** Whether a scheduler is active. */
  readonly schedulerRuns: boolean;
  readonly steps: number;
  /** The kinds of calls that the schedulers made. */
  readonly calls: ReadonlySet<string>;
  readonly crashes: readonly string[];
  /** The total number of passes across all schedulers. */
  passes(): number;
  /** Number of requests that the master has received. */
  masterRequests(): number;
  /** The cluster health as reported by the active scheduler. */
  health(): ClusterHealth | null;
  /** What the active scheduler is waiting for. */
  blocked(): readonly Blocked[];
  /** The running members with their hosts. */
  etcds(): readonly string[];
  /** Number of offers that the active scheduler has received. */
  offersReceived(): number;
  record(): ClusterRecord | null;
  /** Lists all health problems and unfinished work. The list is empty once the cluster has settled. */
  problems(): readonly string[];
  /** Hosts of the seats in the record. */
  seatHosts(): readonly string[];

  startScheduler(): void;
  /** Kills the active scheduler or all schedulers. Each is restarted after `downMs`. */
  killScheduler(why: string, downMs: number, whom?: 'acting' | 'all'): void;
  planCrash(plan: DownPlan | null): void;
  /** Pauses the active scheduler until the returned function is called. */
  pauseScheduler(): () => void;
  /** Ends the active scheduler's session in ZooKeeper. */
  expireSession(): void;
  startWriter(): void;
  stopWriter(): void;
  /** Connects to a random reachable member. Returns `null` if no member is reachable. */
  client(): ModelEtcdClient | null;
  /** Corrupts the data of this host's member. Returns the member ID, or `null` if the host has no member. */
  damage(host: string): string | null;
  dataOn(host: string): readonly DataDirectory[];
  /** Whether the run has ended. */
  readonly ended: boolean;
  /** Sends an operator command to the active scheduler and logs the response. */
  send(command: OperatorCommand, onAnswer?: (answer: CommandAnswer) => void): void;
  /** Requests a full backup from the active scheduler and logs the result. */
  requestFullBackup(): void;
  /** Requests an uninstall that destroys all data, by sending a command or by restarting with `--uninstall`. */
  uninstall(by: 'environment' | 'operator'): void;
  /** Requests a new cluster size. The scheduler may reject the request or be killed before responding. */
  scale(size: number): void;
  /**
   * Sends a resize request. Call this method regularly to retry until the request is accepted. `size` defaults to the
   * last request that got no response or was lost with the cluster record.
   */
  repeatSizeRequest(size?: number): void;
  /** Restarts the scheduler with a new `--cluster-size`, at most once per run. Returns whether it was restarted. */
  startWithSize(size: number): boolean;
  /** Restarts the scheduler with the earlier `--cluster-size`, if etcd's voters are too few for a quorum of the new one. */
  takeBackScaleUp(): void;
  /** Restarts the scheduler with changed options. Omitted options keep their values. */
  startWith(changes: SimOptions): void;
  /** The etcd version in the scheduler's options. */
  readonly requestedEtcd: string;
  /** Forces a rollout of the current options, even if the rollout is paused or waiting. Must be called regularly. */
  forceUpdate(): void;
  /** Whether a scheduler has exited after uninstalling the service. */
  readonly uninstalled: boolean;
  /** Lists the service's remaining tasks, etcd processes, reservations and cluster record. */
  leftovers(): readonly string[];

  /** An operator enables or disables etcd's authentication. */
  requireUser(when: RequiresUser): void;
  killEtcd(host: string): void;
  killSupervisor(host: string, options: { readonly orphan: boolean }): void;
  stopAgent(host: string): void;
  startAgent(host: string): void;
  cutFromMaster(host: string): void;
  /** Resets the scheduler's connections to the master. The scheduler can reconnect immediately. */
  resetConnections(): void;
  /** Kills the master. A new master is elected after `downMs`. */
  failOverMaster(downMs: number): void;
  readonly mastersFail: boolean;
  /** Breaks the connection between master and agent. Messages in transit are lost. */
  resetAgent(host: string): void;
  /** Denies these actions to all principals. Actions are specified by their Mesos ACL names. */
  deny(actions: readonly string[]): void;
  /** Powers the host off until {@link startAgent} is called. The disk keeps its contents. */
  reboot(host: string): void;
  /** Copies the host's disk. To restore the copy, call the returned function while the host is powered off. */
  copyDisk(host: string): () => void;
  /** Deletes etcd's data directories on this host. The host must be powered off. */
  loseData(host: string): void;
  /** Sets whether intact data appears corrupt to the supervisors on this host. */
  suspectData(host: string, suspect: boolean): void;
  /** Adds `byMs` of latency to every write to this host's disk. */
  slowDisk(host: string, byMs: number): void;
  /** The next member task on this host downloads for `downloadMs` before it starts. */
  slowLaunch(host: string, downloadMs: number): void;
  /** Whether an agent that Mesos can still use has data of this cluster, whatever the record says. */
  hasDisk(clusterId: string | null): boolean;
  /** Wipes the agent's state, so that it registers with a new ID. Its old tasks run until {@link endAbandoned}. */
  wipeAgent(host: string): void;
  endAbandoned(): void;
  /** Switches the power off and deletes the disk. Returns the ID of the agent. */
  loseHost(host: string): string | null;
  /** Starts a new agent with an empty disk at the address of a lost host. */
  rebuild(host: string): void;
  /** Exchanges the addresses and names of two hosts that are off. Their agents may come back with new IDs. */
  swapAddresses(one: string, other: string, keepsIds: boolean): void;
  /** Decides about every etcd that starts from now on. */
  setSickness(sickness: Sickness): void;
  markGone(agentId: string | null): Promise<void>;
  /** Sends MARK_AGENT_GONE for every agent whose disk was lost. */
  markWipedGone(): Promise<void>;
  /** Tears the framework down as an operator would, which kills all its tasks. */
  tearDown(): Promise<void>;
  /** Whether the framework was removed and no scheduler has registered again since. */
  readonly isTornDown: boolean;
  /** Schedules maintenance for these hosts, and cancels all other maintenance. */
  announceMaintenance(windows: readonly { readonly host: string; readonly inMs: number }[]): Promise<void>;
  /** Drains the agent as an operator would, which kills its tasks. */
  drain(host: string): Promise<void>;
  reactivate(host: string): Promise<void>;
  /** Kills the schedulers and deletes all their stored state, including the cluster record. */
  wipeRecord(): Promise<void>;
  /** Kills the schedulers and rolls the cluster record back by `saves` versions. */
  rollBackRecord(saves: number): void;
  /** Whether an old record was ever restored. */
  readonly isRecordRolledBack: boolean;
  isGone(host: string): boolean;
  /** Whether a quorum would remain without this host. */
  canLose(host: string): boolean;

  readonly etcd: ModelEtcd;
  /** Absent unless the world has TLS. */
  readonly tls: SimTls | undefined;
  readonly tlsChecks: TlsChecks;
  readonly sickHost: SickHost;
  /** The active scheduler, or `null`. */
  scheduler(): ReturnType<SimScheduler['acting']>;
  /** The supervisors, as the clients' host reaches them. */
  readonly clientMembers: Members;
  startProxy(): SimClient;
  readonly epochs: EpochChecks;
  readonly recoveryFaults: RecoveryFaults;
  /** What `status` and the health routes get from the active scheduler. */
  view(): PublishedView | null;
  /** What the active scheduler tells operators about a lost quorum. */
  outlook(): RecoveryOutlook | null;
  hostnameOf(host: string): string;
  agentIdOf(host: string): string | null;
  /** Whether the host's current agent was marked gone in Mesos. */
  isMarkedGone(host: string): boolean;
  /** Whether the scheduler can get a response from a supervisor on this host. */
  responds(host: string): boolean;
  /** The last revision of the current cluster that the archive can restore, or 0. */
  archivedRevision(): Promise<number>;
  /** Resolves when a matching record is stored. Does not advance time. */
  recordWhere(matches: (record: ClusterRecord) => boolean): Promise<void>;
  /** Whether the host's power is off. */
  isOff(host: string): boolean;
  /** Stops etcd, or all processes of a member's task, with SIGSTOP until the returned function is called. */
  freeze(host: string, what: 'etcd' | 'task'): () => void;

  /** Advances time and checks the invariants after every step. Throws at the first violation. */
  run(durationMs: number): Promise<void>;
  /** Advances time until the condition holds. On timeout, throws an error that lists the remaining problems. */
  runUntil(what: string, condition: () => boolean, limitMs: number): Promise<void>;
  /** Stops everything. */
  end(): void;
}
