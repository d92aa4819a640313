import type { Call } from '../../mesos/wire.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { TaskEvidence } from '../../reconcile/observation.ts';
import type { MesosView } from './mesos-view.ts';
import { type RecordedTask, tasksOf } from './recorded-tasks.ts';

/**
 * Decides when to send RECONCILE: for all tasks after every subscription and every ten minutes, and for open ones every
 * few seconds. A task is open if the master has not answered, or says that the task is away. Pure.
 */
export interface ReconciliationState {
  readonly subscription: number;
  /** Monotonic. */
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

export const ASK_ALL_MS = 600_000;
const ASK_OPEN_FIRST_MS = 1_000;
/** The timeouts of absent tasks count only recent answers, so this is far below them. */
const ASK_OPEN_MAX_MS = 5_000;
/** A launch without any status for this long is open. */
const SILENT_LAUNCH_MS = 10_000;

export function nextReconciliation(
  before: ReconciliationState,
  input: {
    readonly view: MesosView;
    readonly record: ClusterRecord;
    readonly nowMs: number;
    /** By task ID, monotonic. */
    readonly launchedAtMs: ReadonlyMap<string, number>;
  },
): { readonly state: ReconciliationState; readonly calls: readonly Call[]; readonly wakeMs: number } {
  const { view, record, nowMs } = input;
  if (!view.subscribed) return { state: before, calls: [], wakeMs: Number.POSITIVE_INFINITY };
  const tasks = tasksOf(record);
  if (before.subscription !== view.subscriptions || nowMs >= before.nextAllMs) {
    const state = {
      subscription: view.subscriptions,
      nextAllMs: nowMs + ASK_ALL_MS,
      nextOpenMs: nowMs + ASK_OPEN_FIRST_MS,
      openWaitMs: ASK_OPEN_FIRST_MS,
    };
    const known = tasks.filter((one) => !isOnItsWay(one, input));
    const explicit = known.length === 0 ? [] : [reconcileCall(known)];
    return { state, calls: [reconcileCall([]), ...explicit], wakeMs: ASK_OPEN_FIRST_MS };
  }
  const open = tasks.filter((one) => isOpen(one, input));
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

/** A master that does not have the launch yet would answer that the task is gone. */
function isOnItsWay(
  { task }: RecordedTask,
  input: { view: MesosView; nowMs: number; launchedAtMs: ReadonlyMap<string, number> },
): boolean {
  const launchedAtMs = input.launchedAtMs.get(task);
  if (launchedAtMs === undefined || input.view.tasks.has(task)) return false;
  return input.nowMs - launchedAtMs < SILENT_LAUNCH_MS;
}

/**
 * Without an answer in this subscription, without any status since the launch, or away by the newest status. Mesos does
 * not always report that a task is back: a master that was restarted without its registry does not know the tasks of
 * agents that have not registered again yet.
 */
function isOpen(
  { task }: RecordedTask,
  input: { view: MesosView; nowMs: number; launchedAtMs: ReadonlyMap<string, number> },
): boolean {
  if (!input.view.answered.has(task)) return true;
  const evidence = input.view.tasks.get(task);
  if (evidence !== undefined) return isAway(evidence);
  return input.nowMs - (input.launchedAtMs.get(task) ?? 0) >= SILENT_LAUNCH_MS;
}

function isAway(evidence: TaskEvidence): boolean {
  if (evidence.kind !== 'over') return evidence.kind === 'unreachable';
  // Only the answer for its tasks shows that a drained agent is gone for good.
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
