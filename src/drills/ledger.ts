import { withDeadline } from '../base/deadline.ts';
import type { Clock } from '../base/ports.ts';
import type { KvClient } from '../etcd/port.ts';

/**
 * Writes to etcd continuously and records which writes were acknowledged. An acknowledged write must survive any
 * failure. An unacknowledged write may or may not have been applied.
 */
export interface Ledger {
  /** Writes entries sequentially until `signal` aborts. Never rejects. */
  run(signal: AbortSignal): Promise<void>;
  acknowledged(): number;
  /**
   * Returns the longest gap between acknowledged writes. The time since the last write also counts as a gap. Ignores
   * gaps that ended before the monotonic time `sinceMs`.
   */
  longestGapMs(sinceMs: number): number;
  /** Reads back all acknowledged entries from one member, and returns the keys that are missing or altered. */
  missingFrom(client: KvClient, signal: AbortSignal): Promise<readonly string[]>;
}

export interface LedgerOptions {
  readonly clock: Clock;
  /** Returns the client URLs to write to. Called before every write. */
  readonly endpoints: () => readonly string[];
  readonly open: (url: string) => KvClient;
  readonly prefix: string;
  /** Milliseconds between two writes. Default 5. */
  readonly intervalMs?: number;
  /** `sentMs` is the monotonic time at which the write was sent. */
  readonly onAck?: ((key: string, revision: string, sentMs: number) => void) | undefined;
}

/** The write timeout. After a timeout the write's outcome is unknown, and the next write uses another member. */
const WRITE_MS_MAX = 1_000;
/** The maximum number of recorded gaps between writes. Gaps under {@link GAP_RECORDED_MS_MIN} are not recorded. */
const GAPS_MAX = 10_000;
const GAP_RECORDED_MS_MIN = 20;
const PAGE_KEYS = 1_000;

export function createLedger(options: LedgerOptions): Ledger {
  const { clock, prefix } = options;
  const clients = new Map<string, KvClient>();
  const acknowledged = new Map<string, string>();
  const gaps: { readonly endedAtMs: number; readonly durationMs: number }[] = [];
  let lastAckAtMs = clock.monotonicMs();
  let turn = 0;

  const write = async (key: string, value: string, signal: AbortSignal): Promise<boolean> => {
    const endpoints = options.endpoints();
    const url = endpoints[turn % Math.max(1, endpoints.length)];
    if (url === undefined) return false;
    const client = clients.get(url) ?? options.open(url);
    clients.set(url, client);
    const sentMs = clock.monotonicMs();
    try {
      const { revision } = await withDeadline(clock, WRITE_MS_MAX, signal, (limit) =>
        client.put(key, value, limit),
      );
      options.onAck?.(key, revision, sentMs);
      return true;
    } catch {
      // The outcome of this write is unknown. Send the next write to a different member.
      turn += 1;
      return false;
    }
  };

  const recordAck = (): void => {
    const nowMs = clock.monotonicMs();
    const durationMs = nowMs - lastAckAtMs;
    if (durationMs > GAP_RECORDED_MS_MIN) gaps.push({ endedAtMs: nowMs, durationMs });
    if (gaps.length > GAPS_MAX) gaps.shift();
    lastAckAtMs = nowMs;
  };

  return {
    run: async (signal) => {
      for (let entry = 0; !signal.aborted; entry += 1) {
        const key = `${prefix}${entry.toString().padStart(10, '0')}`;
        const value = `entry ${entry}`;
        if (await write(key, value, signal)) {
          acknowledged.set(key, value);
          recordAck();
        }
        await clock.sleep(options.intervalMs ?? 5, signal);
      }
      for (const client of clients.values()) client.close();
    },
    acknowledged: () => acknowledged.size,
    longestGapMs: (sinceMs) => {
      const ended = gaps.filter((gap) => gap.endedAtMs > sinceMs).map((gap) => gap.durationMs);
      return Math.max(0, clock.monotonicMs() - lastAckAtMs, ...ended);
    },
    missingFrom: async (client, signal) => {
      // Check only the writes acknowledged so far, because the read below may not see later writes.
      const entries = [...acknowledged];
      const found = await readAll(client, prefix, signal);
      return entries.filter(([key, value]) => found.get(key) !== value).map(([key]) => key);
    },
  };
}

export async function readAll(
  client: KvClient,
  prefix: string,
  signal: AbortSignal,
): Promise<Map<string, string>> {
  const found = new Map<string, string>();
  const end = `${prefix}~`;
  for (let from = prefix; ; ) {
    const page = await client.range(from, end, PAGE_KEYS, signal);
    for (const { key, value } of page) found.set(key, value);
    const last = page.at(-1);
    if (last === undefined || page.length < PAGE_KEYS) return found;
    from = `${last.key}\0`;
  }
}
