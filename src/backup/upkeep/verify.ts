import { describeError } from '../../base/errors.ts';
import { earlierOf } from '../backend/revision-key.ts';
import { checkCatalogue } from '../catalogue/check.ts';
import { ArchiveError } from '../errors.ts';
import type { Gap } from '../format/documents.ts';
import { ARCHIVE_KEY, epochKey, fullKey, logPrefix } from '../format/object-keys.ts';
import { type Archive, type Epoch, type Epochs, scanEpochs } from '../log/archive.ts';
import { byRevision, type Full, readFull, revisionOf, scanFulls } from '../log/full.ts';
import { hasGrown, type SegmentOffset, type TornTail } from '../log/log-end.ts';
import { missingWithin, segmentFrom } from '../log/log-listing.ts';
import { readLog } from '../log/log-reader.ts';
import { sizeOf } from '../log/log-segments.ts';
import { readReports } from '../log/recovery-reports.ts';
import { type Ancestry, findAncestry } from '../restore/ancestry.ts';
import { testAsRecovery } from '../restore/recovery-restore.ts';
import { RestoreError } from '../restore/restore-error.ts';
import { planRestore, type RestorePlan } from '../restore/restore-plan.ts';
import { disagreementText, type ProofReport } from '../restore/restore-proofs.ts';
import { isUnusableFull } from '../restore/splice-restore.ts';
import type { WorkDirectory } from '../restore/work-directory.ts';
import { ArchiveStoreError } from '../store/store-port.ts';
import { otherUnread } from '../store/unreadable-parts.ts';
import { LogTally, type TalliedRun } from './log-tally.ts';
import { findLostForks, findMissing } from './missing-objects.ts';
import { checkRetention } from './pins.ts';
import { damagedEpoch, type Problem } from './survey.ts';

/** The result of verifying an entire archive, for text or JSON output. */
export interface Verification {
  readonly place: string;
  readonly archiveId: string;
  readonly epochs: readonly VerifiedEpoch[];
  /** Empty if the archive is intact. */
  readonly problems: readonly Problem[];
}
export interface VerifiedEpoch {
  readonly epoch: number;
  readonly batches: number;
  readonly revisions: number;
  readonly events: number;
  readonly proofs: number;
  readonly gaps: readonly Gap[];
  /** The contiguous revision ranges in the log. */
  readonly runs: readonly RevisionRun[];
  /** Each intact full backup, with the range of revisions that can be restored from it. */
  readonly restorable: readonly Restorable[];
}
export interface RevisionRun {
  readonly from: string;
  readonly to: string;
  /** When the first and last revisions were archived, according to the archiver's clock. */
  readonly fromMs: number;
  readonly toMs: number;
}
export interface Restorable {
  readonly full: string;
  readonly fromRevision: string;
  readonly toRevision: string;
  /** The results of the hash checks during a test restore, or `null` if no test restore was completed. */
  readonly proofs: ProofReport | null;
  readonly isThinned?: true;
}
export interface VerifyOptions {
  /** The directory for test restores. If set, every intact full backup is restored and its hashes are verified. */
  readonly work?: WorkDirectory;
  /** Waits long enough for a write in progress to finish. By default, an incomplete frame is read again at once. */
  readonly awaitWriter?: () => Promise<void>;
  /** Rejects if a full backup is damaged. By default, the backup is decompressed, and all its hashes are compared. */
  readonly checkFull?: (full: Full) => Promise<void>;
  readonly onProgress?: (progress: VerifyProgress) => void;
  /** Receives each result as soon as it is known, so that partial results survive if the verification fails later. */
  readonly onFinding?: (finding: Finding) => void;
  readonly signal: AbortSignal;
}
export type Finding =
  | { readonly kind: 'epoch'; readonly epoch: VerifiedEpoch }
  | { readonly kind: 'problem'; readonly problem: Problem };
export interface VerifyProgress {
  readonly step: string;
  readonly done: number;
  /** The expected final value of `done`, or `null` if unknown. */
  readonly total: number | null;
  readonly unit: 'bytes' | 'revisions' | 'hashes';
}

/**
 * Reads an entire archive and verifies all of its hashes. Damage is reported in the result's `problems`. Rejects only
 * if the store is unreadable or a test restore runs out of disk space.
 */
