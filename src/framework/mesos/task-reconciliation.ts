import type { Call } from '../../mesos/wire.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { TaskEvidence } from '../../reconcile/observation.ts';
import type { MesosView } from './mesos-view.ts';
import { type RecordedTask, tasksOf } from './recorded-tasks.ts';

/**
 * Pure logic that decides when to send RECONCILE. All tasks are reconciled after subscribing and then every ten
 * minutes. A task is "open" if it has no status yet, or is unreachable or lost. Open tasks are reconciled every few
 * seconds.
 */
export interface ReconciliationState {
  readonly subscription: number;
  /** The monotonic time at which the next reconciliation of all tasks is due. */
  readonly nextAllMs: number;
  readonly nextOpenMs: number;
  readonly openWaitMs: number;
}
export const NOT_RECONCILED: ReconciliationState = {
  subscription: 0,
  nextAllMs: 0,
  nextOpenMs: 0,
  openWaitMs: 0,
};

export const RECONCILE_ALL_MS = 600_000;
const ASK_OPEN_FIRST_MS = 1_000;
/**
 * The maximum interval for reconciling open tasks. It is short so that no member is replaced because of an outdated
 * status.
 */
const ASK_OPEN_MAX_MS = 5_000;
/** How long to wait for a new task's first status update before reconciling the task. */
const SILENT_LAUNCH_MS = 10_000;

export function nextReconciliation(
  before: ReconciliationState,
  input: {
    readonly view: MesosView;
    readonly record: ClusterRecord;
    readonly nowMs: number;
    /** The monotonic launch time of each task, keyed by task ID. */
    readonly launchedAtMs: ReadonlyMap<string, number>;
  },
): { readonly state: ReconciliationState; readonly calls: readonly Call[]; readonly wakeMs: number } {
  const { view, record, nowMs } = input;
  if (!view.subscribed) return { state: before, calls: [], wakeMs: Number.POSITIVE_INFINITY };
  const tasks = tasksOf(record);
  if (before.subscription !== view.subscriptions || nowMs >= before.nextAllMs) {
    const state = {
      subscription: view.subscriptions,
      nextAllMs: nowMs + RECONCILE_ALL_MS,
      nextOpenMs: nowMs + ASK_OPEN_FIRST_MS,
      openWaitMs: ASK_OPEN_FIRST_MS,
    };
    const known = tasks.filter((one) => !isLaunchInFlight(one, input));
    const explicit = known.length === 0 ? [] : [reconcileCall(known)];
    return { state, calls: [reconcileCall([]), ...explicit], wakeMs: ASK_OPEN_FIRST_MS };
  }
  // Ask about an old disk only while the master's answer is missing, because its agent may never return.
  const oldDisks = record.oldDisks.filter(
    ({ seat }) => !view.answered.has(seat.task) || !view.tasks.has(seat.task),
  );
  const awaited = tasksOf({ ...record, oldDisks });
  const open = awaited.filter((one) => isOpen(one, input) || isAwaitedInOutage(one, record));
  if (open.length === 0) {
    return {
      state: { ...before, openWaitMs: ASK_OPEN_FIRST_MS },
      calls: [],
      wakeMs: before.nextAllMs - nowMs,
    };
  }
  if (nowMs < before.nextOpenMs) return { state: before, calls: [], wakeMs: before.nextOpenMs - nowMs };
  const openWaitMs = Math.min(ASK_OPEN_MAX_MS, before.openWaitMs * 2);
  const state = { ...before, nextOpenMs: nowMs + openWaitMs, openWaitMs };
  return { state, calls: [reconcileCall(open)], wakeMs: openWaitMs };
}

/** Whether the launch may still be on its way to the master. If so, reconciling could report the task as gone. */
function isLaunchInFlight(
  { task }: RecordedTask,
  input: { view: MesosView; nowMs: number; launchedAtMs: ReadonlyMap<string, number> },
): boolean {
  const launchedAtMs = input.launchedAtMs.get(task);
  if (launchedAtMs === undefined || input.view.tasks.has(task)) return false;
  return input.nowMs - launchedAtMs < SILENT_LAUNCH_MS;
}

/**
 * Whether the task is unknown, unreachable or lost. Such tasks are reconciled frequently, because Mesos does not always
 * report their return, for example after a master has lost its registry.
 */
function isOpen(
  { task }: RecordedTask,
  input: { view: MesosView; nowMs: number; launchedAtMs: ReadonlyMap<string, number> },
): boolean {
  if (!input.view.answered.has(task)) return true;
  const evidence = input.view.tasks.get(task);
  if (evidence !== undefined) return isAbsent(evidence);
  return input.nowMs - (input.launchedAtMs.get(task) ?? 0) >= SILENT_LAUNCH_MS;
}

/**
 * Whether this terminated task must still be reconciled because of an outage. When an agent is marked gone, Mesos sends
 * no update for tasks that have already terminated.
 */
function isAwaitedInOutage({ task }: RecordedTask, { outage, seats }: ClusterRecord): boolean {
  return (
    outage !== null && seats.some((seat) => seat.task === task && seat.taskEnd !== null && seat.absentMs > 0)
  );
}

function isAbsent(evidence: TaskEvidence): boolean {
  if (evidence.kind !== 'over') return evidence.kind === 'unreachable';
  // Keep reconciling the tasks of a drained agent. Only reconciliation reveals whether the agent is gone for good.
  return evidence.end.standing === 'asserted' || evidence.end.reason === 'REASON_AGENT_DRAINING';
}

function reconcileCall(tasks: readonly RecordedTask[]): Call {
  return {
    type: 'RECONCILE',
    reconcile: {
      tasks: tasks.map(({ task, agentId }) => ({ task_id: { value: task }, agent_id: { value: agentId } })),
    },
  };
}
