import { decide as soundDecide } from '../../src/reconcile/decide.ts';

/** While `isPlanted` is true, the decision logic has a deliberate bug that drops the existing seats. */
export const bug = { isPlanted: false };

export const decide: typeof soundDecide = (...input) => {
  const decision = soundDecide(...input);
  return bug.isPlanted ? { ...decision, record: { ...decision.record, seats: [] } } : decision;
};
