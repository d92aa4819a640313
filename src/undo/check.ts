import type { Clock } from '../base/ports.ts';
import { countKey } from './key-counts.ts';
import type { UndoPlan } from './plan.ts';
import type { UndoReport } from './ports.ts';
import type { FitCheck } from './reading/fit-check.ts';
import { OBSERVE_MS, type UndoResult } from './write.ts';

/** Gives Kubernetes time to object, and adds to the result what it has deleted again. */
export async function checkLasting(
  plan: UndoPlan,
  result: UndoResult,
  { fit, clock, signal }: { readonly fit: FitCheck; readonly clock: Clock; readonly signal: AbortSignal },
): Promise<void> {
  const writesObjects = plan.stages.some(({ steps }) => steps.some(({ wanted }) => wanted !== null));
  if (!writesObjects) return;

  await clock.sleep(OBSERVE_MS, signal);
  for (const key of await fit.deletedAgain()) {
    result.deletedAgain.push(key);
    countKey(result.outcomes, 'deletedAgain', key);
  }
}

/** Whether a key that should be back is not, for another reason than somebody's later write or an ended lease. */
export function fallsShort({ plan, done, stop }: UndoReport): boolean {
  if (plan.leftOut.size > 0 || stop?.hasLasted === false) return true;
  if (plan.treatments.has('marked') || plan.treatments.has('notArchived')) return true;
  return (['tooLarge', 'unsafe', 'stillMarked', 'deletedAgain'] as const).some((kind) =>
    done?.outcomes.has(kind),
  );
}
