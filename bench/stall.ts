import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { loadavg, tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Etcd3 } from 'etcd3';
import { etcd3For } from '../src/runtime/drills/etcd3-client.ts';
import { type LoneEtcd, startLoneEtcd } from '../test/archive/lone-etcd.ts';
import { never } from '../test/backup/sample-log.ts';
import { clock } from '../test/wait.ts';
import { benchBinary, TUNING } from './bench-etcd.ts';
import { type Benchmark, median } from './harness.ts';

/* Measures how long a watch and a keep-alive wait on a plain etcd that hashes or defragments its database. */

const FIRST_SIZES_MIB = [128, 1024];
/** About the size of a pod. */
const VALUE = randomBytes(3_800);
const PUTS_PER_TRANSACTION = 256;
const REST_MS = 10;

const JOBS: Readonly<Record<string, (etcd: LoneEtcd) => Promise<unknown>>> = {
  hash: ({ client }) => client.hashKv('0', never),
  defragmentation: ({ client }) => client.defragment(never),
};

export const stallOf =
  (largestMib: number): Benchmark =>
  async (repeats, note) => {
    const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-bench-'));
    const etcd = await startLoneEtcd(benchBinary(), directory, { tuning: { ...TUNING, snapshotCount: 500 } });
    const patient = etcd3For({ url: etcd.url, tls: null, user: null });
    try {
      const roundTrips = [await openWatch(patient), await openKeepAlive(patient)];
      note('| in use | job | a watch waits | a keep-alive waits | load average |');
      note('| --- | --- | --- | --- | --- |');
      for (const sizeMib of [...FIRST_SIZES_MIB.filter((size) => size < largestMib), largestMib]) {
        await grow(etcd, patient, sizeMib);
        for (const [name, job] of Object.entries(JOBS)) {
          const runs: number[][] = [];
          while (runs.length < repeats) {
            const work = job(etcd);
            runs.push(await Promise.all(roundTrips.map((roundTrip) => longestSeconds(roundTrip, work))));
          }
          const cells = roundTrips.map((_, at) => cellOf(runs.flatMap((run) => run[at] ?? [])));
          note(`| ${[`${sizeMib} MiB`, name, ...cells, loadavg()[0]].join(' | ')} |`);
        }
      }
    } finally {
      patient.close();
      await etcd.stop();
      await rm(directory, { recursive: true });
    }
    return [];
  };

type RoundTrip = () => Promise<unknown>;

async function openWatch({ watchClient, kv }: Etcd3): Promise<RoundTrip> {
  const key = Buffer.from('watched');
  const stream = await watchClient.watch();
  stream.on('error', ignoreEnd).write({ create_request: { key } });
  await once(stream as never, 'data');
  return () => Promise.all([once(stream as never, 'data'), kv.put({ key }).catch(ignoreTimeout)]);
}

async function openKeepAlive({ leaseClient }: Etcd3): Promise<RoundTrip> {
  const { ID } = await leaseClient.leaseGrant({ TTL: 3_600 });
  return async () => {
    for (;;) {
      const stream = await leaseClient.leaseKeepAlive();
      stream.on('error', ignoreEnd).write({ ID });
      const answer = await once(stream as never, 'data').catch(ignoreTimeout);
      stream.cancel();
      if (answer !== undefined) return;
    }
  };
}

/** A stream that ends early also rejects its round trip. */
function ignoreEnd(): void {}

/** A stalled etcd gives up waiting. It still applies a write, but a keep-alive has to be repeated. */
function ignoreTimeout(error: unknown): undefined {
  if (!/request timed out|deadline exceeded/.test(String(error))) throw error;
}

async function grow({ client }: LoneEtcd, { kv }: Etcd3, sizeMib: number): Promise<void> {
  for (;;) {
    const { dbSizeInUseBytes, revision } = await client.status(never);
    if (dbSizeInUseBytes >= sizeMib * 2 ** 20) return;
    const success = Array.from({ length: PUTS_PER_TRANSACTION }, (_, at) => ({
      request_put: { key: Buffer.from(`bench/${revision}/${at}`), value: VALUE },
    }));
    await kv.txn({ success }).catch(ignoreTimeout);
  }
}

async function longestSeconds(roundTrip: RoundTrip, work: Promise<unknown>): Promise<number> {
  const ended = Promise.allSettled([work]);
  let longestMs = 0;
  do {
    const sinceMs = clock.monotonicMs();
    await roundTrip();
    longestMs = Math.max(longestMs, clock.monotonicMs() - sinceMs);
  } while ((await Promise.race([ended, clock.sleep(REST_MS)])) === undefined);
  await work;
  return longestMs / 1000;
}

const cellOf = (seconds: readonly number[]): string =>
  `${median(seconds).toFixed(2)} s (${Math.min(...seconds).toFixed(2)}–${Math.max(...seconds).toFixed(2)})`;
