import type { Leaf } from '../bolt/pages.ts';
import type { BoltWriter } from '../bolt/writer.ts';
import { BUCKETS, type EtcdBackend } from './backend.ts';
import { hashOf, KeyPositions, NO_POSITION } from './key-positions.ts';
import { keyOf, leaseOf } from './key-value.ts';
import { leaseKey, storedLeases } from './logged-leases.ts';

/**
 * Finds the leases that hold a key. After lost writes, any other lease may have had a key, such as a lock. Its client
 * learns of that loss only if its keep-alive fails.
 */
export class HeldLeases {
  readonly #leases = new KeyPositions();
  /** Only the keys that have had a lease, which etcd's index holds too. A key's position is the number of its lease. */
  readonly #keys = new KeyPositions();
  /** Sorts after the records that have been read, and before all others. */
  #unread = Buffer.alloc(0);

  /** Takes the leaves of the `key` bucket from a scan that runs anyway, in order and from the first. */
  read(leaf: Leaf): void {
    for (let index = 0; index < leaf.count; index += 1) {
      const lease = leaseOf(leaf.bytes, leaf.valueStart(index), leaf.valueEnd(index));
      if (lease !== 0n || this.#keys.count > 0) this.#attach(keyOf(leaf.value(index)), lease);
    }

    this.#unread = Buffer.concat([leaf.key(leaf.count - 1), Buffer.of(0)]);
  }

  /** Reads the records that are left, and writes a `lease` bucket with only the leases that hold a key. */
  async write(writer: BoltWriter, backend: EtcdBackend): Promise<void> {
    for await (const leaf of backend.keys.scan({ from: this.#unread })) this.read(leaf);
    const held = new Set(this.#keys.positions());

    writer.begin(BUCKETS.lease);
    for await (const { key, value } of storedLeases(backend)) {
      if (!held.has(this.#leases.find(key, hashOf(key)))) continue;

      writer.append(key, value);
      await writer.drain();
    }
  }

  #attach(key: Buffer, lease: bigint): void {
    if (lease !== 0n) {
      const id = leaseKey(lease);
      this.#keys.set(this.#keys.add(key, hashOf(key)), this.#leases.add(id, hashOf(id)));
      return;
    }

    // A tombstone has no lease either.
    const known = this.#keys.find(key, hashOf(key));
    if (known >= 0) this.#keys.set(known, NO_POSITION);
  }
}
