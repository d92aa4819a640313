import type { Clock, Ids } from '../base/ports.ts';
import { runningClock } from '../base/running-clock.ts';
import type { ClusterRecord } from '../protocol/record/cluster-record.ts';
import { withShiftedClock } from '../reconcile/clock-jump.ts';
import {
  ELAPSED_MS_MAX,
  type MemberView,
  type Observation,
  type ObservedArchive,
  type Stray,
} from '../reconcile/observation.ts';
import { withUser } from './adoption/cluster-user.ts';
import type { FirstStartCheck } from './adoption/first-start-check.ts';
import { type LateSeatSearch, withLateSeats } from './adoption/late-seats.ts';
import { withForgotten, withSeatsFromOffers, withSeatToRead } from './adoption/seats-found-in-offers.ts';
import type { Archiving } from './archiving/archiving.ts';
import type { SchedulerConfig } from './config.ts';
import type { DrillKeeper } from './drills/drill-keeper.ts';
import type { DataComparison } from './members/data-comparison.ts';
import type { OrderSender } from './members/order-sender.ts';
import { createQuorumHistory } from './members/quorum-history.ts';
import { createRevisionHistory } from './members/revision-history.ts';
import type { StatusWatch } from './members/status-watch.ts';
import type { MesosDriver } from './mesos/driver.ts';
import { maintenanceAhead } from './mesos/inverse-offers.ts';
import type { Ownership } from './mesos/labels.ts';
import type { MesosView } from './mesos/mesos-view.ts';
import { agentsGoneOf, taskEvidenceOf, unansweredTasks } from './mesos/recorded-tasks.ts';
import { type AgentOffer, agentOffersOf, offeredTraits } from './placement/agent-offers.ts';
import { withTraits } from './placement/agent-traits.ts';
import { offeredSeats, straysOf } from './placement/offered-seats.ts';
import { type Refusals, refusedSlots } from './placement/refusals.ts';
import { NOTHING_MISSING, type ReleaseState, settleReleases } from './placement/released-seats.ts';
import { withNewAgents } from './placement/seats-with-new-agent.ts';
import type { RecordKeeper } from './record-keeper.ts';
import type { RecoveryWork } from './recovery/recovery-work.ts';
import type { AuthorityKeeper } from './tls/authority-keeper.ts';
import type { TlsArchiver } from './tls/tls-archiver.ts';

/** The scheduler's inputs at the start of a pass. */
export interface Observed {
  /** The cluster record stored by the previous pass. */
  readonly before: ClusterRecord;
  /** The cluster record, updated with the current state in Mesos. */
  readonly record: ClusterRecord;
  readonly view: MesosView;
  readonly offers: readonly AgentOffer[];
  /** Offered seats that belong to a different cluster with the same framework name. */
  readonly foreign: readonly Ownership[];
  readonly seen: Observation;
  readonly releases: ReleaseState;
  /** The time of the running clock. */
  readonly runningMs: number;
}

export interface Observer {
  observe(refusals?: Refusals): Observed;
  /** Makes this observation the baseline for the next pass. Call this only after storing the cluster record. */
  stored(observed: Observed, record: ClusterRecord): void;
}

export interface ObserverParts {
  readonly config: SchedulerConfig;
  readonly clock: Clock;
  readonly ids: Ids;
  readonly keeper: Pick<RecordKeeper, 'current'>;
  readonly mesos: Pick<MesosDriver, 'view'>;
  readonly watch: Pick<StatusWatch, 'views'>;
  readonly scans: Pick<Observation, 'scanning'>;
  readonly comparison: Pick<DataComparison, 'observe'>;
  readonly orders: Pick<OrderSender, 'isAdding'>;
  readonly archiving: Pick<Archiving, 'claimed' | 'observe'>;
  readonly recoveryWork: Pick<RecoveryWork, 'observe'>;
  readonly drills?: Pick<DrillKeeper, 'observe'>;
  readonly firstStartCheck: Pick<FirstStartCheck, 'isConfirmed'>;
  readonly lateSeats?: Pick<LateSeatSearch, 'found'>;
  readonly authorityKeeper?: Pick<AuthorityKeeper, 'observe'>;
  readonly tlsArchiver?: Pick<TlsArchiver, 'isSeeking'>;
}

