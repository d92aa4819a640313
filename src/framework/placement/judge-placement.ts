import type { PlacementJudge } from '../../reconcile/observation.ts';
import type { PlacementRules } from '../config.ts';
import { constraintChecks } from './placement-rules.ts';

/**
 * Judges members as if they were placed one after the other. GROUP_BY is measured instead of checked, because its
 * verdict depends on that order, and because some choice of members has to be the best even if none satisfies it.
 */
export function placementJudgeOf(rules: PlacementRules): PlacementJudge {
  const checked = {
    ...rules,
    constraints: rules.constraints.filter(({ operator }) => operator !== 'GROUP_BY'),
  };

  return (members) => {
    let broken = 0;
    let uneven = 0;
    for (const [at, member] of members.entries()) {
      const earlier = members.slice(0, at);
      broken += constraintChecks(checked, earlier)
        .direct(member)
        .filter(({ ok }) => !ok).length;
      uneven += constraintChecks(rules, earlier).crowding(member).groups;
    }
    return { broken, uneven };
  };
}