export async function verifyArchive(archive: Archive, options: VerifyOptions): Promise<Verification> {
  const { signal } = options;
  const verifier = new Verifier(archive, options);
  const epochs = await scanEpochs(archive, signal);
  verifier.addProblems([...epochs.damaged.map(damagedEpoch), ...rebuiltDocuments(archive, epochs)]);
  for (const epoch of epochs.sound) await verifier.verifyEpoch(epoch);
  verifier.addProblems(await Array.fromAsync(findMissing(archive, epochs, signal)));
  verifier.addProblems(await Array.fromAsync(findLostForks(archive, epochs, signal)));
  verifier.addProblems((await readReports(archive, signal)).damaged);

  const { retention, problems } = await checkRetention(archive, verifier.fulls, signal);
  verifier.addProblems(problems);
  verifier.addProblems(
    await checkCatalogue(archive, { fulls: verifier.fulls, pins: retention?.pins ?? [] }, signal),
  );

  verifier.addProblems(otherUnread(archive.store, verifier.problems));
  const { place } = archive.store;
  if (epochs.sound.length > 0) await verifier.verifyNewestRevision();
  else if (verifier.problems.length === 0) {
    verifier.addProblems([{ object: place, problem: 'nothing has been archived yet' }]);
  }
  return { place, archiveId: archive.id, epochs: verifier.epochs, problems: verifier.problems };
}

const LOG_READS_MAX = 5;

class Verifier {
  readonly epochs: VerifiedEpoch[] = [];
  readonly problems: Problem[] = [];
  readonly fulls: Full[] = [];
  readonly #archive: Archive;
  readonly #options: VerifyOptions;

  constructor(archive: Archive, options: VerifyOptions) {
    this.#archive = archive;
    this.#options = options;
  }

  addProblems(found: readonly Problem[]): void {
    this.problems.push(...found);
    for (const problem of found) this.#options.onFinding?.({ kind: 'problem', problem });
  }

  async verifyEpoch(epoch: Epoch): Promise<void> {
    const number = epoch.document.epoch;
    const log = await this.#readLog(epoch);
    const { signal } = this.#options;
    const fulls = await this.#check(
      epochKey(number),
      async () => await scanFulls(this.#archive, epoch, signal),
    );
    this.addProblems(
      (fulls?.damaged ?? []).map(({ name, error }) => ({
        object: fullKey(number, name),
        problem: error.message,
      })),
    );
    this.fulls.push(...(fulls?.sound ?? []));
    const restorable = await this.#restoreEach(number, fulls?.sound ?? [], log.runs);
    const { batches, revisions, events, proofs, gaps } = log;
    const runs = log.runs.map((run) => ({ ...run, from: String(run.from), to: String(run.to) }));
    const verified = { epoch: number, batches, revisions, events, proofs, gaps, runs, restorable };
    this.epochs.push(verified);
    this.#options.onFinding?.({ kind: 'epoch', epoch: verified });
  }

