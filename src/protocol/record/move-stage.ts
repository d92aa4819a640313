import type { CutOver, Move } from './move.ts';
import { isMove, type Recovery } from './recovery.ts';

/** Where a move stands. Its parts are the record's own objects, so a pass can change them. */
export type MoveStage =
  | { readonly kind: 'waiting' }
  | { readonly kind: 'rehearsing'; readonly recovery: Recovery }
  | {
      readonly kind: 'cutting-over';
      readonly recovery: Recovery;
      readonly cutOver: CutOver;
      /** The fence is `rising` from the moment that the alarm may be sent, and `up` once the old quorum has shown it. */
      readonly fence: 'down' | 'rising' | 'up';
    }
  /** The try is over, but its alarm is not yet known to be lifted. */
  | { readonly kind: 'aborting'; readonly cutOver: CutOver }
  | { readonly kind: 'committed' }
  | { readonly kind: 'moved' };

export type MoveTry = Extract<MoveStage, { kind: 'rehearsing' | 'cutting-over' }>;

export function stageOf({ state, cutOver }: Move, recovery: Recovery | null): MoveStage {
  if (state !== 'waiting') return { kind: state };
  if (!isMove(recovery)) return cutOver === null ? { kind: 'waiting' } : { kind: 'aborting', cutOver };
  if (cutOver === null) return { kind: 'rehearsing', recovery };
  const raised = recovery.step === 'fence' ? 'rising' : 'up';
  return { kind: 'cutting-over', recovery, cutOver, fence: cutOver.isRaised ? raised : 'down' };
}
