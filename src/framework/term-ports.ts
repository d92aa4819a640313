import type { PlaceAccess } from '../archiving/archive-access.ts';
import { type ArchiveStore, ArchiveStoreError } from '../backup/store/store-port.ts';
import { orAborted } from '../base/deadline.ts';
import { describeError } from '../base/errors.ts';
import { type HttpRequest, HttpTransportError, type StateStore, StateStoreError } from '../base/ports.ts';
import { SCHEDULER_PATH } from '../mesos/scheduler-stream.ts';
import { MembersError } from '../protocol/members-port.ts';
import { type Authorities, AuthorityError } from '../protocol/tls/authority.ts';
import type { SchedulerPorts } from './scheduler.ts';

/** A scheduler's term: the period during which it is the active scheduler. */
export interface ActingTime {
  /** Aborts when the term ends. */
  readonly over: AbortSignal;
  /** Whether the term is still valid right now. The {@link over} signal can fire late if the process was suspended. */
  holds(): boolean;
  /**
   * Whether this scheduler is certain that no other scheduler has been elected yet. Unlike `holds`, `leads` stays true
   * during a graceful shutdown, so that buffered data can still be written to the archive.
   */
  leads(): boolean;
}

export interface TermPorts {
  readonly ports: SchedulerPorts;
  /** Resolves when all operations started through `ports` have finished, except those on the archive and its copy. */
  settled(): Promise<void>;
}

/**
 * Wraps the scheduler's I/O so that all I/O stops when the term ends. New operations then fail, and pending ones are
 * aborted. A suspended process may still send a late request when it resumes, but the receiver rejects that request.
 * See `docs/contributing/decisions/0005-one-scheduler-acts.md`.
 *
 * Before each Mesos subscription, the wrapper reads the cluster record to check that the ZooKeeper session is alive.
 * This prevents a stale scheduler from taking the framework away from the active scheduler.
 */
export function portsWithin(ports: SchedulerPorts, time: ActingTime): TermPorts {
  const { over } = time;
  const { transport, members, store, uninstallNote, archive, authorities } = ports;
  const { fence } = ports.recovery;
  const inFlight = new Set<Promise<unknown>>();
  const begin: Begin = async (error, work) => {
    if (over.aborted || !time.holds()) throw error(NOT_ACTIVE);
    const begun = work();
    inFlight.add(begun);
    try {
      return await begun;
    } finally {
      inFlight.delete(begun);
    }
  };
  // The next term does not wait for these calls, because a place may hang (rule H5).
  const whileLeading: Begin = async (error, work) => {
    if (!time.leads()) throw error(NOT_ACTIVE);
    return await work();
  };

  return {
    ports: {
      ...ports,
      transport: {
        request: async (request) => {
          if (isSubscription(request)) {
            await begin(notSent, async () => await assertStoreAnswers(store, request.signal));
          }
          return await begin(notSent, async () => await transport.request(request));
        },
      },
      members: {
        status: async (url, last, signal, pin) =>
          await begin(notAsked, async () => await members.status(url, last, either(signal, over), pin)),
        order: async (url, order, signal, pin) =>
          await begin(notAsked, async () => await members.order(url, order, either(signal, over), pin)),
        dataFile: (url, request, signal) => members.dataFile(url, request, either(signal, over)),
      },
      recovery: {
        ...ports.recovery,
        fence:
          fence === null
            ? null
            : async (host, signal) =>
                await begin(notAsked, async () => await fence(host, either(signal, over))),
      },
      store: {
        load: async () => await begin(notStored, async () => await store.load()),
        read: async (kind) => await begin(notStored, async () => await store.read(kind)),
        save: async (bytes, version) => await begin(notStored, async () => await store.save(bytes, version)),
        append: async (kind, entry) => await begin(notStored, async () => await store.append(kind, entry)),
        clear: async () => await begin(notStored, async () => await store.clear()),
      },
      uninstallNote: {
        place: uninstallNote.place,
        load: async () => await begin(notStored, async () => await uninstallNote.load()),
        save: async (bytes) => await begin(notStored, async () => await uninstallNote.save(bytes)),
        remove: async () => await begin(notStored, async () => await uninstallNote.remove()),
      },
      authorities: authorities === undefined ? undefined : authoritiesWithin(authorities, begin),
      archive: archive && {
        ...placeWithin(archive, whileLeading),
        copy: archive.copy && placeWithin(archive.copy, whileLeading),
      },
    },
    async settled() {
      while (inFlight.size > 0) await Promise.allSettled(inFlight);
    },
  };
}

