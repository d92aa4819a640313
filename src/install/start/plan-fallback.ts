import { mustNotReturn } from './classify-change.ts';
import type { Plan } from './plan.ts';
import type { Fallback, Sighting } from './platform.ts';

/**
 * Lets a repeated start go back to the values that an interrupted one has replaced. Only values that may return after any
 * exit are saved, because nobody sees whether the new process runs in between.
 * @param isOrdinary whether this start leaves the cluster, its site and its state as they are
 */
export function withFallback(plan: Plan, fallback: Fallback, sighting: Sighting, isOrdinary: boolean): Plan {
  const { service } = plan;
  const { saved, save, forget } = fallback;
  const tidy = [...service.tidy, forget];

  if (plan.mayRevert) {
    const steps = [...service.prepare, save, ...service.restart];
    return { ...plan, steps, service: { ...service, tidy, revert: [...service.revert, forget] } };
  }
  if (saved === null) return plan;

  const isDown = sighting.state === 'failed' || sighting.state === 'silent';
  const mayReturn = ![...saved.changes, ...service.changes].some(mustNotReturn);
  if (!isOrdinary || !isDown || !mayReturn || saved.changes.length === 0)
    return { ...plan, steps: [forget, ...plan.steps] };

  const resumed = { ...service, changes: saved.changes, tidy, revert: [...saved.revert, forget] };
  return { ...plan, service: resumed, mayRevert: true, replacesWorking: true };
}
