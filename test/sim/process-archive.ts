import type { ArchiveAccess, PlaceAccess } from '../../src/archiving/archive-access.ts';
import type { ArchiveStore } from '../../src/backup/store/store-port.ts';
import type { StreamClient } from '../../src/etcd/port.ts';
import type { CrashPoint } from './crash-point.ts';
import type { KillableProcess } from './killable-process.ts';

/** Wraps archive access for one scheduler process. Writes become crash points, and calls stop once it is killed. */
export function archiveOf(
  access: ArchiveAccess,
  killable: KillableProcess,
  crash: CrashPoint,
): ArchiveAccess {
  const { copy } = access;
  const opener =
    (place: PlaceAccess): PlaceAccess['open'] =>
    async (signal) =>
      killableStore(crash.archive(await killable.port(place).open(signal)), killable);
  return {
    ...access,
    open: opener(access),
    copy: copy && { ...copy, open: opener(copy) },
    openSpool: async () => {
      const spool = await killable.port(access).openSpool();
      return spool === null ? null : { ...spool, store: killableStore(spool.store, killable) };
    },
    connect: (url) => killableClient(access.connect(url), killable),
  };
}

function killableStore(store: ArchiveStore, killable: KillableProcess): ArchiveStore {
  const { growing } = store;
  const own = killable.port(store);
  return {
    place: store.place,
    capabilities: store.capabilities,
    put: async (key, content, options) => {
      const sent = content instanceof Uint8Array ? content : killable.stream(content);
      return await own.put(key, sent, options);
    },
    head: async (key, signal) => await own.head(key, signal),
    remove: async (key, signal) => await own.remove(key, signal),
    read: (key, options) => killable.stream(store.read(key, options)),
    list: (prefix, options) => killable.stream(store.list(prefix, options)),
    growing:
      growing === null
        ? null
        : {
            create: async (key, first, signal) =>
              killable.port(await killable.port(growing).create(key, first, signal)),
          },
  };
}

function killableClient(client: StreamClient, killable: KillableProcess): StreamClient {
  const own = killable.port(client);
  const end = () => client.close();
  killable.killed.addEventListener('abort', end);
  return {
    status: async (signal) => await own.status(signal),
    hashKv: async (revision, signal) => await own.hashKv(revision, signal),
    raiseAlarm: async (memberId, alarm, signal) => await own.raiseAlarm?.(memberId, alarm, signal),
    leaseTtl: async (lease, signal) => await own.leaseTtl(lease, signal),
    authState: async (signal) => await own.authState(signal),
    snapshot: (signal) => killable.stream(client.snapshot(signal)),
    watchAll: (start, signal) => killable.stream(client.watchAll(start, signal)),
    close: () => {
      killable.killed.removeEventListener('abort', end);
      client.close();
    },
  };
}
