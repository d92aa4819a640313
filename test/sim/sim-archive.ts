import type { ArchiveAccess } from '../../src/archiving/archive-access.ts';
import { ArchiveError } from '../../src/backup/errors.ts';
import { beginEpoch, createArchive } from '../../src/backup/log/archive.ts';
import {
  type ArchiveStore,
  ArchiveStoreError,
  type GrowingObject,
  type ObjectContent,
  partsOf,
} from '../../src/backup/store/store-port.ts';
import { retain } from '../../src/backup/upkeep/retention.ts';
import type { Clock } from '../../src/base/ports.ts';
import { scheduleOf } from '../../src/protocol/options/schedule.ts';
import { BUCKET_CAPABILITIES, DIRECTORY_CAPABILITIES } from '../../src/protocol/stores/capabilities.ts';
import { createMemoryWorkDirectory } from '../backup/memory-work-directory.ts';
import { testRestoreInMemory } from '../backup/test-restores.ts';
import { createMemoryArchiveStore, type MemoryArchiveStore } from './memory-archive-store.ts';
import type { ModelEtcd } from './model-etcd.ts';
import { createModelStreams, type SnapshotBehavior } from './model-stream.ts';
import type { Network } from './network.ts';
import type { RandomStream } from './prng.ts';

/** The simulated archive storage, which each scheduler accesses with the real archiver. */
export interface SimArchive {
  /** The storage's address in the network. */
  readonly host: string;
  /** Returns the archive access for a scheduler process on this host. */
  access(user: { readonly host: string; readonly clock: Clock }): ArchiveAccess;
  /** The storage currently in use. */
  readonly storage: MemoryArchiveStore;
  /** Sets whether writes fail because the storage is full. */
  fillUp(isFull: boolean): void;
  /** Sets how subsequent snapshots behave. Pass `null` to restore the default. */
  setSnapshots(snapshots: SnapshotBehavior | null): void;
  /** Corrupts the next full backup after it is written. */
  damageNextBackup(): void;
  /**
   * Swaps in a storage that is either empty or holds a different archive with the same owner. Objects that are already
   * open are not affected.
   */
  replace(by: 'another' | 'nothing'): void;
  /** Undoes {@link replace}. */
  putBack(): void;
  /** Sets whether every call times out, or every read fails because the schedulers have another key. */
  ail(ailment: 'hangs' | 'wrong key' | null): void;
  /** Takes a snapshot of the storage, or of these objects. The returned function goes back to it. */
  remember(objects?: ReadonlyMap<string, Buffer>): () => void;
  /** Whether a scheduler on this host can read the storage now. */
  isReadable(host: string): boolean;
  /** The schedulers' spools, by host. */
  readonly spools: Map<string, MemoryArchiveStore>;
  /** 0 if they have none. */
  readonly spoolBytesMax: number;
  /** The storage of `--archive-copy`. */
  readonly copy: SimArchive | null;
  /** Undoes all injected failures, also those of the copy. */
  heal(): void;
}

export interface SimArchiveOptions {
  readonly clock: Clock;
  readonly random: RandomStream;
  readonly network: Network;
  readonly etcd: Pick<ModelEtcd, 'connect' | 'running'>;
  readonly observer: ArchiveObserver;
  /** Called when a scheduler has overwritten or deleted the CAs' keys. */
  readonly onKeysGone: (storage: MemoryArchiveStore, bytes: Buffer) => void;
  /** Called just before a scheduler deletes a spool file. */
  readonly onSpoolGone: (host: string, bytes: Buffer) => void;
  readonly copy?: SimArchive | null;
  readonly isCopy?: boolean;
  /** Makes it a bucket that takes full backups rarely and keeps more, so that its log gets long enough for a pack. */
  readonly isPacked?: boolean | undefined;
}

export interface ArchiveObserver {
  /** Called when an upload starts, before the object is stored. */
  sending(key: string): void;
  /** Called when an object has been stored, before the writer receives the response. */
  written(storage: MemoryArchiveStore, key: string): void;
  /** Called when a storage has come back from a snapshot. No scheduler has created its objects there. */
  cameBack(storage: MemoryArchiveStore): void;
  /** Called when an entire object has been read. */
  read(key: string): void;
  /** Called when an object has been corrupted on disk. */
  damaged(key: string): void;
}

