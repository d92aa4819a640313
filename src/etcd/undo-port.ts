import type { KeyValueFields } from './messages.ts';

/** Reads the running cluster and changes it key by key. All reads are linearizable. Rejects with an `EtcdError`. */
export interface UndoClient {
  /** In hexadecimal. It is that of the first answer, and a call that another cluster answers rejects. */
  clusterId(signal: AbortSignal): Promise<string>;
  revision(signal: AbortSignal): Promise<bigint>;
  /** Lists up to `countMax` keys in the range [from, to), without their values. */
  keys(
    from: Uint8Array,
    to: Uint8Array,
    countMax: number,
    signal: AbortSignal,
  ): Promise<readonly KeyValueFields[]>;
  /** Returns those of the keys that exist now or at `revision`, with their values. */
  get(
    keys: readonly Uint8Array[],
    signal: AbortSignal,
    revision?: bigint,
  ): Promise<readonly KeyValueFields[]>;
  /** Sends one transaction in which each write has a condition of its own. */
  writeIf(writes: readonly ConditionalWrite[], signal: AbortSignal): Promise<WriteOutcomes>;
  hasLease(id: bigint, signal: AbortSignal): Promise<boolean>;
  close(): void;
}

export interface ConditionalWrite {
  readonly key: Uint8Array;
  /** The write is made only if this is the key's `modRevision`. With 0, the key must not exist. */
  readonly ifModRevision: bigint;
  /** `null` deletes the key. */
  readonly put: Pick<KeyValueFields, 'value' | 'lease'> | null;
}

export interface WriteOutcomes {
  readonly revision: bigint;
  /** For each write, whether it was made, or else the key as it is now. `null` means that the key does not exist. */
  readonly outcomes: readonly ('written' | KeyValueFields | null)[];
}
