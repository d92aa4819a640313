import type { Finding } from '../../assessment/problems.ts';
import { withMessageFields } from '../../base/message.ts';
import type { Clock } from '../../base/ports.ts';
import type { ConnectionEvent } from '../../mesos/scheduler-connection.ts';
import type { EndpointView } from '../../protocol/api/endpoint-view.ts';
import {
  ACTIVITY_LINES_MAX,
  type Activity,
  type ActivityLine,
  type SchedulerCounters,
} from '../../protocol/api/view.ts';
import { isNameTaskId } from '../../protocol/identifiers.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { Blocked } from '../../reconcile/decision.ts';
import { needsDownload } from '../../reconcile/members/failing-launches.ts';
import type { SchedulerConfig } from '../config.ts';
import type { MesosDriver } from '../mesos/driver.ts';
import type { Ownership } from '../mesos/labels.ts';
import type { LaunchedTask } from '../placement/match-offers.ts';
import { createOfferJournal } from '../placement/offer-journal.ts';
import { changesInPass, type PreviousPass } from './activities.ts';
import { type BlockedInput, explainBlocked } from './blocked.ts';
import { nextEndpointView } from './endpoint-view.ts';
import { missingPermissions } from './missing-permissions.ts';
import type { MesosState, SchedulerSnapshot } from './snapshot.ts';

/** Collects the activity log, counters and explanations that operators see. Does not affect scheduling. */
export interface Monitor {
  /** @param record the cluster record at scheduler startup. */
  begin(record: ClusterRecord): void;
  /** Says what the scheduler waits for before it has a record, or `null` once that wait is over. */
  onStartWait(reason: Finding | null): void;
  /** Adds a line to the activity log. */
  report(activity: Activity): void;
  onMesosEvent(event: ConnectionEvent): void;
  onLaunch(tasks: readonly LaunchedTask[]): void;
  onPassStart(): void;
  onPass(pass: PassReport): void;
  /** Called when a pass is aborted because the cluster record could not be stored. */
  onStoreFailure(problem: string): void;
  /** Called when a pass is aborted because its decision would violate a safety invariant. */
  onRefusal(problem: string): void;
  snapshot(): Omit<SchedulerSnapshot, 'uninstalled' | 'archive' | 'comparison' | 'uncompactedMs'>;
}

export interface PassReport extends BlockedInput {
  readonly before: ClusterRecord;
  readonly tookMs: number;
}

export interface MonitorOptions {
  readonly clock: Clock;
  readonly config: SchedulerConfig;
  /** Returns the Mesos driver's state, the number of cluster record saves, and the order counts. */
  readonly counted: () => {
    readonly mesos: Pick<MesosDriver, 'view' | 'isSuppressed'>;
    readonly saves: number;
    readonly orders: Readonly<Record<string, number>>;
  };
  readonly onActivity?: ((activity: Activity) => void) | undefined;
}

export const DECISION_REFUSED = 'decision-refused';

const ZERO_COUNTERS = {
  passes: 0,
  passFailures: 0,
  passMsSum: 0,
  launches: 0,
  tasksFailed: 0,
  quorumLosses: 0,
  intentsClosed: 0,
};

