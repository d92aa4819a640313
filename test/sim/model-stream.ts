import { createHash } from 'node:crypto';
import type { Clock } from '../../src/base/ports.ts';
import { EtcdError, type StreamClient, type WatchResponse } from '../../src/etcd/port.ts';
import { watchAnswer } from '../backup/watch-answer.ts';
import { portOf } from './etcd-command-line.ts';
import { AUTH_REVISION, databaseOf, eventsOf, UNKNOWN_STORAGE_VERSION } from './model-backend.ts';
import type { EtcdProcess, ModelEtcd } from './model-etcd.ts';
import type { Network } from './network.ts';

/** The snapshot and watch streams that an archiver reads from the simulated etcd members. */
export interface ModelStreams {
  /** Creates a client on `fromHost` that connects to the member at `url`. */
  connect(fromHost: string, url: string): StreamClient;
}

export interface ModelStreamsOptions {
  readonly clock: Clock;
  readonly network: Pick<Network, 'reachable' | 'latencyMs' | 'onChange'>;
  readonly etcd: Pick<ModelEtcd, 'connect' | 'running'>;
  /** Returns the behavior of the snapshot that is being requested. */
  readonly nextSnapshot: () => SnapshotBehavior;
}

export interface SnapshotBehavior {
  /** How long the member takes to send the snapshot. */
  readonly durationMs: number;
  /**
   * `broken`: the connection breaks in the middle. `altered`: the data does not match its hash. `unknown`: the data is
   * intact, but has the format of a future etcd.
   */
  readonly failure: 'broken' | 'altered' | 'unknown' | null;
}

/** The maximum number of revisions in one watch response. */
const RESPONSE_REVISIONS_MAX = 50;
/** Number of parts in which a snapshot is sent. */
const SNAPSHOT_PARTS = 4;

export function createModelStreams(options: ModelStreamsOptions): ModelStreams {
  const { clock, network, etcd } = options;
  const networkWatchers = new Set<() => void>();
  network.onChange(() => {
    for (const wake of [...networkWatchers]) wake();
  });

  const connect = (fromHost: string, url: string): StreamClient => {
    const client = etcd.connect(fromHost, url);
    const closed = new AbortController();
    const { hostname: host } = new URL(url);
    const port = portOf(url);

    const reaches = (process: EtcdProcess): boolean =>
      etcd.running.has(process) &&
      process.serving &&
      network.reachable(fromHost, host) &&
      network.reachable(host, fromHost);
    const server = (): EtcdProcess => {
      for (const process of etcd.running) {
        if (process.host === host && process.commandLine.clientPort === port && reaches(process)) {
          return process;
        }
      }
      throw new EtcdError('unavailable', `${url}: connection refused`);
    };
    const assertOpen = (process: EtcdProcess, signal: AbortSignal): void => {
      if (signal.aborted) throw new EtcdError('aborted', `${url}: the call was aborted`);
      if (!reaches(process)) throw new EtcdError('unavailable', `${url}: the connection broke`);
    };
    /** Resolves when there may be new changes. */
    const changed = async ({ onApplied, onExit }: EtcdProcess, signal: AbortSignal): Promise<void> => {
      const { promise, resolve } = Promise.withResolvers<void>();
      const sets = [onApplied, onExit, networkWatchers];
      for (const set of sets) set.add(resolve);
      signal.addEventListener('abort', () => resolve(), { once: true });
      await promise;
      for (const set of sets) set.delete(resolve);
    };

    async function* watch(start: bigint, signal: AbortSignal): AsyncGenerator<WatchResponse> {
      await clock.sleep(2 * network.latencyMs(fromHost, host));
      const process = server();
      const { store } = process.data;
      let next = start === 0n ? store.revision + 1 : Number(start);
      yield responseOf(process, [], { created: true });
      for (;;) {
        assertOpen(process, signal);
        if (process.node?.leader === null) throw new EtcdError('no-leader', `${url}: no leader`);
        if (next < store.compactRevision) {
          const compactRevision = BigInt(store.compactRevision);
          yield responseOf(process, [], { cancelled: true, compactRevision });
          return;
        }
        const [oldest] = store.changes;
        // Revision 1 has no change.
        next = Math.max(next, oldest?.revision ?? next);
        const from = next - (oldest?.revision ?? next);
        const changes = store.changes.slice(from, from + RESPONSE_REVISIONS_MAX);
        if (changes.length === 0) {
          await changed(process, signal);
          continue;
        }
        next += changes.length;
        await clock.sleep(network.latencyMs(host, fromHost));
        assertOpen(process, signal);
        yield responseOf(
          process,
          changes.flatMap((change) => [...eventsOf(change).events]),
        );
      }
    }

    async function* snapshot(signal: AbortSignal): AsyncGenerator<Uint8Array> {
      const { storageVersion } = await client.status(signal);
      const process = server();
      const { store } = process.data;
      const { durationMs, failure } = options.nextSnapshot();
      const data = await databaseOf(
        store,
        failure === 'unknown' ? UNKNOWN_STORAGE_VERSION : (storageVersion ?? undefined),
      );
      const hash = createHash('sha256').update(data).digest();
      if (failure === 'altered') data[data.byteLength - 1] = 1 + (data.at(-1) ?? 0);
      const partBytes = Math.ceil(data.byteLength / SNAPSHOT_PARTS);
      for (let at = 0; at < data.byteLength; at += partBytes) {
        await clock.sleep(durationMs / SNAPSHOT_PARTS, signal);
        assertOpen(process, signal);
        if (failure === 'broken' && at > 0) throw new EtcdError('unavailable', `${url}: the stream broke`);
        yield data.subarray(at, at + partBytes);
      }
      yield hash;
    }

    const own = (signal: AbortSignal): AbortSignal => AbortSignal.any([signal, closed.signal]);
    return {
      status: async (signal) => await client.status(signal),
      hashKv: async (revision, signal) => await client.hashKv(revision, signal),
      raiseAlarm: async (memberId, alarm, signal) => await client.raiseAlarm(memberId, alarm, signal),
      watchAll: (start, signal) => watch(start, own(signal)),
      snapshot: (signal) => snapshot(own(signal)),
      leaseTtl: async () => await Promise.resolve(null),
      authState: async (signal) => {
        await client.confirmQuorum(signal);
        return { isEnabled: false, revision: AUTH_REVISION };
      },
      close: () => {
        closed.abort();
        client.close();
      },
    };
  };

  return { connect };
}

function responseOf(
  { data }: EtcdProcess,
  events: readonly Uint8Array[],
  more: Partial<WatchResponse> = {},
): WatchResponse {
  const { clusterId, memberId, store } = data;
  return watchAnswer({ clusterId, memberId, revision: BigInt(store.revision) }, events, more);
}
