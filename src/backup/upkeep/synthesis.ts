import type { Clock } from '../../base/ports.ts';
import { describeSynthesis } from '../../protocol/released-sentences.ts';
import { readWholeFile } from '../bolt/read-whole-file.ts';
import { ArchiveError } from '../errors.ts';
import { type Full, putFull, revisionOf } from '../log/full.ts';
import type { RestoreOptions } from '../restore/restore-options.ts';
import { fullsToTry, planRestore, type RestorePlan } from '../restore/restore-plan.ts';
import type { RestoreReport } from '../restore/restore-report.ts';
import type { RestoreTarget } from '../restore/restore-target.ts';
import { restoreBySplice } from '../restore/splice-restore.ts';

interface SynthesisOptions extends Pick<RestoreOptions, 'archive' | 'work' | 'signal'> {
  /** `null` selects the latest epoch. */
  readonly epoch: number | null;
  /** Default: the epoch's last revision. */
  readonly target?: RestoreTarget;
  readonly clock: Clock;
}

/**
 * Builds a new full backup from the latest full backup and the log, and stores it in the archive. The key-value data is
 * verified against the hashes that the members reported. The call is idempotent and is safe while the archiver is
 * running. Rejects with the same errors as a restore.
 */
export async function synthesizeFull(options: SynthesisOptions): Promise<Full> {
  const { archive, clock, signal, epoch, target = { kind: 'head' } } = options;
  const plan = await planRestore(archive, target, { epoch, nowMs: clock.wallMs(), signal });
  const present = plan.fulls.find((full) => revisionOf(full) === plan.revision);
  if (present !== undefined) return present;
  const { file, report } = await restoreBySplice({ ...options, plan });
  try {
    const source = await sourceOf(report, plan);
    const { memberId, etcdVersion, generation } = source.document;
    const about = { memberId, etcdVersion, revisionAtLeast: report.revision, madeFrom: source.name };
    const reason = describeSynthesis(source.name, plan.atMs);
    return await putFull(
      { archive, epoch: plan.ancestry.epoch, generation, clock },
      { data: readWholeFile(file), about: { ...about, reason } },
      signal,
    );
  } finally {
    await file.remove();
  }
}

async function sourceOf({ full }: RestoreReport, plan: RestorePlan): Promise<Full> {
  for await (const one of fullsToTry(plan))
    if (one.name === full.name && one.document.epoch === full.epoch) return one;
  throw new ArchiveError('missing', `full backup ${full.name} is no longer in the archive`);
}
