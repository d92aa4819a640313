import { describeError } from '../../base/errors.ts';
import { countOf } from '../../base/quantities.ts';
import { watchDefectsOf } from '../../protocol/etcd-versions.ts';
import { type EtcdBackend, openBackend } from '../backend/backend.ts';
import { UNKNOWN_LEASE_TTL_SECONDS } from '../backend/logged-leases.ts';
import { earlierOf, laterOf } from '../backend/revision-key.ts';
import type { SpliceBatch } from '../backend/splice.ts';
import type { Proof } from '../format/documents.ts';
import { fullDataKey } from '../format/object-keys.ts';
import type { Archive } from '../log/archive.ts';
import { type Full, verifyFull } from '../log/full.ts';
import { databaseFile } from '../log/full-data.ts';
import { type Ancestry, olderFulls } from '../restore/ancestry.ts';
import { changesAfter, type LogNotes } from '../restore/archive-source.ts';
import { RestoreError } from '../restore/restore-error.ts';
import {
  collectProofs,
  createProofCollection,
  disagreementText,
  PROOF_LOOKBACK_REVISIONS,
} from '../restore/restore-proofs.ts';
import { ArchiveStoreError } from '../store/store-port.ts';
import type { AddNote } from './source-data.ts';
import { isDataError } from './unusable-source.ts';
import type { Appended, WorkingCopy } from './working-copy.ts';

/**
 * How many revisions back to search for a hash. The search widens in steps, because reading the log can take one
 * request per revision if the cluster had few writes.
 */
const PROOF_SEARCH_REVISIONS = [0n, 100n, 1000n, PROOF_LOOKBACK_REVISIONS];

/** The result of comparing data with a hash from the live cluster. */
export interface HashComparison {
  readonly revision: bigint;
  /** A description of the mismatch, or `null` if the hashes are equal. */
  readonly mismatch: string | null;
}

/**
 * Reads an epoch's archive for a recovery. Damage is only noted in the report, so that the intact parts can still be
 * used.
 */
export class ArchivedHistory {
  readonly archive: Archive;
  readonly ancestry: Ancestry;
  readonly note: AddNote;
  /** What was found in the parts of the log that have been read. */
  readonly logNotes: LogNotes = { segments: 0, proofs: createProofCollection() };
  /** The damage that last ended a read of the log, or `null`. */
  damage: RestoreError | null = null;
  readonly #signal: AbortSignal;

  constructor(archive: Archive, ancestry: Ancestry, note: AddNote, signal: AbortSignal) {
    this.archive = archive;
    this.ancestry = ancestry;
    this.note = note;
    this.#signal = signal;
  }

  /** Follows the log from `revision` to the next gap or to the end, and returns the last revision reached. */
  reachFrom(revision: bigint): bigint {
    return (
      this.ancestry.runs.find(({ after, last }) => after <= revision && revision < last)?.last ?? revision
    );
  }

  async olderFulls(): Promise<readonly Full[]> {
    return await olderFulls(this.archive, this.ancestry, this.#signal);
  }

  /** Yields the consecutive revisions after `after`, up to `to`. Stops early if the log is damaged. */
  async *changes(
    after: bigint,
    to: bigint,
    withLateTtls = false,
  ): AsyncGenerator<SpliceBatch, void, undefined> {
    const source = {
      archive: this.archive,
      plan: { ancestry: this.ancestry, revision: to },
      signal: this.#signal,
    };
    let last = after;
    try {
      for await (const batch of changesAfter(source, after, this.logNotes, withLateTtls)) {
        const revisions = batch.revisions.filter(({ revision }) => revision > after && revision <= to);
        if ((revisions[0]?.revision ?? last + 1n) !== last + 1n) break;
        last += BigInt(revisions.length);
        yield { revisions, leases: batch.leases };
      }
      if (last < to) this.note(`Revision ${last + 1n} is missing from the archive’s log.`);
    } catch (error) {
      if (!(error instanceof RestoreError)) throw error;
      this.damage = error;
      this.note(`The archive is damaged: ${error.message}.`);
    }
  }

  /** Appends the logged revisions up to `to`, or as many as can be read. */
  async extend(copy: WorkingCopy, to: bigint): Promise<Appended> {
    if (to <= copy.backend.revision) return { events: 0, unknownLeases: [] };
    const appended = await copy.append(this.changes(copy.backend.revision, to, true));
    const { length } = appended.unknownLeases;
    if (length > 0) {
      this.note(
        `The archive has no TTL for ${countOf(length, 'lease')}, so ${UNKNOWN_LEASE_TTL_SECONDS} seconds was used.`,
      );
    }
    return appended;
  }

  /** Compares the data with the newest recorded hash. Returns `null` if no hash is comparable. */
  async compareHash(copy: WorkingCopy): Promise<HashComparison | null> {
    const proof = await this.#newestProof(copy.backend);
    if (proof === null) return null;
    const hash = await copy.hashFor(proof);
    const knownDefects = watchDefectsOf(proof.etcdVersion);
    const mismatch = hash === proof.hash ? null : disagreementText({ proof, hash, knownDefects });
    return { revision: BigInt(proof.revision), mismatch };
  }

  /**
   * Reads a small part of a full backup directly from the archive. Returns `null` if the backup is damaged.
   * @param needsChecksum whether the result would change the recovered data. If so, the entire backup is verified
   * before the result is returned.
   */
  async inspect<T>(
    full: Full,
    read: (backend: EtcdBackend) => Promise<T>,
    needsChecksum: (result: T) => boolean,
  ): Promise<T | null> {
    const key = fullDataKey(full.document.epoch, full.name);
    const file = databaseFile(this.archive.store, key, full.document, this.#signal);
    try {
      const result = await read(await openBackend(file));
      if (needsChecksum(result)) await verifyFull(this.archive, full, this.#signal);
      return result;
    } catch (error) {
      const isMissing = error instanceof ArchiveStoreError && error.code === 'not-found';
      if (!isMissing && !isDataError(error)) throw error;
      this.noteSkipped(full.name, describeError(error));
      return null;
    }
  }

  noteSkipped(fullName: string, why: string): void {
    this.note(`Full backup ${fullName} was skipped: ${why}.`);
  }

  async #newestProof({ revision, compactRevision }: EtcdBackend): Promise<Proof | null> {
    const [first, to] = [compactRevision + 1n, earlierOf(revision, this.ancestry.head)];
    if (to < first) return null;
    const { proofs } = this.logNotes;
    for (const distance of PROOF_SEARCH_REVISIONS) {
      const from = laterOf(first, to - distance);
      await collectProofs(proofs, this.archive, this.ancestry, { from, to, signal: this.#signal });
      const found = proofs.within(first, to);
      if (found.length === 0 && from > first) continue;
      // Skip hashes that were computed before the last compaction, because they cover records that no longer exist.
      return found.findLast((proof) => BigInt(proof.compactRevision) >= compactRevision) ?? null;
    }
    return null;
  }
}
