import type { Clock } from '../../src/base/ports.ts';
import type { ModelEtcd } from './model-etcd.ts';
import type { RandomStream } from './prng.ts';

/** A client that writes continuously and records which writes were acknowledged. */
export interface Ledger {
  /** Key → its acknowledgement. */
  readonly acknowledged: ReadonlyMap<string, Acknowledgement>;
  /** The longest time between two acknowledgements so far. */
  readonly longestPauseMs: number;
  /** Called when a recovery has replaced the cluster. Forgets the writes that the new cluster did not inherit. */
  carryOver(clusterId: string, inherited: ReadonlyMap<string, string>): void;
  stop(): void;
}

export interface Acknowledgement {
  readonly clusterId: string;
  /** A monotonic timestamp. */
  readonly atMs: number;
}

export interface LedgerOptions {
  readonly clock: Clock;
  readonly random: RandomStream;
  readonly etcd: ModelEtcd;
  readonly host: string;
  /** The published client URLs; empty while there are none. */
  readonly endpoints: () => readonly string[];
  /** Average time between two writes. */
  readonly everyMs: number;
}

export const LEDGER_PREFIX = 'key-';

export function startLedger(options: LedgerOptions): Ledger {
  const { clock, random, etcd } = options;
  const acknowledged = new Map<string, Acknowledgement>();
  const stopped = new AbortController();
  let lastMs: number | null = null;
  let longestPauseMs = 0;
  let restoredId: string | null = null;

  const write = async (key: string): Promise<void> => {
    const endpoints = options.endpoints();
    if (endpoints.length === 0) return;
    const client = etcd.connect(options.host, random.pick(endpoints));
    try {
      await client.put(key, key, stopped.signal);
      const { clusterId } = await client.status(stopped.signal);
      // The epoch checks deal with writes to a cluster that has been replaced.
      if (restoredId !== null && clusterId !== restoredId) return;
      const nowMs = clock.monotonicMs();
      acknowledged.set(key, { clusterId, atMs: nowMs });
      if (lastMs !== null) longestPauseMs = Math.max(longestPauseMs, nowMs - lastMs);
      lastMs = nowMs;
    } catch {
      // The outcome of the write is unknown, so it is not recorded.
    } finally {
      client.close();
    }
  };

  const run = async (): Promise<void> => {
    for (let count = 0; !stopped.signal.aborted; count += 1) {
      await clock.sleep(options.everyMs * random.between(0.5, 1.5), stopped.signal);
      if (!stopped.signal.aborted) await write(`${LEDGER_PREFIX}${count}`);
    }
  };
  void run();
  return {
    acknowledged,
    get longestPauseMs() {
      return longestPauseMs;
    },
    carryOver: (clusterId, inherited) => {
      restoredId = clusterId;
      for (const [key, { atMs }] of acknowledged) {
        if (inherited.has(key)) acknowledged.set(key, { clusterId, atMs });
        else acknowledged.delete(key);
      }
    },
    stop: () => stopped.abort(),
  };
}
