import { ARCHIVER_LIMITS } from '../src/backup/archiver/archiver-limits.ts';
import type { RevisionEvents } from '../src/backup/format/events.ts';
import { beginEpoch, createArchive } from '../src/backup/log/archive.ts';
import { putFull, revisionOf } from '../src/backup/log/full.ts';
import { LogWriter } from '../src/backup/log/log-writer.ts';
import type { ArchiveStore, GrowingObjects } from '../src/backup/store/store-port.ts';
import { packAll } from '../test/backup/aged-archive.ts';
import { never } from '../test/backup/sample-log.ts';
import { clock } from '../test/wait.ts';
import { benchBinary } from './bench-etcd.ts';

export interface ArchiveContent {
  readonly full: AsyncIterable<Uint8Array>;
  /** Returns the writes that follow the full backup, and how many they are. */
  readonly writes: (after: bigint) => Iterable<RevisionEvents>;
  readonly count: number;
  readonly perSecond: number;
  readonly clusterId?: string;
}

/**
 * Writes an archive that ends now, as an archiver does with its defaults: each write alone if the store can append, and
 * otherwise one segment per second.
 */
export async function writeArchive(store: ArchiveStore, content: ArchiveContent): Promise<void> {
  const { full, writes, count, perSecond, clusterId = 'abc' } = content;
  let atMs = clock.wallMs() - (1000 * count) / perSecond - 1000;
  const then = { ...clock, wallMs: () => Math.floor(atMs), monotonicMs: () => atMs };
  const quick = { ...store, growing: store.growing && withOneSync(store) };
  const archive = await createArchive(quick, { archiveId: 'a1', owner: 'etcd', atMs: 1 }, never);
  const epoch = await beginEpoch(archive, { epoch: 1, clusterId, parent: null, atMs: 2 }, never);
  const author = { archive, epoch, generation: 1, writer: 'bench', clock: then };
  const etcdVersion = benchBinary().version.text;
  const about = { memberId: 'f', etcdVersion, revisionAtLeast: '1', reason: 'benchmark', madeFrom: null };
  const after = revisionOf(await putFull(author, { data: full, about }, never));
  const writer = await LogWriter.open({ ...author, ...ARCHIVER_LIMITS }, never);
  await writer.writeGap({ reason: 'begin', from: '1', to: String(after) });
  const perBatch = store.growing === null ? perSecond : 1;
  let revisions: RevisionEvents[] = [];
  for (const revision of writes(after)) {
    revisions.push(revision);
    if (revisions.length < perBatch && revision.revision < after + BigInt(count)) continue;
    atMs += (1000 * revisions.length) / perSecond;
    await writer.write({ atMs: then.wallMs(), leases: [], revisions });
    revisions = [];
  }
  await writer.close();
  if (store.capabilities.usesPacks) await packAll(author);
}

/** Stores a growing object only when it is closed, because a sync for each of a million writes would take too long. */
export function withOneSync(store: ArchiveStore): GrowingObjects {
  return {
    create: async (key, first, signal) => {
      const parts = [first];
      await store.put(key, first, { ifAbsent: true, signal });
      return {
        append: (bytes) => Promise.resolve(void parts.push(bytes)),
        close: async () => void (await store.put(key, Buffer.concat(parts), { ifAbsent: false, signal })),
      };
    },
  };
}
