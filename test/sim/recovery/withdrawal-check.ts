import type { Clock } from '../../../src/base/ports.ts';
import { type ClusterRecord, seatsOf } from '../../../src/protocol/record/cluster-record.ts';

/**
 * A false confirmation ends a loss bound too early, and the scheduler cannot know that. Checks that the report withdraws
 * the bound when the scheduler examines a member that went on serving.
 */
export interface WithdrawalCheck {
  acknowledged(clusterId: string, host: string): void;
  recordStored(record: ClusterRecord): void;
}

/** A supervisor notices a quorum only with its next read. */
const UNNOTICED_MS = 5_000;

export function createWithdrawalCheck(clock: Clock, onViolation: (text: string) => void): WithdrawalCheck {
  /** The last acknowledgement, keyed by cluster ID and host. */
  const served = new Map<string, { readonly atMs: number; readonly task: string | undefined }>();
  const wallOffsetMs = clock.wallMs() - clock.monotonicMs();
  let seats: ReturnType<typeof seatsOf> = [];
  return {
    acknowledged: (clusterId, host) => {
      const { task } = seats.find((seat) => seat.host === host && seat.data?.started === true) ?? {};
      served.set(`${clusterId} ${host}`, { atMs: clock.wallMs(), task });
    },
    recordStored: (record) => {
      seats = seatsOf(record);
      if (Math.abs(clock.wallMs() - clock.monotonicMs() - wallOffsetMs) > 1) return;
      for (const { oldEpoch, result, lateDisks } of record.recoveries) {
        if (result?.loss.kind !== 'possible' || result.loss.boundMs === null) continue;
        for (const { id, host, task } of seats) {
          const last = served.get(`${oldEpoch?.clusterId} ${host}`);
          // A relaunched supervisor knows nothing about earlier quorums.
          const isWitness = last?.task === task && lateDisks.some(({ seat }) => seat === id);
          if (isWitness && last.atMs > result.servedUntilMs + UNNOTICED_MS)
            onViolation(`loss bound violated: the report keeps its bound, although ${host} served after it`);
        }
      }
    },
  };
}
