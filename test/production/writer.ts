import { expect } from 'vitest';
import { createLedger, type Ledger, type LedgerOptions } from '../../src/drills/ledger.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import type { Cleanup } from '../cleanups.ts';
import { endpointAt } from '../member-access.ts';
import { createKvClient } from '../real-etcd/kv-client.ts';
import { clock, runUntilStopped, until } from '../wait.ts';

const RESPONSE_MS_MAX = 60_000;
/** A faster writer takes the processors from the other tests. */
const INTERVAL_MS = 50;

export interface Writer {
  readonly ledger: Ledger;
  /** Resolves when the next write is acknowledged. */
  awaitWrite(): Promise<void>;
  stop(): Promise<void>;
}

/** Starts a client that writes continuously, and waits for its first write. */
export async function startWriter(
  context: Cleanup,
  {
    intervalMs = INTERVAL_MS,
    ...options
  }: Pick<LedgerOptions, 'endpoints' | 'prefix' | 'onAck'> & { readonly intervalMs?: number | undefined },
): Promise<Writer> {
  const ledger = createLedger({
    ...options,
    intervalMs,
    clock,
    open: (url) => createKvClient(endpointAt(url), clock),
  });
  const stop = runUntilStopped(async (signal) => await ledger.run(signal));
  context.onTestFinished(stop);
  const awaitWrite = async (): Promise<void> => {
    const before = ledger.acknowledged();
    await until('another acknowledged write', RESPONSE_MS_MAX, () => ledger.acknowledged() > before);
  };
  await awaitWrite();
  return { ledger, awaitWrite, stop };
}

/** Asks each member itself whether it has all acknowledged writes. */
export async function expectAllWrites({ seats }: ClusterRecord, ledger: Ledger): Promise<void> {
  for (const seat of seats) {
    const client = createKvClient(endpointAt(clientUrlOf(seat)), clock);
    const missing = await ledger
      .missingFrom(client, AbortSignal.timeout(RESPONSE_MS_MAX))
      .finally(client.close);
    expect(missing, seat.slot).toEqual([]);
  }
}
