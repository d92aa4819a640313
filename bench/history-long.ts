import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ARCHIVER_LIMITS } from '../src/backup/archiver/archiver-limits.ts';
import { EPOCHS_PREFIX, INDEX_PREFIX } from '../src/backup/format/object-keys.ts';
import { Indexer } from '../src/backup/key-index/indexer.ts';
import { type Archive, beginEpoch, createArchive, openArchive } from '../src/backup/log/archive.ts';
import { putFull } from '../src/backup/log/full.ts';
import { LogWriter } from '../src/backup/log/log-writer.ts';
import { type ArchiveStore, type ListedObject, partsOf } from '../src/backup/store/store-port.ts';
import { Packer } from '../src/backup/upkeep/packer.ts';
import { mapAhead } from '../src/base/map-ahead.ts';
import { INDEX_RULES } from '../src/undo/summary/edit-marks.ts';
import { eventsOf } from '../test/backup/backend/history-model.ts';
import { CountingBucket } from '../test/backup/counting-bucket.ts';
import { snapshotOf } from '../test/backup/recovery/model-archive.ts';
import { never } from '../test/backup/sample-log.ts';
import type { S3Server } from '../test/contract/archive-store/s3-server.ts';
import { clock } from '../test/wait.ts';
import { openPlace, placeIn, startBenchS3 } from './archive-place.ts';
import { type Build, inTurn } from './builds.ts';
import { Figures } from './figures.ts';
import type { Benchmark } from './harness.ts';
import { ModelledCluster, RARE_OBJECT, WRITES_PER_SECOND } from './modelled-cluster.ts';
import { runCommand } from './run-command.ts';
import { withOneSync } from './written-archive.ts';

const DAY_SECONDS = 86_400;
const UPLOADS_AT_ONCE = 8;

/** The aims are seconds, for an archive of 30 days. */
const COMMANDS = [
  { name: 'log of one object', args: ['log', '--object', RARE_OBJECT], aim: 3 },
  { name: 'log --edits of a week', args: ['log', '--edits', '--from', '7d ago'], aim: 5 },
  { name: 'log --summary of an hour', args: ['log', '--summary', '--from', '1h ago'], aim: 3 },
  { name: 'log --limit 20', args: ['log', '--limit', '20'], aim: 3, isNew: true },
] as const;

interface Place {
  readonly name: string;
  readonly directory: string;
  readonly s3: S3Server | null;
}

/** Times the commands that read a long history, in a directory and in S3, and says what the index costs. */
export function longHistoryOf(builds: readonly Build[], hours: number): Benchmark {
  return async (repeats, note) => {
    const figures = new Figures(note);

    for (const name of ['directory', 'S3']) {
      const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-bench-'));
      const s3 = name === 'S3' ? await startBenchS3() : null;
      try {
        note(`archiving ${hours} hours in ${name}`);
        const where = s3 === null ? { directory: join(directory, 'archive') } : placeIn(s3, 'long');
        const archive = await archiveHours(await openPlace(where, never), hours);

        await measureIndexer(archive, hours, name, figures);
        for (let repeat = 0; repeat < repeats; repeat += 1)
          await measureCommands({ name, directory, s3 }, inTurn(builds, repeat), figures);
      } finally {
        await s3?.close();
        await rm(directory, { recursive: true, force: true });
      }
    }
    return figures.results();
  };
}

