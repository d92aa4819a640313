import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { type ClientHttp2Session, connect } from 'node:http2';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { openArchive } from '../src/backup/log/archive.ts';
import { headerOf } from '../src/etcd/messages.ts';
import { decodeFields, encodeFields, uint64Of } from '../src/etcd/protobuf.ts';
import { listEpochs } from '../test/backup/listings.ts';
import { contentOf, never } from '../test/backup/sample-log.ts';
import { clock, until } from '../test/wait.ts';
import { type ArchivePlace, openPlace } from './archive-place.ts';
import { startBenchEtcd } from './bench-etcd.ts';
import { builtProgram } from './built-program.ts';
import { type Benchmark, type BenchResult, summarise } from './harness.ts';
import type { LagTarget } from './lag-run.ts';

const WRITES = 20_000;
const WRITERS = 128;
const VALUE = Buffer.alloc(256, 'v');
const ROUND_TRIP_MS = 20;
const LAG_MS_MAX = 2000;
/** A rate that the log does not follow is lowered by this factor, at most so many times. */
const [STEP, STEPS_MAX] = [0.8, 10];

interface Load {
  readonly isLeased: boolean;
  readonly perSecondMax: number;
}
interface Outcome {
  readonly perSecond: number;
  readonly lagMs: number;
  readonly missingTtls: number;
}

/** Measures the highest rate of writes that the log follows within two seconds, and the rate that etcd accepts. */
export const logRate: Benchmark = async (repeats, note) => {
  const program = await builtProgram('lag-run');
  const results: BenchResult[] = [];
  for (const isLeased of [false, true]) {
    const kind = isLeased ? 'one lease a key' : 'plain writes';
    const [alone, beside, followed]: [number[], number[], number[]] = [[], [], []];
    for (let repeat = 1; repeat <= repeats; repeat += 1) {
      const unlimited = { isLeased, perSecondMax: Number.POSITIVE_INFINITY };
      alone.push(await withEtcd(async (url) => await write(url, unlimited, () => undefined)));
      for (let [load, step] = [unlimited, 0]; followed.length < repeat; step += 1) {
        const { perSecond, lagMs, missingTtls } = await withEtcd((...at) => follow(program, load, ...at));
        note(
          `${kind}: ${perSecond} a second, worst lag ${Math.round(lagMs)} ms, ${missingTtls} TTLs missing`,
        );
        if (step === 0) beside.push(perSecond);
        if (lagMs <= LAG_MS_MAX && missingTtls === 0) followed.push(perSecond);
        else if (step === STEPS_MAX) followed.push(0);
        load = { isLeased, perSecondMax: perSecond * STEP };
      }
    }
    const unit = 'writes/s';
    results.push(
      summarise({ name: `${kind}, against etcd beside the archiver`, unit, aim: 1 }, followed, beside),
      summarise({ name: `${kind}, against etcd alone`, unit, aim: 0.5 }, followed, alone),
    );
  }
  return results;
};

async function withEtcd<T>(work: (url: string, directory: string) => Promise<T>): Promise<T> {
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-bench-'));
  const etcd = await startBenchEtcd(directory, null);
  try {
    return await work(etcd.url, directory);
  } finally {
    await etcd.stop();
    await rm(directory, { recursive: true, force: true });
  }
}

async function follow(program: string, load: Load, url: string, directory: string): Promise<Outcome> {
  // In this process, the writers would add their own delays to the link's.
  const linkArgs = [join(import.meta.dirname, 'link-run.ts'), url, String(ROUND_TRIP_MS)];
  const link = spawn(process.execPath, linkArgs, { stdio: ['ignore', 'pipe', 'inherit'] });
  const linkUrl = String(await once(link.stdout, 'data'));
  const target: LagTarget = { place: { directory: join(directory, 'archive') }, segmentMs: 25 };
  const archiver = spawn(process.execPath, [program, linkUrl, JSON.stringify(target)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const ended = once(archiver, 'close');
  const acknowledgedMs: number[] = [];
  let [archived, lagMs] = [0, 0];
  createInterface({ input: archiver.stdout }).on('line', (line) => {
    const [revision = 0, atMs = 0] = line.split(' ').map(Number);
    for (; archived < revision; archived += 1)
      lagMs = Math.max(lagMs, atMs - (acknowledgedMs[archived + 1] ?? atMs));
  });
  try {
    await until('the archiver follows etcd', 30_000, () => archived > 0);
    const perSecond = await write(url, load, (revision) => {
      acknowledgedMs[revision] = performance.timeOrigin + performance.now();
    });
    await until('all revisions are archived', 120_000, () => archived > WRITES);
    // The last revision waits for the TTLs, so a log that has them all has them within the same lag.
    return { perSecond, lagMs, missingTtls: load.isLeased ? WRITES - (await loggedTtls(target.place)) : 0 };
  } finally {
    archiver.kill('SIGKILL');
    await ended;
    link.kill('SIGKILL');
  }
}

async function loggedTtls(place: ArchivePlace): Promise<number> {
  const archive = await openArchive(await openPlace(place, never), { archiveId: null, owner: null }, never);
  const [epoch] = await listEpochs(archive, never);
  return epoch === undefined ? 0 : (await contentOf({ archive, epoch })).leases.length;
}

/** Returns the writes a second. The leases are granted first, so that the keys come as fast as etcd takes them. */
async function write(url: string, load: Load, onAcknowledged: (revision: number) => void): Promise<number> {
  const session = connect(url);
  const forEach = async (work: (number: number) => Promise<unknown>): Promise<void> => {
    let taken = 0;
    const writer = async (): Promise<void> => {
      while (taken < WRITES) {
        taken += 1;
        await work(taken);
      }
    };
    await Promise.all(Array.from({ length: WRITERS }, writer));
  };
  try {
    const grant = (id: number): Buffer =>
      encodeFields([
        [1, 3600n],
        [2, BigInt(id)],
      ]);
    if (load.isLeased) await forEach((id) => call(session, 'Lease/LeaseGrant', grant(id)));
    const startedMs = performance.now();
    await forEach(async (number) => {
      const earlyMs = startedMs + (number * 1000) / load.perSecondMax - performance.now();
      if (earlyMs > 0) await clock.sleep(earlyMs);
      const put = encodeFields([
        [1, `/services/${number}`],
        [2, VALUE],
        [3, load.isLeased ? BigInt(number) : 0n],
      ]);
      onAcknowledged(Number(uint64Of(headerOf(decodeFields(await call(session, 'KV/Put', put))), 3)));
    });
    return Math.round((WRITES * 1000) / (performance.now() - startedMs));
  } finally {
    session.close();
  }
}

/** A gRPC call without grpc-js, which would limit the rate before etcd does. */
function call(session: ClientHttp2Session, method: string, request: Buffer): Promise<Buffer> {
  const head = Buffer.alloc(5);
  head.writeUInt32BE(request.length, 1);
  const headers = {
    ':method': 'POST',
    ':path': `/etcdserverpb.${method}`,
    'content-type': 'application/grpc',
  };
  return new Promise((resolve, reject) => {
    const parts: Buffer[] = [];
    session
      .request(headers)
      .on('data', (part: Buffer) => parts.push(part))
      .on('error', reject)
      .on('end', () =>
        parts.length === 0
          ? reject(new Error(`etcd refused ${method}`))
          : resolve(Buffer.concat(parts).subarray(head.length)),
      )
      .end(Buffer.concat([head, request]));
  });
}
