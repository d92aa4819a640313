import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { replay } from '../src/backup/restore/replay.ts';
import { createReplayClient } from '../src/etcd/replay-client.ts';
import { clock } from '../test/wait.ts';
import { measureFulls } from './archive-fulls.ts';
import { measureLag } from './archive-lag.ts';
import { batchesAfter, writeFull } from './backend-data.ts';
import { snapshotRestoreProgram, startBenchEtcd } from './bench-etcd.ts';
import { builtProgram } from './built-program.ts';
import { type Benchmark, type Comparison, summarise } from './harness.ts';
import type { SpliceRun } from './splice-run.ts';

/** The number of keys in a full backup of 500 MiB, to which 100,000 events are added. */
const KEYS = 384_000;
/** The number of keys in a full backup of 1 GiB. */
const LARGE_KEYS = 786_000;
const EVENTS = 100_000;
const FULL = '500 MiB';
const REPLAY_MS_MAX = 20 * 60_000;

const COMPARISONS = {
  time: { name: `${EVENTS} events into ${FULL}, compared with its restore`, unit: 's', aim: 3 },
  memory: { name: `${EVENTS} events into ${FULL}, peak`, unit: 'MB', aim: 300, judged: 'value' },
  replay: { name: `${EVENTS} events replayed, compared with their splice`, unit: 's', aim: 20 },
} as const satisfies Readonly<Record<string, Comparison>>;

const execute = promisify(execFile);

/** Measures full backups, archiving lag and splices. The baseline is the equivalent etcd tool, if any. */
export const archive: Benchmark = async (repeats, note) => {
  const restore = snapshotRestoreProgram();
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-bench-'));
  try {
    const [full, spliced, data] = ['full.db', 'spliced.db', 'data'].map((name) => join(directory, name));
    if (full === undefined || spliced === undefined || data === undefined) throw new Error('missing path');
    note(`writing a full backup of ${FULL}`);
    await writeFull(full, KEYS);
    const program = await builtProgram('splice-run');
    const [times, memories, baselines]: [number[], number[], number[]] = [[], [], []];
    for (let repeat = 1; repeat <= repeats; repeat += 1) {
      note(`repeat ${repeat} of ${repeats}`);
      const { stdout } = await execute(process.execPath, [program, full, spliced, String(EVENTS)]);
      const run = JSON.parse(stdout) as SpliceRun;
      times.push(run.seconds);
      memories.push(run.peakMb);
      const startedMs = performance.now();
      await execute(restore, ['snapshot', 'restore', spliced, `--data-dir=${data}`], {
        env: { ETCDCTL_API: '3' },
        cwd: directory,
      });
      baselines.push((performance.now() - startedMs) / 1000);
      for (const path of [spliced, data]) await rm(path, { recursive: true });
    }
    note('a replay of the same events, once');
    const replayed = await secondsOfReplay(directory, full);
    await rm(full);
    const [large, fullsDirectory, lagDirectory] = ['large.db', 'fulls', 'lag'].map((name) =>
      join(directory, name),
    );
    if (large === undefined || fullsDirectory === undefined || lagDirectory === undefined)
      throw new Error('missing path');
    for (const created of [fullsDirectory, lagDirectory]) await mkdir(created);
    note('writing a full backup of 1 GiB');
    await writeFull(large, LARGE_KEYS);
    return [
      ...(await measureFulls(repeats, fullsDirectory, large, note)),
      ...(await measureLag(repeats, lagDirectory, note)),
      summarise(COMPARISONS.time, times, baselines),
      summarise(
        COMPARISONS.memory,
        memories,
        memories.map(() => 0),
      ),
      summarise(COMPARISONS.replay, [replayed], times),
    ];
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
};

/** Times a restore by replay, which starts etcd from the full backup and re-applies every event. */
async function secondsOfReplay(directory: string, full: string): Promise<number> {
  const startedMs = performance.now();
  const etcd = await startBenchEtcd(directory, full, ['--unsafe-no-fsync']);
  const client = createReplayClient({ url: etcd.url }, clock);
  const signal = AbortSignal.timeout(REPLAY_MS_MAX);
  try {
    const after = BigInt(KEYS + 1);
    const to = after + BigInt(EVENTS);
    await replay(client, batchesAfter(after, EVENTS), { after, to, times: new Map(), signal });
    return (performance.now() - startedMs) / 1000;
  } finally {
    client.close();
    await etcd.stop();
    await rm(join(directory, 'etcd'), { recursive: true });
  }
}
