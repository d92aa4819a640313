import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { promisify } from 'node:util';
import { zstdCompressSync } from 'node:zlib';
import { type RevisionEvents, readEvent } from '../src/backup/format/events.ts';
import type { ArchiveStore } from '../src/backup/store/store-port.ts';
import { never } from '../test/backup/sample-log.ts';
import { type ArchivePlace, openPlace, placeIn, startBenchS3 } from './archive-place.ts';
import { replayed } from './backend-data.ts';
import { snapshotRestoreProgram } from './bench-etcd.ts';
import { type Benchmark, type BenchResult, summarise } from './harness.ts';
import { readRecording, recordedPuts } from './recording.ts';
import { type Run, runCommand } from './run-command.ts';
import { type ArchiveContent, writeArchive } from './written-archive.ts';

const COUNTS = [50_000, 1_000_000];
const LATENCY_MS = 20;

/** Measures the size of an archive of Kubernetes' writes, and how long it takes to restore from a long log. */
export const archiveLog: Benchmark = async (repeats, note) => {
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-bench-'));
  const s3 = await startBenchS3();
  s3.front.latencyMs = 0;
  const results: BenchResult[] = [];
  try {
    // The first pass over the recording, at the rate of a cluster of 200 nodes.
    const content = contentOf(recordedPuts().length, 50);
    results.push(...(await sizesOf('directory', { directory: join(directory, 'size') }, content)));
    results.push(...(await sizesOf('S3', placeIn(s3, 'size'), content)).slice(1));
    for (const count of COUNTS) {
      note(`archiving ${count} writes`);
      await rm(join(directory, 'archive'), { recursive: true, force: true });
      for (const place of [{ directory: join(directory, 'archive') }, placeIn(s3, `log-${count}`)])
        await writeArchive(await openPlace(place, never), contentOf(count, 500));
      const fromS3 = {
        args: [
          `--archive=s3://${s3.bucket}/log-${count}`,
          `--s3-endpoint=${s3.front.endpoint}`,
          '--s3-path-style',
        ],
        environment: s3.environment,
      };
      s3.front.latencyMs = LATENCY_MS;
      results.push(...(await timesOf(directory, count, repeats, fromS3)));
      s3.front.latencyMs = 0;
    }
    return results;
  } finally {
    await s3.close();
    await rm(directory, { recursive: true, force: true });
  }
};

/** The recorded snapshot, and then its puts again and again. */
function contentOf(count: number, perSecond: number): ArchiveContent {
  const { events, snapshot } = readRecording();
  const writes = (after: bigint): Iterable<RevisionEvents> =>
    replayed(recordedPuts(), { before: events.map(readEvent), after, count });
  const full = { [Symbol.asyncIterator]: () => Readable.from([snapshot])[Symbol.asyncIterator]() };
  return { full, writes, count, perSecond };
}

async function sizesOf(name: string, place: ArchivePlace, content: ArchiveContent): Promise<BenchResult[]> {
  const store = await openPlace(place, never);
  await writeArchive(store, content);
  const { events, snapshot } = readRecording();
  const log = Buffer.concat([...content.writes(BigInt(events.length + 1))].flatMap((one) => [...one.events]));
  const compared = async (what: string, folder: string, plain: Buffer, aim: number): Promise<BenchResult> =>
    summarise(
      {
        name: `${what} of ${Math.round(plain.byteLength / 1000)} KB, ${name}, compared with zstd -3`,
        unit: 'KB',
        aim,
      },
      [(await bytesBelow(store, `epochs/00000001/${folder}/`)) / 1000],
      [zstdCompressSync(plain).byteLength / 1000],
    );
  return [await compared('full backup', 'fulls', snapshot, 1.2), await compared('log', 'log', log, 2)];
}

async function bytesBelow(store: ArchiveStore, prefix: string): Promise<number> {
  let sum = 0;
  for await (const { key } of store.list(prefix, { signal: never }))
    sum += (await store.head(key, never))?.sizeBytes ?? 0;
  return sum;
}

/** The baseline is `etcdutl snapshot restore` of a snapshot that has all the writes. */
async function timesOf(
  directory: string,
  count: number,
  repeats: number,
  fromS3: { readonly args: readonly string[]; readonly environment: Readonly<Record<string, string>> },
): Promise<BenchResult[]> {
  const [snapshot, data] = [join(directory, 'snapshot.db'), join(directory, 'data')];
  await runCommand(directory, ['restore', '--snapshot-file', snapshot]);
  const restore = ['restore', '--data-dir', data];
  const commands = {
    'restore from a directory': restore,
    [`restore from S3 with ${LATENCY_MS} ms`]: [...restore, ...fromS3.args],
  };
  const runs = new Map<string, Run[]>(Object.keys(commands).map((name) => [name, []]));
  const baselines: number[] = [];
  for (let repeat = 0; repeat < repeats; repeat += 1) {
    for (const [name, args] of Object.entries(commands)) {
      runs.get(name)?.push(await runCommand(directory, args, { environment: fromS3.environment }));
      await rm(data, { recursive: true, force: true });
    }
    const startedMs = performance.now();
    await promisify(execFile)(snapshotRestoreProgram(), [
      'snapshot',
      'restore',
      snapshot,
      `--data-dir=${data}`,
    ]);
    baselines.push((performance.now() - startedMs) / 1000);
    await rm(data, { recursive: true });
  }
  await rm(snapshot);
  return [...runs].flatMap(([name, all]) => [
    summarise(
      { name: `${name}, ${count} writes`, unit: 's', aim: 4 },
      all.map(({ seconds }) => seconds),
      baselines,
    ),
    summarise(
      { name: `${name}, ${count} writes, peak`, unit: 'MB', aim: 300, judged: 'value' },
      all.map(({ peakMb }) => peakMb),
      [0],
    ),
  ]);
}
