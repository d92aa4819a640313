import type { Etcd3, IKeyValue, IRequestOp } from 'etcd3';
import { type EtcdClient, EtcdError } from '../../src/etcd/port.ts';
import type { RandomStream } from '../sim/prng.ts';
import { clock, until } from '../wait.ts';
import type { LoneEtcd } from './lone-etcd.ts';

/** The keys of a store at a revision, as etcd reported them. */
export interface Observation {
  readonly revision: bigint;
  readonly keys: readonly IKeyValue[];
}
/** The result of a HashKV request to etcd. */
export interface LiveProof {
  readonly hash: number;
  readonly revision: bigint;
  readonly compactRevision: bigint;
}
export interface WorkloadResult {
  readonly observations: readonly Observation[];
  readonly proofs: readonly LiveProof[];
  /** The TTL of every granted lease, by ID. */
  readonly granted: ReadonlyMap<bigint, bigint>;
  /** The IDs of the leases that were revoked or have expired. */
  readonly ended: ReadonlySet<bigint>;
}

const ALL = { key: Buffer.of(0), range_end: Buffer.of(0) };
const WRITERS = 3;
/** The longest TTL that expires during the test. etcd may round a TTL up to 2 s, based on its election timeout. */
const SHORT_TTL_SECONDS = 2n;
/** etcd's default limit of operations in a transaction. */
const OPERATIONS_MAX = 128;

/**
 * Runs several writers with random operations, and observes the store at intervals until all writers are
 * done.
 */
export async function runWorkload(
  { etcd3, client }: LoneEtcd,
  random: RandomStream,
  options: {
    readonly steps: number;
    readonly compacts: boolean;
    readonly atHalf: () => Promise<void>;
    /** Waits until the caller's watches reach `revision`. Compacting earlier would cancel them. */
    readonly watched: (revision: bigint) => Promise<void>;
  },
): Promise<WorkloadResult> {
  const observations: Observation[] = [];
  const proofs: LiveProof[] = [];
  const granted = new Map<bigint, bigint>();
  const writers = Array.from({ length: WRITERS }, async (_, number) => {
    for (let step = 0; step < options.steps; step += 1) await act(etcd3, random, granted, number);
  });
  const observer = (async () => {
    const halfStep = random.integer(2, 10);
    let compactedAt = 1n;
    for (let round = 0; round < 14; round += 1) {
      await clock.sleep(random.integer(1, 30));
      if (round === halfStep) await options.atHalf();
      const seen = await observe(etcd3);
      observations.push(seen);
      const proof = await proofAt(client, seen.revision);
      if (proof !== null) proofs.push(proof);
      if (round % 6 === 3) await etcd3.maintenance.defragment();
      if (options.compacts && round % 4 === 1) {
        const at = seen.revision - BigInt(random.integer(0, 20));
        if (at <= compactedAt) continue;
        compactedAt = at;
        await options.watched(at);
        await compact(client, at, random.chance(0.5));
      }
    }
  })();
  await Promise.all([...writers, observer]);
  // Always include one revision with more changes than etcd allows in a transaction.
  await etcd3.leaseClient.leaseRevoke({ ID: await leaseWith(etcd3, 'many', 3, 100, random, granted) });
  // Always end with a live lease, because the writers may have revoked all of theirs.
  await leaseWith(etcd3, 'kept', 1, 3, random, granted);
  for (const [id] of [...granted].filter(([, ttlSeconds]) => ttlSeconds <= SHORT_TTL_SECONDS)) {
    await until(`lease ${id} has expired`, 20_000, async () => {
      const { TTL } = await etcd3.leaseClient.leaseTimeToLive({ ID: String(id) });
      return TTL === '-1';
    });
  }
  observations.push(await observe(etcd3));
  const proof = await proofAt(client, observations.at(-1)?.revision ?? 0n);
  if (proof !== null) proofs.push(proof);
  const ended = new Set(granted.keys());
  for (const { ID } of (await etcd3.leaseClient.leaseLeases()).leases) ended.delete(BigInt(ID));
  return { observations, proofs, granted, ended };
}

/** Ignores a revision that is already compacted. */
async function compact(etcd: EtcdClient, revision: bigint, isPhysical: boolean): Promise<void> {
  try {
    await etcd.compact(String(revision), isPhysical, AbortSignal.timeout(10_000));
  } catch (error) {
    if (!(error instanceof EtcdError && error.code === 'compacted')) throw error;
  }
}

export async function observe(etcd: Etcd3): Promise<Observation> {
  const { header, kvs } = await etcd.kv.range(ALL);
  return { revision: BigInt(header.revision), keys: kvs };
}

