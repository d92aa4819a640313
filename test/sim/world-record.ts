import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import type { ArchiveChecks } from './archive-checks.ts';
import type { SimSchedulers } from './sim-schedulers.ts';
import type { WorldBasics } from './world-basics.ts';
import type { WorldChecks } from './world-checks.ts';
import type { WorldSize } from './world-size.ts';

/** The stored cluster record. */
export interface RecordControls {
  record(): ClusterRecord | null;
  /** Hosts of the seats in the record. */
  seatHosts(): readonly string[];
  /** Resolves when a matching record is stored. Does not advance time. */
  recordWhere(matches: (record: ClusterRecord) => boolean): Promise<void>;
  /** Kills the schedulers and deletes all their stored state, including the cluster record. */
  wipeRecord(): Promise<void>;
  /** Kills the schedulers and rolls the cluster record back by `saves` versions. */
  rollBackRecord(saves: number): void;
  /** Whether an old record was ever restored. */
  readonly isRecordRolledBack: boolean;
}

export interface WorldRecord {
  readonly controls: RecordControls;
  /** Returns the record. A new one is shown to the checkers and to all who wait. Must be called after every step. */
  step(): ClusterRecord | null;
}

export interface WorldRecordNeeds {
  readonly checks: WorldChecks;
  readonly archiveChecks: ArchiveChecks;
  readonly schedulers: SimSchedulers;
  readonly size: WorldSize;
}

export function createWorldRecord(
  { state }: WorldBasics,
  { checks, archiveChecks, schedulers, size }: WorldRecordNeeds,
): WorldRecord {
  const { invariants, epochs } = checks;
  const recordWatchers = new Set<(record: ClusterRecord) => void>();
  let recordSeen: ClusterRecord | null = null;
  let isRecordRolledBack = false;

  const recordGone = (): void => {
    invariants.recordGone();
    archiveChecks.recordGone();
    epochs.recordGone();
  };

  return {
    controls: {
      record: state.record,
      seatHosts: () => [...new Set((state.record()?.seats ?? []).map((seat) => seat.host))],
      recordWhere: (matches) =>
        new Promise((resolve) => recordWatchers.add((record) => matches(record) && resolve())),
      wipeRecord: async () => {
        schedulers.kill('together with its state', 1_000, 'all');
        size.wipingRecord();
        recordGone();
        state.wipe();
        // With the record gone, the reported log positions exist only on the members' volumes.
        invariants.schedulerGone();
      },
      rollBackRecord: (saves) => {
        isRecordRolledBack = true;
        schedulers.kill('to restore an older copy of the record', 1_000, 'all');
        recordGone();
        state.rollBack(saves);
        recordSeen = state.record();
        if (recordSeen !== null) invariants.recordRestored(recordSeen);
        size.recordRolledBack();
      },
      get isRecordRolledBack() {
        return isRecordRolledBack;
      },
    },
    step: () => {
      const record = state.record();
      if (record !== null && record !== recordSeen) {
        invariants.recordStored(record);
        archiveChecks.recordStored(record);
        for (const watch of recordWatchers) watch(record);
      }
      recordSeen = record;
      return record;
    },
  };
}