export const ARCHIVE_HOST = '10.0.5.1';
const COPY_HOST = '10.0.5.2';
/** The real stores give up on a call after this time. */
const HUNG_MS = 30_000;
/** The default maximum duration of a full backup. */
const FULL_MS_MAX = 2_000;
/** The maximum time that a connection attempt takes to fail. */
const TIMEOUT_MS_MAX = 5_000;
const RETENTION = { keepFulls: 2, keepMs: 30_000 };
export const PACKED_RETENTION = { ...RETENTION, keepFulls: 6 };

export function createSimArchive(options: SimArchiveOptions): SimArchive {
  const { clock, random, network, observer, copy = null, isPacked = false } = options;
  const [address, place] = options.isCopy ? [COPY_HOST, 'the copy'] : [ARCHIVE_HOST, 'the archive'];
  const grows = random.chance(0.5) && !isPacked;
  const isSpooled = random.chance(0.7);
  const limits = {
    segmentMs: grows ? 0 : 1_000,
    segmentBytesMax: random.pick([2_000, 1_000_000]),
    segmentAgeMsMax: 30_000,
    waitingBytesMax: random.pick([500, 1_000_000]),
    proofMs: 20_000,
    authMs: 30_000,
    logBytesPerFull: isPacked ? null : random.pick([4_000, 1_000_000]),
    // Half of the runs read even a short backlog from a snapshot.
    backlogMin: grows ? 3 : 3_000,
  };
  const retention = isPacked ? PACKED_RETENTION : RETENTION;
  const spoolBytesMax = random.pick([1_000, 1_000_000]);
  const spools = new Map<string, MemoryArchiveStore>();
  const bookmarks = new WeakMap<object, MemoryArchiveStore>();
  let storage = createMemoryArchiveStore({ grows });
  let before: MemoryArchiveStore | null = null;
  let isFull = false;
  let ailment: Parameters<SimArchive['ail']>[0] = null;
  let snapshots: SnapshotBehavior | null = null;
  let isNextDamaged = false;

  const streams = createModelStreams({
    clock,
    network,
    etcd: options.etcd,
    nextSnapshot: () => snapshots ?? { durationMs: random.between(10, FULL_MS_MAX), failure: null },
  });

  const written = (target: MemoryArchiveStore, key: string): void => {
    if (isNextDamaged && key.endsWith('/data')) {
      isNextDamaged = false;
      const bytes = target.objects.get(key) as Buffer;
      bytes[bytes.byteLength >> 1] = 1 ^ (bytes[bytes.byteLength >> 1] as number);
      observer.damaged(key);
    }
    observer.written(target, key);
  };

  const changing = <T>(key: string, change: () => Promise<T>): Promise<T> => {
    const keys = key.startsWith('tls/') ? storage.objects.get(key) : undefined;
    return keys === undefined ? change() : change().finally(() => options.onKeysGone(storage, keys));
  };

  /** Returns a store that accesses the archive from this host over the simulated network. */
  const storeFrom = (host: string): ArchiveStore => {
    const arrive = async (from: string, to: string): Promise<void> => {
      await clock.sleep(network.latencyMs(from, to));
      if (network.reachable(from, to) && ailment !== 'hangs') return;
      if (ailment !== 'hangs') await clock.sleep(random.between(0, TIMEOUT_MS_MAX));
      // A repair ends the calls that hang, as a forced remount does.
      for (let hungMs = 0; ailment === 'hangs' && hungMs < HUNG_MS; hungMs += 2_000) await clock.sleep(2_000);
      throw new ArchiveStoreError('unavailable', `${place} cannot be reached`);
    };
    const request = async <T>(work: () => Promise<T>): Promise<T> => {
      await arrive(host, address);
      const response = await work();
      await arrive(address, host);
      return response;
    };
    const throwIfFull = (): void => {
      if (isFull) throw new ArchiveStoreError('full', 'the archive has no space');
    };
    async function* sent(content: ObjectContent): AsyncGenerator<Uint8Array> {
      for await (const part of partsOf(content)) {
        if (!network.reachable(host, address)) await arrive(host, address);
        throwIfFull();
        yield part;
      }
    }
    const growing = (target: MemoryArchiveStore, key: string, object: GrowingObject): GrowingObject => ({
      append: async (bytes) =>
        await request(async () => {
          throwIfFull();
          await object.append(bytes);
          written(target, key);
        }),
      close: async () => await object.close(),
    });
    return {
      place,
      capabilities: grows ? DIRECTORY_CAPABILITIES : BUCKET_CAPABILITIES,
      put: async (key, content, putOptions) =>
        await request(async () => {
          const target = storage;
          observer.sending(key);
          const stored = await changing(key, () => target.put(key, sent(content), putOptions));
          written(target, key);
          return stored;
        }),
      async *read(key, readOptions) {
        await arrive(host, address);
        if (ailment === 'wrong key' && storage.objects.has(key))
          throw new ArchiveError('wrong-key', `${key} in ${place} has another key`);
        yield* storage.read(key, readOptions);
        await arrive(address, host);
        if (readOptions.range === undefined) observer.read(key);
      },
      head: async (key, signal) => await request(async () => await storage.head(key, signal)),
      async *list(prefix, listOptions) {
        await arrive(host, address);
        yield* storage.list(prefix, listOptions);
        await arrive(address, host);
      },
      remove: async (key, signal) =>
        await request(async () => await changing(key, () => storage.remove(key, signal))),
      growing: !grows
        ? null
        : {
            create: async (key, first, signal) =>
              await request(async () => {
                throwIfFull();
                const target = storage;
                const object = await target.growing?.create(key, first, signal);
                if (object === undefined)
                  throw new Error('the replacement storage must also support appending');
                written(target, key);
                return growing(target, key, object);
              }),
          },
    };
  };

  const spoolOn = (host: string): ArchiveStore => {
    const store = spools.get(host) ?? createMemoryArchiveStore();
    spools.set(host, store);
    const remove: ArchiveStore['remove'] = (key, signal) => {
      options.onSpoolGone(host, store.objects.get(key) ?? Buffer.alloc(0));
      return store.remove(key, signal);
    };
    return { ...store, remove };
  };

  /** The bookmark is lost together with the spool. */
  const bookmarksOn = (host: string): ArchiveStore => {
    const spool = spools.get(host) ?? {};
    const store = bookmarks.get(spool) ?? createMemoryArchiveStore();
    bookmarks.set(spool, store);
    return store;
  };

  const putBack = () => {
    storage = before ?? storage;
    before = null;
  };

  return {
    host: address,
    access: ({ host, clock: own }) => ({
      location: place,
      givenUp: null,
      copy: copy?.access({ host, clock: own }),
      open: async (signal) => {
        const store = storeFrom(host);
        await store.head('archive.json', signal);
        return store;
      },
      connect: (url) => streams.connect(host, url),
      createSnapshotFile: () => createMemoryWorkDirectory().newFile('full'),
      openSpool: () =>
        Promise.resolve(
          isSpooled ? { store: spoolOn(host), bytesMax: spoolBytesMax, bookmarks: bookmarksOn(host) } : null,
        ),
      limits,
      fullSchedule: scheduleOf('0 * * * *'),
      retain: async (archive, confirmedMs, signal) =>
        void (await retain(archive, retention, { clock: own, confirmedMs, signal })),
      verification: null,
      testRestore: testRestoreInMemory,
    }),
    get storage() {
      return storage;
    },
    fillUp: (full) => {
      isFull = full;
    },
    setSnapshots: (next) => {
      snapshots = next;
    },
    damageNextBackup: () => {
      isNextDamaged = true;
    },
    replace: (by) => {
      before ??= storage;
      storage = createMemoryArchiveStore({ grows });
      if (by === 'another') void fillForeign(storage, ownerOf(before) ?? 'another');
    },
    putBack,
    ail: (next) => {
      ailment = next;
    },
    remember: (given = storage.objects) => {
      const objects = new Map(given);
      return () => {
        storage = createMemoryArchiveStore({ grows });
        for (const [key, bytes] of objects) storage.objects.set(key, bytes);
        observer.cameBack(storage);
      };
    },
    isReadable: (host) =>
      ailment === null && network.reachable(host, address) && network.reachable(address, host),
    spools,
    spoolBytesMax: isSpooled ? spoolBytesMax : 0,
    copy,
    heal: () => {
      copy?.heal();
      ailment = null;
      putBack();
      isFull = false;
      snapshots = null;
      isNextDamaged = false;
    },
  };
}

/** The owner of the archive in a storage. */
function ownerOf({ objects }: MemoryArchiveStore): string | null {
  return /"owner":\s*"([^"]+)"/.exec(String(objects.get('archive.json') ?? ''))?.[1] ?? null;
}

/** Creates the archive of a former cluster. */
async function fillForeign(store: ArchiveStore, owner: string): Promise<void> {
  const { signal } = new AbortController();
  const archive = await createArchive(store, { archiveId: 'another', owner, atMs: 1 }, signal);
  await beginEpoch(archive, { epoch: 1, clusterId: 'feed', parent: null, atMs: 1 }, signal);
}
