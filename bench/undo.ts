import { createReadStream } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Etcd3 } from 'etcd3';
import { openDirectoryArchiveStore } from '../src/runtime/archive/directory-archive-store.ts';
import { startLoneEtcd } from '../test/archive/lone-etcd.ts';
import { batchesAfter, KEYS_PER_MIB, writeFull } from './backend-data.ts';
import { benchBinary, TUNING } from './bench-etcd.ts';
import { createScheduledCluster, view } from './by-scheduler.ts';
import { type Benchmark, type BenchResult, type Comparison, summarise } from './harness.ts';
import { type Run, runCommand } from './run-command.ts';
import { writeArchive } from './written-archive.ts';

const WRITES = 100_000;
/** Selects 100 keys. */
const PREFIX = 'bench/00000001';
/** Selects the keys that the log has written, one for each write. */
const LARGE_PREFIX = 'bench/00000';
const MEMORY_MB_MAX = 200;
const AIMS: Readonly<Record<string, Pick<Comparison, 'aim' | 'judged'>>> = {
  'undo of 100 keys': { aim: 1 },
  // The baseline does not write, so it says little about this.
  [`undo of ${WRITES} keys`]: { aim: 20, judged: 'value' },
};

/**
 * Measures `backup undo`. The baseline restores the archive, starts an etcd on it and reads
 * 100 keys. An undo also writes its keys to a cluster of three members.
 */
export const undoOf =
  (sizesMib: readonly number[]): Benchmark =>
  async (repeats, note) => {
    const results: BenchResult[] = [];
    for (const sizeMib of sizesMib.filter((size) => size > 0)) {
      const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-bench-'));
      try {
        note(`archiving ${sizeMib} MiB and ${WRITES} writes`);
        results.push(...(await measure(directory, sizeMib, repeats, note)));
      } finally {
        await rm(directory, { recursive: true, force: true });
      }
    }
    return results;
  };

async function measure(
  directory: string,
  sizeMib: number,
  repeats: number,
  note: (line: string) => void,
): Promise<BenchResult[]> {
  await fillArchive(directory, sizeMib * KEYS_PER_MIB);
  const baselines: number[] = [];
  for (let repeat = 1; repeat <= repeats; repeat += 1) {
    note(`repeat ${repeat} of ${repeats}`);
    baselines.push(await secondsByRestore(directory));
  }
  note('undoing');
  const runs = await undoRuns(directory, repeats);
  return [...runs].flatMap(([name, all]) => {
    const aim = AIMS[name] ?? { aim: 2 };
    const [times, peaks] = [all.map(({ seconds }) => seconds), all.map(({ peakMb }) => peakMb)];
    return [
      summarise({ name: `${name}, ${sizeMib} MiB`, unit: 's', ...aim }, times, baselines),
      summarise(
        { name: `${name}, ${sizeMib} MiB, peak`, unit: 'MB', aim: MEMORY_MB_MAX, judged: 'value' },
        peaks,
        [0],
      ),
    ];
  });
}

async function undoRuns(directory: string, repeats: number): Promise<ReadonlyMap<string, Run[]>> {
  const runs = new Map<string, Run[]>();
  const cluster = await createScheduledCluster({ name: 'undo', home: null, artifact: 'checkout' });
  try {
    await (await cluster.deploy())();
    const { endpoints, epoch } = await view(cluster.api);
    const etcd3 = new Etcd3({ hosts: endpoints.client });
    const target = ['--scheduler', cluster.api, '--into-other-cluster', epoch?.clusterId ?? ''];
    for (const [prefix, keys] of [
      [PREFIX, 100],
      [LARGE_PREFIX, WRITES],
    ] as const) {
      const all: Run[] = [];
      const args = ['--prefix', prefix, '--to', 'head', '--yes', ...target];
      while (all.length < repeats) {
        all.push(await runCommand(directory, ['backup', 'undo', ...args]));
        const { deleted, header } = await etcd3.delete().prefix(prefix);
        if (Number(deleted) !== keys) throw new Error(`the undo put back ${deleted} of ${keys} keys`);
        await etcd3.kv.compact({ revision: header.revision, physical: true });
      }
      runs.set(`undo of ${keys} keys`, all);
    }
    etcd3.close();
    return runs;
  } finally {
    await cluster.close();
  }
}

/** Archives a full backup, and writes that are spread over the last half hour. */
async function fillArchive(directory: string, keys: number): Promise<void> {
  const full = join(directory, 'full.db');
  await writeFull(full, keys);
  await writeArchive(await openDirectoryArchiveStore(join(directory, 'archive')), {
    full: createReadStream(full),
    writes: (after) => [...batchesAfter(after, WRITES)].flatMap(({ revisions }) => revisions),
    count: WRITES,
    perSecond: 50,
  });
  await rm(full);
}

async function secondsByRestore(directory: string): Promise<number> {
  const startedMs = performance.now();
  const data = join(directory, 'data');
  await runCommand(directory, ['restore', '--data-dir', data]);
  const etcd = await startLoneEtcd(benchBinary(), data, { tuning: TUNING });
  try {
    const keys = await etcd.etcd3.getAll().prefix(PREFIX).keys();
    if (keys.length !== 100) throw new Error(`the restored etcd has ${keys.length} keys with the prefix`);
    return (performance.now() - startedMs) / 1000;
  } finally {
    await etcd.stop();
    await rm(data, { recursive: true });
  }
}