export function createObserver(parts: ObserverParts): Observer {
  const { config, clock, ids, keeper, mesos, watch, archiving, firstStartCheck } = parts;
  let history = createRevisionHistory(clock, config.spec.autoCompactionRetentionMs);
  const quorumHistory = createQuorumHistory();
  const running = runningClock(clock);
  /** When the previous observation was made, by the running clock. */
  let lastMs: number | null = null;
  let clockOffsetMs = clock.wallMs() - clock.monotonicMs();
  let releases = NOTHING_MISSING;
  let forgotten: readonly string[] = [];

  return {
    observe: (refusals = new Map()) => {
      const [atMs, runningMs] = [clock.monotonicMs(), running.monotonicMs()];
      const wallMs = clock.wallMs();
      const before = keeper.current;
      const { view } = mesos;
      const { role } = config.framework;
      const offers = agentOffersOf(view.offers.values(), role, config.placement.attributes);
      const jumpMs = wallMs - atMs - clockOffsetMs;
      const current = isClockJump(jumpMs) ? withShiftedClock(before, jumpMs) : before;
      const correction: CorrectionInput = {
        view,
        offers,
        forgotten,
        releases,
        pinned: { artifact: config.spec.artifact, etcd: config.spec.etcd },
        resources: config.spec.resources,
        isConfirmed: firstStartCheck.isConfirmed,
        wallMs,
        monotonicMs: runningMs,
      };
      const completed = withLateSeats(archiving.claimed(current), parts.lateSeats?.found ?? [], correction);
      const { record: corrected, state } = recordAsSeen(completed, correction);
      // A seat that has just been found may be the first to name the cluster's user.
      const record = withUser(corrected, config.spec.user);
      const offered = { ...correction, record, forgotten: withForgotten(forgotten, before, record) };
      const members = watch.views();
      const strays = straysOf(offers, record);
      const seen = observe({
        record,
        view,
        offers,
        strays: strays.ours.map((stray) => withSeatToRead(stray, offered)),
        refused: refusedSlots(refusals, view, record, atMs),
        members,
        scanning: parts.scans.scanning,
        isAdding: parts.orders.isAdding(),
        data: parts.comparison.observe(),
        role,
        wallMs,
        monotonicMs: atMs,
        elapsedMs: lastMs === null ? null : Math.max(0, runningMs - lastMs),
        freshId: ids.uuid(),
        archive: archiving.observe(),
        expiredRevision: history.expiredRevision(members),
        ...quorumHistory(record, members, atMs),
        recovery: parts.recoveryWork.observe(),
        authorities: parts.authorityKeeper?.observe(record),
        isSeekingKeys: parts.tlsArchiver?.isSeeking(record.tls),
        drill: parts.drills?.observe(record),
      });
      return { before, record, view, offers, foreign: strays.foreign, seen, releases: state, runningMs };
    },
    stored: (observed, record) => {
      lastMs = observed.runningMs;
      const offsetMs = observed.seen.wallMs - observed.seen.monotonicMs;
      if (isClockJump(offsetMs - clockOffsetMs)) clockOffsetMs = offsetMs;
      if (record.epoch.number !== observed.before.epoch.number) {
        history = createRevisionHistory(clock, config.spec.autoCompactionRetentionMs);
      }
      releases = observed.releases;
      forgotten = withForgotten(forgotten, observed.before, record);
    },
  };
}

export interface CorrectionInput {
  readonly view: MesosView;
  readonly offers: readonly AgentOffer[];
  /** IDs of seats that were removed from the cluster record. */
  readonly forgotten: readonly string[];
  readonly releases: ReleaseState;
  readonly pinned: ClusterRecord['seats'][number]['pinned'];
  readonly resources: ClusterRecord['seats'][number]['resources'];
  readonly isConfirmed: boolean;
  readonly wallMs: number;
  readonly monotonicMs: number;
}

