import type { Clock } from '../../src/base/ports.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import type { MemberState } from '../../src/reconcile/decision.ts';
import type { RaftNode } from './model-raft.ts';
import { LAUNCH_TIMEOUT_MS } from './sim-config.ts';

/**
 * Checks that the scheduler neither takes a hung member for healthy nor a slow launch for dead. The checks know which
 * disks hang and which tasks download. They use no member status.
 */
export interface ServingChecks {
  /** @param members what the scheduler's latest pass says about the members */
  published(members: readonly Pick<MemberState, 'memberId' | 'healthy'>[] | undefined): void;
  /** Called when an agent is told to kill a task whose program has not had time to start. */
  launchKilled(task: string, ageMs: number): void;
}

export interface ServingChecksOptions {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly nodes: () => Iterable<
    Pick<RaftNode, 'hungSinceMs'> & { readonly data: { readonly memberId: string } }
  >;
  readonly record: () => Pick<ClusterRecord, 'seats' | 'outage' | 'disruption' | 'uninstall'> | null;
  readonly onViolation: (text: string) => void;
}

/** The five seconds for which a member may fail, plus the time that its status may take to reach the scheduler. */
const NOTICED_WITHIN_MS = 12_000;

export function createServingChecks({
  clock,
  nodes,
  record,
  onViolation,
}: ServingChecksOptions): ServingChecks {
  let latest: unknown;
  /** A scheduler that was paused publishes one pass with what it saw before the pause. */
  let suspects: readonly string[] = [];
  return {
    published(members = []) {
      if (members === latest) return;
      latest = members;
      const hung = [...nodes()].flatMap(({ hungSinceMs, data }) =>
        hungSinceMs !== null && clock.monotonicMs() - hungSinceMs >= NOTICED_WITHIN_MS ? data.memberId : [],
      );
      const wrong = hung.filter((id) => members.some(({ memberId, healthy }) => healthy && memberId === id));
      const id = wrong.find((one) => suspects.includes(one));
      if (id !== undefined)
        onViolation(`serving violated: member ${id} counts as healthy, but its disk hangs`);
      suspects = wrong;
    },
    launchKilled(task, ageMs) {
      const { seats = [], outage = null, disruption = null, uninstall = null } = record() ?? {};
      const isWanted = seats.some((seat) => seat.task === task && seat.lost === null);
      // The launch itself, and the scheduler's kill, may each have been on their way for a while.
      const isEarly = ageMs < LAUNCH_TIMEOUT_MS - 10_000;
      if (isWanted && isEarly && outage !== null && disruption === null && uninstall === null)
        onViolation(`launch violated: ${task} is killed ${Math.round(ageMs / 1000)} s after its launch`);
    },
  };
}
