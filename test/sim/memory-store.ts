import {
  LOG_ENTRIES_MAX,
  LOG_ENTRY_BYTES_MAX,
  type LogKind,
  type StateStore,
  StateStoreError,
} from '../../src/base/ports.ts';
import { RECORD_BYTES_MAX } from '../../src/protocol/record/stored-record.ts';

/** An in-memory state store that outlives the schedulers using it and supports failure injection. */
export interface MemoryStore extends StateStore {
  /** Every record that was ever saved, oldest first. */
  readonly history: readonly Uint8Array[];
  /** Returns the currently stored record. */
  stored(): Uint8Array | null;
  /** Makes the next save fail before or after it takes effect. The caller cannot tell the two cases apart. */
  failNext(how: 'before' | 'after'): void;
  /** Rolls back by `saves` versions, stopping at the oldest version. Returns `false` if the store is empty. */
  rollBack(saves: number): boolean;
  /** The listener is called before every save takes effect. */
  onSave(listener: (bytes: Uint8Array) => void): void;
}

export function createMemoryStore(): MemoryStore {
  const history: Uint8Array[] = [];
  /** Number of saves before the last `clear`. */
  let forgotten = 0;
  const logs = new Map<LogKind, readonly string[]>();
  let failure: 'before' | 'after' | null = null;
  let listener = (_bytes: Uint8Array): void => {};
  const version = (): string | null => (history.length === forgotten ? null : String(history.length));
  return {
    history,
    stored: () => (history.length === forgotten ? null : (history.at(-1) ?? null)),
    failNext: (how) => {
      failure = how;
    },
    rollBack: (saves) => {
      const older = history[Math.max(forgotten, history.length - 1 - saves)];
      if (older === undefined) return false;
      history.push(older);
      return true;
    },
    onSave: (next) => {
      listener = next;
    },
    load: () => {
      const bytes = history.length === forgotten ? undefined : history.at(-1);
      return Promise.resolve(
        bytes === undefined ? null : { bytes: bytes.slice(), version: String(history.length) },
      );
    },
    save: (bytes, expectedVersion) => {
      const how = failure;
      failure = null;
      if (how === 'before') return Promise.reject(unavailable());
      if (bytes.byteLength > RECORD_BYTES_MAX) {
        return Promise.reject(new StateStoreError('too-large', `${bytes.byteLength} bytes is too large`));
      }
      if (expectedVersion !== version()) {
        const message = `version ${version()} is stored, but ${expectedVersion} was expected`;
        return Promise.reject(new StateStoreError('conflict', message));
      }
      listener(bytes);
      history.push(bytes.slice());
      return how === 'after' ? Promise.reject(unavailable()) : Promise.resolve(String(history.length));
    },
    append: (kind, entry) => {
      const sizeBytes = Buffer.byteLength(JSON.stringify(entry));
      if (sizeBytes > LOG_ENTRY_BYTES_MAX) {
        return Promise.reject(new StateStoreError('too-large', `${sizeBytes} bytes is too large`));
      }
      logs.set(kind, [...(logs.get(kind) ?? []), entry].slice(-LOG_ENTRIES_MAX));
      return Promise.resolve();
    },
    read: (kind) => Promise.resolve(logs.get(kind) ?? []),
    clear: () => {
      forgotten = history.length;
      logs.clear();
      return Promise.resolve();
    },
  };
}

function unavailable(): StateStoreError {
  return new StateStoreError('unavailable', 'the test makes the store fail');
}
