import type { PublishedView } from '../../protocol/api/view.ts';

type Obstacle = PublishedView['blocked'][number];

/** A blocked step is reported only after this delay, because short waits are normal during startup. */
const AGE_MS_MIN = 3_000;

/** Returns a function that picks the entries of `view.blocked` that have lasted `AGE_MS_MIN`. None is picked twice. */
export function createObstacleWatch(): (view: PublishedView) => readonly Obstacle[] {
  let known = new Map<string, { readonly sinceMs: number; isReported: boolean }>();
  return ({ blocked, atMs }) => {
    const before = known;
    known = new Map(
      blocked.map((obstacle) => [
        keyOf(obstacle),
        before.get(keyOf(obstacle)) ?? { sinceMs: atMs, isReported: false },
      ]),
    );
    return blocked.filter((obstacle) => {
      const state = known.get(keyOf(obstacle));
      if (state === undefined || state.isReported || atMs - state.sinceMs < AGE_MS_MIN) return false;
      state.isReported = true;
      return true;
    });
  };
}

/** The message is not part of the key, because numbers in the message can change while the cause stays the same. */
const keyOf = ({ slot, code }: Obstacle): string => `${slot ?? ''} ${code}`;
