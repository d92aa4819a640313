import { encodeFields } from '../../etcd/protobuf.ts';
import type { BoltWriter } from '../bolt/writer.ts';
import { BUCKETS, type EtcdBackend } from './backend.ts';
import { BackendError } from './backend-error.ts';
import { hashOf, KeyPositions } from './key-positions.ts';

/** The TTL for leases whose original TTL is unknown. The value gives clients enough time to renew their leases. */
export const UNKNOWN_LEASE_TTL_SECONDS = 300n;
/** The TTL for leases that had already expired. etcd rounds this value up to its minimum TTL. */
export const ENDED_LEASE_TTL_SECONDS = 1n;

const NOT_GRANTED = -(2n ** 63n);

/** The leases that a log names. They are kept outside the heap, because a cluster of locks has one for each write. */
export class LoggedLeases {
  /** A lease has a position once a key has used it. */
  readonly #numbers = new KeyPositions();
  /** The ID and the TTL of each number. */
  #fields = new BigInt64Array(2048).fill(NOT_GRANTED);

  /**
   * @param ttlSeconds `null` if the lease had expired
   * @param isLate whether it was logged after the restored revision. The ID may belong to another lease by then.
   */
  grant(id: bigint, ttlSeconds: bigint | null, isLate: boolean): void {
    const at = 2 * this.#numberOf(id) + 1;
    if (!isLate || this.#fields[at] === NOT_GRANTED) this.#fields[at] = ttlSeconds ?? ENDED_LEASE_TTL_SECONDS;
  }

  use(id: bigint): void {
    const number = this.#numberOf(id);
    this.#numbers.set(number, number);
  }

  /** Writes the `lease` bucket with the leases of `full`, and those that were used. Returns the IDs without a known TTL. */
  async write(writer: BoltWriter, full: EtcdBackend): Promise<readonly bigint[]> {
    const unknown: bigint[] = [];
    const stored = storedLeases(full);
    let next = (await stored.next()).value;
    /** Copies the backup's leases before `key`, and takes out the one at `key`. */
    const copyUpTo = async (key: Buffer | null): Promise<Buffer | undefined> => {
      while (next !== undefined && (key === null || next.key.compare(key) <= 0)) {
        const lease = next;
        next = (await stored.next()).value;
        if (key?.equals(lease.key) === true) return lease.value;
        writer.append(lease.key, this.#corrected(lease.key, lease.value));
        await writer.drain();
      }
      return undefined;
    };
    writer.begin(BUCKETS.lease);
    for (const number of this.#numbers.sortedPositions()) {
      const [signed = 0n, granted = NOT_GRANTED] = this.#fields.subarray(2 * number);
      const id = BigInt.asUintN(64, signed);
      const key = leaseKey(id);
      const before = await copyUpTo(key);
      if (granted === NOT_GRANTED && before === undefined) unknown.push(id);
      const known = granted === NOT_GRANTED ? before : leaseValue(id, granted);
      writer.append(key, known ?? leaseValue(id, UNKNOWN_LEASE_TTL_SECONDS));
      await writer.drain();
    }
    await copyUpTo(null);
    return unknown;
  }

  /** A full backup that was built from the log may have been built before a lease's TTL followed. */
  #corrected(key: Buffer, value: Buffer): Uint8Array {
    const number = this.#numbers.find(key, hashOf(key));
    if (number < 0) return value;
    const [id, granted = NOT_GRANTED] = [key.readBigUInt64BE(), this.#fields[2 * number + 1]];
    const isGuess = value.equals(leaseValue(id, UNKNOWN_LEASE_TTL_SECONDS));
    return isGuess && granted > ENDED_LEASE_TTL_SECONDS ? leaseValue(id, granted) : value;
  }

  #numberOf(id: bigint): number {
    const key = leaseKey(id);
    const number = this.#numbers.add(key, hashOf(key));
    if (2 * number === this.#fields.length) {
      const larger = new BigInt64Array(4 * number).fill(NOT_GRANTED);
      larger.set(this.#fields);
      this.#fields = larger;
    }
    this.#fields[2 * number] = id;
    return number;
  }
}

export async function* storedLeases(
  full: EtcdBackend,
): AsyncGenerator<{ readonly key: Buffer; readonly value: Buffer }, undefined, undefined> {
  const bucket = await full.database.root.bucket(BUCKETS.lease);
  for await (const leaf of bucket?.leaves() ?? []) {
    if (leaf.hasBuckets) throw new BackendError('malformed', 'found an unexpected nested bucket');
    for (let index = 0; index < leaf.count; index += 1)
      yield { key: Buffer.from(leaf.key(index)), value: Buffer.from(leaf.value(index)) };
  }
}

const leaseValue = (id: bigint, ttlSeconds: bigint): Uint8Array =>
  encodeFields([
    [1, id],
    [2, ttlSeconds],
  ]);

export function leaseKey(id: bigint): Buffer {
  const key = Buffer.allocUnsafe(8);
  key.writeBigUInt64BE(BigInt.asUintN(64, id));
  return key;
}
