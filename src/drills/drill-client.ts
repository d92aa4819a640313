import type { KvClient } from '../etcd/port.ts';

export interface StoredKey {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly createRevision: bigint;
  readonly modRevision: bigint;
  readonly version: bigint;
  readonly hasLease: boolean;
}

export interface KeyPage {
  /** The cluster's revision when the page was read. */
  readonly revision: bigint;
  readonly keys: readonly StoredKey[];
}

export interface KeyEvent {
  readonly key: string;
  readonly revision: bigint;
  readonly isDeletion: boolean;
}

export interface ListedMember {
  /** In hexadecimal. */
  readonly id: string;
  readonly isLearner: boolean;
}

/** The end of a range that has no end. It is also the lowest key. */
export const NO_END = Uint8Array.of(0);

/** What a drill asks of etcd. It never retries, and shares no code with the client of the scheduler and the members. */
export interface DrillClient extends KvClient {
  /** A linearizable read of the first `countMax` keys in [from, to). A `countMax` of 0 reads all. */
  page(from: Uint8Array, to: Uint8Array, countMax: number, signal: AbortSignal): Promise<KeyPage>;
  /** Yields the changes of the keys in [from, to) after a revision. `compacted` is the last item if they are gone. */
  watch(
    from: Uint8Array,
    to: Uint8Array,
    after: bigint,
    signal: AbortSignal,
  ): AsyncIterable<readonly KeyEvent[] | 'compacted'>;
  /** Writes a value of the given size. Returns `false` if etcd has no space for it. */
  fill(key: string, sizeBytes: number, signal: AbortSignal): Promise<boolean>;
  deleteAll(signal: AbortSignal): Promise<void>;
  members(signal: AbortSignal): Promise<readonly ListedMember[]>;
  /** The revision that the connected member has applied. It needs no quorum. */
  ownRevision(signal: AbortSignal): Promise<bigint>;
}

/**
 * Opens a client. The caller closes it.
 * @param options.url a member's address. By default, the client goes through the proxy.
 * @param options.lease the lease for all keys that `put` writes
 */
export type Connect = (options?: { readonly url?: string; readonly lease?: string | null }) => DrillClient;

/** Runs `work` with a client, and closes the client afterwards. */
export async function withClient<Client extends Pick<DrillClient, 'close'>, T>(
  client: Client,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  try {
    return await work(client);
  } finally {
    client.close();
  }
}
