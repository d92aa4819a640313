import { assert } from '../../base/assert.ts';
import type { DataFile } from '../../protocol/recovery/jobs.ts';
import { BUCKETS, type EtcdBackend, openBackend, type ScannedBackend } from '../backend/backend.ts';
import { checkStructure, type SharedScan } from '../backend/check-structure.ts';
import { dropMembersAndAlarms } from '../backend/copy-buckets.ts';
import { type HashKv, hashKv } from '../backend/hash-kv.ts';
import { HeldLeases } from '../backend/held-leases.ts';
import { keyOf } from '../backend/key-value.ts';
import { checkRevisionKey, revisionOf } from '../backend/revision-key.ts';
import { sealSnapshot } from '../backend/snapshot-file.ts';
import { appendChanges, raiseRevision, type SpliceBatch, type SpliceResult } from '../backend/splice.ts';
import { likelySkips } from '../backend/survivors.ts';
import type { EditableFile, ReadableFile, WritableFile } from '../bolt/file-port.ts';
import type { FreePages } from '../bolt/free-pages.ts';
import type { Leaf } from '../bolt/pages.ts';
import { BoltWriter } from '../bolt/writer.ts';
import type { Proof } from '../format/documents.ts';
import { type AuthState, writeAuthState } from './auth-state.ts';
import type { BuildPorts } from './build-ports.ts';
import { keyText } from './key-text.ts';

type JobControl = Pick<BuildPorts, 'onProgress' | 'signal' | 'dropsLeases'>;
export type Appended = Pick<SpliceResult, 'events' | 'unknownLeases'>;

/** Erasing a shorter run of free pages would cost more than sending it. */
const ERASED_RUN_BYTES = { min: 32 * 1024, max: 1024 * 1024 };

/**
 * The backend in a job's work file. Edits fill the file's free pages first, because etcd's quota applies to the size of
 * the file. Only the check, the hashes and the seal read the entire file.
 */
export class WorkingCopy {
  readonly #file: EditableFile;
  readonly #job: JobControl;
  readonly #heldLeases = new HeldLeases();
  #backend: EtcdBackend;
  /** `null` until the structure has been checked. */
  #freePages: FreePages | null = null;
  #isEdited = false;

  private constructor(file: EditableFile, backend: EtcdBackend, job: JobControl) {
    this.#file = file;
    this.#backend = backend;
    this.#job = job;
  }

  /** Opens a backend or snapshot file and checks its structure. */
  static async open(file: EditableFile, job: JobControl): Promise<WorkingCopy> {
    const copy = await WorkingCopy.openUnchecked(file, job);
    await copy.check();
    return copy;
  }

  /** Leaves the check to the first hash, which reads the same pages. No edit and no seal goes without the check. */
  static async openUnchecked(file: EditableFile, job: JobControl): Promise<WorkingCopy> {
    return new WorkingCopy(file, await openBackend(file), job);
  }

  /** Checks the structure, unless that has been done. */
  async check(): Promise<FreePages> {
    return (
      this.#freePages ??
      (await this.#check(await openBackend(tracked(this.#file, 'checking the data', this.#job))))
    );
  }

  async #check(backend: EtcdBackend, meanwhile?: SharedScan['meanwhile']): Promise<FreePages> {
    const onKeys = this.#job.dropsLeases === true ? (leaf: Leaf) => this.#heldLeases.read(leaf) : undefined;

    this.#freePages = await checkStructure(backend, { meanwhile, onKeys });
    return this.#freePages;
  }

  /** The content after the latest edit. */
  get backend(): EtcdBackend {
    return this.#backend;
  }

  /** Appends logged revisions. */
  async append(batches: AsyncIterable<SpliceBatch>): Promise<Appended> {
    const { onProgress, signal } = this.#job;
    const counted = async function* (): AsyncGenerator<SpliceBatch, void, undefined> {
      let doneBytes = 0;
      for await (const batch of batches) {
        for (const { events } of batch.revisions) for (const event of events) doneBytes += event.length;
        onProgress({ step: 'adding archived revisions', doneBytes, totalBytes: null });
        yield batch;
      }
    };
    return await this.#edit(async (writer) => {
      await writer.extend(BUCKETS.key);
      return await appendChanges(writer, { full: this.#backend, batches: counted(), revision: null, signal });
    });
  }

  async replaceAuth(state: AuthState): Promise<void> {
    await this.#edit((writer) => writeAuthState(writer, state));
  }

