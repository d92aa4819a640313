import { type Place, requireArchive } from '../../archiving/places.ts';
import { type Archive, scanEpochs } from '../../backup/log/archive.ts';
import { lossOfData } from '../../backup/log/full.ts';
import { isDataError } from '../../backup/recovery/unusable-source.ts';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import { planRestore, type RestorePlan } from '../../backup/restore/restore-plan.ts';
import type { RestoreTarget } from '../../backup/restore/restore-target.ts';
import { describeError, hintOf } from '../../base/errors.ts';

const COPY_OPEN_MS = 10_000;

export interface RestorePlaces {
  /** Opens the archive. */
  open(signal: AbortSignal): Promise<Archive | null>;
  readonly places?: readonly Place[];
}

type PlanOptions = Parameters<typeof planRestore>[2];

/**
 * Opens the place from which the cluster is restored: the archive, unless only the copy has the target. The copy may
 * keep backups for longer, and after the loss of a site it alone has the earlier ones.
 */
export async function placeWith(
  archiving: RestorePlaces,
  target: RestoreTarget,
  options: PlanOptions,
): Promise<Archive> {
  const { signal } = options;
  const archive = await requireArchive(archiving, signal);
  const second = archiving.places?.find(({ name }) => name === 'copy');
  if (second === undefined) return archive;
  const found = await lookFor(archive, target, options);
  if ('plan' in found) return archive;
  try {
    const copy = await second.open(signal, COPY_OPEN_MS);
    return copy !== null && (await hasTarget(copy, target, options)) ? copy : archive;
  } catch (cause) {
    signal.throwIfAborted();
    const message = `${describeError(found.refusal)}, and the second backup location cannot be read: ${describeError(cause)}`;
    const hint = hintOf(found.refusal, 'Try again when the second backup location can be read.');
    throw new RestoreError('unreachable', message, { cause, hint });
  }
}

async function hasTarget(copy: Archive, target: RestoreTarget, options: PlanOptions): Promise<boolean> {
  const found = await lookFor(copy, target, options);
  if (!('plan' in found)) return false;
  const { only, revision, ancestry } = found.plan;
  if (only !== undefined || target.kind === 'revision' || revision < ancestry.head) return true;
  // The copy may lag, so its end stands neither for a time nor for the newest revision.
  const { sound } = await scanEpochs(copy, options.signal);
  return sound.some(({ document }) => document.epoch > ancestry.epoch.document.epoch);
}

async function lookFor(
  archive: Archive,
  target: RestoreTarget,
  options: PlanOptions,
): Promise<{ readonly plan: RestorePlan } | { readonly refusal: unknown }> {
  try {
    const plan = await planRestore(archive, target, options);
    const loss = plan.only && (await lossOfData(archive, plan.only, options.signal));
    return loss ? { refusal: loss } : { plan };
  } catch (error) {
    if (!isDataError(error)) throw error;
    return { refusal: error };
  }
}
