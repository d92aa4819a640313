import { publishedViewOf } from '../../src/framework/view/published-view.ts';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import type { SignedOrder } from '../../src/protocol/orders.ts';
import type { RecoveryOutlook } from '../../src/protocol/recovery/outlook.ts';
import { createOrderKey } from '../../src/protocol/signature.ts';
import type { Blocked, ClusterHealth } from '../../src/reconcile/decision.ts';
import type { SimRecovery } from './recovery/sim-recovery.ts';
import type { SimArchive } from './sim-archive.ts';
import { PUBLISHER } from './sim-config.ts';
import type { SimMember } from './sim-member.ts';
import { createSimMembers } from './sim-members.ts';
import type { SimMesos } from './sim-mesos.ts';
import type { SimScheduler } from './sim-scheduler.ts';
import { createSimSchedulers, type DownPlan, type SimSchedulers } from './sim-schedulers.ts';
import { ZOOKEEPER_HOST } from './sim-state.ts';
import type { WorldBasics } from './world-basics.ts';
import type { WorldChecks } from './world-checks.ts';
import type { WorldOperator } from './world-operator.ts';

/** The schedulers' processes, and what the active one reports. */
export interface SchedulerControls {
  /** The active scheduler's host, or any scheduler's host if none is active. */
  readonly schedulerHost: string;
  readonly schedulerHosts: readonly string[];
  /** `null` if the schedulers use no ZooKeeper. */
  readonly zooKeeperHost: string | null;
  /** Whether a scheduler is active. */
  readonly schedulerRuns: boolean;
  /** Whether a scheduler has exited after uninstalling the service. */
  readonly uninstalled: boolean;
  /** The kinds of calls that the schedulers made. */
  readonly calls: ReadonlySet<string>;
  readonly crashes: readonly string[];
  /** The total number of passes across all schedulers. */
  passes(): number;
  startScheduler(): void;
  /** Kills the active scheduler or all schedulers. Each is restarted after `downMs`. */
  killScheduler(why: string, downMs: number, whom?: 'acting' | 'all'): void;
  planCrash(plan: DownPlan | null): void;
  /** Pauses the active scheduler until the returned function is called. */
  pauseScheduler(): () => void;
  /** Ends the active scheduler's session in ZooKeeper. */
  expireSession(): void;
  /** The active scheduler, or `null`. */
  scheduler(): ReturnType<SimScheduler['acting']>;
  /** What `status` and the health routes get from the active scheduler. */
  view(): PublishedView | null;
  /** The cluster health as reported by the active scheduler. */
  health(): ClusterHealth | null;
  /** What the active scheduler is waiting for. */
  blocked(): readonly Blocked[];
  /** What the active scheduler tells operators about a lost quorum. */
  outlook(): RecoveryOutlook | null;
  /** Number of offers that the active scheduler has received. */
  offersReceived(): number;
}

export interface WorldSchedulers {
  readonly controls: SchedulerControls;
  readonly processes: SimSchedulers;
}

export interface WorldSchedulersNeeds {
  readonly checks: WorldChecks;
  readonly mesos: SimMesos;
  readonly members: ReadonlySet<SimMember>;
  readonly recovery: SimRecovery;
  readonly archive: SimArchive | null;
  readonly operator: () => WorldOperator;
  readonly onOrderDone: (task: string, order: SignedOrder) => void;
}

const SCHEDULER_HOST = '10.0.2.1';
const STANDBY_HOST = '10.0.2.2';
const ORDER_KEY = createOrderKey().key;

export function createWorldSchedulers(
  { options, chance, clock, story, network, sickHost, state, tls }: WorldBasics,
  { checks, mesos, members, recovery, archive, operator, onOrderDone }: WorldSchedulersNeeds,
): WorldSchedulers {
  const schedulers = createSimSchedulers({
    clock,
    skewMs: () => sickHost.skewMs,
    story,
    state,
    hosts: options.isElected === true ? [SCHEDULER_HOST, STANDBY_HOST] : [SCHEDULER_HOST],
    given: (host) => {
      const config = operator().startConfig();
      const { orderKey, restoresWithNewCa } = operator().controls.site;
      return {
        config,
        recovery: recovery.schedulerPorts(host, config.spec.recovery),
        random: chance.stream('scheduler'),
        ids: chance.ids('scheduler'),
        orderKey: ORDER_KEY,
        authorities: tls && {
          ...tls.authorities,
          packing: archive?.copy ? tls.authorities.packingWith(orderKey) : undefined,
        },
        link: mesos.transport(host),
        members: createSimMembers({ clock, network, members, fromHost: host, onDone: onOrderDone }),
        archive:
          archive === null
            ? null
            : (own) => ({
                ...archive.access({ host, clock: own }),
                restoresWithNewCa,
                givenUp: operator().givenUp(),
              }),
      };
    },
    onFailure: checks.fail,
    onGone: () => {
      checks.invariants.schedulerGone();
      checks.disturbed();
    },
    onStart: checks.disturbed,
    onStatus: checks.invariants.reported,
  });

  return {
    controls: {
      get schedulerHost() {
        return schedulers.host;
      },
      schedulerHosts: schedulers.hosts,
      zooKeeperHost: options.isElected === true ? ZOOKEEPER_HOST : null,
      get schedulerRuns() {
        return schedulers.acting() !== null;
      },
      get uninstalled() {
        return schedulers.uninstalled;
      },
      get calls() {
        return schedulers.calls;
      },
      crashes: schedulers.crashes,
      passes: schedulers.passes,
      startScheduler: schedulers.start,
      killScheduler: schedulers.kill,
      planCrash: schedulers.planCrash,
      pauseScheduler: schedulers.pause,
      expireSession: schedulers.expire,
      scheduler: () => schedulers.acting()?.acting() ?? null,
      view: () => {
        const snapshot = schedulers.snapshot();
        return snapshot === null ? null : publishedViewOf(snapshot, operator().config(), PUBLISHER);
      },
      health: () => schedulers.snapshot()?.decision?.health ?? null,
      blocked: () => schedulers.snapshot()?.blocked ?? [],
      outlook: () => schedulers.snapshot()?.decision?.outlook ?? null,
      offersReceived: () => schedulers.snapshot()?.counters.offersReceived ?? 0,
    },
    processes: schedulers,
  };
}