  /** Computes the HashKV result at the latest revision, and finds the largest record in the same scan. */
  async measure(): Promise<{
    readonly hash: number;
    readonly largestBytes: number;
    readonly largestRevision: bigint;
    readonly largestKey: string;
  }> {
    let largestBytes = 0;
    let largestRevision = 0n;
    let largestKey = '';
    async function* measured(leaves: AsyncIterable<Leaf>): AsyncGenerator<Leaf, void, undefined> {
      for await (const leaf of leaves) {
        for (let index = 0; index < leaf.count && leaf.bytes.length > largestBytes; index += 1) {
          const bytes = leaf.valueEnd(index) - leaf.valueStart(index);
          if (bytes <= largestBytes) continue;
          checkRevisionKey(leaf.key(index));
          largestBytes = bytes;
          largestRevision = revisionOf(leaf.key(index));
          largestKey = keyText(keyOf(leaf.value(index)));
        }
        yield leaf;
      }
    }
    const backend = await openBackend(tracked(this.#file, 'hashing the data', this.#job));
    const hash = await this.#checkedHash(backend, (scanned) =>
      hashKv({ ...scanned, keys: { scan: () => measured(scanned.keys.scan()) } }),
    );
    return { hash, largestBytes, largestRevision, largestKey };
  }

  /** Computes the HashKV result that corresponds to `proof`. */
  async hashFor(proof: Pick<Proof, 'revision' | 'compactRevision' | 'hash'>): Promise<number> {
    const backend = await openBackend(tracked(this.#file, 'comparing hashes', this.#job));
    const at = { revision: BigInt(proof.revision), compactRevision: BigInt(proof.compactRevision) };
    const likely = await this.#likelyHash(backend, at);
    return likely.isExact || likely.hash === proof.hash ? likely.hash : (await hashKv(backend, at)).hash;
  }

  /** A method of its own, so that its table of keys is freed on return. */
  async #likelyHash(
    backend: EtcdBackend,
    at: Omit<HashKv, 'hash'>,
  ): Promise<{ readonly hash: number; readonly isExact: boolean }> {
    const skips = await likelySkips(backend, at);
    const hash = await this.#checkedHash(backend, (scanned) => hashKv(scanned, at, skips));
    return { hash, isExact: skips === null };
  }

  /** Checks the structure in the same scan, if that is still due. */
  async #checkedHash(
    backend: EtcdBackend,
    hashOf: (scanned: ScannedBackend) => Promise<HashKv>,
  ): Promise<number> {
    let hash = Number.NaN;
    const compute = async (scanned: ScannedBackend): Promise<void> => {
      ({ hash } = await hashOf(scanned));
    };
    if (this.#freePages === null) await this.#check(backend, compute);
    else await compute(backend);
    return hash;
  }

  async dropKeylessLeases(): Promise<void> {
    const backend = await openBackend(tracked(this.#file, 'checking the leases', this.#job));
    await this.#edit((writer) => this.#heldLeases.write(writer, backend));
  }

  /** Drops the members and the alarms, and optionally raises the revision. */
  async detach(raiseTo: bigint | null): Promise<void> {
    await this.#edit(async (writer) => {
      await dropMembersAndAlarms(this.#backend, writer);
      if (raiseTo === null) return;
      await writer.extend(BUCKETS.key);
      await raiseRevision(writer, this.#backend, raiseTo);
    });
  }

  /** Turns the file into a snapshot. Free pages are erased, so that they take no room in a transfer or a backup. */
  async seal(): Promise<Pick<DataFile, 'sha256' | 'sizeBytes'>> {
    assert(this.#isEdited, 'a stored freelist counts as free, so an edit must have dropped it');
    await this.#eraseFreePages();

    const sha256 = await sealSnapshot(tracked(this.#file, 'computing the checksum', this.#job));
    return { sha256, sizeBytes: this.#file.sizeBytes };
  }

  async #eraseFreePages(): Promise<void> {
    const { onProgress, signal } = this.#job;
    const { pageSizeBytes, sizeBytes } = this.#backend.database;
    const zeros = Buffer.alloc(ERASED_RUN_BYTES.max);
    const freePages = await this.check();

    for (const { first, count } of freePages.runs(ERASED_RUN_BYTES.max / pageSizeBytes)) {
      if (count * pageSizeBytes < ERASED_RUN_BYTES.min) continue;

      const offset = first * pageSizeBytes;
      signal.throwIfAborted();
      onProgress({ step: 'erasing the free pages', doneBytes: offset, totalBytes: sizeBytes });

      await this.#file.writeAt(zeros.subarray(0, count * pageSizeBytes), offset);
    }
  }

  async #edit<T>(change: (writer: BoltWriter) => T | Promise<T>): Promise<T> {
    const writer = await BoltWriter.edit(this.#file, await this.check());
    const result = await change(writer);
    await writer.finish();
    this.#isEdited = true;
    this.#backend = await openBackend(this.#file);
    return result;
  }
}

/** Wraps `file` so that a scan reports its progress and can be cancelled. */
function tracked(
  file: EditableFile,
  step: string,
  { onProgress, signal }: JobControl,
): ReadableFile & WritableFile {
  const { sizeBytes } = file;
  let doneBytes = 0;
  return {
    sizeBytes,
    readAt: async (target, offset) => {
      signal.throwIfAborted();
      const count = await file.readAt(target, offset);
      doneBytes += count;
      // A scan may read parts of the file more than once.
      onProgress({ step, doneBytes, totalBytes: doneBytes <= sizeBytes ? sizeBytes : null });
      return count;
    },
    writeAt: async (bytes, offset) => await file.writeAt(bytes, offset),
  };
}
