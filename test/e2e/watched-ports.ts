import type { SchedulerPorts } from '../../src/framework/scheduler.ts';
import { callKinds, orderKinds, saveKinds } from './scheduler-actions.ts';

/** Receives a callback before and after every scheduler action that has side effects. */
export interface PortWatcher {
  before(kinds: readonly string[]): void;
  /** The action succeeded. */
  after(kinds: readonly string[]): void;
  /** The action returned an error, although it may still have taken effect. */
  failed(kinds: readonly string[], why: string): void;
}

/** Wraps the scheduler's ports so that every action is reported to the watcher. */
export function watchPorts(ports: SchedulerPorts, watcher: PortWatcher): SchedulerPorts {
  const { transport, members } = ports;
  const watched = async <T>(
    kinds: readonly string[],
    work: () => Promise<T>,
    failureIn: (result: T) => string | null,
  ): Promise<T> => {
    watcher.before(kinds);
    let result: T;
    try {
      result = await work();
    } catch (error) {
      watcher.failed(kinds, String(error));
      throw error;
    }
    const failure = failureIn(result);
    if (failure === null) watcher.after(kinds);
    else watcher.failed(kinds, failure);
    return result;
  };

  return {
    ...ports,
    store: watchedStore(ports.store, watched),
    members: {
      ...members,
      order: async (url, order, signal) =>
        await watched(
          orderKinds(order),
          async () => await members.order(url, order, signal),
          ({ outcome, problem }) => (outcome === 'done' ? null : `${outcome}: ${problem}`),
        ),
    },
    transport: {
      request: async (request) =>
        await watched(
          request.url.endsWith('/api/v1/scheduler') ? callKinds(request.body) : [],
          async () => await transport.request(request),
          ({ status }) => (status === 200 || status === 202 ? null : `status ${status}`),
        ),
    },
  };
}

type Watched = <T>(
  kinds: readonly string[],
  work: () => Promise<T>,
  refusalIn: (result: T) => string | null,
) => Promise<T>;

function watchedStore(store: SchedulerPorts['store'], watched: Watched): SchedulerPorts['store'] {
  let stored: Uint8Array | null = null;
  return {
    ...store,
    load: async () => {
      const found = await store.load();
      stored = found?.bytes ?? null;
      return found;
    },
    save: async (bytes, expectedVersion) => {
      const kinds = saveKinds(stored, bytes);
      const version = await watched(
        kinds,
        async () => await store.save(bytes, expectedVersion),
        () => null,
      );
      stored = bytes;
      return version;
    },
  };
}