/** `null` if the revision is compacted. */
export async function observeAt(etcd: Etcd3, revision: bigint): Promise<Observation | null> {
  try {
    const { kvs } = await etcd.kv.range({ ...ALL, revision: String(revision) });
    return { revision, keys: kvs };
  } catch (error) {
    if (/compacted/.test(String(error))) return null;
    throw error;
  }
}

/** `null` if the revision was compacted in the meantime. */
export async function proofAt(etcd: EtcdClient, revision: bigint): Promise<LiveProof | null> {
  try {
    const { hash, compactRevision } = await etcd.hashKv(String(revision), AbortSignal.timeout(10_000));
    return { hash, revision, compactRevision: BigInt(compactRevision) };
  } catch (error) {
    if (error instanceof EtcdError && error.code === 'compacted') return null;
    throw error;
  }
}

const bytes = (random: RandomStream, count: number): Buffer =>
  Buffer.from(Array.from({ length: count }, () => random.integer(0, 255)));

function anyKey(random: RandomStream): Buffer {
  if (random.chance(0.1)) return Buffer.concat([Buffer.from('bin/'), bytes(random, random.integer(1, 3))]);
  return Buffer.from(`${random.pick(['a', 'b', 'ä/🦉'])}/${random.integer(0, 40)}`);
}

const anyValue = (random: RandomStream): Buffer => bytes(random, random.pick([0, 1, 20, 20, 20, 300, 6000]));

async function act(
  etcd: Etcd3,
  random: RandomStream,
  granted: Map<bigint, bigint>,
  writer: number,
): Promise<void> {
  const put = (key: Buffer, lease = '0'): IRequestOp => ({
    request_put: { key, value: anyValue(random), lease },
  });
  switch (random.integer(0, 11)) {
    case 0: {
      const key = anyKey(random);
      await etcd.kv.deleteRange({ key });
      return;
    }
    case 1: // Delete all keys with a prefix.
      await etcd.kv.deleteRange({ key: Buffer.from('b/1'), range_end: Buffer.from('b/2') });
      return;
    case 2: {
      // A transaction of up to the maximum size. The keys are distinct because etcd rejects duplicates.
      const count = random.pick([2, 10, OPERATIONS_MAX]);
      const success = Array.from({ length: count }, (_, index): IRequestOp => {
        const key = Buffer.from(`t/${index}`);
        return random.chance(0.3) ? { request_delete_range: { key } } : put(key);
      });
      await etcd.kv.txn({ success });
      return;
    }
    case 3: {
      // A transaction whose condition fails. The failure branch is either empty or a nested transaction.
      const compare = [{ key: Buffer.from('nothing'), target: 'Version' as const, version: '1' }];
      const inner: IRequestOp = { request_txn: { success: [put(Buffer.from('nested'))] } };
      await etcd.kv.txn({
        compare,
        success: [put(anyKey(random))],
        failure: random.chance(0.5) ? [inner] : [],
      });
      return;
    }
    case 4:
      await lease(etcd, random, granted, writer);
      return;
    default:
      await etcd.kv.put({ key: anyKey(random), value: anyValue(random) });
  }
}

/** Grants a lease and attaches keys to it. The lease is then randomly kept, revoked or left to expire. */
async function lease(
  etcd: Etcd3,
  random: RandomStream,
  granted: Map<bigint, bigint>,
  writer: number,
): Promise<void> {
  const ttlSeconds = random.pick([1, 3600, 7200]);
  const { ID, TTL } = await etcd.leaseClient.leaseGrant({ TTL: ttlSeconds });
  granted.set(BigInt(ID), BigInt(TTL));
  const count = random.pick([1, 3, 100]);
  const success = leasedPuts(random, ID, `l/${writer}/${ttlSeconds}`, count);
  try {
    await etcd.kv.txn({ success });
  } catch (error) {
    // On a slow machine, the shortest lease may have expired already.
    if (/lease not found/.test(String(error))) return;
    throw error;
  }
  if (ttlSeconds > 1 && random.chance(0.5)) await etcd.leaseClient.leaseRevoke({ ID });
}

const leasedPuts = (random: RandomStream, lease: string, prefix: string, count: number): IRequestOp[] =>
  Array.from({ length: count }, (_, index) => ({
    request_put: { key: Buffer.from(`${prefix}/${index}`), value: anyValue(random), lease },
  }));

/** Grants a long lease, attaches `count` keys to it in each transaction, and returns its ID. */
async function leaseWith(
  etcd: Etcd3,
  prefix: string,
  transactions: number,
  count: number,
  random: RandomStream,
  granted: Map<bigint, bigint>,
): Promise<string> {
  const { ID, TTL } = await etcd.leaseClient.leaseGrant({ TTL: 7200 });
  granted.set(BigInt(ID), BigInt(TTL));
  for (let at = 0; at < transactions; at += 1) {
    await etcd.kv.txn({ success: leasedPuts(random, ID, `${prefix}/${at}`, count) });
  }
  return ID;
}
