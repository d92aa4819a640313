import { DECISION_REFUSED } from '../../src/framework/view/monitor.ts';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import { orderSchema, type SignedOrder } from '../../src/protocol/orders.ts';
import type { ArchiveChecks } from './archive-checks.ts';
import { createFenceCheck } from './fence-check.ts';
import { createHealthCheck } from './health-check.ts';
import type { ModelEtcd } from './model-etcd.ts';
import { createRepeatCheck } from './repeat-check.ts';
import { KEEP_REVISIONS } from './sim-config.ts';
import type { SimSchedulers } from './sim-schedulers.ts';
import { createSpaceCheck } from './space-check.ts';
import type { WorldBasics } from './world-basics.ts';
import type { WorldChecks } from './world-checks.ts';

/** Checks what the schedulers order and publish. */
export interface SchedulerChecks {
  /** Called when a supervisor has carried out an order. */
  orderDone(task: string, order: SignedOrder): void;
  /** Must be called after every simulation step. May throw on a violation. */
  step(nowMs: number): void;
}

export interface SchedulerChecksNeeds {
  readonly checks: WorldChecks;
  readonly archiveChecks: ArchiveChecks;
  readonly etcd: ModelEtcd;
  readonly schedulers: SimSchedulers;
  readonly view: () => PublishedView | null;
}

const DECISIONS_POLL_MS = 20;

export function createSchedulerChecks(
  { clock, state }: WorldBasics,
  { checks, archiveChecks, etcd, schedulers, view }: SchedulerChecksNeeds,
): SchedulerChecks {
  const fences = createFenceCheck();
  const repeats = createRepeatCheck(clock);
  const databases = createSpaceCheck({
    running: () => etcd.running,
    space: () => state.record()?.space ?? null,
    keepRevisions: KEEP_REVISIONS,
  });
  const checkHealth = createHealthCheck({ clock, hasQuorum: etcd.hasQuorum, view });
  let decisionsCheckedAtMs = 0;

  return {
    orderDone: (task, order) => {
      const done = orderSchema.parse(JSON.parse(order.order));
      for (const problem of [fences.done(task, order), databases.done(order), repeats(done)]) {
        if (problem !== null) checks.fail(problem);
      }
      if (done.kind === 'compact') {
        archiveChecks.published(schedulers.snapshot()?.archive ?? null);
        if (!databases.isNearlyFull()) archiveChecks.compacted(BigInt(done.args.revision));
      }
    },
    step: (nowMs) => {
      if (nowMs - decisionsCheckedAtMs < DECISIONS_POLL_MS) return;
      decisionsCheckedAtMs = nowMs;
      const snapshot = schedulers.snapshot();
      archiveChecks.published(snapshot?.archive ?? null);
      checks.serving.published(snapshot?.decision?.members);
      checkHealth(snapshot?.record?.epoch.clusterId ?? null);
      const refused = snapshot?.blocked.find(({ code }) => code === DECISION_REFUSED);
      if (refused !== undefined) throw new Error(`decisions violated: ${refused.message}`);
    },
  };
}