/**
 * Returns a copy of the cluster record that reflects the current state in Mesos. Updates the framework ID, agent IDs
 * and agent attributes. Also adds newly discovered seats and removes released seats.
 */
export function recordAsSeen(
  stored: ClusterRecord,
  input: CorrectionInput,
): Pick<ReturnType<typeof settleReleases>, 'record' | 'state'> {
  const { view, offers, isConfirmed, releases, monotonicMs } = input;
  let record = withFrameworkId(stored, view);
  record = withNewAgents(record, offers);
  record = withTraits(record, offers.map(offeredTraits));
  record = withSeatsFromOffers({ ...input, record }, isConfirmed);
  return settleReleases(releases, { record, view, offers, nowMs: monotonicMs });
}

function withFrameworkId(record: ClusterRecord, view: MesosView): ClusterRecord {
  const { id: stored } = record.framework;
  const id = view.frameworkId ?? (stored === view.removedFrameworkId ? null : stored);
  return id === stored ? record : { ...record, framework: { ...record.framework, id } };
}

/** Combines all inputs into the observation on which a pass bases its decision. Has no side effects. */
export function observe(input: {
  readonly record: ClusterRecord;
  readonly view: MesosView;
  readonly offers: readonly AgentOffer[];
  /** Offered seats that belong to this cluster but are missing from the cluster record. */
  readonly strays: readonly Stray[];
  readonly refused?: Observation['mesos']['refused'];
  readonly members: ReadonlyMap<string, MemberView>;
  readonly role: string;
  readonly wallMs: number;
  readonly monotonicMs: number;
  /** The time since the previous observation, or `null` for the first observation. */
  readonly elapsedMs: number | null;
  readonly freshId: string;
  readonly archive: ObservedArchive | null;
  readonly expiredRevision: string | null;
  readonly revisions: Observation['revisions'];
  readonly upToDateAgesMs: Observation['upToDateAgesMs'];
  readonly recovery: Observation['recovery'];
  readonly authorities?: Observation['authorities'];
  readonly isSeekingKeys?: Observation['isSeekingKeys'];
  readonly scanning?: Observation['scanning'];
  readonly isAdding?: Observation['isAdding'];
  readonly data?: Observation['data'];
  readonly drill?: Observation['drill'];
}): Observation {
  const { record, view, offers, wallMs } = input;
  const tasks = taskEvidenceOf(view, record, wallMs);
  const unreachable = record.seats.filter(({ task }) => tasks.get(task)?.kind === 'unreachable');
  return {
    wallMs,
    monotonicMs: input.monotonicMs,
    elapsedMs: Math.min(ELAPSED_MS_MAX, input.elapsedMs ?? 0),
    freshId: input.freshId,
    mesos: {
      subscribed: view.subscribed,
      pingTimeoutMs: view.pingTimeoutMs,
      unanswered: new Set(unansweredTasks(view, record).map(({ task }) => task)),
      tasks,
      offered: offeredSeats(offers, record, input.role),
      agentsGone: agentsGoneOf(view, record),
      markedGone: view.markedGone,
      maintenance: maintenanceAhead(
        view.maintenance,
        input,
        unreachable.map(({ agentId }) => agentId),
      ),
      strays: input.strays,
      refused: input.refused,
    },
    members: input.members,
    scanning: input.scanning,
    isAdding: input.isAdding,
    data: input.data,
    archive: input.archive,
    expiredRevision: input.expiredRevision,
    revisions: input.revisions,
    upToDateAgesMs: input.upToDateAgesMs,
    recovery: input.recovery,
    authorities: input.authorities,
    isSeekingKeys: input.isSeekingKeys,
    drill: input.drill,
  };
}

/** The smallest wall-clock change that counts as a jump rather than a normal adjustment. */
const JUMP_MS_MIN = 1_000;

function isClockJump(byMs: number): boolean {
  return Math.abs(byMs) >= JUMP_MS_MIN;
}