  /** Checks that the latest revision can be restored, even if that requires a full backup from an earlier epoch. */
  async verifyNewestRevision(): Promise<void> {
    const { work, signal } = this.#options;
    if (work === undefined) return;
    await this.#check('the newest revision', async () => {
      const plan = await planRestore(this.#archive, { kind: 'head' }, { nowMs: 0, signal });
      const [full] = plan.fulls;
      // Skip a full backup from the latest epoch, because `verifyEpoch` has already tested it.
      if (full === undefined || full.document.epoch === plan.ancestry.epoch.document.epoch) return;
      await this.#restore(fullKey(full.document.epoch, full.name), plan);
    });
  }

  /** Reads the epoch's log. Starts again if the log's oldest segments are pruned meanwhile. */
  async #readLog(epoch: Epoch): Promise<LogTally> {
    const { signal } = this.#options;
    const firstSegment = async (): Promise<number | null> =>
      await segmentFrom(this.#archive, epoch, 1, signal);
    for (let tries = 1; ; tries += 1) {
      const [log, first, problems] = [new LogTally(), await firstSegment(), this.problems.length];
      const wasPruned = async (): Promise<boolean> =>
        tries < LOG_READS_MAX && (await firstSegment()) !== first;
      const tally = async (): Promise<true> => await this.#tally(epoch, log, first ?? undefined);
      const isRead = await this.#check(logPrefix(epoch.document.epoch), tally, wasPruned);
      if (isRead === true || this.problems.length > problems) return log;
    }
  }

  /** Reads the log from segment `first`, and goes on after a hole, which `findMissing` reports. */
  async #tally(epoch: Epoch, log: LogTally, first: number | undefined): Promise<true> {
    const { onProgress, signal } = this.#options;
    const step = `reading the log of epoch ${epoch.document.epoch}`;
    try {
      for await (const item of readLog(this.#archive, epoch, { first, signal })) {
        log.add(item);
        if (item.kind === 'torn-tail' && !(await this.#isBeingWritten(epoch, item.start)))
          this.addProblems([problemOf(item.tornTail)]);
        onProgress?.({ step, done: log.revisions, total: null, unit: 'revisions' });
      }
      return true;
    } catch (error) {
      if (!(error instanceof ArchiveError && error.code === 'missing') || first === undefined) throw error;
      const rest = { first, last: Number.POSITIVE_INFINITY };
      for await (const missing of missingWithin(this.#archive, epoch, rest, signal)) {
        if (missing.first === first) break;
        return await this.#tally(epoch, log, missing.last + 1);
      }
      throw error;
    }
  }

  async #isBeingWritten(epoch: Epoch, tail: SegmentOffset): Promise<boolean> {
    const { awaitWriter, signal } = this.#options;
    if (await hasGrown(this.#archive, epoch, tail, signal)) return true;
    await awaitWriter?.();
    return await hasGrown(this.#archive, epoch, tail, signal);
  }

  async #readFull(full: Full): Promise<true> {
    const { checkFull, onProgress, signal } = this.#options;
    if (checkFull !== undefined) {
      await checkFull(full);
      return true;
    }

    const [step, total] = [`reading full backup ${full.name}`, full.document.sizeBytes];
    let done = 0;
    for await (const piece of readFull(this.#archive, full, signal)) {
      done += piece.byteLength;
      onProgress?.({ step, done, total, unit: 'bytes' });
    }
    return true;
  }

  /** Restores each intact backup only up to the next one, so that the log is read once more, and not once for each. */
  async #restoreEach(
    epoch: number,
    fulls: readonly Full[],
    runs: readonly TalliedRun[],
  ): Promise<readonly Restorable[]> {
    const intact: Full[] = [];
    for (const full of fulls) if (await this.#checkFull(full, () => this.#readFull(full))) intact.push(full);
    intact.sort(byRevision);
    const starts = intact.map(revisionOf);
    const restorable: Restorable[] = [];
    let ancestry: Ancestry | undefined;
    for (const [at, full] of intact.entries()) {
      const from = revisionOf(full);
      const { isThinned } = full;
      const to = isThinned ? from : (runs.find((run) => run.from <= from + 1n && run.to > from)?.to ?? from);
      const next = starts[at + 1] ?? to;
      const proofs = await this.#checkFull(full, async () => {
        ancestry ??= await findAncestry(this.#archive, epoch, this.#options.signal);
        const plan = { ancestry, revision: earlierOf(to, next), atMs: null, fulls: [full], skipped: [] };
        return await this.#restore(fullKey(epoch, full.name), plan);
      });
      restorable.push({
        full: full.name,
        fromRevision: String(from),
        toRevision: String(to),
        proofs,
        ...(isThinned && { isThinned }),
      });
    }
    return restorable;
  }

  /** Runs a test restore, checks all recorded hashes and discards the output. */
  async #restore(object: string, plan: RestorePlan): Promise<ProofReport | null> {
    const { work, onProgress, signal } = this.#options;
    if (work === undefined) return null;
    const { proofs } = await testAsRecovery({
      archive: this.#archive,
      plan,
      work,
      onProgress: (progress) =>
        onProgress?.({ ...progress, step: `test restore of revision ${plan.revision}: ${progress.step}` }),
      signal,
    });
    this.addProblems(proofs.disagreeing.map((each) => ({ object, problem: disagreementText(each) })));
    return proofs;
  }

  async #checkFull<T>({ name, document }: Full, work: () => Promise<T>): Promise<T | null> {
    const key = fullKey(document.epoch, name);
    const wasPruned = async (): Promise<boolean> =>
      (await sizeOf(this.#archive, key, this.#options.signal)) === null;
    return await this.#check(key, work, wasPruned);
  }

  /**
   * Runs `work`, and returns `null` if it fails because of the archive's content. That is recorded as a problem, unless
   * the scheduler has pruned the content meanwhile.
   */
  async #check<T>(
    object: string,
    work: () => Promise<T>,
    wasPruned?: () => Promise<boolean>,
  ): Promise<T | null> {
    try {
      return await work();
    } catch (error) {
      if (!isDamage(error)) throw error;
      if ((await wasPruned?.()) !== true) this.addProblems([{ object, problem: describeError(error) }]);
      return null;
    }
  }
}

/** Whether the error indicates damaged archive content. */
function isDamage(error: unknown): boolean {
  if (error instanceof RestoreError) return error.code !== 'no-room' && error.code !== 'interrupted';
  if (error instanceof ArchiveStoreError) return error.code === 'not-found';
  return isUnusableFull(error);
}

/** Reports the lost or damaged metadata files that had to be reconstructed from other objects. */
function rebuiltDocuments(archive: Archive, { sound }: Epochs): readonly Problem[] {
  const documents = [
    { object: ARCHIVE_KEY, damage: archive.damage },
    ...sound.map(({ document, damage }) => ({ object: epochKey(document.epoch), damage })),
  ];
  return documents.flatMap(({ object, damage }) =>
    damage === null
      ? []
      : [{ object, problem: `${damage}; the metadata was rebuilt from other files in the archive` }],
  );
}

function problemOf({ key, bytes, damage }: TornTail): Problem {
  const cut = `the last ${bytes} bytes are an incomplete frame, probably caused by a crash`;
  return { object: key, problem: damage ?? cut };
}
