import { describe, expect, it } from 'vitest';
import { EMPTY_VIEW, type MesosView } from '../../../src/framework/mesos/mesos-view.ts';
import { evidenceOf } from '../../../src/framework/mesos/task-evidence.ts';
import {
  NOT_RECONCILED,
  nextReconciliation,
  RECONCILE_ALL_MS,
  type ReconciliationState,
} from '../../../src/framework/mesos/task-reconciliation.ts';
import type { TaskState } from '../../../src/mesos/wire.ts';
import type { ClusterRecord } from '../../../src/protocol/record/cluster-record.ts';
import { record, seat } from '../fixtures.ts';

const ours = record({ seats: [seat()] });
const TASK = 'etcd-0__one';

function viewOf(said: { readonly state: TaskState; readonly byAgent?: boolean } | null): MesosView {
  const subscribed = { ...EMPTY_VIEW, subscribed: true, subscriptions: 1 };
  if (said === null) return subscribed;
  const status = {
    task_id: { value: TASK },
    state: said.state,
    source: said.byAgent === true ? 'SOURCE_AGENT' : 'SOURCE_MASTER',
  } as const;
  const evidence = evidenceOf(status, 0);
  if (evidence === null) throw new Error(`${said.state} says nothing`);
  return { ...subscribed, answered: new Set([TASK]), tasks: new Map([[TASK, evidence]]) };
}

/** Returns the times, in milliseconds, at which the task is reconciled after the initial full reconciliation. */
function askedAt(view: MesosView, untilMs: number, stored: ClusterRecord = ours): readonly number[] {
  let state: ReconciliationState = NOT_RECONCILED;
  const times: number[] = [];
  for (let nowMs = 0; nowMs <= untilMs; nowMs += 500) {
    const next = nextReconciliation(state, { view, record: stored, nowMs, launchedAtMs: new Map() });
    state = next.state;
    if (nowMs > 0 && next.calls.length > 0) times.push(nowMs);
  }
  return times;
}

describe('a task', () => {
  it('without a status is reconciled repeatedly, with a backoff of up to five seconds', () => {
    expect(askedAt(viewOf(null), 20_000)).toEqual([1_000, 3_000, 7_000, 12_000, 17_000]);
  });

  it.each<TaskState>(['TASK_UNREACHABLE', 'TASK_UNKNOWN', 'TASK_LOST', 'TASK_GONE'])(
    'in state %s is reconciled repeatedly, because Mesos may not report its return',
    (state) => {
      expect(askedAt(viewOf({ state }), 20_000)).toEqual([1_000, 3_000, 7_000, 12_000, 17_000]);
    },
  );

  it('that is running or has a confirmed exit is checked only by the periodic reconciliation', () => {
    expect(askedAt(viewOf({ state: 'TASK_RUNNING' }), RECONCILE_ALL_MS - 500)).toEqual([]);
    expect(askedAt(viewOf({ state: 'TASK_FAILED', byAgent: true }), RECONCILE_ALL_MS - 500)).toEqual([]);
    expect(askedAt(viewOf({ state: 'TASK_RUNNING' }), RECONCILE_ALL_MS)).toEqual([RECONCILE_ALL_MS]);
  });

  it('of an old disk is reconciled only until the master has answered', () => {
    const stored = record({
      seats: [],
      oldDisks: [{ seat: seat(), recovery: null, sinceMs: 0, state: 'unread' }],
    });
    expect(askedAt(viewOf(null), 3_000, stored)).toEqual([1_000, 3_000]);
    expect(askedAt(viewOf({ state: 'TASK_UNREACHABLE' }), 20_000, stored)).toEqual([]);
  });

  it('is reconciled promptly if it recovers and then goes missing again', () => {
    let state: ReconciliationState = NOT_RECONCILED;
    const asks = (view: MesosView, nowMs: number): boolean => {
      const next = nextReconciliation(state, { view, record: ours, nowMs, launchedAtMs: new Map() });
      state = next.state;
      return next.calls.length > 0;
    };
    for (let nowMs = 0; nowMs <= 20_000; nowMs += 500) asks(viewOf({ state: 'TASK_UNREACHABLE' }), nowMs);
    expect(asks(viewOf({ state: 'TASK_RUNNING' }), 30_000)).toBe(false);
    expect(asks(viewOf({ state: 'TASK_UNREACHABLE' }), 40_000)).toBe(true);
    expect(asks(viewOf({ state: 'TASK_UNREACHABLE' }), 42_000)).toBe(true);
  });
});
