import type { ClusterRecord, PlanName } from '../protocol/record/cluster-record.ts';
import type { Pass } from './pass.ts';
import { runOfMovedMember } from './versions/artifacts.ts';

/** Whether an operator has paused the plan. Steps in progress still finish, but no new steps start. */
export function isPaused({ plans }: Pick<ClusterRecord, 'plans'>, plan: PlanName): boolean {
  return plans.paused.some((one) => one.plan === plan);
}

/**
 * Whether replacing this slot's member is blocked because the `recovery` plan is paused. A membership change in
 * progress still finishes, because stopping halfway is riskier. Terminated tasks are still relaunched. Moves during a
 * rollout are not affected because they belong to the `update` plan.
 */
export function isReplacementPaused(pass: Pass, slot: string): boolean {
  return isPaused(pass.record, 'recovery') && runOfMovedMember(pass, slot) === null;
}
