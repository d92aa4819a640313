import type { Clock } from '../base/ports.ts';
import type { Write } from './accounting.ts';
import type { Connect } from './drill-client.ts';
import type { DrillPermit } from './drill-site.ts';
import { createLedger, type Ledger } from './ledger.ts';
import { type Patience, until } from './patience.ts';
import { createWatcher, type Watched } from './watcher.ts';

/** A writer and a watcher that use the proxy during a drill. */
export interface DrillLoad {
  readonly ledger: Ledger;
  readonly writes: readonly Write[];
  readonly watched: Readonly<Watched>;
  /** Starts the watcher, and the writer once the watcher has listed the keys. */
  start(patience: Patience): Promise<void>;
  /** Stops the writer, and gives the watcher time to see the last write. */
  finish(patience: Patience): Promise<void>;
  stop(): Promise<void>;
}

/** At most 100 writes a second, which a production cluster does not notice. */
const WRITE_INTERVAL_MS = 10;
const CATCH_UP_MS_MAX = 20_000;

export function createLoad(clock: Clock, connect: Connect, permit: DrillPermit): DrillLoad {
  const prefix = `${permit.prefix}ledger/`;
  const writes: Write[] = [];
  const ledger = createLedger({
    clock,
    prefix,
    intervalMs: WRITE_INTERVAL_MS,
    endpoints: () => ['the proxy'],
    open: () => connect({ lease: permit.lease }),
    onAck: (key, revision, sentMs) =>
      writes.push({ key, revision: BigInt(revision), sentMs, ackedMs: clock.monotonicMs() }),
  });
  const watcher = createWatcher(clock, connect, prefix);
  const [writing, watching] = [new AbortController(), new AbortController()];
  let writer: Promise<void> | null = null;
  let watch: Promise<void> | null = null;
  return {
    ledger,
    writes,
    watched: watcher.seen,
    start: async (patience) => {
      watch = watcher.run(watching.signal);
      // Unlike the watcher, this read tells why etcd cannot be reached.
      const client = connect();
      await until(patience, 'etcd to respond through the proxy', async (signal) => {
        await client.range(prefix, `${prefix}~`, 1, signal);
        return watcher.seen.revision > 0n;
      }).finally(client.close);
      writer = ledger.run(writing.signal);
    },
    finish: async (patience) => {
      writing.abort();
      await writer;
      const last = writes.at(-1)?.revision ?? 0n;
      const hasCaughtUp = (): boolean => watcher.seen.revision >= last;
      // If the watcher is stuck, the comparison with the ledger reports what it has missed.
      await until({ ...patience, waitMsMax: CATCH_UP_MS_MAX }, 'the watcher', hasCaughtUp).catch(
        () => undefined,
      );
    },
    stop: async () => {
      writing.abort();
      watching.abort();
      await Promise.all([writer, watch]);
    },
  };
}
