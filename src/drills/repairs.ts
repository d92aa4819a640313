import type { PublishedMember, PublishedView } from '../protocol/api/view.ts';

/* Pure functions that recognize a fault and its repair in the scheduler's status. */

/** The status before the fault and now, and the members that the fault has hit. */
export interface Change {
  readonly before: PublishedView;
  readonly now: PublishedView;
  readonly targets: readonly PublishedMember[];
}

interface Repair {
  /** What the scheduler does, for the progress display. */
  readonly action: string;
  readonly hasBegun: (change: Change) => boolean;
  /** Shows that a healthy status is not simply from before the fault. Defaults to `hasBegun`. */
  readonly hasHappened?: (change: Change) => boolean;
  /** Set if the scheduler cannot notice the fault, so that there is no time to detect it. */
  readonly isUnnoticed?: true;
}

const isNew =
  (...fields: readonly ('restarts' | 'task' | 'seat' | 'memberId')[]) =>
  ({ now, targets }: Change): boolean =>
    targets.some((old) =>
      now.members.some((one) => one.slot === old.slot && fields.some((field) => one[field] !== old[field])),
    );
const hasNewEpoch = ({ before, now }: Change): boolean =>
  (now.epoch?.number ?? 0) > (before.epoch?.number ?? 0);
const isRecovering = (change: Change): boolean => change.now.recovery.running !== null || hasNewEpoch(change);

export const REPAIRS = {
  'same-task': { action: 'etcd is started again', hasBegun: isNew('restarts', 'task') },
  'same-member': { action: 'a new task is launched on the same volume', hasBegun: isNew('task') },
  'new-member': {
    action: 'the member is being replaced',
    hasBegun: (change) => change.now.intent !== null || isNew('seat')(change),
    hasHappened: ({ now, targets }) =>
      targets.every((old) => memberAt(now, old.slot)?.memberId !== old.memberId),
  },
  'new-epoch': { action: 'a recovery begins', hasBegun: isRecovering, hasHappened: hasNewEpoch },
  restore: {
    action: 'the restore begins',
    hasBegun: isRecovering,
    hasHappened: hasNewEpoch,
    isUnnoticed: true,
  },
  'new-scheduler': {
    action: 'the next scheduler takes over',
    hasBegun: ({ before, now }) => now.framework.generation > before.framework.generation,
    isUnnoticed: true,
  },
  'free-space': {
    action: 'the databases are compacted and defragmented',
    hasBegun: ({ now }) => now.space !== null,
    // The drill has asked etcd itself whether there is space again.
    hasHappened: () => true,
  },
} as const satisfies Readonly<Record<string, Repair>>;
export type RepairName = keyof typeof REPAIRS;

export const repairOf = (name: RepairName): Repair => REPAIRS[name];

export function isAtFullStrength({ health, size, members, intent, recovery, space }: PublishedView): boolean {
  const serving = members.filter(
    ({ role, healthy, alarms }) => role === 'voter' && healthy && alarms.length === 0,
  );
  const isRepairing = intent !== null || recovery.running !== null || (space?.relief ?? null) !== null;
  return health.state === 'healthy' && serving.length === size && !isRepairing;
}

/** Whether a cluster on this machine has nothing left to do, and could be recovered from its archive if it has one. */
export function isSettled(view: PublishedView): boolean {
  const { members, size, archive, recovery } = view;
  const isTidy =
    members.length === size && members.every(({ nameTask }) => nameTask?.mesosState === 'TASK_RUNNING');
  const isArchived = archive === null || (archive.state === 'following' && archive.lastFull !== null);
  const isRecovering = recovery.last?.state === 'starting' || recovery.last?.state === 'serving';
  return isAtFullStrength(view) && isTidy && isArchived && !isRecovering;
}

/** If a slot has two members during a move, this returns the voter. */
export function memberAt(view: PublishedView, slot: string): PublishedMember | undefined {
  const seats = view.members.filter((member) => member.slot === slot);
  return seats.find(({ role }) => role === 'voter') ?? seats[0];
}

/** Lists what the repair has changed although it should not have. A new epoch changes every member. */
export function findSideEffects(repair: RepairName, change: Change): readonly string[] {
  if (repair === 'new-epoch' || repair === 'restore') return [];
  if (hasNewEpoch(change))
    return ['a new epoch was started, although the old cluster could have been repaired'];
  return change.before.members.flatMap((old) => {
    const now = memberAt(change.now, old.slot);
    const isTarget = change.targets.some(({ slot }) => slot === old.slot);
    if (isTarget && repair === 'new-member')
      return now?.seat === old.seat ? [`${old.slot} still uses its old reservation`] : [];
    if (now?.memberId !== old.memberId || now.seat !== old.seat)
      return [`${old.slot} was replaced needlessly`];
    const mayRelaunch = isTarget && repair === 'same-member';
    return now.task === old.task || mayRelaunch ? [] : [`${old.slot} got a new task needlessly`];
  });
}
