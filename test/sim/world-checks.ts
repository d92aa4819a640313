import type { SchedulerConfig } from '../../src/framework/config.ts';
import { createInvariants, type Invariants } from './invariants.ts';
import { LastWritesCheck } from './last-writes-check.ts';
import type { Ledger } from './ledger.ts';
import type { EtcdObserver, ModelEtcd } from './model-etcd.ts';
import { EpochChecks } from './recovery/epoch-checks.ts';
import { createServingChecks, type ServingChecks } from './serving-checks.ts';
import { UNREACHABLE_TIMEOUT_MS } from './sim-config.ts';
import type { SimMesos } from './sim-mesos.ts';
import type { SimPlaces } from './sim-places.ts';
import { TlsChecks } from './tls-checks.ts';
import type { WorldBasics } from './world-basics.ts';
import type { WorldTasks } from './world-tasks.ts';

/** What a scenario may ask the checkers. */
export interface CheckControls {
  readonly epochs: EpochChecks;
  readonly tlsChecks: TlsChecks;
  /** Whether a quorum would remain without this host. */
  canLose(host: string): boolean;
  /** Whether the scheduler can get a response from a supervisor on this host. */
  responds(host: string): boolean;
  /** Returns the problems found in the archive's contents. */
  archiveProblems(): Promise<readonly string[]>;
  /** The last revision of the current cluster that the archive can restore, or 0. */
  archivedRevision(): Promise<number>;
}

/** Shows the checkers what really happens, and collects what they find. */
export interface WorldChecks {
  readonly controls: CheckControls;
  readonly invariants: Invariants;
  readonly epochs: EpochChecks;
  readonly serving: ServingChecks;
  readonly lastWrites: LastWritesCheck;
  readonly etcdObserver: EtcdObserver;
  /** Called when a scheduler is started, killed or paused. */
  disturbed(): void;
  /** Fails the run at the end of this step. An error thrown at once could be caught by the code under test. */
  fail(text: string): void;
  throwIfViolated(): void;
}

/** The parts that are checked report to the checkers, so they are created later. */
export interface WorldChecksNeeds {
  readonly etcd: () => ModelEtcd;
  readonly places: () => SimPlaces;
  readonly tasks: () => WorldTasks;
  readonly mesos: () => SimMesos;
  readonly schedulerHost: () => string;
  readonly config: () => SchedulerConfig;
  readonly size: () => number;
  readonly ledger: () => Ledger | null;
}

/** The time allowed for the scheduler to learn the state of a supervisor and its etcd. */
const SETTLED_MS = 5_000;

export function createWorldChecks(
  { clock, network, state, tls }: WorldBasics,
  needs: WorldChecksNeeds,
): WorldChecks {
  const { etcd, places, tasks, mesos, schedulerHost, config, size, ledger } = needs;
  const failures: string[] = [];
  const fail = (text: string): void => {
    failures.push(text);
  };
  /** The time of the last network change, or of the last scheduler start, kill or pause. */
  let disturbedAtMs = 0;
  const disturbed = (): void => {
    disturbedAtMs = clock.monotonicMs();
  };
  network.onChange(disturbed);
  const canReach = (host: string): boolean =>
    network.reachable(schedulerHost(), host) && network.reachable(host, schedulerHost());
  const responds = (host: string): boolean =>
    canReach(host) &&
    tasks()
      .membersOn(host)
      .some((one) => one.listening && !one.isFrozen);

  const invariants = createInvariants({
    clock,
    etcd,
    size,
    record: state.record,
    acknowledged: () => ledger()?.acknowledged ?? new Map(),
    watched: (host) =>
      canReach(host) &&
      !network.hasMessageFaults &&
      clock.monotonicMs() - disturbedAtMs > SETTLED_MS &&
      [...tasks().members].some(
        (member) => member.host === host && clock.monotonicMs() - member.startedAtMs > SETTLED_MS,
      ),
    names: () => tasks().names,
    reachableSeats: function* () {
      const recorded = new Set(state.record()?.seats.map(({ task }) => task));
      for (const member of tasks().members) {
        const { alive, host, launch } = member;
        if (!alive || tasks().abandoned.has(member) || !recorded.has(launch.task)) continue;
        // The time during which etcd cannot run counts towards the timeout.
        if (mesos().canReach(host) && !member.reportsFailure) yield launch.seat;
      }
    },
    isVouchedFor: (host): boolean => epochs.vouchedHosts.has(host),
    wasEndReported: (task) => mesos().wasEndReported(task),
    wasDiscarded: (seatId): boolean => epochs.discardedSeats.has(seatId),
    unreachableTimeoutMs: UNREACHABLE_TIMEOUT_MS,
    supervised: (seatId) =>
      [...tasks().members].some((member) => member.alive && member.launch.seat === seatId),
  });
  const epochs = new EpochChecks({
    clock,
    etcd,
    spec: () => config().spec.recovery,
    stateOf: invariants.stateOf,
    responds,
    archivedRevision: (clusterId) => places().checks.archivedRevision(clusterId),
    reachableRevision: (clusterId) => places().reachableRevision(clusterId),
    onRestored: (clusterId, data) => {
      ledger()?.carryOver(clusterId, data.values);
      places().checks.restored(clusterId, data);
    },
    onViolation: fail,
  });
  const serving = createServingChecks({
    clock,
    nodes: () => [...etcd().running].flatMap(({ node }) => node ?? []),
    record: state.record,
    onViolation: fail,
  });
  const tlsChecks = new TlsChecks();
  const checkTls = (): void => {
    const problem = tlsChecks.problemOf([...etcd().running]);
    if (problem !== null) fail(`TLS violated: ${problem}`);
  };
  tls?.onChange.add(checkTls);

  return {
    controls: {
      epochs,
      tlsChecks,
      canLose: invariants.canLose,
      responds,
      archiveProblems: () => places().checks.atEnd(),
      archivedRevision: async () => (await places().checks.archivedRevision(epochs.clusterId ?? '')) ?? 0,
    },
    invariants,
    epochs,
    serving,
    lastWrites: new LastWritesCheck({
      record: state.record,
      storedRevision: (clusterId) => places().storedRevision(clusterId),
      onViolation: fail,
    }),
    etcdObserver: {
      ...invariants.observer,
      started: (process) => {
        invariants.observer.started(process);
        places().checks.started(process);
        epochs.started(process);
        checkTls();
      },
      committed: (leader, entry) => {
        invariants.observer.committed(leader, entry);
        places().checks.committed(leader, entry);
      },
    },
    disturbed,
    fail,
    throwIfViolated: () => {
      const violation = invariants.violations[0];
      if (violation !== undefined) throw new Error(`${violation.invariant} violated: ${violation.text}`);
      if (failures[0] !== undefined) throw new Error(failures[0]);
    },
  };
}