export function createMonitor({ clock, config, counted, onActivity }: MonitorOptions): Monitor {
  const offers = createOfferJournal();
  let masterUrl: string | undefined;
  let counters = ZERO_COUNTERS;
  let lines: readonly ActivityLine[] = [];
  let record: ClusterRecord | null = null;
  let endpointView: EndpointView | null = null;
  let last: PreviousPass = null;
  let blocked: readonly Blocked[] = [];
  let failedSeats: readonly Seat[] = [];
  let foreign: readonly Ownership[] = [];
  let isMasterLost = false;
  let storeProblem: string | null = null;
  let busySinceMs: number | null = null;

  const report = (activity: Activity): void => {
    const sequence = (lines.at(-1)?.sequence ?? -1) + 1;
    const { slot, text, reason } = activity;
    lines = [...lines, { sequence, atMs: clock.wallMs(), slot, text, reason }].slice(-ACTIVITY_LINES_MAX);
    onActivity?.(activity);
  };

  const noteRecord = (stored: ClusterRecord): void => {
    record = stored;
    endpointView = nextEndpointView(endpointView, stored, config.framework);
  };

  return {
    begin: noteRecord,
    onStartWait: (reason) => {
      blocked = reason === null ? [] : [{ ...withMessageFields(reason), slot: null }];
    },
    report,
    onMesosEvent: (event) => {
      if (event.kind === 'subscribed') masterUrl = event.url;
      const activity = connectionChange(event, isMasterLost);
      if (activity === null) return;
      report(activity);
      isMasterLost = event.kind === 'disconnected';
    },
    onLaunch: (tasks) => {
      for (const { task, slot, text, reason } of tasks) {
        if (!isNameTaskId(task)) counters = { ...counters, launches: counters.launches + 1 };
        report({ slot, text, reason });
      }
    },
    onPassStart: () => {
      busySinceMs ??= clock.monotonicMs();
    },
    onPass: (pass) => {
      const { match, seen, decision } = pass;
      if (pass.foreign.length > 0) foreign = pass.foreign;
      counters = withPass(counters, pass, last);
      changesInPass(pass, last).forEach(report);
      offers.note(match.judged, seen.wallMs);
      blocked = [
        ...missingPermissions(counted().mesos.view, match.record),
        ...explainBlocked({ ...pass, foreign }, config, offers.summaries(seen.wallMs)),
      ];
      failedSeats = [...pass.failures.values()].flatMap(({ seat }) => seat ?? []);
      noteRecord(match.record);
      storeProblem = null;
      busySinceMs = null;
      last = { seen, decision };
    },
    onStoreFailure: (problem) => {
      counters = { ...counters, passFailures: counters.passFailures + 1 };
      storeProblem = problem;
    },
    onRefusal: (problem) => {
      counters = { ...counters, passFailures: counters.passFailures + 1 };
      const others = blocked.filter(({ code }) => code !== DECISION_REFUSED);
      blocked = [{ code: DECISION_REFUSED, slot: null, message: problem }, ...others];
    },
    snapshot: () => {
      const counts = counted();
      const atMs = clock.wallMs();
      const nowMs = clock.monotonicMs();
      return {
        atMs,
        record,
        endpointView,
        storeProblem,
        pace: { busyMs: nowMs - (busySinceMs ?? nowMs), ageMs: nowMs - (last?.seen.monotonicMs ?? nowMs) },
        observation: last?.seen ?? null,
        decision: last?.decision ?? null,
        blocked,
        failedSeats,
        mesos: mesosStateOf(counts.mesos, record, masterUrl),
        offers: { summaries: offers.summaries(atMs), explanations: offers.explanations(atMs) },
        story: lines,
        counters: { ...counters, ...countsOf(counts), offersRejected: offers.rejections() },
      };
    },
  };
}

function connectionChange(event: ConnectionEvent, wasLost: boolean): Activity | null {
  if (event.kind === 'subscribed') {
    const reason = `master ${event.master?.version ?? 'of unknown version'}`;
    return {
      slot: null,
      text: `subscribed as ${event.frameworkId}`,
      reason,
      level: wasLost ? 'notice' : undefined,
    };
  }
  // Log only the first failure, so that a long outage does not flood the activity log.
  if (event.kind !== 'disconnected' || wasLost) return null;
  const text = 'lost the connection to the Mesos master';
  return { slot: null, text, reason: event.error.message, level: 'warning' };
}

function countsOf({
  mesos: { view },
  saves,
  orders,
}: ReturnType<MonitorOptions['counted']>): Omit<
  SchedulerCounters,
  keyof typeof ZERO_COUNTERS | 'offersRejected'
> {
  return { ...view.counts, subscriptions: view.subscriptions, recordSaves: saves, orders };
}

function mesosStateOf(
  { view, isSuppressed }: Pick<MesosDriver, 'view' | 'isSuppressed'>,
  record: ClusterRecord | null,
  masterUrl: string | undefined,
): MesosState {
  return {
    subscribed: view.subscribed,
    frameworkId: view.frameworkId ?? record?.framework.id ?? null,
    master: view.master,
    masterUrl,
    problem: view.problem,
    suppressed: isSuppressed,
    offersHeld: view.offers.size,
  };
}

function withPass(
  counters: typeof ZERO_COUNTERS,
  pass: PassReport,
  last: PreviousPass,
): typeof ZERO_COUNTERS {
  const { before, match, decision, tookMs } = pass;
  const ended = match.record.seats.filter((seat) => {
    const old = before.seats.find(({ id }) => id === seat.id);
    // TASK_KILLED is not counted as a failure, because it results from a planned restart, update or drain.
    const hasFailed =
      seat.taskEnd !== null && seat.taskEnd.state !== 'TASK_KILLED' && !needsDownload(seat.taskEnd);
    return hasFailed && old?.taskEnd === null && old.task === seat.task;
  });
  const isIntentClosed = before.intent !== null && before.intent.id !== match.record.intent?.id;
  // Do not count a restore as a lost quorum, because it stops the members on purpose.
  const isQuorumLost =
    match.record.recovery?.kind !== 'restore' &&
    decision.health.state === 'quorum-lost' &&
    last?.decision.health.state !== 'quorum-lost';
  return {
    ...counters,
    passes: counters.passes + 1,
    passMsSum: counters.passMsSum + tookMs,
    tasksFailed: counters.tasksFailed + ended.length,
    intentsClosed: counters.intentsClosed + Number(isIntentClosed),
    quorumLosses: counters.quorumLosses + Number(isQuorumLost),
  };
}
