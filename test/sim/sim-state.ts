import type { Clock, Ids, Leadership, Logger, StateStore, UninstallNote } from '../../src/base/ports.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import { parseRecord } from '../../src/protocol/record/stored-record.ts';
import { decodeStateFile } from '../../src/runtime/state/state-header.ts';
import { createZooKeeperStateStore } from '../../src/runtime/state/zookeeper-state-store.ts';
import { createElection } from '../../src/zookeeper/election.ts';
import { frameworkNodes } from '../../src/zookeeper/nodes.ts';
import { createMemoryNote } from './memory-note.ts';
import { createMemoryStore } from './memory-store.ts';
import { createMemoryZooKeeper, type TreeCopy } from './memory-zookeeper.ts';
import type { Network } from './network.ts';

/** The persistent state of the simulated schedulers. */
export interface SimState {
  /** Returns the stored record. */
  record(): ClusterRecord | null;
  /** Opens the state for a newly started process. */
  open(by: StateUser): Promise<OpenState>;
  /** Deletes everything that is stored. */
  wipe(): void;
  /** Rolls the cluster record back by `saves` versions, stopping at the oldest copy. */
  rollBack(saves: number): void;
}

export interface StateUser {
  readonly host: string;
  /** The clock of the process. Its timers stop with the process. */
  readonly clock: Clock;
  readonly ids: Ids;
  readonly log: Logger;
}

export interface OpenState {
  readonly store: StateStore;
  readonly uninstallNote: UninstallNote;
  /** `null` if there is only one scheduler. */
  readonly leadership: Leadership | null;
  /** Called when the process is paused or killed. */
  freeze(): void;
  thaw(): void;
  /** Expires the ZooKeeper session without notifying the process. */
  expire(): void;
}

const SAVE_MS = 0.5;

/** A state directory on the scheduler's own disk. */
export function createStateInFile(clock: Clock): SimState {
  const store = createMemoryStore();
  const uninstallNote = createMemoryNote();
  let read: { readonly bytes: Uint8Array; readonly record: ClusterRecord } | null = null;
  return {
    record: () => {
      const bytes = store.stored();
      if (bytes === null) return null;
      if (read?.bytes !== bytes) read = { bytes, record: parseRecord(bytes) };
      return read.record;
    },
    open: async () => ({
      store: {
        ...store,
        save: async (bytes, expectedVersion) => {
          await clock.sleep(SAVE_MS);
          return await store.save(bytes, expectedVersion);
        },
        clear: async () => {
          await clock.sleep(SAVE_MS);
          await store.clear();
        },
      },
      uninstallNote,
      leadership: null,
      freeze: () => {},
      thaw: () => {},
      expire: () => {},
    }),
    wipe: () => {
      void store.clear();
      void uninstallNote.remove();
    },
    rollBack: (saves) => void store.rollBack(saves),
  };
}

export const ZOOKEEPER_HOST = '10.0.4.1';
const SESSION_MS = 10_000;
/** The number of ZooKeeper tree snapshots that are kept for rollbacks. */
const COPIES_MAX = 60;

/** Stores the state in a shared ZooKeeper, which is also used to elect the active scheduler. */
export function createStateInZooKeeper(clock: Clock, network: Network): SimState {
  const zooKeeper = createMemoryZooKeeper(clock);
  const nodes = frameworkNodes('/etcd-mesos', 'etcd');
  const uninstallNote = createMemoryNote();
  const copies: { readonly content: Uint8Array; readonly tree: TreeCopy }[] = [];
  let read: { readonly content: Uint8Array; readonly record: ClusterRecord } | null = null;

  const record = (): ClusterRecord | null => {
    const content = zooKeeper.contentOf(nodes.record);
    if (content === null) return null;
    if (read?.content !== content) {
      read = { content, record: parseRecord(decodeStateFile(content, nodes.record).bytes) };
      copies.push({ content, tree: zooKeeper.copy() });
      if (copies.length > COPIES_MAX) copies.shift();
    }
    return read.record;
  };

  return {
    record,
    open: async ({ host, clock: own, ids, log }) => {
      const client = zooKeeper.client({
        timeoutMs: SESSION_MS,
        clock: own,
        latencyMs: () => network.latencyMs(host, ZOOKEEPER_HOST),
      });
      const follow = () => {
        const isReachable =
          network.reachable(host, ZOOKEEPER_HOST) && network.reachable(ZOOKEEPER_HOST, host);
        if (isReachable) client.heal();
        else client.cut();
      };
      network.onChange(follow);
      follow();
      const shared = { zooKeeper: client.zooKeeper, nodes, clock: own, ids, log };
      return {
        store: createZooKeeperStateStore(shared),
        uninstallNote,
        leadership: createElection({ ...shared, url: `http://${host}:8080` }),
        freeze: client.freeze,
        thaw: client.thaw,
        expire: client.expire,
      };
    },
    wipe: () => {
      zooKeeper.wipe();
      void uninstallNote.remove();
    },
    rollBack: (saves) => {
      record();
      const copy = copies.at(-1 - saves) ?? copies[0];
      if (copy !== undefined) zooKeeper.restore(copy.tree);
    },
  };
}
