import { enterListed } from '../catalogue/listing.ts';
import { type ArchiveError, isDamage } from '../errors.ts';
import { fullDataKey } from '../format/object-keys.ts';
import { scanEpochs } from '../log/archive.ts';
import { sizeOf } from '../log/log-segments.ts';
import { findAncestry } from '../restore/ancestry.ts';
import { lastRestorable } from '../restore/restore-plan.ts';
import { forReading } from '../store/unreadable-parts.ts';
import { type ArchiveSurvey, surveyArchive } from '../upkeep/survey.ts';
import type { VerifyOptions } from '../upkeep/verify.ts';
import { Copier } from './copier.ts';
import { checkCopiedArchive } from './copy-check.ts';
import { type CopierOptions, copyAndReport } from './epoch-copier.ts';
import { compareEpoch } from './epoch-relation.ts';
import { fullsDueIn } from './shortfall.ts';

export interface CheckedCopy {
  readonly fullsCopied: number;
  /** The original’s older full backups that the copy lacks, as after a pruning of its own. */
  readonly fullsPruned: number;
  /** The newest point that the copy lists as restorable. It is proven only if there are no `copyProblems`. */
  readonly restorable: { readonly revision: string; readonly atMs: number | null } | null;
  /** What was damaged in the original, and is therefore not in the copy unless an earlier run took it. */
  readonly problems: readonly string[];
  /** What is damaged or missing in the copy. */
  readonly copyProblems: readonly string[];
}

export type CheckedCopyOptions = Pick<CopierOptions, 'from' | 'to' | 'clock' | 'ids' | 'onProgress'> &
  Pick<VerifyOptions, 'awaitWriter'>;

const PROBLEMS_MAX = 1000;

/** One run of `backup copy`. Without any problem, the copy restores what the original did when the run began. */
export async function copyAndCheck(options: CheckedCopyOptions, signal: AbortSignal): Promise<CheckedCopy> {
  const { from, to } = options;
  const original = await surveyArchive(forReading(from), signal);
  const { problems, fresh, hasEpoch, failure } = await runCopier(options, original, signal);
  if (!hasEpoch && failure === null)
    return { fullsCopied: 0, fullsPruned: 0, restorable: null, problems, copyProblems: [] };

  const check = await checkCopiedArchive({ ...options, original, fresh, signal });
  const copyProblems = [...check.copyProblems];
  if (failure !== null) {
    if (copyProblems.length === 0) throw failure;
    copyProblems.unshift(failure.message);
  }

  const last =
    failure === null ? await lastRestorable(to, await findAncestry(to, null, signal), signal) : undefined;
  return {
    fullsCopied: check.fullsCopied,
    fullsPruned: check.fullsPruned,
    restorable: last === undefined ? null : { revision: String(last.to), atMs: last.toMs },
    problems: problems.length > 0 ? problems : check.originalProblems.slice(0, PROBLEMS_MAX),
    copyProblems: [...new Set(copyProblems)].slice(0, PROBLEMS_MAX),
  };
}

interface CopierRun {
  readonly problems: readonly string[];
  /** The names of the full backups that were copied. */
  readonly fresh: ReadonlySet<string>;
  readonly hasEpoch: boolean;
  /** The damage that has ended the run early. It may be in either archive. */
  readonly failure: ArchiveError | null;
}

async function runCopier(
  options: CheckedCopyOptions,
  original: ArchiveSurvey,
  signal: AbortSignal,
): Promise<CopierRun> {
  const problems = new Set<string>();
  const fresh = new Set<string>();
  const reporting: CopierOptions = {
    ...options,
    onDamage: (problem) => void (problems.size < PROBLEMS_MAX && problems.add(problem)),
    // The check of the copy names it.
    onCopyDamage: () => undefined,
    onFull: ({ name }) => void fresh.add(name),
  };
  const copier = new Copier(reporting, signal);

  let failure: ArchiveError | null = null;
  try {
    await copier.copyAll().finally(async () => await copier.close());
    await copyMissingFulls(reporting, original, signal);
    await enterListed(options.to, signal);
  } catch (error) {
    if (!isDamage(error)) throw error;
    failure = error;
  }
  return { problems: [...problems], fresh, hasEpoch: copier.current !== null, failure };
}

/** A copier leaves out the backups before the copy's newest. One of them may have been lost, or skipped as damaged. */
async function copyMissingFulls(
  options: CopierOptions,
  original: ArchiveSurvey,
  signal: AbortSignal,
): Promise<void> {
  const copy = forReading(options.to);
  const { sound } = await scanEpochs(copy, signal);

  for (const full of await fullsDueIn(copy, original, signal)) {
    const epoch = sound.find(({ document }) => document.epoch === full.document.epoch);
    // Data that cannot be read has a size of 0. The check of the copy names it.
    if (
      epoch === undefined ||
      (await sizeOf(copy, fullDataKey(full.document.epoch, full.name), signal)) !== null
    )
      continue;

    // The copy's log must not continue the backup of another history. The check names what is left out.
    const relation = await compareEpoch(options, epoch.document.epoch, signal);
    if (relation !== 'other') await copyAndReport(full, epoch, options, signal);
  }
}