const NOT_ACTIVE = 'this scheduler is no longer active';

const either = (signal: AbortSignal, over: AbortSignal): AbortSignal => AbortSignal.any([signal, over]);

/** SUBSCRIBE is the only call without a stream ID. */
function isSubscription(request: HttpRequest): boolean {
  return request.url.endsWith(SCHEDULER_PATH) && request.headers['mesos-stream-id'] === undefined;
}

async function assertStoreAnswers(store: StateStore, signal: AbortSignal): Promise<void> {
  try {
    await orAborted(signal, store.load());
  } catch (cause) {
    const why = `failed to read the cluster record to confirm that this scheduler is active: ${describeError(cause)}`;
    throw new HttpTransportError(signal.aborted ? 'aborted' : 'connect-failed', why, { cause });
  }
}

/** Starts `work` only if this scheduler is still active. */
type Begin = <T>(error: (message: string) => Error, work: () => Promise<T>) => Promise<T>;

/**
 * Wraps a place so that it becomes read-only when the term ends. A suspended process may still write when it
 * resumes, but it cannot overwrite a segment that a newer scheduler has created. See `docs/contributing/archive.md`.
 */
function placeWithin<Access extends PlaceAccess>(archive: Access, begin: Begin): Access {
  return {
    ...archive,
    open: async (signal, options) => {
      const store = await begin(notWritten, async () => await archive.open(signal, options));
      return storeWithin(store, begin);
    },
  };
}

function storeWithin(store: ArchiveStore, begin: Begin): ArchiveStore {
  const { growing, removeAll } = store;
  return {
    place: store.place,
    capabilities: store.capabilities,
    removeAll:
      removeAll &&
      (async (keys, signal) => await begin(notWritten, async () => await removeAll(keys, signal))),
    read: (key, options) => store.read(key, options),
    head: async (key, signal) => await store.head(key, signal),
    list: (prefix, options) => store.list(prefix, options),
    put: async (key, content, options) =>
      await begin(notWritten, async () => await store.put(key, content, options)),
    remove: async (key, signal) => await begin(notWritten, async () => await store.remove(key, signal)),
    growing:
      growing === null
        ? null
        : {
            create: async (key, first, signal) => {
              const object = await begin(notWritten, async () => await growing.create(key, first, signal));
              return {
                append: async (bytes) => await begin(notWritten, async () => await object.append(bytes)),
                close: async () => await object.close(),
              };
            },
          },
  };
}

function authoritiesWithin(authorities: Authorities, begin: Begin): Authorities {
  const { renew } = authorities;
  return {
    ...authorities,
    renew: renew && (async () => await begin(notKept, renew)),
    load: async (id) => await begin(notKept, async () => await authorities.load(id)),
    create: async (previous) => await begin(notKept, async () => await authorities.create(previous)),
    keepOnly: async (ids) => await begin(notKept, async () => await authorities.keepOnly(ids)),
  };
}

const notKept = (message: string): Error => new AuthorityError('ca-store-unavailable', message);
const notSent = (message: string): Error => new HttpTransportError('aborted', message);
const notAsked = (message: string): Error => new MembersError('aborted', message);
const notStored = (message: string): Error => new StateStoreError('unavailable', message);
const notWritten = (message: string): Error => new ArchiveStoreError('aborted', message);
