import { openBackend } from '../../../src/backup/backend/backend.ts';
import { hashKv } from '../../../src/backup/backend/hash-kv.ts';
import { sealSnapshot } from '../../../src/backup/backend/snapshot-file.ts';
import { fullDataKey, segmentKey } from '../../../src/backup/format/object-keys.ts';
import { type Archive, beginEpoch, type Epoch } from '../../../src/backup/log/archive.ts';
import { putFull } from '../../../src/backup/log/full.ts';
import { findLogEnd } from '../../../src/backup/log/log-end.ts';
import { partsOf } from '../../../src/backup/store/store-port.ts';
import { encodeFields } from '../../../src/etcd/protobuf.ts';
import { createMemoryArchiveStore, type MemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { clock } from '../../wait.ts';
import { backendFile, eventsOf, type ModelBackend, type ModelRecord } from '../backend/history-model.ts';
import { createMemoryFile } from '../memory-file.ts';
import { never, sampleArchive, sampleWriter } from '../sample-log.ts';

/** Generates one put per revision, cycling through five keys. */
export function puts(from: number, to: number, value = 'real'): readonly ModelRecord[] {
  return Array.from({ length: to - from + 1 }, (_, at) => {
    const [revision, key] = [BigInt(from + at), `key-${(from + at) % 5}`];
    const record = encodeFields([
      [1, key],
      [3, revision],
      [5, value],
    ]);
    return { revision, subRevision: 0, key, isDelete: false, record };
  });
}

export async function snapshotOf(
  records: readonly ModelRecord[],
  more: Partial<ModelBackend> = {},
): Promise<Buffer> {
  const file = await backendFile({ records, ...more });
  await sealSnapshot(file);
  return file.bytes;
}

export const hashOf = async (snapshot: Buffer): Promise<number> =>
  (await hashKv(await openBackend(createMemoryFile(snapshot)))).hash;

/** One epoch of an archive in memory. Each revision is archived at the time that equals its number. */
export class ModelArchive {
  /** When a revision is archived. */
  timeOf: (revision: bigint) => number = Number;
  readonly store: MemoryArchiveStore;
  readonly archive: Archive;
  readonly epoch: Epoch;
  #generation = 0;
  #lastRevision = 0n;

  private constructor(store: MemoryArchiveStore, archive: Archive, epoch: Epoch) {
    this.store = store;
    this.archive = archive;
    this.epoch = epoch;
  }

  static async create(store = createMemoryArchiveStore({ grows: true })): Promise<ModelArchive> {
    const { archive, epoch } = await sampleArchive(store);
    return new ModelArchive(store, archive, epoch);
  }

  async child(forkRevision: number): Promise<ModelArchive> {
    const { position } = await findLogEnd(this.archive, this.epoch, never);
    const { epoch } = this.epoch.document;
    const logEnd = { ...position, lastRevision: String(position.lastRevision) };
    const parent = { epoch, forkRevision: String(forkRevision), logEnd };
    const child = await beginEpoch(
      this.archive,
      { epoch: epoch + 1, clusterId: 'def', parent, atMs: 3 },
      never,
    );
    return new ModelArchive(this.store, this.archive, child);
  }

  /** Adds a full backup and returns the key of its data. One in an unknown format counts as revision 1. */
  async full(snapshot: Buffer): Promise<string> {
    const { archive, epoch } = this;
    const { revision } = await openBackend(createMemoryFile(snapshot)).catch(() => ({ revision: 1n }));
    this.#generation += 1;
    const { name } = await putFull(
      { archive, epoch, generation: this.#generation, clock: { ...clock, wallMs: () => Number(revision) } },
      {
        data: partsOf(snapshot),
        about: { memberId: 'f', etcdVersion: '3.6.17', revisionAtLeast: '1', reason: 'test', madeFrom: null },
      },
      never,
    );
    return fullDataKey(epoch.document.epoch, name);
  }

  /** Adds a segment, optionally with the hash of its last revision, and returns its key. */
  async log(records: readonly ModelRecord[], hash?: number, revisionsPerBatch = 1): Promise<string> {
    this.#generation += 1;
    const writer = await sampleWriter(this, this.#generation, { segmentBytesMax: 1e9 });
    const batches = Map.groupBy(eventsOf(records), (_, at) => Math.floor(at / revisionsPerBatch));
    for (const revisions of batches.values()) {
      const [first = 0n, last = 0n] = [revisions[0]?.revision, revisions.at(-1)?.revision];
      const [from, to] = [this.#lastRevision + 1n, first - 1n];
      if (from <= to)
        await writer.writeGap({
          reason: from === 1n ? 'begin' : 'compacted',
          from: String(from),
          to: String(to),
        });
      await writer.write({ atMs: this.timeOf(last), leases: [], revisions });
      this.#lastRevision = last;
    }
    const proof = { revision: String(this.#lastRevision), compactRevision: '0', etcdVersion: '3.6.17' };
    if (hash !== undefined) await writer.writeProof({ ...proof, hash, memberId: 'f', atMs: 1 });
    await writer.close();
    return segmentKey(
      this.epoch.document.epoch,
      (await findLogEnd(this.archive, this.epoch, never)).position.sequence,
    );
  }

  /** Adds the first segment of an epoch that began with a raised revision. */
  async raisedLog(records: readonly ModelRecord[]): Promise<void> {
    const writer = await sampleWriter(this, 1, { segmentBytesMax: 1e9 });
    const from = BigInt(this.epoch.document.parent?.forkRevision ?? 0) + 1n;
    this.#lastRevision = (records[0]?.revision ?? 0n) - 1n;
    await writer.writeGap({ reason: 'begin', from: String(from), to: String(this.#lastRevision) });
    await writer.close();
    this.#generation += 1;
    await this.log(records);
  }

  /** Flips a bit in the second half of an object. */
  damage(key: string): void {
    const bytes = Buffer.from(this.store.objects.get(key) ?? []);
    const at = Math.floor(bytes.length * 0.6);
    bytes[at] = bytes.readUInt8(at) ^ 1;
    this.store.objects.set(key, bytes);
  }
}
