import type { AlarmName } from '../../src/etcd/port.ts';

/**
 * The model of etcd's key-value store: keys, the size of the database, compactions and alarms. Everything except {@link
 * KeyStore.fileBytes}, the damage and {@link KeyStore.authentication} follows from the log.
 */
export interface KeyStore {
  revision: number;
  compactRevision: number;
  readonly values: Map<string, string>;
  /** Old versions that are not compacted yet, ordered by revision. */
  readonly history: { readonly revision: number; readonly bytes: number }[];
  /** The changes still available to watches, one per revision since the last compaction. */
  readonly changes: Change[];
  /** Key → the change that gave the key its value before the first of {@link changes}. Ordered by revision. */
  readonly compacted: Map<string, Change>;
  /** Whether etcd authentication is enabled. */
  authentication: boolean;
  /** The size of the keys and their history, excluding the fixed overhead of an empty database. */
  usedBytes: number;
  /** The active alarms, each formatted as `memberId NAME`. */
  readonly alarms: Set<string>;
  /** Size of this member's database file. Free pages stay in it until it is defragmented. */
  fileBytes: number;
  /** A tag that identifies the corruption in this member's data, or `null` if the data is intact. */
  damage: string | null;
  /** The key of a write that is in this member's log, but missing from its database. */
  lostKey: string | null;
}

/** The change that a revision has made. */
export interface Change {
  readonly revision: number;
  readonly key: string;
  /** A prefix of the value, or `null` if the key was deleted. */
  readonly value: string | null;
}

export type StorePayload =
  | { readonly kind: 'put'; readonly key: string; readonly value: string }
  | { readonly kind: 'delete'; readonly key: string }
  | { readonly kind: 'compact'; readonly revision: number }
  | {
      readonly kind: 'alarm';
      readonly memberId: string;
      readonly alarm: AlarmName;
      readonly raised: boolean;
    };
export type StoreRejection = 'no-space' | 'corrupt-cluster' | 'compacted' | 'future-revision';

const EMPTY_BYTES = 16_384;
const VERSION_BYTES = 64;
/** The overhead that etcd adds to the size of a write when it checks the quota. */
const COST_BYTES = 512;
/** Values in watch events and snapshots are truncated to this many characters. */
const VALUE_SHOWN = 64;

export function createKeyStore(): KeyStore {
  return {
    revision: 1,
    compactRevision: 0,
    values: new Map(),
    history: [],
    changes: [],
    compacted: new Map(),
    authentication: false,
    usedBytes: 0,
    alarms: new Set(),
    fileBytes: EMPTY_BYTES,
    damage: null,
    lostKey: null,
  };
}

/** Changes the store as etcd does when it applies an entry. */
export function applyToStore(store: KeyStore, payload: StorePayload): StoreRejection | null {
  if (payload.kind === 'alarm') {
    const name = `${payload.memberId} ${payload.alarm}`;
    if (payload.raised) store.alarms.add(name);
    else store.alarms.delete(name);
    return null;
  }
  if (hasAlarm(store, 'CORRUPT')) return 'corrupt-cluster';
  switch (payload.kind) {
    case 'put':
      if (hasAlarm(store, 'NOSPACE')) return 'no-space';
      if (payload.key === store.lostKey) return null;
      supersede(store, payload.key);
      store.values.set(payload.key, payload.value);
      store.usedBytes += bytesOf(payload.key, payload.value);
      change(store, payload.key, payload.value);
      break;
    case 'delete':
      if (!store.values.has(payload.key)) return null;
      supersede(store, payload.key);
      store.values.delete(payload.key);
      change(store, payload.key, null);
      break;
    case 'compact':
      if (payload.revision <= store.compactRevision) return 'compacted';
      if (payload.revision > store.revision) return 'future-revision';
      store.compactRevision = payload.revision;
      while ((store.history[0]?.revision ?? Number.POSITIVE_INFINITY) <= payload.revision) {
        store.usedBytes -= store.history.shift()?.bytes ?? 0;
      }
      while ((store.changes[0]?.revision ?? Number.POSITIVE_INFINITY) < payload.revision) {
        const oldest = store.changes.shift() as Change;
        store.compacted.delete(oldest.key);
        if (oldest.value !== null) store.compacted.set(oldest.key, oldest);
      }
      break;
  }
  store.fileBytes = Math.max(store.fileBytes, inUseOf(store));
  return null;
}

export function inUseOf(store: KeyStore): number {
  return EMPTY_BYTES + store.usedBytes;
}

/** etcd compares its quota with the size of the file, including free pages. */
export function exceedsQuota(store: KeyStore, key: string, value: string, quotaBytes: number): boolean {
  return store.fileBytes + COST_BYTES + key.length + value.length >= quotaBytes;
}

export function hasAlarm(store: KeyStore, alarm: AlarmName): boolean {
  return [...store.alarms].some((raised) => raised.endsWith(` ${alarm}`));
}

export function alarmsOf(store: KeyStore): { readonly memberId: string; readonly alarm: string }[] {
  return [...store.alarms].map((raised) => {
    const [memberId = '', alarm = ''] = raised.split(' ');
    return { memberId, alarm };
  });
}

/** Returns the changes that the database file holds, ordered by revision. */
export function recordsOf(store: KeyStore): readonly Change[] {
  return [...store.compacted.values(), ...store.changes];
}

function change(store: KeyStore, key: string, value: string | null): void {
  store.revision += 1;
  store.changes.push({ revision: store.revision, key, value: value?.slice(0, VALUE_SHOWN) ?? null });
}

function supersede(store: KeyStore, key: string): void {
  const value = store.values.get(key);
  if (value !== undefined) store.history.push({ revision: store.revision + 1, bytes: bytesOf(key, value) });
}

function bytesOf(key: string, value: string): number {
  return VERSION_BYTES + key.length + value.length;
}
