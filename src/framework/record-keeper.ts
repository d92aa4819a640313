import { type Clock, type StateStore, StateStoreError } from '../base/ports.ts';
import type { ClusterRecord } from '../protocol/record/cluster-record.ts';
import { parseRecord, serializeRecord } from '../protocol/record/stored-record.ts';
import { SchedulerError } from './scheduler-error.ts';

/** Stores the cluster record. Writes are postponed if only elapsed-time counters have changed. */
export interface RecordKeeper {
  /** The latest record, which may not be stored yet. Available only after {@link open}. */
  readonly current: ClusterRecord;
  /** Reads the stored record, or returns `null` if none exists. Rejects with a `StateStoreError` or `RecordError`. */
  open(): Promise<ClusterRecord | null>;
  /**
   * Stores `next` and makes it the current record. If only elapsed-time counters have changed, the record is written at
   * most once per {@link MINOR_SAVE_MS}. Rejects with a {@link SchedulerError} (`record-conflict`) if another scheduler
   * has written the record, or with a `StateStoreError` if the write fails. On failure, the current record is
   * unchanged.
   */
  keep(next: ClusterRecord): Promise<Kept>;
  readonly saves: number;
}
/** `deferred` means that the write was postponed because only elapsed-time counters changed. */
export type Kept = 'saved' | 'deferred' | 'unchanged';

/** The minimum interval between writes when only elapsed-time counters have changed. */
const MINOR_SAVE_MS = 1_000;

export function createRecordKeeper(store: StateStore, clock: Clock): RecordKeeper {
  let current: ClusterRecord | null = null;
  let storedText = '';
  let storedMajor = '';
  let version: string | null = null;
  let savedAtMs = Number.NEGATIVE_INFINITY;
  let saves = 0;

  const write = async (bytes: Uint8Array): Promise<string> => {
    try {
      return await store.save(bytes, version);
    } catch (error) {
      // The write may have succeeded despite the error.
      const found = await store.load().catch(() => null);
      if (found !== null && sameBytes(found.bytes, bytes)) return found.version;
      if (error instanceof StateStoreError && error.code === 'conflict') throw conflict(error);
      throw error;
    }
  };

  return {
    get current() {
      if (current === null)
        throw new SchedulerError('wrong-record', 'the cluster record has not been loaded yet');
      return current;
    },
    get saves() {
      return saves;
    },
    async open() {
      const stored = await store.load();
      if (stored === null) return null;
      current = parseRecord(stored.bytes);
      version = stored.version;
      storedText = JSON.stringify(current);
      storedMajor = majorPart(storedText);
      return current;
    },
    async keep(next) {
      const text = JSON.stringify(next);
      if (text === storedText) {
        current = next;
        return 'unchanged';
      }
      const major = majorPart(text);
      if (major === storedMajor && clock.monotonicMs() - savedAtMs < MINOR_SAVE_MS) {
        current = next;
        return 'deferred';
      }
      version = await write(serializeRecord(next));
      current = next;
      storedText = text;
      storedMajor = major;
      savedAtMs = clock.monotonicMs();
      saves += 1;
      return 'saved';
    },
  };
}

/** Removes the elapsed-time counters from a serialized record. */
const majorPart = (text: string): string => text.replace(COUNTERS, '');
const COUNTERS = /"(?:absent|handover|leaderless|stalled|standIn|steady|waited|withoutSeat)Ms":[^,}]*/g;

function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.byteLength === b.byteLength && a.every((byte, index) => byte === b[index]);
}

function conflict(cause: StateStoreError): SchedulerError {
  return new SchedulerError('record-conflict', 'another scheduler has modified the cluster record', {
    cause,
    hint: 'Run only one scheduler per cluster. Do not restart this scheduler while the other one is running.',
  });
}
