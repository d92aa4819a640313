import type { Seat } from '../protocol/record/seat.ts';
import type { DraftSeat } from './pass.ts';

/*
 * This file abandons and reinstates seats. No other code may modify `seat.lost`. The table below defines the
 * consequences of each reason for abandoning a seat. `members/find-loss.ts` decides when to abandon a seat.
 */

export type Loss = NonNullable<Seat['lost']>;

/** Abandons a seat so that it will be replaced. If the seat is already abandoned, overwrites the stored reason. */
export function abandonSeat(seat: DraftSeat, loss: Loss): void {
  const writable: { lost: Loss | null } = seat;
  writable.lost = loss;
}

export function reinstateSeat(seat: DraftSeat): void {
  const writable: { lost: Loss | null } = seat;
  writable.lost = null;
}

interface Consequences {
  /** Whether the member keeps serving until it is replaced or removed, as it does during a planned move. */
  readonly mayServe: boolean;
  /** Whether the member may be restarted with its existing data when needed. */
  readonly mayStartAgain: boolean;
  /**
   * The event that puts an abandoned seat back into use, unless its member is already being replaced.
   * - `return`: the task is running again, or the volume is offered.
   * - `sound-data`: the supervisor reports that the data is intact.
   * - `cancelled`: the reason for abandoning the seat no longer applies.
   * - `null`: the seat stays abandoned, unless its agent returns while the scheduler is adopting the cluster.
   */
  readonly takenBackOn: 'return' | 'sound-data' | 'cancelled' | null;
  /** Whether the stored reason for abandoning the seat may later be overwritten by a more serious reason. */
  readonly isProvisional: boolean;
  /**
   * Whether to keep the volume because it holds another cluster's data. Only operators may destroy it (invariant S8).
   */
  readonly keepsVolume: boolean;
  /** Whether to prefer a different agent for the replacement seat, because tasks failed to run on this agent. */
  readonly shunsAgent: boolean;
}

const FINAL: Consequences = {
  mayServe: false,
  mayStartAgain: false,
  takenBackOn: null,
  isProvisional: false,
  keepsVolume: false,
  shunsAgent: false,
};
const BY_CHOICE: Consequences = { ...FINAL, mayServe: true, mayStartAgain: true, takenBackOn: 'cancelled' };

const CONSEQUENCES: Readonly<Record<Loss['cause'], Consequences>> = {
  unreachable: { ...FINAL, mayStartAgain: true, takenBackOn: 'return', isProvisional: true },
  'task-gone': { ...FINAL, mayStartAgain: true, takenBackOn: 'return', shunsAgent: true },
  'agent-gone': FINAL,
  'volume-gone': FINAL,
  'never-launched': { ...FINAL, shunsAgent: true },
  data: { ...FINAL, mayStartAgain: true, takenBackOn: 'sound-data' },
  'foreign-data': { ...FINAL, mayStartAgain: true, takenBackOn: 'sound-data', keepsVolume: true },
  doubled: { ...FINAL, mayStartAgain: true },
  maintenance: { ...BY_CHOICE, isProvisional: true },
  moved: BY_CHOICE,
  surplus: BY_CHOICE,
};

export const NOT_LISTED: Loss = {
  cause: 'data',
  message: 'the cluster does not list its member any more',
  proof: 'removed',
};

/** Whether a majority of the voters has shown that the member's data is wrong. */
export function isCorrupt({ lost }: Pick<Seat, 'lost'>): boolean {
  return lost?.proof === 'differs';
}

export function consequencesOf({ lost }: Pick<Seat, 'lost'>): Consequences | null {
  if (lost === null) return null;
  return lost.proof === undefined ? CONSEQUENCES[lost.cause] : FINAL;
}
