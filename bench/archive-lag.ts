import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { Etcd3 } from 'etcd3';
import { openArchive } from '../src/backup/log/archive.ts';
import { findLogEnd } from '../src/backup/log/log-end.ts';
import { listEpochs } from '../test/backup/listings.ts';
import { never } from '../test/backup/sample-log.ts';
import { clock, until } from '../test/wait.ts';
import { openPlace, placeIn, startBenchS3 } from './archive-place.ts';
import { type BenchEtcd, startBenchEtcd } from './bench-etcd.ts';
import { builtProgram } from './built-program.ts';
import { type BenchResult, type Comparison, summarise } from './harness.ts';
import type { LagTarget } from './lag-run.ts';
import { recordedPuts } from './recording.ts';

/** The number of writes in one measurement. */
const STEADY = { count: 10_000, perSecond: 1_000 };
const KILLS = 10;
/** The writes before a kill, and their rate. */
const BEFORE_KILL = { count: 1_000, perSecond: 500 };

/** The lag and memory comparisons for one kind of storage. `aim` is the maximum lag in seconds. */
const lagTo = (storage: string, aim: number) =>
  ({
    half: { name: `from a write to its archive in ${storage}, median`, unit: 's', aim, judged: 'value' },
    most: { name: `from a write to its archive in ${storage}, p99`, unit: 's', aim, judged: 'value' },
    memory: { name: `archiving to ${storage}, peak`, unit: 'MB', aim: 150, judged: 'value' },
  }) as const satisfies Readonly<Record<string, Comparison>>;

/**
 * Measures the delay between etcd acknowledging a write and the write being archived. A directory archive is written
 * continuously and compared with plain file appends. An S3 archive is written once per second.
 */
export async function measureLag(
  repeats: number,
  directory: string,
  note: (line: string) => void,
): Promise<readonly BenchResult[]> {
  const s3 = await startBenchS3();
  const s3Target = (name: string): LagTarget => ({ place: placeIn(s3, name), segmentMs: 1000 });
  const directoryTarget = (name: string): LagTarget => ({
    place: { directory: join(directory, name) },
    segmentMs: 0,
  });
  const etcd = await startBenchEtcd(directory, null);
  const program = await builtProgram('lag-run');
  const [measured, baselines, measuredS3]: [Lags[], Lags[], Lags[]] = [[], [], []];
  const missing: number[] = [];
  try {
    for (let repeat = 1; repeat <= repeats; repeat += 1) {
      note(`lag: repeat ${repeat} of ${repeats}`);
      const name = `lag-${repeat}`;
      measured.push(await lagsOf(program, etcd, directoryTarget(name)));
      baselines.push(await baselineLags(etcd, join(directory, `${name}.floor`)));
      measuredS3.push(await lagsOf(program, etcd, s3Target(name)));
    }
    note(`killing ${KILLS} archivers`);
    for (let kill = 0; kill < KILLS; kill += 1)
      missing.push(await missingAfterKill(program, etcd, directoryTarget(`kill-${kill}`)));
  } finally {
    await etcd.stop();
    await s3.close();
  }
  const noBaseline = baselines.map(() => ({ lagsMs: [0], peakMb: 0 }));
  return [
    ...summariesOf(lagTo('a directory', 0.05), measured, baselines),
    ...summariesOf(lagTo('S3, segments of 1 s', 1.2), measuredS3, noBaseline),
    summarise(
      { name: 'missing in a directory after SIGKILL', unit: 'writes', aim: 4, judged: 'value' },
      missing,
      [0],
    ),
  ];
}

interface Lags {
  readonly lagsMs: readonly number[];
  readonly peakMb: number;
}

function summariesOf(
  comparisons: ReturnType<typeof lagTo>,
  measured: readonly Lags[],
  baselines: readonly Lags[],
): readonly BenchResult[] {
  const percentile = (measurements: readonly Lags[], share: number) =>
    measurements.map(({ lagsMs }) => {
      const sorted = lagsMs.toSorted((left, right) => left - right);
      return (sorted[Math.floor(sorted.length * share)] ?? Number.NaN) / 1000;
    });
  const peaks = (runs: readonly Lags[]) => runs.map(({ peakMb }) => peakMb);
  return [
    summarise(comparisons.half, percentile(measured, 0.5), percentile(baselines, 0.5)),
    summarise(comparisons.most, percentile(measured, 0.99), percentile(baselines, 0.99)),
    summarise(comparisons.memory, peaks(measured), peaks(baselines)),
  ];
}

