import { EPOCHS_PREFIX } from '../format/object-keys.ts';
import type { Archive } from '../log/archive.ts';
import { type Full, verifyStoredBytes } from '../log/full.ts';
import { forReading } from '../store/unreadable-parts.ts';
import { type ArchiveSurvey, type Problem, surveyArchive } from '../upkeep/survey.ts';
import { type Verification, type VerifyOptions, verifyArchive } from '../upkeep/verify.ts';
import { describeLack, findShortfall, fullsDueIn, type Lack } from './shortfall.ts';

/* A copier looks only at the end of the copy. This check covers the rest, which may have been damaged since. */

export interface CopyCheckOptions extends Pick<VerifyOptions, 'awaitWriter' | 'onProgress' | 'signal'> {
  readonly from: Archive;
  readonly to: Archive;
  /** The original before the run began. A scheduler may have added more since, which the copy need not have. */
  readonly original: ArchiveSurvey;
  /** The names of the full backups that this run has written and read back. */
  readonly fresh: ReadonlySet<string>;
}

export interface CopyCheck {
  /** What is damaged or missing in the copy. */
  readonly copyProblems: readonly string[];
  /** The original's damage. It is looked for only if an intact copy lacks something. */
  readonly originalProblems: readonly string[];
  /** How many of the fresh backups the copy lists. A damaged `full.json` is never replaced, so it hides one. */
  readonly fullsCopied: number;
  readonly fullsPruned: number;
}

/** Reads every stored byte of the copy, and compares what it restores with what the original does. */
export async function checkCopiedArchive(options: CopyCheckOptions): Promise<CopyCheck> {
  const { original, signal } = options;
  const to = forReading(options.to);
  const { problems } = await checkStored(to, 'the copy', options.fresh, options);
  const copy = await surveyArchive(to, signal, 'all');

  const due = await fullsDueIn(to, original, signal);
  const { lacks, fullsPruned } = findShortfall({ original, copy, due });
  const listed = copy.epochs.flatMap(({ fulls }) => fulls);
  const fullsCopied = listed.filter(({ name }) => options.fresh.has(name)).length;
  if (problems.length > 0 || lacks.length === 0) {
    const copyProblems = [...problems.map(describeProblem), ...lacks.map(describeLack)];
    return { copyProblems, originalProblems: [], fullsCopied, fullsPruned };
  }

  // A listing shows no altered bytes, so the original may restore less than it seemed to.
  const verified = await checkStored(forReading(options.from), 'the original', new Set(), options);
  return {
    copyProblems: lacks.filter((lack) => holds(verified, lack)).map(describeLack),
    originalProblems: verified.problems.map(describeProblem),
    fullsCopied,
    fullsPruned,
  };
}

async function checkStored(
  archive: Archive,
  role: 'the copy' | 'the original',
  fresh: ReadonlySet<string>,
  options: CopyCheckOptions,
): Promise<Verification> {
  const { signal } = options;
  const onProgress: VerifyOptions['onProgress'] = (progress) =>
    options.onProgress?.({ ...progress, step: `checking ${role}: ${progress.step}` });
  const checkFull = async (full: Full): Promise<void> => {
    if (fresh.has(full.name)) return;
    const step = `reading full backup ${full.name}`;
    await verifyStoredBytes(
      archive,
      full,
      (done, total) => onProgress({ step, done, total, unit: 'bytes' }),
      signal,
    );
  };
  return await verifyArchive(archive, { ...options, onProgress, checkFull });
}

/** Whether the verified archive restores any of what the copy lacks. */
function holds({ epochs, problems }: Verification, lack: Lack): boolean {
  const epoch = epochs.find((one) => one.epoch === lack.epoch);
  if (epoch === undefined) return false;
  if ('full' in lack) return epoch.restorable.some(({ full }) => full === lack.full);

  const overlaps = (from: string, to: string): boolean => BigInt(from) <= lack.to && BigInt(to) >= lack.from;
  if (epoch.restorable.some(({ fromRevision, toRevision }) => overlaps(fromRevision, toRevision)))
    return true;
  // The revisions before an epoch's first full backup are restored from an earlier epoch's.
  return problems.length === 0 && epoch.runs.some(({ from, to }) => overlaps(from, to));
}

/** Most problems name the damaged file, which may be another than `object`. */
function describeProblem({ object, problem }: Problem): string {
  return problem.includes(object) || problem.includes(EPOCHS_PREFIX) ? problem : `${object}: ${problem}`;
}
