import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { ArchiverLimits } from '../../src/backup/archiver/archiver-limits.ts';
import type { RevisionEvents } from '../../src/backup/format/events.ts';
import { type ArchiveStore, readWhole } from '../../src/backup/store/store-port.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { never } from '../backup/sample-log.ts';
import type { EtcdBinary } from '../real-etcd/binaries.ts';
import { createMemoryArchiveStore, type MemoryArchiveStore } from '../sim/memory-archive-store.ts';
import type { RandomStream } from '../sim/prng.ts';
import { until } from '../wait.ts';
import { type ArchiveTarget, archiveEtcd, createArchiveTarget } from './archiving.ts';
import { startLoneEtcd } from './lone-etcd.ts';
import { findLoss, type RunResult, runWithoutLoss } from './losses.ts';
import { recordWatch } from './watch-recorder.ts';
import {
  type LiveProof,
  type Observation,
  observeAt,
  proofAt,
  runWorkload,
  type WorkloadResult,
} from './workload.ts';

/** The history of a cluster, as recorded by its archiver, a watch and etcd itself. */
export interface ArchivedHistory {
  readonly target: ArchiveTarget & { readonly archive: { readonly store: MemoryArchiveStore } };
  /** All revisions, as reported by an independent watch. */
  readonly watched: readonly RevisionEvents[];
  readonly workload: WorkloadResult;
  /** The keys at randomly chosen revisions, read from etcd after the workload. */
  readonly samples: readonly Observation[];
  readonly proofs: readonly LiveProof[];
}

export interface HistoryOptions {
  readonly binary: EtcdBinary;
  /** An empty directory for the data of etcd and the archive. */
  readonly directory: string;
  readonly random: RandomStream;
  readonly steps: number;
  readonly compacts: boolean;
  /**
   * If true, each revision is appended to a directory archive immediately. If false, complete segments are written to a
   * store that does not support appends.
   */
  readonly isContinuous: boolean;
}

/** Number of revisions that are read from etcd after the workload. */
const SAMPLES = 6;

/**
 * Runs a random workload while the real archiver follows etcd and takes a full backup at a random point. The returned
 * archive contains every revision.
 */
export async function recordArchivedHistory(options: HistoryOptions): Promise<ArchivedHistory> {
  return await runWithoutLoss(options.binary, async (attempt) => {
    return await recordOnce({ ...options, directory: join(options.directory, `attempt-${attempt}`) });
  });
}

async function recordOnce(options: HistoryOptions): Promise<ArchivedHistory & RunResult> {
  const { random, isContinuous, directory } = options;
  const data = join(directory, 'data');
  await mkdir(data, { recursive: true });
  const etcd = await startLoneEtcd(options.binary, data);
  const watch = recordWatch(etcd.url, 2n);
  const stop = new AbortController();
  try {
    for (let at = random.integer(0, 5); at > 0; at -= 1) {
      await etcd.etcd3.kv.put({ key: Buffer.from(`before/${at}`), value: Buffer.from('x') });
    }
    const store: ArchiveStore = isContinuous
      ? await openDirectoryArchiveStore(join(directory, 'archive'))
      : createMemoryArchiveStore({ grows: false });
    const { clusterId } = await etcd.client.status(AbortSignal.timeout(10_000));
    const target = await createArchiveTarget(store, clusterId);
    const archiver = archiveEtcd(
      target,
      etcd.url,
      { generation: 1, limits: randomLimits(random, isContinuous) },
      stop.signal,
    );
    await until('the first full backup', 30_000, () => archiver.status().lastFull);
    const atHalf = async () => void (await archiver.fullNow('test'));
    const watched = async (revision: bigint): Promise<void> => {
      await watch.reach(revision);
      await until(
        `revision ${revision} is archived`,
        30_000,
        () => archiver.status().archivedRevision >= revision,
      );
    };
    const workload = await runWorkload(etcd, random, { ...options, atHalf, watched });
    const last = workload.observations.at(-1)?.revision ?? 0n;
    await watched(last);
    const archived = archiver.status().archivedRevision;
    await until(
      'the hash of the last revision is archived',
      30_000,
      () => BigInt(archiver.status().lastProof?.revision ?? 0) >= last,
    );
    const [samples, proofs]: [Observation[], LiveProof[]] = [[], []];
    for (let index = 0; index < SAMPLES; index += 1) {
      const revision = BigInt(random.integer(2, Number(archived)));
      const [seen, proof] = [await observeAt(etcd.etcd3, revision), await proofAt(etcd.client, revision)];
      if (seen !== null) samples.push(seen);
      if (proof !== null) proofs.push(proof);
    }
    stop.abort();
    await archiver.ended;
    const loss = await findLoss(target, { etcd, generation: 2, directory });
    const copy = await copyOf(store, isContinuous);
    return {
      target: { archive: { ...target.archive, store: copy }, epoch: target.epoch },
      watched: watch.revisions(),
      workload,
      samples,
      proofs,
      loss,
    };
  } finally {
    stop.abort();
    watch.close();
    await etcd.stop();
  }
}

function randomLimits(random: RandomStream, isContinuous: boolean): Partial<ArchiverLimits> {
  return {
    segmentMs: isContinuous ? 0 : 30,
    segmentBytesMax: random.pick([10_000, 100_000, 1e9]),
    batchBytesMax: random.pick([1_000, 100_000]),
    proofMs: 150,
  };
}

/** Copies the archive to memory, so that a test can truncate it without affecting other tests. */
async function copyOf(store: ArchiveStore, grows: boolean): Promise<MemoryArchiveStore> {
  const copy = createMemoryArchiveStore({ grows });
  for await (const { key } of store.list('', { signal: never })) {
    copy.objects.set(key, await readWhole(store, key, { bytesMax: 1e9, signal: never }));
  }
  return copy;
}

export function copyOfMemory(store: MemoryArchiveStore): MemoryArchiveStore {
  const copy = createMemoryArchiveStore({ grows: store.growing !== null });
  for (const [key, bytes] of store.objects) copy.objects.set(key, bytes);
  return copy;
}
