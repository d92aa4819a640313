import type { BoltWriter } from '../bolt/writer.ts';
import { BUCKETS, type EtcdBackend, type ScannedBackend } from './backend.ts';
import { hashOf, KeyPositions, NO_POSITION } from './key-positions.ts';
import { fieldsOf, keyOf } from './key-value.ts';
import { leaseKey, storedLeases } from './logged-leases.ts';

/**
 * Writes a `lease` bucket with only the leases that hold a key at the backend's revision. After lost writes, any other
 * lease may have had a key, such as a lock. Its client learns of that loss only if its keep-alive fails.
 */
export async function writeHeldLeases(writer: BoltWriter, backend: EtcdBackend): Promise<void> {
  let held: KeyPositions | undefined;

  writer.begin(BUCKETS.lease);
  for await (const { key, value } of storedLeases(backend)) {
    // A backend without leases needs no scan.
    held ??= await findHeldLeases(backend.keys);
    if (held.positionOf(held.find(key, hashOf(key))) === NO_POSITION) continue;

    writer.append(key, value);
    await writer.drain();
  }
}

/** A lease has a position if it holds a key. Keeps only the keys that have had a lease, which etcd's index holds too. */
async function findHeldLeases(records: ScannedBackend['keys']): Promise<KeyPositions> {
  const leases = new KeyPositions();
  /** A key's position is the number of its present lease. */
  const keys = new KeyPositions();

  for await (const leaf of records.scan()) {
    for (let index = 0; index < leaf.count; index += 1) {
      const record = leaf.value(index);
      const key = keyOf(record);
      const { lease } = fieldsOf(record);

      if (lease !== 0n) {
        const id = leaseKey(lease);
        keys.set(keys.add(key, hashOf(key)), leases.add(id, hashOf(id)));
        continue;
      }

      // A tombstone has no lease either.
      const known = keys.find(key, hashOf(key));
      if (known >= 0) keys.set(known, NO_POSITION);
    }
  }

  for (const number of keys.sortedPositions()) leases.set(number, number);
  return leases;
}
