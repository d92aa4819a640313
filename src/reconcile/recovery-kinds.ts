import type { Recovery, RecoveryStep } from '../protocol/record/recovery.ts';
import type { StepResult } from './recovery/situation.ts';

/* All recoveries run the same steps. The table below defines how the kinds differ. */

interface Rules {
  readonly steps: readonly [RecoveryStep, ...RecoveryStep[]];
  /** The steps that wait until the archive has been read. */
  readonly needArchive: readonly RecoveryStep[];
  /** Whether an earlier epoch exists, whose members can cancel the recovery by returning. */
  readonly hasOldCluster: boolean;
  /**
   * What happens if a step cannot go on by itself.
   * - `wait`: nothing serves clients meanwhile, so the recovery waits, asks an operator, or does without a disk.
   * - `cancel`: the members can restart with their unchanged data, and must not stay stopped.
   */
  readonly onStall: 'wait' | 'cancel';
  readonly attemptsMax: number;
}

const NEW_DATA = ['build', 'fetch', 'write-drafts'] as const;
const RESTORE_STEPS = ['read-logs', 'archive-disks', ...NEW_DATA] as const;
const RESTORE_ATTEMPTS_MAX = 5;

const QUORUM_LOSS: Rules = {
  steps: ['read-logs', ...NEW_DATA],
  needArchive: NEW_DATA,
  hasOldCluster: true,
  onStall: 'wait',
  attemptsMax: Number.POSITIVE_INFINITY,
};

const MOVE = { needArchive: [], hasOldCluster: false, onStall: 'cancel', attemptsMax: 1 } as const;

const RULES: Readonly<Record<Recovery['kind'], Rules>> = {
  'quorum-loss': QUORUM_LOSS,
  restore: {
    steps: RESTORE_STEPS,
    needArchive: RESTORE_STEPS,
    hasOldCluster: true,
    onStall: 'cancel',
    attemptsMax: RESTORE_ATTEMPTS_MAX,
  },
  'initial-snapshot': { ...QUORUM_LOSS, needArchive: [], hasOldCluster: false },
  'move-in': { ...MOVE, steps: ['hold', 'quiet', 'fence', ...NEW_DATA, 'compare'] },
  'move-rehearsal': { ...MOVE, steps: ['compare', 'build', 'fetch', 'start'] },
};

export function rulesOf({ kind }: Pick<Recovery, 'kind'>): Rules {
  return RULES[kind];
}

/** An obstacle that may pass. A recovery that waits for it shows the state `shownAs`. */
interface Stall {
  readonly state: 'stalled';
  readonly message: string;
  readonly shownAs: 'recovering' | 'asking';
}

/** `done` means that the step is complete. */
export type StepOutcome = StepResult | Stall | 'done';

export function stalled(message: string, shownAs: Stall['shownAs'] = 'recovering'): Stall {
  return { state: 'stalled', message, shownAs };
}
