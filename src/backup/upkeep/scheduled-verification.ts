import { describeError } from '../../base/errors.ts';
import type { Archive } from '../log/archive.ts';
import { testAsRecovery } from '../restore/recovery-restore.ts';
import { RestoreError } from '../restore/restore-error.ts';
import type { RestoreOptions } from '../restore/restore-options.ts';
import { planRestore } from '../restore/restore-plan.ts';
import { disagreementText } from '../restore/restore-proofs.ts';
import type { RestoreReport } from '../restore/restore-report.ts';
import { isUnusableFull } from '../restore/splice-restore.ts';
import { forReading } from '../store/unreadable-parts.ts';

/** The result of a test restore, in which the restored data is checked against the hashes that members reported. */
export interface ArchiveVerification {
  /** The restored revision, as a decimal string. */
  readonly revision: string;
  readonly proofsCompared: number;
  /** Human-readable descriptions of the problems that were found. */
  readonly problems: readonly string[];
  /**
   * After a hash mismatch, the range of revisions that may be missing events, as decimal strings. The range is recorded
   * as a gap in the log. Restoring a later revision then requires a full backup taken after the gap.
   */
  readonly lost: { readonly from: string; readonly to: string } | null;
}

interface VerifyNewestOptions extends Pick<RestoreOptions, 'work' | 'signal'> {
  readonly nowMs: number;
  /** Rejects with a {@link RestoreError} (`no-room`) unless `work` can spare this much. */
  readonly assertRoom?: (sizeBytes: number) => Promise<void>;
}

/** Runs a test restore of the latest revision and discards the output. Rejects if the store or the disk fails. */
export async function verifyNewest(
  stored: Archive,
  { assertRoom, ...options }: VerifyNewestOptions,
): Promise<ArchiveVerification> {
  const archive = forReading(stored);
  try {
    const plan = await planRestore(archive, { kind: 'head' }, options);
    await assertRoom?.(plan.fulls[0]?.document.sizeBytes ?? 0);

    const report = await testAsRecovery({ ...options, archive, plan });
    const { proofs, passedOver, revision } = report;
    return {
      revision,
      proofsCompared: proofs.agreeing + proofs.disagreeing.length,
      problems: [
        ...passedOver.map(({ full, why }) => `full backup ${full} cannot be used: ${why}`),
        ...proofs.disagreeing.map(disagreementText),
      ],
      lost: lostRevisions(report),
    };
  } catch (error) {
    const isResult = error instanceof RestoreError ? error.code !== 'no-room' : isUnusableFull(error);
    if (!isResult) throw error;
    return { revision: '0', proofsCompared: 0, problems: [describeError(error)], lost: null };
  }
}

/** Returns the revisions between the last matching hash and the first mismatching hash. */
function lostRevisions({ full, proofs }: RestoreReport): ArchiveVerification['lost'] {
  const to = proofs.disagreeing[0]?.proof.revision;
  // Ignore a mismatch at or before `full.revision`, because that data came from the full backup rather than the log.
  if (to === undefined || BigInt(to) <= BigInt(full.revision)) return null;
  const { newestAgreeing } = proofs;
  const proven = newestAgreeing === null || BigInt(newestAgreeing) > BigInt(to) ? '0' : newestAgreeing;
  const from = BigInt(proven) > BigInt(full.revision) ? BigInt(proven) : BigInt(full.revision);
  return { from: String(from + 1n), to };
}