/** Writes a log that ends now, with a full backup for each day. */
async function archiveHours(store: ArchiveStore, hours: number): Promise<Archive> {
  const seconds = hours * 3600;
  let atMs = clock.wallMs() - 1000 * seconds;
  const then = { ...clock, wallMs: () => atMs, monotonicMs: () => atMs };

  // A bucket is filled in memory and then copied, because several requests for each second would take too long.
  const draft = new CountingBucket().store;
  const quick = store.growing === null ? draft : { ...store, growing: withOneSync(store) };
  const archive = await createArchive(quick, { archiveId: 'a1', owner: 'etcd', atMs: 1 }, never);
  const epoch = await beginEpoch(archive, { epoch: 1, clusterId: 'abc', parent: null, atMs: 2 }, never);
  const author = { archive, epoch, generation: 1, writer: 'bench', clock: then };

  const cluster = new ModelledCluster(atMs);
  const packer = new Packer(archive, epoch);
  const writer = await LogWriter.open({ ...author, ...ARCHIVER_LIMITS }, never);
  await writer.writeGap({ reason: 'begin', from: '1', to: String(cluster.revision) });

  for (let second = 0; second < seconds; second += 1) {
    if (second % DAY_SECONDS === 0) {
      const data = partsOf(await snapshotOf(cluster.records));
      const about = { memberId: 'f', etcdVersion: '3.6.18', revisionAtLeast: '1', reason: 'benchmark' };
      await putFull(author, { data, about: { ...about, madeFrom: null } }, never);
    }

    const revisions = eventsOf(cluster.second(atMs));
    for (const batch of store.growing === null ? [revisions] : revisions.map((each) => [each])) {
      atMs += (1000 * batch.length) / WRITES_PER_SECOND;
      await writer.write({ atMs, leases: [], revisions: batch });
    }
    while (
      store.capabilities.usesPacks &&
      writer.position.sequence >= packer.dueAt &&
      (await packer.step(never))
    );
  }
  await writer.close();

  const upload = ({ key }: ListedObject): Promise<unknown> =>
    store.put(key, draft.read(key, { signal: never }), { ifAbsent: true, signal: never });
  const objects = await Array.fromAsync(draft.list('', { signal: never }));
  await Array.fromAsync(mapAhead(objects, UPLOADS_AT_ONCE, upload));

  return await openArchive(store, { archiveId: null, owner: null }, never);
}

async function measureIndexer(
  archive: Archive,
  hours: number,
  place: string,
  figures: Figures,
): Promise<void> {
  const before = process.cpuUsage();
  await new Indexer(INDEX_RULES, () => Promise.resolve()).update(archive, never);
  const { user, system } = process.cpuUsage(before);
  const share = (user + system) / 1e4 / (hours * 3600);
  figures.add({ name: `making the index, ${place}`, unit: '% of a core' }, 'this build', share);

  const bytesBelow = async (prefix: string): Promise<number> => {
    let sum = 0;
    for await (const { key, sizeBytes } of archive.store.list(prefix, { signal: never }))
      sum += sizeBytes ?? (await archive.store.head(key, never))?.sizeBytes ?? 0;
    return sum;
  };
  const size = (100 * (await bytesBelow(INDEX_PREFIX))) / (await bytesBelow(EPOCHS_PREFIX));
  figures.add(
    { name: `size of the index, ${place}`, unit: '%', aim: 5, judged: 'value' },
    'this build',
    size,
  );
}

async function measureCommands(
  { name, directory, s3 }: Place,
  builds: readonly Build[],
  figures: Figures,
): Promise<void> {
  const where =
    s3 === null
      ? []
      : [`--archive=s3://${s3.bucket}/long`, `--s3-endpoint=${s3.front.endpoint}`, '--s3-path-style'];

  for (const command of COMMANDS) {
    for (const build of builds) {
      if ('isNew' in command && build.name !== 'this build') continue;

      const answers = s3?.front.answers ?? 0;
      const options = { entry: build.entry, environment: s3?.environment ?? {} };
      const { seconds, cpuSeconds, peakMb } = await runCommand(
        directory,
        ['backup', ...command.args, ...where],
        options,
      );

      const row = `${command.name}, ${name}`;
      figures.add({ name: row, unit: 's', aim: command.aim, judged: 'value' }, build.name, seconds);
      figures.add({ name: `${row}, CPU`, unit: 'CPU s' }, build.name, cpuSeconds);
      figures.add({ name: `${row}, peak`, unit: 'MB' }, build.name, peakMb);
      if (s3 !== null)
        figures.add({ name: `${row}, requests`, unit: 'requests' }, build.name, s3.front.answers - answers);
    }
  }
}
