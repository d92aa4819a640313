import type { Seat } from '../protocol/record/seat.ts';
import type { DraftSeat } from './pass.ts';

/*
 * Only this file abandons and reinstates seats. All other code treats `lost` as read-only. Every cause of loss must
 * define its consequences in the table below. `members/find-loss.ts` decides when a seat is lost.
 */

export type Loss = NonNullable<Seat['lost']>;

/** Abandons a seat, so that its slot gets a new seat. Overwrites any previously recorded loss. */
export function abandonSeat(seat: DraftSeat, loss: Loss): void {
  const writable: { lost: Loss | null } = seat;
  writable.lost = loss;
}

export function reinstateSeat(seat: DraftSeat): void {
  const writable: { lost: Loss | null } = seat;
  writable.lost = null;
}

interface Consequences {
  /** Whether the member keeps serving until it is replaced or removed. This applies to planned changes. */
  readonly mayServe: boolean;
  /** The member may be restarted with its existing data if the cluster needs it. */
  readonly mayStartAgain: boolean;
  /**
   * The event that puts an abandoned seat back into use. Ignored once the member's replacement has started.
   * - `return`: the task is running again, or the volume is offered.
   * - `sound-data`: the supervisor reports that the data is intact.
   * - `cancelled`: the reason for abandoning the seat no longer applies.
   * - `null`: none, except that the agent may reappear while the scheduler is adopting an existing cluster.
   */
  readonly takenBackOn: 'return' | 'sound-data' | 'cancelled' | null;
  /** Whether a more serious cause, such as the permanent loss of the seat, may later replace this cause. */
  readonly isProvisional: boolean;
  /** The volume contains another cluster's data, which only an operator may destroy (S8). */
  readonly keepsVolume: boolean;
  /** Tasks failed to run on this agent, so other agents are preferred for the next seat. */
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

/**
 * Messages for permanent data losses, as confirmed by etcd or by a quorum. Do not reword these messages, because the
 * scheduler matches them against the stored cluster record. A separate `cause` value cannot be used, because older
 * releases would not recognize it.
 */
export const PROVEN = {
  removed: 'etcd says that this member was removed from its cluster',
  unlisted: 'the cluster does not list its member any more',
  notAdopted: 'the cluster that was adopted does not list it',
  /** A message prefix. The details reported by etcd are appended. */
  cut: 'its log lacks what its member had reported',
  /** A message prefix, followed by the number of voters whose data agrees. */
  differs: 'its data differs from that of',
} as const;

export function consequencesOf({ lost }: Pick<Seat, 'lost'>): Consequences | null {
  if (lost === null) return null;
  const isProven =
    lost.cause === 'data' && Object.values(PROVEN).some((text) => lost.message.startsWith(text));
  return isProven ? FINAL : CONSEQUENCES[lost.cause];
}