async function lagsOf(program: string, etcd: BenchEtcd, target: LagTarget): Promise<Lags> {
  const archiver = spawn(process.execPath, [program, etcd.url, JSON.stringify(target)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const ended = new Promise((resolve) => archiver.once('close', resolve));
  /** Acknowledged revisions that are not archived yet, with the time of their acknowledgement. */
  const acknowledged = new Map<bigint, number>();
  const lagsMs: number[] = [];
  let archivedRevision = 0n;
  let peakMb = Number.NaN;
  createInterface({ input: archiver.stdout }).on('line', (line) => {
    const [first = '', value = ''] = line.split(' ');
    if (first === 'peak') {
      peakMb = Number(value);
      return;
    }
    archivedRevision = BigInt(first);
    for (const [revision, atMs] of acknowledged) {
      if (revision > archivedRevision) continue;
      acknowledged.delete(revision);
      lagsMs.push(Math.max(0, Number(value) - atMs));
    }
  });
  try {
    await until('the archiver follows etcd', 30_000, () => archivedRevision > 0n);
    await writeSteadily(etcd, STEADY, (revision) => {
      // The lag is zero if the revision was archived before the acknowledgement arrived.
      if (revision <= archivedRevision) lagsMs.push(0);
      else acknowledged.set(revision, performance.timeOrigin + performance.now());
    });
    await until('all revisions are archived', 60_000, () => lagsMs.length === STEADY.count);
    archiver.kill('SIGTERM');
    await ended;
    return { lagsMs, peakMb };
  } finally {
    archiver.kill('SIGKILL');
    await ended;
  }
}

/** Kills the archiver at the moment of an acknowledgement, and counts the acknowledged writes that its archive lacks. */
async function missingAfterKill(program: string, etcd: BenchEtcd, target: LagTarget): Promise<number> {
  const archiver = spawn(process.execPath, [program, etcd.url, JSON.stringify(target)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const ended = once(archiver, 'close');
  let newest = 0n;
  try {
    await once(archiver.stdout.resume(), 'data');
    await writeSteadily(etcd, BEFORE_KILL, (revision) => {
      if (revision > newest) newest = revision;
    });
  } finally {
    archiver.kill('SIGKILL');
    await ended;
  }
  const archive = await openArchive(
    await openPlace(target.place, never),
    { archiveId: null, owner: null },
    never,
  );
  const ends = (await listEpochs(archive, never)).map((epoch) => findLogEnd(archive, epoch, never));
  return Number(newest - ((await ends[0])?.position.lastRevision ?? 0n));
}

/** Measures the baseline, which appends acknowledged writes to a plain file and syncs them in batches. */
async function baselineLags(etcd: BenchEtcd, path: string): Promise<Lags> {
  const file = await open(path, 'ax');
  const lagsMs: number[] = [];
  let waiting: { readonly value: Uint8Array; readonly sinceMs: number }[] = [];
  let isSyncing = false;
  const sync = async (): Promise<void> => {
    if (isSyncing) return;
    isSyncing = true;
    while (waiting.length > 0) {
      const batch = waiting;
      waiting = [];
      await file.appendFile(Buffer.concat(batch.map(({ value }) => value)));
      await file.datasync();
      const atMs = performance.now();
      for (const { sinceMs } of batch) lagsMs.push(atMs - sinceMs);
    }
    isSyncing = false;
  };
  try {
    await writeSteadily(etcd, STEADY, (_, value) => {
      waiting.push({ value, sinceMs: performance.now() });
      void sync();
    });
    await until('all revisions are archived', 60_000, () => lagsMs.length === STEADY.count);
    return { lagsMs, peakMb: 0 };
  } finally {
    await file.close();
  }
}

/** Writes to etcd at a constant rate, without waiting for responses, and reports each acknowledgement. */
async function writeSteadily(
  etcd: BenchEtcd,
  { count, perSecond }: typeof STEADY,
  onAcknowledged: (revision: bigint, value: Uint8Array) => void,
): Promise<void> {
  const client = new Etcd3({ hosts: etcd.url });
  const puts = recordedPuts();
  const startedMs = performance.now();
  const writes: Promise<void>[] = [];
  try {
    for (const [at, { key, value }] of [...puts, ...puts].slice(-count).entries()) {
      const earlyMs = startedMs + (at * 1000) / perSecond - performance.now();
      if (earlyMs > 0) await clock.sleep(earlyMs);
      const put = client.kv.put({ key: Buffer.from(key), value: Buffer.from(value) });
      writes.push(put.then(({ header }) => onAcknowledged(BigInt(header.revision), value)));
    }
    await Promise.all(writes);
  } finally {
    client.close();
  }
}
