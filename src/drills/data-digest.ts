import { createHash } from 'node:crypto';
import { DRILL_PREFIX } from '../protocol/api/drill-report.ts';
import { type DrillClient, NO_END, type StoredKey } from './drill-client.ts';
import { type Patience, until } from './patience.ts';

/** A fingerprint of the operator's keys, with their values, versions and revisions. */
export interface DataDigest {
  readonly keys: number;
  readonly bytes: number;
  readonly sha256: string;
}

/** Pages grow and shrink towards this size, because etcd limits a response only by its number of keys. */
const PAGE_BYTES = 4 * 1024 ** 2;
const PAGE_KEYS_FIRST = 16;
const PAGE_KEYS_MAX = 10_000;

/** Everything below and above the drills' own keys. `0` follows `/` in ASCII. */
const RANGES = [
  [NO_END, Buffer.from(DRILL_PREFIX)],
  [Buffer.from(`${DRILL_PREFIX.slice(0, -1)}0`), NO_END],
] as const;

/** Reads the data one page at a time. Keys with a lease are left out, because nobody renews leases in a copy. */
export async function digestData(client: Pick<DrillClient, 'page'>, patience: Patience): Promise<DataDigest> {
  const hash = createHash('sha256');
  let [keys, bytes, countMax] = [0, 0, PAGE_KEYS_FIRST];
  const read = async (from: Uint8Array, to: Uint8Array): Promise<readonly StoredKey[]> =>
    await until(patience, 'the data to be readable', async (signal) => {
      const asked = countMax;
      // If the response is too large, the next attempt asks for less.
      countMax = Math.ceil(asked / 4);
      const page = await client.page(from, to, asked, signal);
      const fitting = Math.floor((asked * PAGE_BYTES) / Math.max(1, sizeOf(page.keys)));
      countMax = Math.max(1, Math.min(fitting, 2 * asked, PAGE_KEYS_MAX));
      return page.keys;
    });
  for (const [start, end] of RANGES) {
    for (let from: Uint8Array | null = start; from !== null; ) {
      const page = await read(from, end);
      const lasting = page.filter(({ hasLease }) => !hasLease);
      for (const { key, value, createRevision, modRevision, version } of lasting) {
        hash.update(`${key.length} ${value.length} ${createRevision} ${modRevision} ${version} `);
        hash.update(key).update(value);
      }
      keys += lasting.length;
      bytes += sizeOf(lasting);
      const last = page.at(-1);
      from = last === undefined ? null : Buffer.concat([last.key, Uint8Array.of(0)]);
    }
  }
  return { keys, bytes, sha256: hash.digest('hex') };
}

const sizeOf = (keys: readonly StoredKey[]): number =>
  keys.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
