import { createReadStream } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readEvent } from '../src/backup/format/events.ts';
import { openDirectoryArchiveStore } from '../src/runtime/archive/directory-archive-store.ts';
import { never } from '../test/backup/sample-log.ts';
import { KEYS_PER_MIB, replayed, writeFull } from './backend-data.ts';
import { type BenchEtcd, startBenchEtcd } from './bench-etcd.ts';
import { type Build, inTurn } from './builds.ts';
import { Figures } from './figures.ts';
import type { Benchmark } from './harness.ts';
import { readRecording } from './recording.ts';
import { runCommand } from './run-command.ts';
import { writeArchive } from './written-archive.ts';

/** Writes a second of a usual cluster, and of a busy one. */
const RATES = [30, 300];
const HOUR_SECONDS = 3600;
const LEASE = 'lease/kube-node-lease/node-7';
/** Selects 100 keys that only the full backup has. */
const OLD_PREFIX = 'bench/00000001';

interface Command {
  readonly name: string;
  readonly args: readonly string[];
  /** The highest acceptable ratio to release 0.9. */
  readonly aim: number;
  /** Whether release 0.9 lacks it. */
  readonly isNew?: true;
}

/** Times the commands that read one hour of Kubernetes' writes. The other build is the baseline. */
export function historyOf(builds: readonly Build[], sizeMib: number, onlyRate: number | null): Benchmark {
  return async (repeats, note) => {
    const figures = new Figures(note);

    for (const rate of onlyRate === null ? RATES : [onlyRate]) {
      const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-bench-'));
      const etcd = await startBenchEtcd(directory, null);
      try {
        note(`archiving ${sizeMib} MiB and ${rate * HOUR_SECONDS} writes`);
        const { clusterId } = await etcd.client.status(never);
        const first = await archiveHour(directory, clusterId, sizeMib, rate);
        await measure({ directory, etcd, first, writes: rate * HOUR_SECONDS, builds, repeats, figures });
      } finally {
        await etcd.stop();
        await rm(directory, { recursive: true, force: true });
      }
    }
    return figures.results();
  };
}

/** Returns the revision of the full backup, which the hour follows. */
async function archiveHour(
  directory: string,
  clusterId: string,
  sizeMib: number,
  perSecond: number,
): Promise<number> {
  const full = join(directory, 'full.db');
  const keys = sizeMib * KEYS_PER_MIB;
  await writeFull(full, keys);

  const count = perSecond * HOUR_SECONDS;
  const recorded = readRecording().events.map(readEvent);
  await writeArchive(await openDirectoryArchiveStore(join(directory, 'archive')), {
    full: createReadStream(full),
    writes: (after) => replayed(recorded, { before: [], after, count }),
    count,
    perSecond,
    clusterId,
  });

  await rm(full);
  return keys + 1;
}

function commandsFor(first: number, undoArgs: readonly string[]): readonly Command[] {
  return [
    { name: 'log', args: ['log'], aim: 1 },
    { name: 'log of one object', args: ['log', '--object', LEASE], aim: 0.2 },
    { name: 'log --summary', args: ['log', '--summary'], aim: 0.25 },
    { name: 'log --edits', args: ['log', '--edits'], aim: 1, isNew: true },
    { name: 'get of a renewed object', args: ['get', '--object', LEASE, '--values'], aim: 0.2 },
    { name: 'get -o yaml of it', args: ['get', '--object', LEASE, '-o', 'yaml'], aim: 1, isNew: true },
    { name: 'get of an unchanged key', args: ['get', `${OLD_PREFIX}00`, '--values'], aim: 0.2 },
    { name: 'diff of all keys', args: ['diff', String(first), 'head'], aim: 0.25 },
    { name: 'undo of 100 keys', args: ['undo', '--prefix', OLD_PREFIX, '--yes', ...undoArgs], aim: 1 },
  ];
}

interface Measurement {
  readonly directory: string;
  readonly etcd: BenchEtcd;
  readonly first: number;
  readonly writes: number;
  readonly builds: readonly Build[];
  readonly repeats: number;
  readonly figures: Figures;
}

async function measure(measurement: Measurement): Promise<void> {
  const { directory, etcd, first, writes, builds, repeats, figures } = measurement;
  const commands = commandsFor(first, ['--to', String(first + writes / 2), '--endpoints', etcd.url]);

  for (let repeat = 0; repeat < repeats; repeat += 1) {
    for (const { name, args, aim, isNew } of commands) {
      for (const build of inTurn(isNew ? builds.slice(0, 1) : builds, repeat)) {
        const { seconds, cpuSeconds, peakMb } = await runCommand(directory, ['backup', ...args], build);
        const { deleted } = await etcd.etcd3.delete().prefix(OLD_PREFIX);
        if (args[0] === 'undo' && Number(deleted) !== 100)
          throw new Error(`the undo put back ${deleted} keys`);

        const row = `${name}, ${writes} writes`;
        figures.add({ name: row, unit: 's', aim }, build.name, seconds);
        figures.add({ name: `${row}, CPU`, unit: 'CPU s', aim }, build.name, cpuSeconds);
        figures.add({ name: `${row}, peak`, unit: 'MB', aim: 1 }, build.name, peakMb);
      }
    }
  }
}
